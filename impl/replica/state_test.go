package replica

import (
	"flag"
	"fmt"
	"math/bits"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/internal/doctest"
	"purgelab/model/op"
)

var update = flag.Bool("update", false, "rewrite the states in ARCHITECTURE.md")

var modes = setOf(copying, running, sealed)

var abilityNames = [abilityCount]string{"Serve", "Take appends", "Offer a snapshot", "Vote", "Lead", "Count as a log"}

// limitNames has, for each ability, the limits that the code understands.
var limitNames = [abilityCount]map[limits]string{
	serve:         {yes: "yes", no: "no", removalsOnly: "removals only"},
	takeAppends:   {yes: "yes", no: "no", unlessSkippable: "unless skippable"},
	offerSnapshot: {yes: "yes", no: "no", asLeader: "as leader", forBase: "for a base"},
	vote:          {yes: "yes", no: "no"},
	lead:          {yes: "yes", no: "no", byTurns: "by turns"},
	countAsLog:    {yes: "yes", no: "no", keptLog: "kept log", withRemoval: "with the removal", asOnDisk: "as on disk"},
}

// checkTable returns an error for the first row that is incomplete.
func checkTable(table [stateCount]stateRow) error {
	for x, row := range table {
		if row.name == "" {
			return fmt.Errorf("state %d has no row", x)
		}
		for a, cell := range row.may {
			if limitNames[a][cell] == "" {
				return fmt.Errorf("%s: the cell %q is empty, or has a limit of another ability", row.name, abilityNames[a])
			}
		}
		if isStage := !modes.has(state(x)); isStage != (bits.OnesCount16(uint16(row.within)) == 1) {
			return fmt.Errorf("%s: every stage, and no mode, lies within one other state", row.name)
		}
	}
	return nil
}

func TestStateTableHasNoEmptyCell(t *testing.T) {
	require.NoError(t, checkTable(stateTable))
	for x := range stateCount {
		for a := range abilityCount {
			table := stateTable
			table[x].may[a] = 0
			require.ErrorContains(t, checkTable(table), abilityNames[a])
		}
	}
	table := stateTable
	table[stuck].may[vote] = byTurns
	require.Error(t, checkTable(table))
}

// requireNested requires a replica to be in one mode, and in every state within which one of its stages lies.
func requireNested(t testing.TB, current states) {
	nested := bits.OnesCount16(uint16(current&modes)) == 1
	for x := range current.all() {
		nested = nested && stateTable[x].within&^current == 0
	}
	if !nested {
		t.Fatalf("the states %013b contradict the table", current)
	}
}

func TestLimitsOfAllStatesApply(t *testing.T) {
	s := setOf(running, joining, recovering)
	require.Equal(t, yes|asLeader|forBase, s.limitsOn(offerSnapshot))
	require.Equal(t, yes, s.limitsOn(vote))
}

func TestSealedReplicaNeverRunsAgain(t *testing.T) {
	c := newCluster(t, 1, 0)
	r := c.replicas[0]
	before := r.mode
	c.step(1, Input{Seal: true})
	require.PanicsWithValue(t, "replica: the mode *replica.member cannot follow *replica.sealedReplica", func() { r.enter(before) })
}

// Each function reports whether a healthy cluster uses an ability. It must stop when the table forbids that.
func TestReplicaObeysTheTable(t *testing.T) {
	// sends lets the cluster run from its start, and reports whether any replica sends a message of the given type.
	sends := func(c *cluster, kind raftpb.MessageType) (sent bool) {
		for range 100 {
			c.turn(never, func(m *Message) bool {
				sent = sent || m.Raft != nil && m.Raft.GetType() == kind
				return false
			})
		}
		return sent
	}
	for a, uses := range [abilityCount]func(c *cluster) bool{
		serve: func(c *cluster) bool {
			c.elect()
			return c.do(&op.Request{Kind: op.Register}).Code == op.OK
		},
		takeAppends: func(c *cluster) bool {
			c.elect()
			token := c.ask(&op.Request{Kind: op.Append, Payloads: []op.Payload{"a"}})
			c.settle()
			_, committed := c.answers[token]
			return committed
		},
		offerSnapshot: func(c *cluster) bool {
			c.elect()
			leader := c.leader()
			for range 10 {
				c.step(leader, Input{Work: true, Job: Save})
			}
			m, err := c.replicas[leader-1].offerTo(uint64(leader%3 + 1))
			require.NoError(t, err)
			return m != nil
		},
		vote:       func(c *cluster) bool { return sends(c, raftpb.MsgPreVoteResp) },
		lead:       func(c *cluster) bool { return sends(c, raftpb.MsgPreVote) },
		countAsLog: func(c *cluster) bool { return c.replicas[0].Standing().Evidence.Intact },
	} {
		t.Run(abilityNames[a], func(t *testing.T) {
			require.True(t, uses(newCluster(t, 3, 0)))
			stateTable[running].may[a] = no
			t.Cleanup(func() { stateTable[running].may[a] = yes })
			require.False(t, uses(newCluster(t, 3, 0)))
		})
	}
}

func describeStates() string {
	var b strings.Builder
	id := func(x state) string { return strings.ReplaceAll(stateTable[x].name, " ", "_") }
	b.WriteString("```mermaid\nflowchart LR\n")
	for x := range stateCount {
		for next := range stateTable[x].next.all() {
			fmt.Fprintf(&b, "  %s --> %s\n", id(x), id(next))
		}
		for outer := range stateTable[x].within.all() {
			fmt.Fprintf(&b, "  %s -.-> %s([%s])\n", id(outer), id(x), stateTable[x].name)
		}
	}
	fmt.Fprintf(&b, "```\n\n| State | %s |\n|---|%s\n", strings.Join(abilityNames[:], " | "), strings.Repeat("---|", int(abilityCount)))
	for x, row := range stateTable {
		name := row.name
		if modes.has(state(x)) {
			name = "**" + name + "**"
		}
		fmt.Fprintf(&b, "| %s |", name)
		for a, cell := range row.may {
			fmt.Fprintf(&b, " %s |", limitNames[a][cell])
		}
		b.WriteString("\n")
	}
	return b.String()
}

func TestArchitectureShowsTheStates(t *testing.T) {
	doctest.Generated(t, "../../ARCHITECTURE.md", "states", describeStates(), *update)
}
