package check

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
)

// TestManyOutcomesEnd checks a history with twenty operations of unknown outcome around restarts
// after data loss. They have too many combinations to enumerate, but the check must still finish.
func TestManyOutcomesEnd(t *testing.T) {
	text, err := os.ReadFile("testdata/many-outcomes.jsonl")
	require.NoError(t, err)
	ops := parse(t, string(text))
	found := make(chan verdict.Verdict, 1)
	go func() {
		total, _, err := History(context.Background(), ops, Options{Timeout: 20 * time.Second})
		if err != nil {
			total.Verdict = verdict.Undecided
		}
		found <- total.Verdict
	}()
	select {
	case v := <-found:
		require.Equal(t, verdict.Pass, v)
	case <-time.After(time.Minute):
		t.Fatal("no verdict a long time after the time-out")
	}
}

// looked is a context whose Err method fails after a given number of calls.
type looked struct {
	context.Context
	left int
}

var errLooked = errors.New("looked at too often")

func (c *looked) Err() error {
	c.left--
	if c.left < 0 {
		return errLooked
	}
	return nil
}

// TestEndsInsideAStep checks that cancellation interrupts the search even within a single step. In
// this history, one reply makes the search try the subsets of many appends of unknown outcome.
func TestEndsInsideAStep(t *testing.T) {
	var rec history.Recorder
	const most = 7
	n := 0
	for size := 1; size <= most; size++ {
		r := &op.Request{Kind: op.Append}
		for range size {
			r.Payloads = append(r.Payloads, op.Payload(fmt.Sprintf("m%d", n)))
			n++
		}
		rec.Invoke(size, 1, r)
		rec.Unknown(size, 2, 0, "no answer")
	}
	rec.Invoke(0, 3, &op.Request{Kind: op.ListOffsets, Which: op.LatestOffset})
	rec.Answer(0, 4, &op.Reply{Found: true, Position: op.Position{Incarnation: 1, Offset: 29}})
	ops, err := rec.Operations()
	require.NoError(t, err)
	v := checkOnePartition(context.Background(), t, ops, Options{Checker: "porcupine"})
	require.Equal(t, verdict.Fail, v.Verdict, v.Reason)
	require.Greater(t, v.Steps, int64(5_000))
	const looks = 20
	v = checkOnePartition(&looked{context.Background(), looks}, t, ops, Options{Checker: "porcupine"})
	require.Equal(t, verdict.Undecided, v.Verdict)
	require.Contains(t, v.Reason, errLooked.Error())
	require.Less(t, v.Steps, int64(2_500))
}

// TestMemoryIsBounded checks that a search that exceeds MaxBytes is undecided, and that the
// same search passes with the default limit.
func TestMemoryIsBounded(t *testing.T) {
	rec, _ := generate(1, shape{clients: 4, ops: 3000, unknown: 0.02, keys: 2})
	ops, err := rec.Operations()
	require.NoError(t, err)
	r := checkOnePartition(context.Background(), t, ops, Options{Checker: "porcupine", MaxBytes: 1 << 20})
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Reason, "no verdict within 1 MiB")
	r = checkOnePartition(context.Background(), t, ops, Options{Checker: "porcupine"})
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
}
