package contract

import (
	"slices"
	"sort"

	"github.com/cespare/xxhash/v2"

	"purgelab/linearizability/foreign"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// scope says which requests of a partition a streak follows.
type scope uint8

const (
	// ofShape follows the requests that differ only in their payloads, positions and amounts.
	ofShape scope = iota
	// ofSession follows the requests of one name that one producer sends, or one process if the history names no producer.
	ofSession
	// ofPartition follows all requests.
	ofPartition
	// ofOffset follows the polls at one offset. One that withholds the stored messages counts as failed.
	ofOffset
	// ofRequest follows the repetitions of one request, with its position, time or payload.
	ofRequest
	// scopes is the number of scopes.
	scopes
)

// group identifies the requests that one streak follows.
type group struct {
	f, key    string
	strategy  op.Strategy
	which     op.Which
	arguments operation.Fields
	producer  bool
	sender    int64
	at        operation.Position
	time      op.Timestamp
	payload   op.Payload
}

// streak holds the requests of a group that failed in a row, by call.
type streak struct {
	scope    scope
	failures []*operation.Op
	// success is the latest successful request of the same name before the failures, in any group, or nil.
	success *operation.Op
	// lasts is set if the broker never served the group again.
	lasts bool
	// final holds the failures that no deletion of the topic explains. It is empty unless the streak lasts.
	final []*operation.Op
}

func (x *progress) groupOf(s scope, o *operation.Op) (g group) {
	switch a := &o.Ask; s {
	case ofShape:
		g = group{f: o.F, strategy: a.Strategy, which: a.Which, arguments: a.Arguments()}
		if x.Kind != broker.Queue { // a queue's key is a channel, which an error closes
			g.key = a.Key
		}
	case ofSession:
		g = group{f: o.F, sender: int64(o.Process)}
		if a.Session != 0 || a.Sequence != nil {
			g.producer, g.sender = true, int64(a.Session)
		}
	case ofOffset:
		g = group{at: *a.At, key: a.Subject}
	case ofRequest:
		g = x.groupOf(ofShape, o)
		switch {
		case len(a.Payloads) > 0:
			g.payload = a.Payloads[0]
		case a.At != nil:
			g.at = *a.At
		case a.Timestamp != nil:
			g.time = *a.Timestamp
		}
	}
	return g
}

// follows reports whether a scope has a group for o.
func (s scope) follows(o *operation.Op) bool {
	switch a := &o.Ask; s {
	case ofOffset:
		return o.F == operation.Poll && a.Strategy == op.AtOffset && a.At != nil
	case ofRequest:
		return len(a.Payloads) > 0 || a.At != nil || a.Timestamp != nil
	}
	return true
}

// digest spreads the groups over a map. Hashing a whole group for each request took a twentieth of a check.
func (g *group) digest() uint64 {
	h := xxhash.Sum64String(g.key) ^ xxhash.Sum64String(string(g.payload))<<1
	if g.at.Opaque() {
		h += xxhash.Sum64String(g.at.String())
	}
	return h + search.Mix(uint64(g.sender)+uint64(g.time), uint64(g.at.Offset)+uint64(g.at.Generation)<<32+uint64(len(g.f))<<56)
}

// tally follows the requests of a group that has a failure.
type tally struct {
	group
	servedUntil int64
	current     *streak // nil after a success
}

// tallies holds tallies by the digests of their groups.
type tallies map[uint64][]*tally

func (all tallies) find(g *group) *tally {
	for _, t := range all[g.digest()] {
		if t.group == *g {
			return t
		}
	}
	return nil
}

// fails reports whether o counts as failed in a scope.
func (x *progress) fails(of scope, o *operation.Op) bool {
	return !x.served(o) || of == ofOffset && x.mayWithhold(o)
}

// failingGroups returns a tally for each group with a failure. Those are few.
func (x *progress) failingGroups() (failing [scopes]tallies) {
	for of := range scopes {
		failing[of] = tallies{}
	}
	for _, o := range x.ops {
		if !x.fails(ofOffset, o) { // nor in any other scope
			continue
		}
		for of := range scopes {
			if !of.follows(o) || !x.fails(of, o) {
				continue
			}
			if g := x.groupOf(of, o); failing[of].find(&g) == nil {
				failing[of][g.digest()] = append(failing[of][g.digest()], &tally{group: g})
			}
		}
	}
	return failing
}

// streaks returns the streaks of each scope, in the order of their first failures.
func (x *progress) streaks() (all [scopes][]*streak) {
	failing, successes := x.failingGroups(), map[string]*[scopes]*operation.Op{}
	for _, o := range x.ops {
		if !x.mustServe(o) {
			continue
		}
		success := successes[o.F]
		if success == nil {
			success = new([scopes]*operation.Op)
			successes[o.F] = success
		}
		for of := range scopes {
			if !of.follows(o) {
				continue
			}
			g := x.groupOf(of, o)
			switch t := failing[of].find(&g); {
			case t == nil:
			case !x.fails(of, o):
				if t.current != nil {
					t.current.lasts = false
				}
				t.servedUntil, t.current = max(t.servedUntil, x.end(o)), nil
			case o.Call <= t.servedUntil && x.end(o) != operation.Never: // that success may be the later of the two
			case t.current != nil:
				t.current.failures = append(t.current.failures, o)
			default:
				t.current = &streak{scope: of, failures: []*operation.Op{o}, success: success[of], lasts: true}
				all[of] = append(all[of], t.current)
			}
			if o.HasAnswer() && o.Answer.Code == op.OK {
				success[of] = o
			}
		}
	}
	for of := range scopes {
		all[of] = slices.DeleteFunc(all[of], func(s *streak) bool { // Kafka refuses deletions in a topic that is only compacted
			return s.success == nil && s.failures[0].Removes() && x.Kind == broker.Log && x.Limits.PerSubject > 0
		})
		for _, s := range all[of] {
			if s.lasts {
				s.final = without(s.failures, x.mayLackTopic)
			}
		}
	}
	return all
}

// othersServed reports whether a request of the same name was served after the last failure of a streak.
func (x *progress) othersServed(s *streak) bool {
	return x.lastServed[lastOf(s.failures).F] > lastOf(s.failures).Call
}

// finalPeriod returns the fault-free period that lasts until the history ends. It reports whether there is one.
func (x *progress) finalPeriod() (foreign.Period, bool) {
	if n := len(x.FaultFree) - 1; n >= 0 && x.FaultFree[n].To == operation.Never {
		return x.FaultFree[n], true
	}
	return foreign.Period{}, false
}

// simulated reports whether the history is the simulator's, which records no faults and checks progress itself.
func (x *progress) simulated() bool { return x.Undeclared && x.Protocol }

// unexcused returns the final failures of a streak that follow the last fault. If a fault may explain why the streak never
// ends, judged is false.
func (x *progress) unexcused(s *streak) (failures []*operation.Op, judged bool) {
	switch period, declared := x.finalPeriod(); {
	case declared:
		return calledAfter(s.final, period.From), true
	case !x.Undeclared: // a fault is still active
		return nil, false
	case s.scope == ofPartition: // no fault hides that the broker serves nothing
		return s.final, true
	case x.simulated(), x.othersServed(s): // an unrecorded fault may have ended a session, or hit a rare request
		return nil, false
	}
	return s.final, true
}

// outsideFaults returns the failures of all fault-free periods. If the history declares none, no fault is known to excuse any.
func (x *progress) outsideFaults(failures []*operation.Op) (outside []*operation.Op) {
	if x.Undeclared && !x.simulated() || len(failures) == 0 {
		return failures
	}
	for _, period := range x.FaultFree {
		outside = append(outside, x.during(period, failures)...)
	}
	return outside
}

// during returns the failures that began and ended in a period.
func (x *progress) during(period foreign.Period, failures []*operation.Op) []*operation.Op {
	return without(calledAfter(failures, period.From), func(o *operation.Op) bool { return x.end(o) > period.To })
}

func (x *progress) brokerErrors(s *streak, failures []*operation.Op) []*operation.Op {
	return without(failures, func(o *operation.Op) bool { return x.causeOf(s, o) != foreign.CauseBroker })
}

func (x *progress) withoutClientErrors(s *streak, failures []*operation.Op) []*operation.Op {
	return without(failures, func(o *operation.Op) bool { return x.causeOf(s, o) == foreign.CauseClient })
}

// inARow counts the failures that follow each other. Requests that were sent at the same time by several processes do not.
func (x *progress) inARow(failures []*operation.Op) int {
	count, last, byProcess, most := 0, int64(0), map[int]int{}, 0
	for _, o := range failures {
		if end := x.end(o); last < o.Call && end != operation.Never {
			count, last = count+1, end
		}
		byProcess[o.Process]++
		most = max(most, byProcess[o.Process])
	}
	return max(count, most)
}

// alternating returns repeatedFailures of the errors with, between each two, a selected request that was served. It returns
// nil if there are not so many.
func (x *progress) alternating(errors []*operation.Op, selects func(*operation.Op) bool) (cited []*operation.Op) {
	for _, o := range errors {
		if cited == nil {
			cited = append(cited, o)
		} else if between := x.servedBetween(x.end(lastOf(cited)), o.Call, selects); between != nil {
			cited = append(cited, between, o)
		}
		if len(cited) == 2*repeatedFailures-1 {
			return cited
		}
	}
	return nil
}

// outlasted is like alternating, but needs only one served request, at any time after the last error but one. The result
// still ends with an error.
func (x *progress) outlasted(errors []*operation.Op, selects func(*operation.Op) bool) (cited []*operation.Op) {
	var sequential []*operation.Op
	for _, o := range errors {
		if sequential == nil || len(sequential) < repeatedFailures && x.end(lastOf(sequential)) < o.Call {
			sequential = append(sequential, o)
		}
	}
	if len(sequential) < repeatedFailures {
		return nil
	}
	cited = append(cited, sequential[0])
	var between *operation.Op
	for _, o := range sequential[1:] {
		between = x.servedBetween(x.end(lastOf(cited)), o.Call, selects)
		if between != nil {
			cited = append(cited, between)
		}
		cited = append(cited, o)
	}
	if between != nil {
		return cited
	}
	if later := x.servedBetween(x.end(lastOf(cited)), operation.Never, selects); later != nil {
		return slices.Insert(cited, 0, later)
	}
	return nil
}

// calledAfter returns the operations that were called after a time. They must be sorted by call.
func calledAfter(ops []*operation.Op, time int64) []*operation.Op {
	return ops[sort.Search(len(ops), func(n int) bool { return ops[n].Call > time }):]
}

// without returns a copy of ops that lacks the selected ones.
func without(ops []*operation.Op, selects func(*operation.Op) bool) []*operation.Op {
	return slices.DeleteFunc(slices.Clone(ops), selects)
}

func lastOf(ops []*operation.Op) *operation.Op { return ops[len(ops)-1] }

func anyRequest(*operation.Op) bool { return true }
