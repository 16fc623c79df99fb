package contract

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// redisWorld simulates a Redis stream. Its clients sometimes ask for entry IDs that do not exist.
type redisWorld struct {
	clock  int // ids are clock/3, a hyphen and clock%3
	log    []operation.Record
	passed map[string]*operation.Position
}

func newRedisWorld() world { return &redisWorld{clock: 24, passed: map[string]*operation.Position{}} }

func redisID(clock int) *operation.Position {
	return operation.OpaqueAt(fmt.Sprintf("%d-%d", clock/3, clock%3))
}

func (w *redisWorld) pick(r *rand.Rand, n int) operation.Op {
	at, limit := redisID(w.clock+3-r.IntN(9)), number(1+r.IntN(3))
	switch k := r.IntN(13); {
	case k < 5:
		return operation.Op{F: operation.Append, Ask: operation.Ask{Payloads: payload(n)}}
	case k < 7:
		return operation.Op{F: operation.Poll, Ask: operation.Ask{Strategy: op.AtOffset, At: at, Max: limit}}
	case k < 8:
		return operation.Op{F: operation.Poll, Ask: operation.Ask{Strategy: op.First, Max: limit}}
	case k < 10:
		return operation.Op{F: operation.Poll, Ask: operation.Ask{Key: fmt.Sprint("c", r.IntN(2)), Max: limit}}
	case k < 12:
		return operation.Op{F: operation.Purge, Ask: operation.Ask{At: at}}
	}
	return operation.Op{F: operation.Purge, Ask: operation.Ask{Keep: number(r.IntN(3))}}
}

func (w *redisWorld) sees(*operation.Op) {}

func (w *redisWorld) does(o *operation.Op, r *rand.Rand) {
	rest := slices.DeleteFunc(slices.Clone(w.log), func(m operation.Record) bool {
		passed := w.passed[o.Ask.Key]
		return o.Ask.At != nil && m.At.Compare(*o.Ask.At) < 0 || passed != nil && m.At.Compare(*passed) <= 0
	})
	switch o.F {
	case operation.Append:
		w.clock += 1 + r.IntN(3)
		o.Answer.Position = redisID(w.clock)
		w.log = append(w.log, operation.Record{At: o.Answer.Position, Payload: o.Ask.Payloads[0]})
	case operation.Poll:
		o.Answer.Records = rest[:min(len(rest), int(*o.Ask.Max))]
		if n := len(o.Answer.Records); n > 0 && o.Ask.Key != "" {
			w.passed[o.Ask.Key] = rest[n-1].At
		}
	case operation.Purge:
		if o.Ask.Keep != nil {
			rest = rest[max(len(rest)-int(*o.Ask.Keep), 0):]
		}
		o.Answer.Count, w.log = number(len(w.log)-len(rest)), rest
	}
}

func TestExplanationsShowOpaquePositionsAsWritten(t *testing.T) {
	const history = `{"process":"nemesis","type":"info","f":"contract","value":{"semantics":"redis"},"time":0}
{"process":0,"type":"invoke","f":"append","value":{"payloads":["a"]},"time":1}
{"process":0,"type":"ok","f":"append","value":{"position":"007"},"time":2}
{"process":0,"type":"invoke","f":"poll","value":{"strategy":"offset","at":"001","max":5},"time":3}
{"process":0,"type":"ok","f":"poll","value":{"records":[]},"time":4}
`
	report, err := Check(t.Context(), strings.NewReader(history), "redis")
	require.NoError(t, err)
	require.Equal(t, verdict.Fail, report.Total.Verdict)
	require.Contains(t, report.Total.Reason, "a at 007 is missing")
	require.Equal(t, "poll at 001 max 5", report.Total.Shown[1].Request)

	_, err = Check(t.Context(), strings.NewReader(history), "nats")
	require.ErrorContains(t, err, `position "007": expected a number under nats`)
}
