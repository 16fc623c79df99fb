package contract

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// deletingWorld is a NATS stream whose clients also delete recent messages, and read all that are left.
type deletingWorld struct{ *limitedWorld }

func (w deletingWorld) pick(r *rand.Rand, n int) operation.Op {
	switch r.IntN(5) {
	case 0:
		return operation.Op{F: operation.DeleteMessage, Ask: operation.Ask{At: operation.At(max(w.last.Offset-r.Int64N(4), 1))}}
	case 1:
		return operation.Op{F: operation.Poll, Ask: operation.Ask{Strategy: op.First, Max: number(99)}}
	case 2:
		return operation.Op{F: operation.Append, Ask: operation.Ask{Payloads: payload(n), Subject: "a"}}
	}
	return w.streamWorld.pick(r, n)
}

func (w deletingWorld) does(o *operation.Op, r *rand.Rand) {
	if o.F != operation.DeleteMessage {
		w.limitedWorld.does(o, r)
		return
	}
	stored := len(w.log)
	w.log = slices.DeleteFunc(w.log, func(m operation.Record) bool { return m.At.Offset == o.Ask.At.Offset })
	if len(w.log) == stored {
		o.Answer.Code = op.NotFound
	}
}

// A deleted message does not count towards the limit of its subject, and does not hide the older ones from it or from a purge.
func TestDeletionsUnderALimitPerSubject(t *testing.T) {
	for seed := range 30 * seedCount() {
		r := rand.New(rand.NewPCG(seed, 3))
		broker := limited("nats", history.Limits{PerSubject: 1 + r.Uint32N(3)})
		ops := live(deletingWorld{broker.make().(*limitedWorld)}, r, 2, 80, 0)
		c := broker.with(find(t, "nats"))
		report, err := c.Judge(t.Context(), &History{Foreign: ops}, Options{})
		require.NoError(t, err)
		require.Equal(t, verdict.Pass, report.Total.Verdict, "seed %d: %s%s", seed, report.Total.Reason, listing(ops))
	}
}

// A poll that lags cannot have missed a message that the limit or a deletion had removed.
func TestLaggingPollMissesOnlyStoredMessages(t *testing.T) {
	const script = "append payloads=a subject=k position=1\nappend payloads=b subject=k position=2\n" +
		"append payloads=c subject=l position=3\nappend payloads=d subject=m position=4\n" +
		"delete-message at=3\npoll key=c max=9\npoll key=c max=9 records=2=b"
	c := declared(t, history.Declaration{Semantics: "nats", Limits: history.Limits{PerSubject: 1}, TimeUnit: "ms"})
	require.Regexp(t, "^pass", summary(t, reportOf(t, c, loadScript(t, script+";4=d"))))
	require.Regexp(t, "^undecided: .*missed the acknowledged message d,", summary(t, reportOf(t, c, loadScript(t, script))))
}
