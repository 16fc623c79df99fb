package scenario

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/behaviours"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// tour is a TLA+ module that makes spec/Contract.tla take the listed steps and then violate the
// invariant Unfinished, so that TLC prints the behaviour.
const tour = `VARIABLE n
Put(b) == [f |-> "append", batch |-> b, t |-> 0]
Ask(q) == Mutate(q.f, NoSession, q)
Read(how, pos, auto) == Ask(Poll_(how, 1, "error", pos, 0, auto, k1))
Mark(key, pos) == Ask([f |-> "store", key |-> key, pos |-> pos])
Cut(pos) == Ask([f |-> "delete-records", pos |-> pos, expected |-> Anything])
Wipe(g, e) == Ask([f |-> "purge", g |-> g, expected |-> e])
Tour == Init /\ n = 0 /\ [][n' = n + 1 /\ (%s)]_<<vars, n>>
Unfinished == n < %d
====`

// toured returns the contract's behaviour for these steps, as TLC finds it.
func toured(t *testing.T, numbering string, steps ...string) *behaviours.Behaviour {
	tool, err := tlc.Find(t.Context(), "../../../.tools", os.Stderr)
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(specDir)))
	var next []string
	for i, x := range steps {
		next = append(next, fmt.Sprintf(`(n = %d /\ %s)`, i, x))
	}
	m := models.Model{Name: "tour", Module: "MCPartition.tla", Cfg: "defects/agreed-to-the-end.cfg"}
	for file, changes := range map[string][]string{
		m.Module: {"\n====", "\n" + fmt.Sprintf(tour, strings.Join(next, ` \/ `), len(steps))},
		m.Cfg: {
			" Spec", " Tour", "PROPERTY OffsetUnique\nVIEW View", "INVARIANT Unfinished", "restart", numbering,
			"AgreedToTheEnd = TRUE", "", "Matching <- AgreedToTheEnd_Matching", "", `{"AgreedToTheEnd"}`, "{}",
			"{k1}", "{k1, g1}", "Sessions = {}", "Sessions = {s1}", "TableSize = 0", "TableSize = 1", "MaxEnd = 2", "MaxEnd = 9",
		},
	} {
		text, err := os.ReadFile(tlc.Locate(dir, file))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(tlc.Locate(dir, file), []byte(strings.NewReplacer(changes...).Replace(string(text))), 0o666))
	}
	b, _, err := behaviours.Counterexample(t.Context(), tool, dir, m)
	require.NoError(t, err)
	require.Len(t, b.Acts, len(steps)+1)
	return b
}

// Replicas give the contract's reply and state for each kind of request. If a defect makes
// them differ, the error names the first difference.
func TestContractIsAsked(t *testing.T) {
	suite.Integration(t)
	numberings := []string{"restart", "continue"}
	if !suite.Exhaustive() {
		numberings = numberings[:1] // each is a TLC run
	}
	for _, numbering := range numberings {
		b := toured(t, numbering,
			`Register(s1)`, `AppendMessages(s1, Put(<<1, 2>>))`, `Repeat(s1)`, `Lose(NoSession, Put(<<1>>))`, `LateLoose`,
			`Read("next", Bare(0), "yes")`, `Mark(g1, Tagged(0, 2))`, `Mark(k1, Bare(7))`, `GetBookmark([f |-> "get", key |-> g1])`,
			`Cut(Tagged(0, 2))`, `Read("offset", Bare(0), "no")`, `Read("next", Bare(0), "no")`, `Read("last", Bare(0), "no")`,
			`Ask([f |-> "delete", key |-> k1])`, `Ask([f |-> "delete", key |-> k1])`, `Cut(Bare(-1))`,
			`ListOffsets([f |-> "list", which |-> "earliest"])`, `Wipe(1, Tagged(0, 1))`, `Wipe(2, Anything)`, `Wipe(2, Anything)`,
			`Ask(Put(<<2>>))`, `Mark(k1, Tagged(0, 0))`, `Ask(Put(<<1>>))`,
			`NewIncarnation(NoRequest.q, 0) /\ core'.msgs = <<core.msgs[1]>> /\ core'.bm = core.bm`, `Ask(Put(<<2>>))`)
		play := func(defect string) (*Counterexample, error) {
			return FromCounterexample(t.Context(), b, defect, "Unfinished", reached+"all is asked")
		}
		c, err := play("tour")
		require.NoError(t, err)
		require.Nil(t, c.Difference, c.Text)
		require.True(t, c.Reproduced(), "%v %s", c.Calm.Red, c.Undecided())

		for defect, act := range map[string]int{"repeat-executed": 3, "start-not-stored": 10, "read-moved": 11} {
			c, err = play(defect)
			require.NoError(t, err)
			require.NotNil(t, c.Difference, defect)
			require.Equal(t, act, c.Difference.Act, "%s: %v", defect, c.Difference)
		}

		b.Acts[6].With["q"].(map[string]any)["auto"] = "async"
		_, err = play("tour")
		var none *NoStepError
		require.ErrorAs(t, err, &none)
		require.Equal(t, 6, none.Act)
	}
}
