package script

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/op"
)

func onThreeNodes(steps string) (*Script, error) {
	return Parse("test", header+"\ntarget nats\nnodes 3\n"+strings.ReplaceAll(steps, "; ", "\n"))
}

func inOneLine(s *Script) string { return strings.Join(s.Lines(), "; ") }

func TestSnapshotNeedsAStoppedNode(t *testing.T) {
	for steps, problem := range map[string]string{
		"snapshot":                               "needs one node that is down",
		"kill all; snapshot":                     "needs one node that is down",
		"pause follower; snapshot":               "needs one node that is down",
		"kill follower; heal; snapshot":          "needs one node that is down",
		"kill follower; catch-up; snapshot":      "needs one node that is down",
		"kill follower; kill-catch-up; snapshot": "must follow snapshot",
		"append m1 m2 dedup_id=m1":               "one message",
	} {
		_, err := onThreeNodes(steps)
		require.ErrorContains(t, err, problem, steps)
	}
	s, err := onThreeNodes("kill follower; append m1; snapshot; kill-catch-up; heal; elect")
	require.NoError(t, err)
	require.Equal(t, "append m1", inOneLine(s.withoutStep(0)))
	require.Equal(t, "kill follower; append m1; heal; elect", inOneLine(s.withoutStep(2)))
}

func TestRetriesRepeatTheIdentity(t *testing.T) {
	s, err := onThreeNodes("append m1 m2; purge")
	require.NoError(t, err)
	s = s.WithRetries([]op.Payload{"m2"})
	require.Equal(t, "append m1; append m2 dedup_id=m2; purge; append m3 dedup_id=m2", inOneLine(s))
	require.Equal(t, []string{"purge", "retry"}, s.Outline())
	require.Equal(t, "append m1 dedup_id=m1; purge; append m2 dedup_id=m1", inOneLine(s.withoutStep(0).Renamed()))
	require.Equal(t, "append m1; append m2; purge", inOneLine(s.withoutRetries()))
}

func TestTransferIsTrimmedInFewBatches(t *testing.T) {
	s, err := onThreeNodes("set blocks=small; append m1 m2; kill follower; append m3; purge subject=b; snapshot; purge keep=1; kill-catch-up; heal; elect")
	require.NoError(t, err)
	fails := func(_ context.Context, s *Script) bool {
		return strings.Contains(inOneLine(s), "append m3") && strings.Contains(inOneLine(s), "snapshot; purge keep=1")
	}
	var batches atomic.Int32
	k := Shrinker{Fails: fails, FailEach: func(ctx context.Context, scripts []*Script) (failed []bool) {
		batches.Add(1)
		for _, s := range scripts {
			failed = append(failed, Together(During, scripts...) != nil && fails(ctx, s))
		}
		return failed
	}}
	trimmed := k.Trim(t.Context(), s.WithRetries([]op.Payload{"m3"}), 1)
	require.Equal(t, "kill follower; append m3; snapshot; purge keep=1; heal; elect", inOneLine(trimmed))
	require.Empty(t, trimmed.Settings)
	require.LessOrEqual(t, int(batches.Load()), 5)
	require.Nil(t, k.Trim(t.Context(), s.withoutStep(5), 2))
}
