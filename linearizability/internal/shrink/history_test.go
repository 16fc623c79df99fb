package shrink

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/history"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

func recorded(t testing.TB, s run.Settings) []history.Event {
	r, err := run.Run(context.Background(), s)
	require.NoError(t, err)
	return r.History
}

// loaded reads lines as a history to shrink under the contract restart.
func loaded(t testing.TB, lines ...string) *Recorded {
	c, err := contract.Find("restart")
	require.NoError(t, err)
	h, err := contract.LoadStream("theirs.jsonl", strings.NewReader(strings.Join(lines, "\n")))
	require.NoError(t, err)
	r, _ := Of(&c, h)
	return r
}

// of wraps events as a history to shrink under the named contract.
func of(t testing.TB, semantics string, e []history.Event) *Recorded {
	c, err := contract.Find(semantics)
	require.NoError(t, err)
	r, err := Events(&c, "theirs.jsonl", e)
	require.NoError(t, err)
	return r
}

func smaller(t testing.TB, h *Recorded, o HistoryOptions) *HistoryResult {
	r, err := History(context.Background(), h, o)
	require.NoError(t, err)
	require.NoError(t, r.Ended)
	require.Equal(t, verdict.Fail, r.Result.Verdict)
	return r
}

// theirs is a small failing history of two partitions: a purged message of partition 1 returns.
var theirs = []string{
	`{"process":0,"type":"invoke","f":"append","value":{"payloads":["x"]},"time":1,"partition":0}`,
	`{"process":0,"type":"ok","f":"append","value":{"position":"i1:g0:0"},"time":2,"partition":0}`,
	`{"process":0,"type":"invoke","f":"append","value":{"payloads":["a","b"]},"time":3,"partition":1}`,
	`{"process":0,"type":"ok","f":"append","value":{"position":"i1:g0:0"},"time":4,"partition":1}`,
	`{"process":1,"type":"invoke","f":"store-bookmark","value":{"key":"consumer-1","at":"i1:g0:1"},"time":5,"partition":1}`,
	`{"process":1,"type":"ok","f":"store-bookmark","time":6,"partition":1}`,
	`{"process":0,"type":"invoke","f":"purge","value":{},"time":7,"partition":1}`,
	`{"process":0,"type":"ok","f":"purge","value":{"position":"i1:g1:0"},"time":8,"partition":1}`,
	`{"process":1,"type":"invoke","f":"poll","value":{"strategy":"first","max":10},"time":9,"partition":1}`,
	`{"process":1,"type":"ok","f":"poll","value":{"position":"i1:g1:0","records":["a","b"]},"time":10,"partition":1}`,
	`{"process":2,"type":"invoke","f":"list-offsets","value":{"which":"latest"},"time":11,"partition":1}`,
	`{"process":2,"type":"ok","f":"list-offsets","value":{"position":"i1:g1:0","found":true},"time":12,"partition":1}`,
}

func TestReasonStays(t *testing.T) {
	h := loaded(t, theirs...)
	r := smaller(t, h, HistoryOptions{})
	require.Equal(t, 6, r.Before)
	require.EqualValues(t, broker.PurgedReturned, r.Result.Class)
	require.LessOrEqual(t, len(r.Ops), 3)
	for _, i := range r.Ops {
		require.EqualValues(t, 1, h.Calls[i].Partition)
	}

	whole := recorded(t, run.Settings{Seed: 3, Design: "advance", Faults: "network", Defect: "end-from-records"})
	r = smaller(t, of(t, "continue", whole), HistoryOptions{})
	require.EqualValues(t, broker.LatestRegressed, r.Result.Class)
	require.LessOrEqual(t, len(r.Ops), 4)
}

// refused is a history in which a valid bookmark is refused.
var refused = []string{
	`{"process":0,"type":"invoke","f":"append","value":{"payloads":["a","b"]},"time":1,"partition":0}`,
	`{"process":0,"type":"ok","f":"append","value":{"position":"i1:g0:0"},"time":2,"partition":0}`,
	`{"process":1,"type":"invoke","f":"poll","value":{"strategy":"first","max":10},"time":3,"partition":0}`,
	`{"process":1,"type":"ok","f":"poll","value":{"position":"i1:g0:0","records":["a","b"]},"time":4,"partition":0}`,
	`{"process":1,"type":"invoke","f":"store-bookmark","value":{"key":"consumer-1","at":"i1:g0:0"},"time":5,"partition":0}`,
	`{"process":1,"type":"ok","f":"store-bookmark","value":{"code":"invalid-offset","position":"i1:g0:-1","end":2},"time":6,"partition":0}`,
	`{"process":1,"type":"invoke","f":"get-bookmark","value":{"key":"consumer-2"},"time":7,"partition":0}`,
	`{"process":1,"type":"ok","f":"get-bookmark","value":{"found":false},"time":8,"partition":0}`,
}

// For a history that a program supplies, the checker cannot name the operations that prove the
// violation. The search then removes operations for as long as the explanation stays the same.
func TestSearchKeepsTheExplanation(t *testing.T) {
	h := loaded(t, refused...)
	h.judgeExcerpt = nil
	r := smaller(t, h, HistoryOptions{Jobs: 1})
	require.Equal(t, []int{0, 2}, r.Ops)
	require.EqualValues(t, "valid request refused", r.Result.Class)
	require.Equal(t, r, smaller(t, h, HistoryOptions{Jobs: 3}))
}

// If checking a candidate fails with an error, the shrinking stops and is not marked as finished.
func TestJudgeThatFails(t *testing.T) {
	h := loaded(t, refused...)
	h.judgeExcerpt = nil
	judge, bad := h.Judge, errors.New("cannot be read")
	h.Judge = func(ctx context.Context, ops []int, until int64) ([]check.Result, error) {
		if len(ops) == 1 {
			return nil, bad
		}
		return judge(ctx, ops, until)
	}
	_, err := History(context.Background(), h, HistoryOptions{Jobs: 1})
	require.ErrorIs(t, err, bad)
}

func TestHistoryThatIsRightStaysAsItIs(t *testing.T) {
	var e *NotWrongError
	_, err := History(context.Background(), loaded(t, theirs[:8]...), HistoryOptions{})
	require.ErrorAs(t, err, &e)
	require.Equal(t, verdict.Pass, e.Result.Verdict)
	stopped, stop := context.WithCancel(context.Background())
	stop()
	_, err = History(stopped, loaded(t, theirs...), HistoryOptions{})
	require.ErrorIs(t, err, context.Canceled)
}
