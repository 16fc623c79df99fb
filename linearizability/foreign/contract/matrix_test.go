package contract

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

// situation is a way in which a client sends a write. Its function turns a request and its reply into rows.
type situation struct {
	name string
	send func(request, reply string) []string
}

const fenceRow, retryFields = "fence process=nemesis", " session=7 sequence=0"

var situations = []situation{
	{"plain", func(request, reply string) []string { return []string{request + reply} }},
	{"retried", func(request, reply string) []string {
		request += retryFields
		return []string{request + " outcome=info", request + reply, fenceRow}
	}},
	{"without a reply", func(request, _ string) []string { return []string{request + " outcome=info", fenceRow} }},
}

// trial is a history in the making.
type trial struct {
	plainBroker
	write plainWrite
	situation
	rows []string
}

func (x *trial) add(rows []string) { x.rows = append(x.rows, rows...) }

func (x *trial) apply() string { return x.write.apply(&x.plainBroker) }

// promise returns the reply to the write, and leaves the broker unchanged.
func (x *trial) promise() string {
	other := x.plainBroker
	return x.write.apply(&other)
}

// record adds the rows of the write.
func (x *trial) record(reply string) {
	positions := strings.NewReplacer("@1", fmt.Sprint(x.nth(1)), "@2", fmt.Sprint(x.nth(2)))
	for _, row := range x.send(positions.Replace(x.write.request), reply) {
		if x.write.ofReplica { // these requests have no sequence number
			row = strings.Replace(row, retryFields, "", 1)
			x.replica.learn(row)
		}
		x.rows = append(x.rows, row)
	}
	if x.write.after != nil {
		x.add(x.write.after(&x.plainBroker))
	}
}

// target is the part of the broker that a write goes to.
type target interface {
	prepare() []string
	writeLater() []string
	observe() []string
}

func (x *trial) target() target {
	if x.write.ofReplica {
		return &x.replica
	}
	return &x.plainBroker
}

func (x *trial) read()  { x.add(x.target().observe()) }
func (x *trial) later() { x.add(x.target().writeLater()) }

// falsification holds the steps of a broker that is wrong in one way, and those of its correct twin.
type falsification struct {
	name        string
	needsReply  bool
	wrong, twin func(*trial)
}

func writeOnce(x *trial) {
	x.record(x.apply())
	x.read()
}

func writeBothAndRead(x *trial) {
	x.record(x.apply())
	x.later()
	x.read()
}

var lastNumber = regexp.MustCompile(`\d+$`)

var falsifications = []falsification{
	{"acknowledged without an effect", true, func(x *trial) {
		x.record(x.promise())
		x.read()
	}, writeOnce},
	{"refused with an effect", true, func(x *trial) {
		x.apply()
		x.refuse()
	}, (*trial).refuse},
	{"early", false, func(x *trial) {
		reply := x.apply()
		x.read()
		x.record(reply)
	}, func(x *trial) {
		x.read()
		x.record(x.apply())
	}},
	{"after a later write", false, func(x *trial) {
		x.record(x.promise())
		x.later()
		x.apply()
		x.read()
	}, writeBothAndRead},
	{"twice", false, func(x *trial) {
		x.record(x.apply())
		x.later()
		x.apply()
		x.read()
	}, writeBothAndRead},
	{"a wrong value", true, func(x *trial) {
		x.record(lastNumber.ReplaceAllStringFunc(x.apply(), func(digits string) string {
			n, _ := strconv.Atoi(digits)
			return strconv.Itoa(n + 1)
		}))
		x.read()
	}, writeOnce},
}

// falsificationsOf returns those that apply to a write. One that must fail is wrong if it is acknowledged or has an effect.
func falsificationsOf(w plainWrite) []falsification {
	if !w.mustFail {
		return falsifications
	}
	wrong := slices.Clone(falsifications[:2])
	wrong[0].twin = (*trial).refuse
	return wrong
}

// refuse records that each attempt of the write has failed, and reads.
func (x *trial) refuse() {
	first := len(x.rows)
	x.record(" outcome=fail")
	for n := first; n < len(x.rows); n++ {
		if x.write.ofReplica || strings.Contains(x.rows[n], retryFields) {
			x.rows[n] = strings.Replace(x.rows[n], "outcome=info", "outcome=fail", 1)
		} else if x.write.after != nil && strings.HasPrefix(x.rows[n], requeueRow) { // the client still holds the message
			x.rows[n] = requeueRow
		}
	}
	x.read()
}

func script(c *Contract, w plainWrite, s situation, steps func(*trial)) string {
	x := &trial{plainBroker: newPlainBroker(c), write: w, situation: s}
	x.managesTopic = w.request == operation.DeleteTopic
	x.add(x.target().prepare())
	if w.before != nil {
		x.add(w.before(&x.plainBroker))
	}
	steps(x)
	return strings.Join(x.rows, "\n")
}

// writesOf returns the names of the writes that a contract defines.
func writesOf(c *Contract) (names []string) {
	for i := range operation.Kinds {
		k := &operation.Kinds[i]
		if !k.Writes || !c.definesKind(k) || k.F == operation.Register && !c.strict {
			continue
		}
		names = append(names, writeName(k.F, 0))
		for _, o := range k.Options {
			if c.definesOption(o) {
				names = append(names, writeName(k.F, o.Field))
			}
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return neutralOptions[name] != "" })
}

// allowedCells maps a pattern for the names of the cells that do not fail to the source that allows them.
var allowedCells = map[string]string{
	`^iggy/purge#0/.*/after a later write`: "Iggy resets a partition some time after the purge has committed (reconcile_partition_purges)",
	`^kafka/create-topic#0/.*/(early|refused)`: "a client's Metadata request creates a missing topic (KafkaApis.handleTopicMetadataRequest), " +
		"because AUTO_CREATE_TOPICS_ENABLE_DEFAULT is true (ServerLogConfigs)",
	`^redis/create-topic#0/.*/(early|refused)`: "XRANGE reads a missing key as empty (t_stream.c). XREADGROUP refuses one, but needs an XGROUP CREATE " +
		"that the history cannot record, and whose MKSTREAM creates the stream",
	`^pulsar/purge#0/.*/refused`:       "a truncation clears each cursor by itself, and fails if one fails (ManagedLedgerImpl.asyncTruncate)",
	`^pulsar/return#0/.*/acknowledged`: "the client sends a nak only after its delay (NegativeAcksTracker.add, triggerRedelivery)",
	`^nats/settle#0/.*/refused`:        "a message comes again only after its ack wait (consumer.checkPending), which this row does not state",
	`^pulsar/settle#0/.*/refused`:      "without an ack timeout, which is the default, a message comes again only after a crash (ConsumerBuilder.ackTimeout)",
	`^(pulsar|rabbitmq|redis)/poll#0/retried/twice`: "Consumer.receive, basic.get and XREADGROUP have no argument that identifies a retry, " +
		"so each attempt may take a message",
}

// undecidedCells matches the cells that no source allows, but whose replies a correct broker gives too. The only trace of
// a creation without an effect is a failed request, as after an election.
var undecidedCells = regexp.MustCompile(`/create-topic#0/.*/acknowledged`)

// unsupportedCells matches the cells in which even the twin is undecided. Only the reply to a new-incarnation says what the
// partition has kept.
var unsupportedCells = regexp.MustCompile(`/new-incarnation#0/without a reply/(after a later write|twice)`)

func allowedBy(cell string) string {
	for pattern := range allowedCells {
		if regexp.MustCompile(pattern).MatchString(cell) {
			return pattern
		}
	}
	return ""
}

// Each false reply fails, under each contract and for each kind of write, and its twin passes. A cell does not exist if
// the wrong broker gives the same replies as a correct one, as when a write is idempotent.
func TestMatrixOfFalseReplies(t *testing.T) {
	suite.Integration(t)
	cells, used := 0, map[string]bool{}
	for _, name := range Names() {
		c := declared(t, history.Declaration{Semantics: name, Commits: LastRead, TimeUnit: "ms"})
		for _, write := range writesOf(&c) {
			require.NotEmpty(t, plainWrites[write], "add %q to plainWrites", write)
			c.Limits.AckWait = ""
			if (c.id == operation.NATS || c.id == operation.Pulsar) && write != operation.Settle { // nothing else shows a lost ack
				c.Limits.AckWait = "1h"
			}
			for variant, w := range plainWrites[write] {
				for _, s := range situations {
					for _, f := range falsificationsOf(w) {
						wrong, twin := script(&c, w, s, f.wrong), script(&c, w, s, f.twin)
						unanswered := s.name == "without a reply"
						if wrong == twin || unanswered && (f.needsReply || wrong == script(&c, withoutEffect(w), s, f.twin)) {
							continue
						}
						cell := fmt.Sprintf("%s/%s#%d/%s/%s", name, write, variant, s.name, f.name)
						cells++
						t.Logf("cell %s\n%s\ntwin\n%s", cell, wrong, twin)
						used[judgeCell(t, c, cell, wrong, twin)] = true
					}
				}
			}
		}
	}
	for pattern := range allowedCells {
		assert.True(t, used[pattern], "every cell that matches %s fails", pattern)
	}
	t.Log(cells, "cells")
}

// judgeCell checks a cell and its twin. It returns the pattern of allowedCells that it needs, or "".
func judgeCell(t *testing.T, c Contract, cell, wrong, twin string) (pattern string) {
	got, right := reportOf(t, c, loadCell(t, wrong)).Total, reportOf(t, c, loadCell(t, twin)).Total
	if unsupportedCells.MatchString(cell) {
		assert.Equal(t, verdict.Undecided, right.Verdict, "the twin of %s: %s\n%s", cell, right.Reason, twin)
	} else {
		assert.Equal(t, verdict.Pass, right.Verdict, "the twin of %s: %s\n%s", cell, right.Reason, twin)
	}
	switch {
	case undecidedCells.MatchString(cell), unsupportedCells.MatchString(cell):
		assert.NotEqual(t, verdict.Pass, got.Verdict, "%s\n%s", cell, wrong)
	case got.Verdict != verdict.Fail:
		pattern = allowedBy(cell)
		assert.NotEmpty(t, pattern, "%s: %s\n%s", cell, got, wrong)
	}
	return pattern
}

// The other contracts have no sessions, so the matrix has no rows of register for them. A pass says so.
func TestRegisterIsCheckedOrNamed(t *testing.T) {
	for _, name := range Names() {
		c := declared(t, history.Declaration{Semantics: name, Commits: LastRead, TimeUnit: "ms"})
		rows := script(&c, plainWrites[operation.Append][0], situations[0], writeOnce)
		for _, registers := range []string{"", "register\n"} {
			r := reportOf(t, c, loadCell(t, registers+rows))
			require.Equal(t, verdict.Pass, r.Total.Verdict, name)
			named := slices.ContainsFunc(r.NotJudged, func(n NotJudged) bool { return n.Promise == "sessions" })
			assert.Equal(t, registers != "" && !c.strict, named, name)
		}
	}
}

// withoutEffect returns a write that was lost on its way, which is right if it has no reply.
func withoutEffect(w plainWrite) plainWrite {
	w.apply = silently(func(*plainBroker) {})
	return w
}
