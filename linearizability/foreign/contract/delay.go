package contract

import (
	"cmp"
	"errors"
	"fmt"
	"sort"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/operation"
)

// An allowance for a delay would excuse anything without a bound: a purged message could return at any time, and a purge
// that is late enough explains the loss of any log. This file bounds each delay by Contract.MaxPurgeDelay, or else by
// DefaultDeletionDelay. No broker promises the default, so askDelay leaves a history undecided that needs more.

// readsLag reports whether the rules let a reply show an earlier state.
func readsLag(r *broker.Rules) bool { return r.StaleReads || r.LaggingConsumers || r.UndoneCuts }

// pollsWait reports whether the rules let a poll be empty although a message is available.
func pollsWait(r *broker.Rules) bool { return r.ShortPolls || r.Prefetch }

// waitHorizon returns broker.Rules.WaitHorizon. A client's settings decide how long it takes to connect, so the stated
// delay can only raise the default, and a guess at the unit of the times sets no bound.
func (c *Contract) waitHorizon(h *History, stated *delay) func(*operation.Op) int64 {
	assumed := c.defaultDelay(h)
	switch {
	case assumed == nil || !c.knowsTimeUnit(h):
		return nil
	case stated == nil:
		return assumed.horizon
	}
	return func(poll *operation.Op) int64 { return min(assumed.horizon(poll), stated.horizon(poll)) }
}

// statesLag reports whether MaxPurgeDelay is the bound for reads. Where it is that of a purge or of a topic's deletion,
// it says nothing about replicas that lag, and can only raise their default.
func (c *Contract) statesLag() bool {
	return c.MaxPurgeDelay != "" && !c.deletion.Lags && !c.AllowsLatePurges()
}

// boundDelays sets the deadlines and the horizon of r.
func (c *Contract) boundDelays(r *broker.Rules, h *History) (err error) {
	var stated *delay
	if c.MaxPurgeDelay != "" {
		if stated, err = newDelay(h, c.MaxPurgeDelay, cmp.Or(c.TimeUnit, h.TimeUnit())); err != nil {
			return fmt.Errorf("--max-purge-delay %q: %w", c.MaxPurgeDelay, err)
		}
	}
	switch {
	case stated == nil:
	case c.deletion.Lags:
		r.MarkerDeadline = stated.deadline
	case r.AcceptedPurges:
		r.PurgeDeadline = stated.deadline
	case readsLag(r):
		r.Horizon = stated.horizon
	case !pollsWait(r):
		return errors.New("--max-purge-delay needs --semantics iggy, kafka or nats, or --allow accepted-purges, stale-reads, undone-cuts, short-polls or prefetch")
	}
	if pollsWait(r) {
		r.WaitHorizon = c.waitHorizon(h, stated)
	}
	if c.delay != boundedDelay {
		return nil
	}
	switch assumed := c.defaultDelay(h); {
	case stated != nil:
		r.Horizon = func(read *operation.Op) int64 { return min(assumed.horizon(read), stated.horizon(read)) }
	case c.base.AcceptedPurges: // a restart must not explain the loss of a log
		r.Horizon, r.PurgeDeadline = assumed.horizon, assumed.deadline
	case c.knowsTimeUnit(h):
		r.Horizon, r.PurgeDeadline = assumed.horizon, assumed.afterFaults
	default:
		r.Horizon = assumed.horizon
	}
	return nil
}

// assumedDelay is an answer to askDelay.
type assumedDelay uint8

const (
	openDelay assumedDelay = iota
	anyDelay
	boundedDelay
)

// askDelay asks how late a purge may apply, and how far a read may lag.
func (c *Contract) askDelay(h *History) *question {
	if c.delay != openDelay || c.statesLag() {
		return nil
	}
	rules := c.weakenedRules()
	late := func(o *operation.Op) bool {
		return o.Removes() && rules.AcceptedPurges || o.Outcome == operation.Accepted
	}
	lags := readsLag(&rules) || h.has(func(o *operation.Op) bool {
		ofTopic := rules.With(true, allowancesOf(o)...)
		return readsLag(&ofTopic)
	})
	// Where the user has allowed late purges, a guess at the unit of the times must not take that back.
	purgesLate := c.MaxPurgeDelay == "" && h.has(late) && (c.base.AcceptedPurges || c.knowsTimeUnit(h))
	if !lags && !purgesLate {
		return nil
	}
	assumed := c.defaultDelay(h)
	if assumed == nil {
		return nil
	}
	first := assumed.deadline(1)
	if !h.has(func(o *operation.Op) bool { return o.Call > first }) {
		return nil
	}
	unbounded, bounded := *c, *c
	unbounded.delay, bounded.delay = anyDelay, boundedDelay
	q := &question{
		readings: []reading{{unbounded, h, "if a purge may take any time"}, {bounded, h, "if a purge takes at most " + DefaultDeletionDelay}},
		spares:   verdict.Fail,
		remedy:   "record a settled event after each purge, or set --max-purge-delay",
	}
	if lags {
		q.readings[0].when, q.readings[1].when = "if the broker may lag by any time", "if it lags by at most "+DefaultDeletionDelay
		q.remedy = "record the faults and a settled event after each, or set --max-purge-delay"
	}
	if !c.knowsTimeUnit(h) {
		q.readings[1].when += " and the unit of the times is " + c.unitOfDefaultDelay(h)
		q.remedy = "name the unit with --time-unit, " + q.remedy
	}
	return q
}

// delay is a length of time on the clock of one history.
type delay struct {
	// deadline maps an instant to the last one within the delay.
	deadline func(instant int64) int64
	// disturbed is the result of foreign.Source.Disturbed.
	disturbed []foreign.Period
}

func newDelay(h *History, value, unit string) (*delay, error) {
	deadline, err := h.source.After(value, unit)
	if err != nil {
		return nil, err
	}
	disturbed, err := h.source.Disturbed(value, unit)
	return &delay{deadline, disturbed}, err
}

// defaultDelay returns DefaultDeletionDelay, or nil if the history has no times.
func (c *Contract) defaultDelay(h *History) *delay {
	d, _ := newDelay(h, DefaultDeletionDelay, c.unitOfDefaultDelay(h))
	return d
}

// afterFaults is the deadline of a delay that begins again at the end of each fault that interrupts it.
func (d *delay) afterFaults(instant int64) int64 {
	due := d.deadline(instant)
	for _, p := range notOverAt(d.disturbed, instant) {
		if p.From > due {
			break
		}
		due = max(due, p.To)
	}
	return due
}

// horizon is broker.Rules.Horizon. During a fault, and within the delay after it, a replica may be cut off or replay
// its log, and so show any earlier state.
func (d *delay) horizon(read *operation.Op) int64 {
	if faults := notOverAt(d.disturbed, read.Call); len(faults) > 0 && faults[0].From < read.Return {
		return 0
	}
	if passed := sort.Search(int(read.Call)-1, func(n int) bool { return d.deadline(int64(n+1)) >= read.Call }); passed > 0 {
		return int64(passed + 1)
	}
	return 0
}

// notOverAt returns the periods that end at an instant, or later.
func notOverAt(periods []foreign.Period, instant int64) []foreign.Period {
	return periods[sort.Search(len(periods), func(n int) bool { return periods[n].To >= instant }):]
}
