package problem

import (
	"cmp"
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/undecided"
)

// The allowances short-polls and prefetch excuse a delay only through empty polls. A poll with some messages makes
// progress, and a prefetched message waits in the client for as long as nobody asks for it. One empty poll says nothing,
// however old the messages are, because its client may still be connecting. This file bounds how long such polls go on.

// longWaits lists the allowances that excuse a wait beyond Rules.WaitHorizon.
func (p *Partition) longWaits(e Evidence) (out []Hollow) {
	if p.WaitHorizon == nil {
		return nil
	}
	for _, a := range []broker.Allowance{broker.ShortPolls, broker.Prefetch} {
		excused := e.Excused[a]
		if a == broker.Prefetch && p.Prefetch {
			excused = slices.Concat(excused, p.missedInTransit())
		}
		if first := p.starved(excused); first != nil {
			out = append(out, Hollow{a, undecided.LongWait.Because("polls like %q missed a message for longer than a delay may last, and only %s excuses that; "+
				"record the faults, or set --max-purge-delay or --time-unit", first.DescribeRequest(), a)})
		}
	}
	return out
}

// wait is a series of empty polls that have each missed a message.
type wait struct {
	first, last *operation.Op
	// paused says that the reader has once made no poll for the whole delay. It may then have had to connect again.
	paused bool
}

// starved returns the first poll of a wait that lasts too long, or nil. The polls of one consumer share a wait, as do all
// those of a queue and all reads by position, because they may compete for the messages.
func (p *Partition) starved(excused []int32) *operation.Op {
	if len(excused) == 0 {
		return nil
	}
	excused = slices.Sorted(slices.Values(excused))
	waits := map[string]wait{}
	unsettled := map[string]int{} // by consumer of a queue
	for _, i := range p.EffectiveByCall(func(*operation.Op) bool { return true }) {
		o, reader := &p.Ops[i], ""
		if p.Kind != broker.Queue && request.Consumes(o) {
			reader = o.Ask.Key
		}
		if p.Kind == broker.Queue {
			unsettled[o.Ask.Key] = max(unsettled[o.Ask.Key]+unsettledBy(o), 0)
		}
		if len(o.Answer.Records) > 0 {
			delete(waits, reader)
		}
		// A consumer with unsettled messages may have no credit for more.
		if _, missed := slices.BinarySearch(excused, i); !missed || !request.IsEmptyPoll(o) || unsettled[o.Ask.Key] > 0 {
			continue
		}
		switch w, horizon := waits[reader], p.WaitHorizon(o); {
		case w.first == nil, horizon == 0 && w.last.Under().Fault < o.Return:
			waits[reader] = wait{first: o, last: o}
		case w.last.Return < horizon && !w.paused:
			waits[reader] = wait{first: o, last: o, paused: true}
		case w.first.Return < horizon:
			return w.first
		default:
			waits[reader] = wait{w.first, o, w.paused}
		}
	}
	return nil
}

// unsettledBy returns what a request adds to the unsettled messages of its consumer.
func unsettledBy(o *operation.Op) int {
	switch {
	case o.F == operation.Poll && !o.Ask.AutoCommit:
		return len(o.Answer.Records)
	case o.F == operation.Settle, o.F == operation.Return:
		return -len(o.Ask.Payloads)
	}
	return 0
}

// missedInTransit returns the empty polls whose consumer later gets an older message. The order that was found may deliver
// that message at once, and so need no allowance for them. A message does not count if another consumer may have held it.
func (p *Partition) missedInTransit() (missed []int32) {
	polls := p.EffectiveByCall(func(o *operation.Op) bool { return o.F == operation.Poll })
	if n := slices.IndexFunc(polls, func(i int32) bool { return request.IsBlind(&p.Ops[i]) }); n >= 0 {
		blind := p.Ops[polls[n]].Call
		polls = slices.DeleteFunc(polls[:n], func(i int32) bool { return p.Ops[i].Return >= blind })
	}
	oldest := map[string]int64{} // by consumer: when the oldest message that it has yet to get was stored
	for _, i := range slices.Backward(polls) {
		o := &p.Ops[i]
		stored := cmp.Or(oldest[o.Ask.Key], operation.Never)
		if request.IsEmptyPoll(o) && stored < o.Call {
			missed = append(missed, i)
		}
		for _, m := range p.MessagesOf[i] {
			if m.AppendedBy != machine.NoOp && len(m.Readers) == 1 {
				stored = min(stored, m.Stored)
			}
		}
		oldest[o.Ask.Key] = stored
	}
	return missed
}
