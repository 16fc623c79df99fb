package contract

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"purgelab/model"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// world is a simple, independent implementation of a correct broker, for generating histories. The
// method pick chooses an operation, sees is called when a purge reads the log's end, and does is
// called when the operation takes effect.
type world interface {
	pick(r *rand.Rand, n int) operation.Op
	sees(o *operation.Op)
	does(o *operation.Op, r *rand.Rand)
}

// live runs random clients against a simulated broker and returns their history. Some operations
// get an unknown outcome, and some of those never take effect.
func live(w world, r *rand.Rand, clients, count int, unknown float64) []operation.Op {
	var ops []operation.Op
	stage := make([]int, clients) // 0 idle, then: called, seen, done
	at := make([]int, clients)
	lost := make([]bool, clients)
	now := int64(0)
	for {
		c := r.IntN(clients)
		if stage[c] == 0 && len(ops) == count {
			if !slices.ContainsFunc(stage, func(s int) bool { return s != 0 }) {
				return ops
			}
			continue
		}
		now++
		if stage[c] == 0 {
			o := w.pick(r, len(ops))
			o.Process, o.Call, o.Return, o.Line = c, now, operation.Never, len(ops)+1
			ops = append(ops, o)
			at[c], stage[c], lost[c] = len(ops)-1, 1, r.Float64() < unknown
			continue
		}
		o := &ops[at[c]]
		stage[c]++
		switch {
		case stage[c] == 2:
			w.sees(o)
		case stage[c] == 3:
			if !lost[c] || r.IntN(2) == 0 {
				w.does(o, r)
			}
		default:
			stage[c] = 0
			if lost[c] {
				o.Outcome, o.Answer = operation.Unknown, operation.Answer{}
			} else {
				o.Outcome, o.Return = operation.Answered, now
				if o.F == operation.Poll && o.Answer.Records == nil {
					o.Answer.Records = []operation.Record{}
				}
			}
		}
	}
}

func number(n int) *uint32 {
	u := uint32(n)
	return &u
}

func payload(n int) []op.Payload { return []op.Payload{op.Payload(fmt.Sprintf("m%d", n))} }

// streamWorld simulates NATS, Pulsar (if ledgers is set) or Kafka (if exact is set). Kafka's purge
// is a DeleteRecords request.
type streamWorld struct {
	ledgers bool
	full    bool // the ledger of the last message is closed
	exact   bool
	start   int64 // if exact
	last    operation.Position
	log     []operation.Record
	subject map[op.Payload]string
	cursors map[string]operation.Position // the last one passed
	ends    map[int]operation.Position
}

func newStreamWorld(ledgers bool) *streamWorld {
	w := &streamWorld{ledgers: ledgers, subject: map[op.Payload]string{}, cursors: map[string]operation.Position{}, ends: map[int]operation.Position{}}
	w.last = *operation.At(0)
	if ledgers {
		w.last.Ledger = 3
	}
	return w
}

func (w *streamWorld) pick(r *rand.Rand, n int) operation.Op {
	key := fmt.Sprintf("c%d", r.IntN(2))
	switch k := r.IntN(10); {
	case k < 4:
		return operation.Op{F: operation.Append, Ask: operation.Ask{Payloads: payload(n), Subject: string("ab"[r.IntN(2)])}}
	case k < 6:
		if !w.ledgers && r.IntN(3) == 0 {
			return operation.Op{F: operation.ListOffsets, Ask: operation.Ask{Which: op.Which(r.IntN(2))}}
		}
		return operation.Op{F: operation.Poll, Ask: operation.Ask{Strategy: op.First, Max: number(1 + r.IntN(3))}}
	case k < 8:
		return operation.Op{F: operation.Poll, Ask: operation.Ask{Key: key, Max: number(1 + r.IntN(2)), AutoCommit: r.IntN(3) > 0}}
	}
	o := operation.Op{F: operation.Purge}
	switch k := r.IntN(4); {
	case w.exact && k > 1:
		return operation.Op{F: operation.DeleteRecords, Ask: operation.Ask{At: operation.At(int64(r.IntN(7) - 1))}}
	case w.exact:
	case w.ledgers && k < 2:
		o.Ask.Key = key
	case w.ledgers:
	case k == 1:
		o.Ask.Subject = "a"
	case k == 2:
		o.Ask.Keep = number(r.IntN(3))
	case k == 3:
		o.Ask.At = operation.At(int64(r.IntN(8)))
	}
	return o
}

func (w *streamWorld) sees(o *operation.Op) { w.ends[o.Line] = w.last }

func (w *streamWorld) does(o *operation.Op, r *rand.Rand) {
	switch o.F {
	case operation.Append:
		w.last.Offset++
		if w.full {
			w.last = operation.Position{Ledger: w.last.Ledger + 1}
		}
		w.full = w.ledgers && r.IntN(5) == 0
		p := w.last
		w.log = append(w.log, operation.Record{At: &p, Payload: o.Ask.Payloads[0]})
		w.subject[o.Ask.Payloads[0]] = o.Ask.Subject
		o.Answer.Position = &p
	case operation.Poll:
		for _, m := range w.log {
			if passed, ok := w.cursors[o.Ask.Key]; o.Ask.Key != "" && ok && m.At.Compare(passed) <= 0 || len(o.Answer.Records) == int(*o.Ask.Max) {
				continue
			}
			o.Answer.Records = append(o.Answer.Records, m)
		}
		if k := o.Ask.Key; k != "" {
			if _, ok := w.cursors[k]; !ok {
				w.cursors[k] = operation.Position{Ledger: -1, Offset: -9}
			}
			if n := len(o.Answer.Records); n > 0 && o.Ask.AutoCommit {
				w.cursors[k] = *o.Answer.Records[n-1].At
			}
		}
	case operation.ListOffsets:
		end := w.last.Next()
		switch o.Answer.Position = &end; {
		case o.Ask.Which == op.LatestOffset:
		case w.exact:
			o.Answer.Position = operation.At(w.start)
		case len(w.log) > 0:
			o.Answer.Position = w.log[0].At
		}
	case operation.DeleteRecords:
		w.delete(o)
	case operation.Purge:
		if w.exact {
			c := *o
			c.Ask.At = operation.At(-1)
			w.delete(&c)
			o.Answer = c.Answer
			return
		}
		w.purge(o)
	}
}

// delete executes Kafka's DeleteRecords.
func (w *streamWorld) delete(o *operation.Op) {
	at, end := *o.Ask.At, w.last.Next()
	if at.Offset == -1 {
		at = end
	}
	if at.Compare(end) > 0 {
		low, high := w.start, end.Offset
		o.Answer = operation.Answer{Code: op.OffsetOutOfRange, Start: &low, End: &high}
		return
	}
	w.log = slices.DeleteFunc(w.log, func(m operation.Record) bool { return m.At.Compare(at) < 0 })
	w.start = max(w.start, at.Offset)
	o.Answer.Position = operation.At(w.start)
}

func (w *streamWorld) purge(o *operation.Op) {
	end := w.ends[o.Line]
	if w.ledgers {
		if _, ok := w.cursors[o.Ask.Key]; !ok && o.Ask.Key != "" {
			w.cursors[o.Ask.Key] = end
		}
		low := w.last
		for k, passed := range w.cursors {
			if (o.Ask.Key == "" || o.Ask.Key == k) && passed.Compare(end) < 0 {
				w.cursors[k] = end
			}
			if w.cursors[k].Compare(low) < 0 {
				low = w.cursors[k]
			}
		}
		if o.Ask.Key == "" {
			w.log = slices.DeleteFunc(w.log, func(m operation.Record) bool {
				return (m.At.Ledger < w.last.Ledger || w.full) && m.At.Compare(low) <= 0
			})
		}
		return
	}
	about := func(m operation.Record) bool { return o.Ask.Subject == "" || w.subject[m.Payload] == o.Ask.Subject }
	before := len(w.log)
	switch {
	case o.Ask.Keep != nil:
		w.log = w.log[max(0, len(w.log)-int(*o.Ask.Keep)):]
	case o.Ask.At != nil && o.Ask.At.Offset > 0:
		w.log = slices.DeleteFunc(w.log, func(m operation.Record) bool { return m.At.Compare(*o.Ask.At) < 0 })
		if o.Ask.At.Offset > w.last.Offset+1 {
			w.last.Offset = o.Ask.At.Offset - 1
		}
	default:
		w.log = slices.DeleteFunc(w.log, func(m operation.Record) bool { return m.At.Compare(end) <= 0 && about(m) })
	}
	o.Answer.Count = number(before - len(w.log))
}

// queueWorld is a RabbitMQ queue.
type queueWorld struct {
	ready []op.Payload // first those that were returned, in the order of that
	back  int          // how many those are
	held  map[string][]op.Payload
}

func (w *queueWorld) pick(r *rand.Rand, n int) operation.Op {
	key := fmt.Sprintf("c%d", r.IntN(2))
	switch k := r.IntN(10); {
	case k < 4:
		return operation.Op{F: operation.Append, Ask: operation.Ask{Payloads: payload(n)}}
	case k < 7:
		return operation.Op{F: operation.Poll, Ask: operation.Ask{Key: key, Max: number(1 + r.IntN(2)), AutoCommit: r.IntN(4) == 0}}
	case k < 9 && len(w.held[key]) > 0:
		o := operation.Op{F: []string{operation.Settle, operation.Return}[r.IntN(2)], Ask: operation.Ask{Key: key, Payloads: w.held[key][:1]}}
		w.held[key] = slices.Clone(w.held[key][1:]) // nobody else asks for it
		return o
	}
	return operation.Op{F: operation.Purge}
}

func (w *queueWorld) sees(*operation.Op) {}

func (w *queueWorld) does(o *operation.Op, _ *rand.Rand) {
	switch o.F {
	case operation.Append:
		w.ready = append(w.ready, o.Ask.Payloads...)
	case operation.Poll:
		n := min(len(w.ready), int(*o.Ask.Max))
		for _, p := range w.ready[:n] {
			o.Answer.Records = append(o.Answer.Records, operation.Record{Payload: p})
			if !o.Ask.AutoCommit {
				w.held[o.Ask.Key] = append(slices.Clip(w.held[o.Ask.Key]), p)
			}
		}
		w.ready, w.back = slices.Clone(w.ready[n:]), max(w.back-n, 0)
	case operation.Return:
		w.ready = slices.Insert(slices.Clone(w.ready), w.back, o.Ask.Payloads...)
		w.back += len(o.Ask.Payloads)
	case operation.Purge:
		o.Answer.Count = number(len(w.ready))
		w.ready, w.back = nil, 0
	}
}

func newQueueWorld() world { return &queueWorld{held: map[string][]op.Payload{}} }

// logWorld is a simulated broker built on package model. It uses plain offsets, and its error
// replies omit the log's start and end. If unchecked is set, it imitates Kafka, which never refuses
// an offset commit: a commit that the model would refuse is replaced by a read.
type logWorld struct {
	sem       model.Semantics
	state     *model.State
	unchecked bool
}

func logWorldOf(n model.Numbering, unchecked bool) func() world {
	return func() world { return &logWorld{model.Semantics{Numbering: n}, model.Init(), unchecked} }
}

func (w *logWorld) pick(r *rand.Rand, n int) operation.Op {
	ask := operation.Ask{Key: fmt.Sprintf("consumer-%d", r.IntN(2))}
	at := operation.At(r.Int64N(int64(w.state.End()) + 2))
	switch k := r.IntN(20); {
	case k < 6:
		return operation.Op{F: operation.Append, Ask: operation.Ask{Payloads: append(payload(n), payload(-n-1)...)[:1+r.IntN(2)]}}
	case k < 12:
		ask.Strategy, ask.Reset = op.Strategy(r.IntN(4)*r.IntN(2)), op.Reset(r.IntN(3))
		ask.Max, ask.AutoCommit = number(1+r.IntN(3)), r.IntN(2) == 0
		if ask.Strategy == op.AtOffset {
			ask.At = at
		}
		return operation.Op{F: operation.Poll, Ask: ask}
	case k < 14 && (!w.unchecked || at.Offset < int64(w.state.End())):
		ask.At = at
		return operation.Op{F: operation.StoreBookmark, Ask: ask}
	case k < 16:
		return operation.Op{F: operation.GetBookmark, Ask: ask}
	case k == 16:
		return operation.Op{F: operation.DeleteBookmark, Ask: ask}
	case k == 17:
		return operation.Op{F: operation.ListOffsets, Ask: operation.Ask{Which: op.Which(r.IntN(2))}}
	case k == 18:
		return operation.Op{F: operation.DeleteRecords, Ask: operation.Ask{At: operation.At(at.Offset - r.Int64N(2))}}
	}
	return operation.Op{F: operation.Purge}
}

func (w *logWorld) sees(*operation.Op) {}

func (w *logWorld) does(o *operation.Op, _ *rand.Rand) {
	request := new(o.ReplicaRequest())
	var reply op.Reply
	w.state, reply = w.sem.Step(w.state, request, model.Choice{})
	o.Answer.Code = reply.Code
	if request.Kind.HasPosition(reply.Code, reply.Found) {
		o.Answer.Position = operation.At(int64(reply.Position.Offset))
	}
	if o.F == operation.GetBookmark {
		o.Answer.Found = &reply.Found
	}
	for _, m := range reply.Records {
		o.Answer.Records = append(o.Answer.Records, operation.Record{Payload: m.Payload})
	}
}
