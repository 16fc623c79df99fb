package script

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const compacting = `purgelab script 1
target kafka
nodes 3
set cleanup=compact

append m1 subject=a
append m2 subject=b transactional_id=p1
restart follower
append m3 subject=a tombstone=true
end-transaction committed=false transactional_id=p1
clean 4
heal
poll at=0 isolation_level=read_committed strategy=offset
`

func TestCompactingScript(t *testing.T) {
	s := parse(t, compacting)
	require.Equal(t, compacting, s.String())
	require.Equal(t, []string{"transactional append", "restart", "tombstone", "abort", "clean"}, s.Outline())
	require.Equal(t, []string{"abort", "tombstone"}, s.Purges())
	require.True(t, s.HasOpenTransaction(4))
	require.False(t, s.HasOpenTransaction(5))
	require.NotContains(t, s.withoutStep(1).String(), "end-transaction", "a transaction without an append has no end")
}

func TestInvalidCompactingScripts(t *testing.T) {
	const end = "\nend-transaction transactional_id=p1 committed=true"
	for lines, message := range map[string]string{
		"clean":                                     "a number of passes",
		"clean 0":                                   "from 1 to 100",
		"append m1 tombstone=true":                  "needs the key",
		"append m1 transactional_id=p.1":            "transactional_id takes a name",
		"append m1 transactional_id=p2" + end:       "p1 has no open transaction",
		"append m1 transactional_id=p1" + end + end: "p1 has no open transaction",
		"append m1 transactional_id=p1\nend-transaction transactional_id=p1": "committed",
	} {
		_, err := Parse("script", header+"\n"+lines)
		require.ErrorContains(t, err, message, lines)
	}
}

func TestScriptsAreTrimmedInTheSameRounds(t *testing.T) {
	needs := [][]string{{"append m1", "restart follower", "tombstone", "clean 4"}, {"append m2", "end-transaction"}}
	rounds, whole := 0, parse(t, compacting)
	trimmed := TrimTogether(t.Context(), []*Script{whole, whole}, true, func(_ context.Context, parts [][]*Script) [][]bool {
		rounds++
		failed := make([][]bool, len(parts))
		for i := range parts {
			for _, part := range parts[i] {
				failed[i] = append(failed[i], !slices.ContainsFunc(needs[i], func(text string) bool { return !strings.Contains(part.String(), text) }))
			}
		}
		return failed
	})
	require.Equal(t, []string{"append m1 subject=a", "restart follower", "append m3 subject=a tombstone=true", "clean 4", "heal"}, trimmed[0].Lines())
	require.Equal(t, []string{"append m2 subject=b transactional_id=p1", "end-transaction committed=false transactional_id=p1"}, trimmed[1].Lines())
	require.LessOrEqual(t, rounds, len(whole.Steps))
}

func TestScriptThatNeedsCompactionKeepsItsPasses(t *testing.T) {
	trimmed := TrimTogether(t.Context(), []*Script{parse(t, compacting)}, true, func(_ context.Context, parts [][]*Script) [][]bool {
		var failed []bool
		for _, part := range parts[0] { // the cleaner also runs without the step
			failed = append(failed, part.Settings["cleanup"] == "compact" && strings.Contains(part.String(), "tombstone"))
		}
		return [][]bool{failed}
	})
	require.Equal(t, []string{"append m3 subject=a tombstone=true", "clean 4"}, trimmed[0].Lines())
}
