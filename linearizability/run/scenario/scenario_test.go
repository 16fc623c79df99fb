package scenario

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/history"
)

func own(t *testing.T) []*Scenario {
	list, err := Own()
	require.NoError(t, err)
	require.Greater(t, len(list), 20)
	return list
}

// Without a defect, each scenario gives its expected replies and violates nothing.
func TestExpected(t *testing.T) {
	for _, s := range own(t) {
		require.Equal(t, s.File, s.Name+".txt")
		require.NotEmpty(t, s.Designs, s.File)
		for _, way := range s.Ways() {
			t.Run(s.Name+"/"+way.String(), func(t *testing.T) {
				r := Play(context.Background(), s, way, false)
				require.Empty(t, r.Trouble())
				require.Equal(t, len(s.Listed) > 0, len(r.Violated()) > 0)
				require.Len(t, r.Answers, len(s.Steps))
			})
		}
	}
}

// With its defect, each scenario gives the reported wrong replies and violates the named
// property.
func TestDefect(t *testing.T) {
	suite.Integration(t)
	shown := map[string]bool{}
	for _, s := range own(t) {
		if s.Defect == "" {
			continue
		}
		shown[s.Defect] = true
		for _, way := range s.Ways() {
			t.Run(s.Name+"/"+way.String(), func(t *testing.T) {
				r := Play(context.Background(), s, way, true)
				require.Empty(t, r.Trouble())
				require.NotEmpty(t, r.Red)
				if calm := Play(context.Background(), s, way, false); s.driven {
					require.Empty(t, calm.unlisted())
				} else {
					require.NotEqual(t, calm.Answers, r.Answers)
				}
			})
		}
	}
	require.GreaterOrEqual(t, len(shown), 15)
}

// Scenarios are deterministic.
func TestSameAgain(t *testing.T) {
	for i, s := range own(t) {
		if !suite.Exhaustive() && i%8 != 0 {
			continue
		}
		way := s.Ways()[0]
		a, b := Play(context.Background(), s, way, false), Play(context.Background(), s, way, false)
		require.Equal(t, a.Answers, b.Answers)
		var one, two strings.Builder
		require.NoError(t, history.Write(&one, a.History))
		require.NoError(t, history.Write(&two, b.History))
		require.Equal(t, one.String(), two.String(), s.Name)
	}
}

// head is a valid header of a scenario file.
const head = "scenario: x\nsays: y\ndesign: ordered\nreplicas: 1\n\n"

// An unexpected reply is reported with its line, and so is a defect that does not have the
// stated effect.
func TestDifference(t *testing.T) {
	play := func(text string, defective bool) string {
		s, err := Parse("f.txt", text)
		require.NoError(t, err)
		return Play(context.Background(), s, s.Ways()[0], defective).Trouble()
	}
	require.Equal(t, `f.txt:7: latest: expected "2", got "1"`, play(head+"append a -> 0\nlatest -> 2\nearliest -> 7\n", false))
	broken := strings.Replace(head, "\n\n", "\ndefect: start-not-stored\nred: Linearizable\n\n", 1)
	require.Equal(t, `f.txt:10: earliest: expected "5", got "0"`, play(broken+"append a -> 0\ndelete-records end -> start 1\nearliest -> 1\n!! 5\n", true))
	other := strings.Replace(broken, "Linearizable", "OffsetUnique", 1)
	require.Contains(t, play(other+"append a -> 0\ndelete-records end -> start 1\nearliest -> 1\n!! 0\n", true),
		"f.txt: defect start-not-stored should violate OffsetUnique but violated ")
}

// A scenario passes if a replica refuses a damaged disk as the file expects. It fails if that
// refusal is missing or unexpected.
func TestRefusal(t *testing.T) {
	play := func(text string) string {
		s, err := Parse("f.txt", text)
		require.NoError(t, err)
		return Play(context.Background(), s, s.Ways()[0], false).Trouble()
	}
	steps := "purge -> generation 1\nrot r1 p0/marker 40 -> rotten\ncrash r1\nrestart r1\n"
	refuses := strings.Replace(head, "\n\n", "\nrefuses: r1\n\n", 1)
	require.Empty(t, play(refuses+steps))
	require.Contains(t, play(head+steps), "violated: NoStuckReplica: replica 1 is down")
	require.Contains(t, play(refuses+"purge -> generation 1\n"), "violated: NoStuckReplica: replica 1 should have stopped with a corruption or lost-write error, but its error is <nil>")
}

// A mistake in a file is reported with its line and column.
func TestMistakes(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"scenario x\n", `f.txt:1:1: expected a header line (name: value), found "scenario x"`},
		{"scenario: x\nwhat: y\n", `f.txt:2:1: unknown header field "what": must be one of scenario`},
		{"scenario: x\nsays: y\nreplicas: 4\n", `f.txt:3:11: replicas "4": must be 1, 3 or 5`},
		{"scenario: x\nsays: y\ndesign: ordered sideways\n", `f.txt:3:17: design "sideways"`},
		{"scenario: x\nsays: y\ndefect: none\n", `f.txt:3:9: unknown defect "none"`},
		{"scenario: x\nsays: y\nred: Nothing\n", `f.txt:3:6: property "Nothing"`},
		{"scenario: x\nsays: y\n\nlatest -> 0\n", `f.txt:4:1: the header is missing "design:"`},
		{strings.Replace(head, "\n\n", "\nrefuses: r2\n\n", 1) + "heal\n", "f.txt:7:1: refuses: replicas must be r1 to r1"},
		{"scenario: x\nsays: y\nrefuses: r1 me\n", `f.txt:3:13: replica "me"`},
		{"scenario: x\nsays: y\npartitions: 9\n", `f.txt:3:13: partitions "9": must be 1 to 4`},
		{"scenario: x\nsays: y\nmessages: persisted lazy\n", `f.txt:3:21: durability "lazy"`},
		{"scenario: x\nsays: y\ndesign: ordered reset-record\nmessages: replicated\n\npower-loss r1\n", "f.txt:6:1: a replicated policy with power-loss needs a separate file"},
		{"scenario: x\nsays: y\ndesign: ordered\nmessages: replicated\n\nrecreate\n", "f.txt:6:1: recreate requires persisted messages and bookmarks"},
		{"scenario: x\nsays: y\ndesign: reset-record\n\nreplace-disk r1\n", "f.txt:5:1: replace-disk is not supported by design reset-record"},
		{head + "poll at i0:g0:2 -> 0\n", `f.txt:6:9: incarnation "i0": must be i followed by a positive integer`},
		{head + "latest on p1 -> 0\n", `f.txt:6:11: partition "p1": must be p0 to p0`},
		{head + "rot r1 p0/marker -1 -> rotten\n", `f.txt:6:18: "-1": must be an integer of at least 0`},
		{head + "append a -> 0\n~~ 0\n", "f.txt:7:3: the answer must differ from the expected one above"},
		{head + "look r1 -> 0\n~~ 1\n", "f.txt:7:1: a ~~ line must follow a client request"},
		{"scenario: x\nsays: y\ndesign: ordered advance\n\npurge accepted -> generation 1\n", "f.txt:5:7: purge accepted: design advance has no purge intents"},
		{head + "~~ 1\n", "f.txt:6:1: a ~~ line must follow a step that has an answer"},
		{head + "append a -> 0\n~~ 1\n~~ 2\n", "f.txt:8:1: the step already has a !! or ~~ line"},
		{head + "# nothing\n", "f.txt:6:1: the scenario has no steps"},
		{head + "jump r1\n", `f.txt:6:1: unknown step "jump": must be one of`},
		{head + "append -> 0\n", "f.txt:6:8: append requires at least one message"},
		{head + "latest\n", "f.txt:6:7: latest requires -> followed by the expected answer"},
		{head + "heal -> ok\n", "f.txt:6:6: heal has no answer"},
		{head + "latest please -> 0\n", `f.txt:6:8: unexpected "please" after the end of the step`},
		{head + "poll next x1 -> 0\n", `f.txt:6:11: bookmark key "x1"`},
		{head + "poll first max=0 -> 0\n", `f.txt:6:16: "0": must be an integer of at least 1`},
		{head + "store c1 g:2 -> ok\n", `f.txt:6:10: generation "g"`},
		{head + "crash r2\n", `f.txt:6:7: replica "r2": must be r1 to r1`},
		{head + "power-loss r1 keep=some\n", `f.txt:6:20: keep "some"`},
		{head + "arm r1 crash beside journal\n", `f.txt:6:14: "beside": must be before or after`},
		{head + "fault r1 fail-before op=jump\n", `f.txt:6:22: op "jump"`},
		{head + "begin latest\n", `f.txt:6:7: begin "latest"`},
		{head + "latest -> 0\n!! 1\n", `f.txt:7:1: a !! line requires "defect:" in the header`},
	} {
		_, err := Parse("f.txt", c.text)
		require.Error(t, err, c.text)
		require.Contains(t, err.Error(), c.want)
		var mistake *Error
		require.ErrorAs(t, err, &mistake)
	}
}

// TestDocumented: docs/simulation.md explains every header field and step, and the example of docs/verify.md plays.
func TestDocumented(t *testing.T) {
	doc, err := os.ReadFile("../../../docs/simulation.md")
	require.NoError(t, err)
	for _, name := range slices.Concat(headerFields, verbNames()) {
		require.Regexp(t, "(?m)^\\| (`[^|]*`, )*`"+name+"[ `]", string(doc))
	}
	guide, err := os.ReadFile("../../../docs/verify.md")
	require.NoError(t, err)
	_, example, _ := strings.Cut(string(guide), "```scenario\n")
	example, _, _ = strings.Cut(example, "```")
	s, err := Parse("example.txt", example)
	require.NoError(t, err)
	for _, way := range s.Ways() {
		require.Empty(t, Play(context.Background(), s, way, false).Trouble())
		require.Empty(t, Play(context.Background(), s, way, true).Trouble())
	}
}
