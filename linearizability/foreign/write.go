package foreign

import (
	"bufio"
	"cmp"
	"encoding/json"
	"io"
	"slices"

	"purgelab/linearizability/history"
	"purgelab/model/op"
)

// event is one line of a JSON-lines history, in the form that Read accepts.
type event struct {
	Process   any            `json:"process"`
	Type      string         `json:"type"`
	F         string         `json:"f"`
	Value     map[string]any `json:"value,omitempty"`
	Time      any            `json:"time"`
	Partition op.Partition   `json:"partition"`
}

// moment is one event to write: a call, a return or an event of the fault injector.
type moment struct {
	at   int64
	rank int    // calls precede returns of the same instant, and the nemesis follows both
	op   int    // for a fence, the last operation that it covers
	f    string // name of a nemesis event
}

const (
	callRank = iota
	returnRank
	nemesisRank
)

// moments expands ops into the events of a history file, in time order: calls, returns, and events
// of the fault injector.
func moments(ops []Op) []moment {
	var all []moment
	listed := map[moment]int{} // events of the nemesis → index in all
	for i := range ops {
		all = append(all, moment{at: ops[i].Call, op: i})
		if ops[i].Outcome != history.Unknown {
			all = append(all, moment{at: ops[i].Return, rank: returnRank, op: i})
		} else if ops[i].Again {
			all = append(all, moment{at: ops[i].Call, rank: returnRank, op: i})
		}
		c := ops[i].Under()
		for _, m := range []moment{{at: c.Settled, f: settledEvent}, {at: c.NextSettled, f: settledEvent}, {at: c.Fence, f: fenceEvent}, {at: c.Fault, f: faultEvent}} {
			if n, ok := listed[m]; ok && ops[i].Call > ops[all[n].op].Call {
				all[n].op = i
			} else if !ok && m.at != history.Never {
				listed[m], all = len(all), append(all, moment{m.at, nemesisRank, i, m.f})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b moment) int { return cmp.Or(cmp.Compare(a.at, b.at), a.rank-b.rank) })
	return endSettledPeriods(all, ops)
}

// endSettledPeriods keeps an excerpt of a history from showing false violations. A "settled" event
// tells the checker that the broker has caught up, until the next fault or write. If the excerpt
// lacks that fault or write, the checker would assume this for too long. endSettledPeriods inserts
// a marker, the "omitted" event, that ends the period in its place.
func endSettledPeriods(all []moment, ops []Op) []moment {
	out, since := make([]moment, 0, len(all)), int64(history.Never)
	for _, m := range all {
		switch o := &ops[m.op]; {
		case m.f == settledEvent:
			since = m.at
		case m.f == faultEvent:
			since = history.Never
		case m.rank == returnRank && o.Outcome != history.Unknown && o.Call > since && !o.Settled():
			out, since = append(out, moment{m.at, nemesisRank, m.op, omittedEvent}), history.Never
		}
		out = append(out, m)
	}
	return out
}

// Write writes operations as JSON lines, with the fault injector's events that concern them. It
// keeps the order of the times, but not their values. An operation that overlaps another of the
// same process, as in a transaction, is moved to a new process.
func Write(w io.Writer, ops []Op) error { return write(w, ops, nil) }

// Write writes operations as a JSON-lines history. Their call and return times are the timestamps
// that the input history recorded, not the logical times that the checker uses.
func (s *Source) Write(w io.Writer, ops []Op) error { return write(w, ops, s) }

func write(w io.Writer, ops []Op, times *Source) error {
	free := 0
	for i := range ops {
		free = max(free, ops[i].Process+1)
	}
	b := bufio.NewWriter(w)
	out := json.NewEncoder(b)
	out.SetEscapeHTML(false)
	busy, process, called := map[int]bool{}, make([]int, len(ops)), make([]int, len(ops))
	for n, x := range moments(ops) {
		o := &ops[x.op]
		e := event{F: o.F, Time: n + 1, Partition: o.Partition}
		if times != nil {
			e.Time = times.TimeText(x.at)
		}
		switch x.rank {
		case callRank:
			if process[x.op] = o.Process; busy[o.Process] {
				process[x.op], free = free, free+1
			}
			e.Type, e.Process, e.Value = "invoke", process[x.op], o.value()
			busy[process[x.op]], called[x.op] = true, n+1
		case returnRank:
			e.Type, e.Process, e.Value = "ok", process[x.op], o.Answer.value()
			putNonZero(e.Value, "accepted", o.Outcome == history.Accepted)
			switch o.Outcome {
			case history.NoEffect:
				e.Type, e.Value = "fail", map[string]any{}
			case history.Unknown:
				e.Type = "info"
			}
			putNonZero(e.Value, "again", o.Again)
			busy[process[x.op]] = false
		default:
			if e.Type, e.Process, e.F = "info", nemesis, x.f; x.f == fenceEvent && times == nil {
				e.Value = map[string]any{"before": called[x.op] + 1}
			}
		}
		if err := out.Encode(e); err != nil {
			return err
		}
	}
	return b.Flush()
}

// put sets v[name] to *x, unless x is nil.
func put[T any](v map[string]any, name string, x *T) {
	if x != nil {
		v[name] = *x
	}
}

func putNonZero[T comparable](v map[string]any, name string, x T) {
	var zero T
	if x != zero {
		v[name] = x
	}
}

func putPosition(v map[string]any, name string, p *Position) {
	switch {
	case p == nil:
	case p.Bare():
		v[name] = p.Offset
	default:
		v[name] = p.String()
	}
}

// value returns the "value" field of the operation's invoke event.
func (o *Op) value() map[string]any {
	v, a := map[string]any{}, &o.Ask
	if len(a.Payloads) > 0 {
		v["payloads"] = a.Payloads
	}
	for name, s := range map[string]string{"key": a.Key, "subject": a.Subject} {
		if s != "" {
			v[name] = s
		}
	}
	switch o.F {
	case Poll:
		v["strategy"] = a.Strategy.String()
		if a.Reset != op.Earliest {
			v["reset"] = a.Reset.String()
		}
	case ListOffsets:
		v["which"] = a.Which.String()
	case CreateConsumer:
		if a.Which != op.EarliestOffset {
			v["which"] = a.Which.String()
		}
	}
	putPosition(v, "at", a.At)
	putPosition(v, "before", o.Before)
	put(v, "max", a.Max)
	put(v, "keep", a.Keep)
	put(v, "timestamp", a.Timestamp)
	put(v, "sequence", a.Sequence)
	putPosition(v, "expected", a.Expected)
	putNonZero(v, "session", a.Session)
	putNonZero(v, "intent", a.Intent)
	putNonZero(v, "incarnation", a.Incarnation)
	if a.MayLose != 0 {
		v["may_lose"] = a.MayLose.Names()
	}
	putNonZero(v, "auto_commit", a.AutoCommit)
	putNonZero(v, "from_start", o.FromStart)
	putNonZero(v, "follows", o.Follows)
	return v
}

// value returns the "value" field of the operation's ok event.
func (a *Answer) value() map[string]any {
	v := map[string]any{}
	if a.Code != op.OK {
		v["code"] = a.Code.String()
	}
	records := []map[string]any{}
	for i := range a.Records {
		r := &a.Records[i]
		x := map[string]any{"p": r.Payload}
		putPosition(x, "at", r.At)
		put(x, "t", r.Timestamp)
		records = append(records, x)
	}
	if a.Records != nil {
		v["records"] = records
	}
	putPosition(v, "position", a.Position)
	put(v, "count", a.Count)
	put(v, "found", a.Found)
	put(v, "timestamp", a.Timestamp)
	put(v, "start", a.Start)
	put(v, "end", a.End)
	putNonZero(v, "session", a.Session)
	putPosition(v, "agreed", a.Agreed)
	return v
}
