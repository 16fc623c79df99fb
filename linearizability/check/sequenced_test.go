package check

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/op"
)

// A bookmark of unknown outcome must precede the next request of its session, but only a much later
// read shows that it was stored. The search has to go back to it from any distance.
func TestUnknownBookmarkOfASessionIsReadMuchLater(t *testing.T) {
	sem := model.Semantics{Sessions: 2}
	for _, distance := range []int{1, 10, 40, 200, 1000} {
		rec, state, now := &history.Recorder{}, model.Init(), int64(0)
		do := func(process int, r op.Request, answered bool) {
			var reply op.Reply
			state, reply = sem.Step(state, &r, model.Choice{})
			rec.Invoke(process, now, &r)
			now += 2
			if answered {
				rec.Answer(process, now-1, &reply)
			} else {
				rec.Unknown(process, now-1, 0, "no answer")
			}
		}
		key := op.Key{Kind: op.Consumer, ID: 1}
		do(0, op.Request{Kind: op.Register}, true)
		do(0, op.Request{Kind: op.Append, Payloads: []op.Payload{"a"}, Session: 1, Sequence: 1}, true)
		do(1, op.Request{Kind: op.StoreBookmark, Key: key, Bare: true, Session: 1, Sequence: 2}, false)
		do(0, op.Request{Kind: op.Append, Payloads: []op.Payload{"b"}, Session: 1, Sequence: 3}, true)
		for range distance {
			do(0, op.Request{Kind: op.Register}, true)
		}
		do(0, op.Request{Kind: op.GetBookmark, Key: key}, true)

		ops, err := rec.Operations()
		require.NoError(t, err)
		v, _, err := History(t.Context(), ops, Options{Semantics: sem})
		require.NoError(t, err)
		require.Equal(t, verdict.Pass, v.Verdict, "%d requests in between: %s", distance, v.Reason)
	}
}
