package contract

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"

	"purgelab/linearizability/history"
	"purgelab/model"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// lifecycleWorlds are the simulated brokers that have retention limits, or consumers that are
// created, deleted and repositioned.
var lifecycleWorlds = []kept{
	limited("nats", history.Limits{}),
	limited("nats", history.Limits{Messages: 2}),
	limited("nats", history.Limits{Bytes: 20, MessageOverhead: 4, PerSubject: 2}),
	limited("nats", history.Limits{PerSubject: 1, Age: "20"}),
	limited("nats", history.Limits{Age: "12"}),
	limited("kafka", history.Limits{Bytes: 12, MessageOverhead: 4}),
	limited("kafka", history.Limits{Age: "12"}),
	limited("kafka", history.Limits{PerSubject: 1}),
	limited("continue", history.Limits{Messages: 2}),
	{name: "restart", make: logWorldOf(model.Restart, false), limits: history.Limits{Messages: 1, Age: "20"}},
	{name: "iggy", make: logWorldOf(model.Restart, false), limits: history.Limits{Bytes: 4}},
	{name: "pulsar", make: func() world { return newStreamWorld(true) }, limits: history.Limits{Messages: 2}},
	{name: "redis", make: newRedisWorld, limits: history.Limits{Messages: 2, Age: "20"}},
}

func limited(name string, l history.Limits) kept {
	return kept{name: name, limits: l, make: func() world {
		w := &limitedWorld{streamWorld: newStreamWorld(false), limits: l, stamps: map[op.Payload]int64{}, deleted: map[string]bool{}}
		if name != "nats" {
			w.exact, w.last = true, *operation.At(-1)
		}
		return w
	}}
}

// limitedWorld simulates a broker with retention limits on its topic: Kafka if exact is set, and
// otherwise NATS.
type limitedWorld struct {
	*streamWorld
	limits  history.Limits
	clock   int64 // the latest timestamp
	stamps  map[op.Payload]int64
	deleted map[string]bool
}

func (w *limitedWorld) pick(r *rand.Rand, n int) operation.Op {
	if w.exact || r.IntN(5) > 0 {
		return w.streamWorld.pick(r, n)
	}
	o := operation.Op{F: operation.CreateConsumer, Ask: operation.Ask{Key: fmt.Sprintf("c%d", r.IntN(2))}}
	switch r.IntN(6) {
	case 0, 1:
		o.F = operation.DeleteConsumer
	case 2:
		o.F, o.Ask.At = operation.SeekConsumer, operation.At(1+r.Int64N(5))
	case 3:
		o.Ask.At = operation.At(1 + r.Int64N(5))
	case 4:
		o.Ask.Which = op.LatestOffset
	}
	return o
}

func (w *limitedWorld) does(o *operation.Op, r *rand.Rand) {
	switch key := o.Ask.Key; {
	case o.F == operation.DeleteConsumer:
		w.deleted[key] = true
	case o.F == operation.SeekConsumer && w.deleted[key]:
		o.Answer.Code = op.NotFound
	case o.F == operation.SeekConsumer, o.F == operation.CreateConsumer && w.deleted[key]:
		w.deleted[key], w.cursors[key] = false, *operation.At(0)
		if o.Ask.At != nil {
			w.cursors[key] = *operation.At(o.Ask.At.Offset - 1)
		} else if o.Ask.Which == op.LatestOffset {
			w.cursors[key] = w.last
		}
	case !w.deleted[key]:
		w.streamWorld.does(o, r)
	}
	if o.F == operation.Append {
		if w.clock = max(w.clock, o.Call); w.exact { // the producer sets the timestamp
			w.clock = o.Call
		}
		w.stamps[o.Ask.Payloads[0]] = w.clock
	}
	if !w.exact || r.IntN(2) == 0 {
		w.compact()
		w.trim(func(oldest operation.Record) bool { return w.overflows() })
	}
	if age, err := strconv.ParseInt(w.limits.Age, 10, 64); err == nil && r.IntN(2) == 0 {
		w.trim(func(oldest operation.Record) bool { return w.stamps[oldest.Payload]+age < o.Call })
	}
}

func (w *limitedWorld) trim(due func(oldest operation.Record) bool) {
	for len(w.log) > 0 && due(w.log[0]) {
		w.start, w.log = w.log[0].At.Offset+1, w.log[1:]
	}
}

// overflows reports whether retention must remove the oldest message. NATS removes messages until
// the log fits the limit; Kafka removes one only if the rest still reach the limit.
func (w *limitedWorld) overflows() bool {
	l, counted, slack := w.limits, w.log, uint32(0)
	if w.exact {
		counted, slack = counted[1:], 1
	}
	var bytes uint32
	for _, m := range counted {
		bytes += uint32(len(m.Payload)) + l.MessageOverhead
	}
	return l.Messages > 0 && uint32(len(counted))+slack > l.Messages || l.Bytes > 0 && bytes+slack > l.Bytes
}

func (w *limitedWorld) compact() {
	left := map[string]uint32{}
	for _, m := range w.log {
		left[w.subject[m.Payload]]++
	}
	w.log = slices.DeleteFunc(w.log, func(m operation.Record) bool {
		left[w.subject[m.Payload]]--
		return w.limits.PerSubject > 0 && left[w.subject[m.Payload]] >= w.limits.PerSubject
	})
}
