package foreign

import (
	"bufio"
	"cmp"
	"io"
	"maps"
	"slices"

	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/jsonl"
	"purgelab/model/operation"
)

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
func moments(ops []operation.Op) []moment {
	var all []moment
	listed := map[moment]int{} // events of the nemesis → index in all
	for i := range ops {
		all = append(all, moment{at: ops[i].Call, op: i})
		if ops[i].Outcome != operation.Unknown {
			all = append(all, moment{at: ops[i].Return, rank: returnRank, op: i})
		} else if ops[i].Again {
			all = append(all, moment{at: ops[i].Call, rank: returnRank, op: i})
		}
		c := ops[i].Under()
		for _, m := range []moment{{at: c.Settled, f: settledEvent}, {at: c.NextSettled, f: settledEvent}, {at: c.Fence, f: fenceEvent}, {at: c.Fault, f: faultEvent}} {
			if n, ok := listed[m]; ok && ops[i].Call > ops[all[n].op].Call {
				all[n].op = i
			} else if !ok && m.at != operation.Never {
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
func endSettledPeriods(all []moment, ops []operation.Op) []moment {
	out, since := make([]moment, 0, len(all)), int64(operation.Never)
	for _, m := range all {
		switch o := &ops[m.op]; {
		case m.f == settledEvent:
			since = m.at
		case m.f == faultEvent:
			since = operation.Never
		case m.rank == returnRank && o.Outcome != operation.Unknown && o.Call > since && !o.Settled():
			out, since = append(out, moment{m.at, nemesisRank, m.op, omittedEvent}), operation.Never
		}
		out = append(out, m)
	}
	return out
}

// Write writes operations as JSON lines, with the fault injector's events that concern them. It
// keeps the order of the times, but not their values. An operation that overlaps another of the
// same process, as in a transaction, is moved to a new process.
func Write(w io.Writer, ops []operation.Op) error { return write(w, ops, nil) }

// Write writes operations as a JSON-lines history. Their call and return times are the timestamps
// that the input history recorded, not the logical times that the checker uses.
func (s *Source) Write(w io.Writer, ops []operation.Op) error { return write(w, ops, s) }

func write(w io.Writer, ops []operation.Op, times *Source) error {
	ops, free := withEnds(ops), 0
	for i := range ops {
		free = max(free, ops[i].Process+1)
	}
	b := bufio.NewWriter(w)
	if _, err := b.Write(allowEvent(ops)); err != nil {
		return err
	}
	busy, process, called := map[int]bool{}, make([]int, len(ops)), make([]int64, len(ops))
	for n, x := range moments(ops) {
		o, line, time := ops[x.op], b.AvailableBuffer(), jsonl.Time{Number: int64(n + 1)}
		if times != nil {
			time.Text = times.TimeText(x.at)
		}
		switch x.rank {
		case callRank:
			if busy[o.Process] {
				o.Process, free = free, free+1
			}
			process[x.op], busy[o.Process], called[x.op] = o.Process, true, time.Number
			line = jsonl.AppendInvocation(line, &o, time)
		case returnRank:
			o.Process = process[x.op]
			busy[o.Process] = false
			line = jsonl.AppendCompletion(line, &o, completionOf(&o), time)
		default:
			var value []byte
			if x.f == fenceEvent && times == nil {
				value = jsonl.FenceValue(called[x.op] + 1)
			}
			line = jsonl.AppendNemesis(line, x.f, value, time)
		}
		if _, err := b.Write(line); err != nil {
			return err
		}
	}
	return b.Flush()
}

// withEnds adds the ends of the transactions that ops lack. They may be in another partition, or have been minimized away.
func withEnds(ops []operation.Op) []operation.Op {
	type end struct {
		transaction string
		call        int64
	}
	has := map[end]bool{}
	for i := range ops {
		if o := &ops[i]; o.F == operation.EndTransaction {
			has[end{o.Ask.Transaction, o.Call}] = true
		}
	}
	all := slices.Clip(ops)
	for i := range ops {
		if ops[i].Transaction == nil {
			continue
		}
		for _, o := range ops[i].Transaction.Ends {
			if id := (end{o.Ask.Transaction, o.Call}); !has[id] {
				o.Partition = ops[i].Partition
				has[id], all = true, append(all, o)
			}
		}
	}
	return all
}

// allowEvent returns the line that declares the allowances of the operations' topics, or nil. It names no topic, as they do not.
func allowEvent(ops []operation.Op) []byte {
	names := map[string]bool{}
	for i := range ops {
		for _, name := range ops[i].Under().Allowances() {
			names[name] = true
		}
	}
	if len(names) == 0 {
		return nil
	}
	return history.AppendTopicEvent(nil, history.AllowEvent, "", map[string][]string{"allow": slices.Sorted(maps.Keys(names))}, 0)
}

// completionOf describes the event that gives o its outcome.
func completionOf(o *operation.Op) jsonl.Completion {
	switch o.Outcome {
	case operation.NoEffect:
		return jsonl.Completion{Type: jsonl.Fail, Again: o.Again}
	case operation.Unknown:
		return jsonl.Completion{Type: jsonl.Info, Again: o.Again}
	}
	return jsonl.Completion{Type: jsonl.OK, Answer: &o.Answer, Accepted: o.Outcome == operation.Accepted, Again: o.Again}
}
