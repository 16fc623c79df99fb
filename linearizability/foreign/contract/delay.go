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
	"purgelab/model/undecided"
)

// An allowance for a delay would excuse anything without a bound: a purged message could return at any time, and a purge
// that is late enough explains the loss of any log. This file bounds each delay by Contract.MaxPurgeDelay, or else by
// DefaultDeletionDelay. No broker promises the default, so askDelay leaves a history undecided that needs more.

// readsLag reports whether the rules let a reply show an earlier state.
func readsLag(r *broker.Rules) bool { return r.StaleReads || r.LaggingConsumers || r.UndoneCuts }

// pollsWait reports whether the rules let a poll be empty although a message is available.
func pollsWait(r *broker.Rules) bool { return r.ShortPolls || r.Prefetch }

// purgesLate reports whether h has a removal that may apply after its acknowledgement.
func purgesLate(r *broker.Rules, h *History) bool {
	return h.has(func(o *operation.Op) bool { return o.Removes() && r.AcceptedPurges || o.Outcome == operation.Accepted })
}

// awaitsMarkers reports whether a reply of h may depend on when a partition gets the marker that ends a transaction.
func awaitsMarkers(h *History) bool {
	return h.has(func(o *operation.Op) bool { return o.Ask.Transaction != "" }) &&
		h.has(func(o *operation.Op) bool { return o.Ask.ReadCommitted || o.F == operation.GetBookmark })
}

// waitHorizon returns broker.Rules.WaitHorizon. A client's settings decide how long it takes to connect, so the stated
// delay can only raise the default.
func (c *Contract) waitHorizon(h *History, stated *delay) func(*operation.Op) int64 {
	assumed := c.defaultDelay(h)
	if stated == nil {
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
	if stated != nil {
		if !c.deletion.Lags && !r.AcceptedPurges && !readsLag(r) && !pollsWait(r) && !purgesLate(r, h) && !awaitsMarkers(h) {
			return errors.New("--max-purge-delay needs --semantics iggy, kafka or nats, or --allow accepted-purges, stale-reads, undone-cuts, short-polls or prefetch")
		}
		r.PurgeDeadline, r.MarkerDeadline = stated.deadline, stated.deadline
	}
	if c.statesLag() {
		r.Horizon = stated.horizon
	}
	if pollsWait(r) {
		r.WaitHorizon = c.waitHorizon(h, stated)
	}
	if c.delay != boundedDelay {
		return nil
	}
	assumed := c.defaultDelay(h)
	if stated != nil {
		r.Horizon = func(read *operation.Op) int64 { return min(assumed.horizon(read), stated.horizon(read)) }
		return nil
	}
	r.Horizon, r.MarkerDeadline = assumed.horizon, assumed.afterFaults
	if c.base.AcceptedPurges { // a restart must not explain the loss of a log
		r.PurgeDeadline = assumed.deadline
	} else if purgesLate(r, h) {
		r.PurgeDeadline = defaultDelayIn(h, c.unitOfPurges(h)).afterFaults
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

// askDelay asks how late a purge or a transaction's marker may apply, and how far a read may lag.
func (c *Contract) askDelay(h *History) *question {
	if c.delay != openDelay || c.statesLag() {
		return nil
	}
	rules := c.weakenedRules()
	lags := readsLag(&rules) || h.has(func(o *operation.Op) bool {
		ofTopic := rules.With(true, allowancesOf(o)...)
		return readsLag(&ofTopic)
	})
	var unlimited, limited, remedy string
	unitOf := c.unitOfDefaultDelay
	switch {
	case lags:
		unlimited, limited, remedy = "if the broker may lag by any time", "if it lags by at most ", "record the faults and a settled event after each"
	case c.MaxPurgeDelay != "":
		return nil
	case purgesLate(&rules, h):
		unlimited, limited, remedy = "if a purge may take any time", "if a purge takes at most ", "record a settled event after each purge"
		unitOf = c.unitOfPurges
	case c.MaxMarkerDelay == "" && awaitsMarkers(h):
		unlimited, limited, remedy = "if closing a transaction may take any time", "if it takes at most ", "record the faults and a settled event after each"
	default:
		return nil
	}
	unit := unitOf(h)
	first := defaultDelayIn(h, unit).deadline(1)
	if !h.has(func(o *operation.Op) bool { return o.Call > first }) {
		return nil
	}
	switch {
	case !h.source.HasTimes():
		limited, remedy = "without a delay", "give every event a time, in the order of the indexes"
	case c.knowsTimeUnit(h):
		limited, remedy = limited+DefaultDeletionDelay, remedy+", or set --max-purge-delay"
	default:
		limited += DefaultDeletionDelay + " and the unit of the times is " + unit
		remedy = "name the unit with --time-unit, " + remedy + ", or set --max-purge-delay"
	}
	unbounded, bounded := *c, *c
	unbounded.delay, bounded.delay = anyDelay, boundedDelay
	return &question{undecided.DelayNotStated, []reading{{unbounded, h, unlimited}, {bounded, h, limited}}, verdict.Fail, remedy}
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

func (c *Contract) defaultDelay(h *History) *delay { return defaultDelayIn(h, c.unitOfDefaultDelay(h)) }

// defaultDelayIn returns DefaultDeletionDelay if the times of h have the given unit. In a history without times, any two
// events may be further apart than that.
func defaultDelayIn(h *History, unit string) *delay {
	if !h.source.HasTimes() {
		return &delay{deadline: func(instant int64) int64 { return instant }}
	}
	d, _ := newDelay(h, DefaultDeletionDelay, unit)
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
