package contract

import (
	"cmp"
	"time"

	"purgelab/linearizability/check"
	"purgelab/model/broker"
)

// The default bound on a delay needs the unit of a history's times. If nobody has named it, the replies rule some units
// out, and the bound uses the one of the others under which it excuses least. A pass then holds under each of them.

// slowestReplica is the longest median time in which a broker under the contract restart is taken to reply.
const slowestReplica = time.Second

func (c *Contract) knowsTimeUnit(h *History) bool {
	_, err := c.after(h, "", DefaultDeletionDelay)
	return err == nil
}

// unitIfRepliesTake returns the unit of the times of h, or else the coarsest in which the median reply takes at most so long.
func (c *Contract) unitIfRepliesTake(h *History, longest time.Duration) string {
	if c.knowsTimeUnit(h) {
		return cmp.Or(c.TimeUnit, h.TimeUnit())
	}
	return h.source.CoarsestUnit(h.Foreign, longest)
}

// unitOfDefaultDelay assumes only that most requests do not time out.
func (c *Contract) unitOfDefaultDelay(h *History) string {
	timeout, _ := time.ParseDuration(DefaultDeletionDelay)
	return c.unitIfRepliesTake(h, timeout)
}

// unitOfPurges returns the unit for the delay of an accepted purge. The simulator's histories have such purges, and
// declare no unit. Their replies take some thousand microseconds, which unitOfDefaultDelay takes for milliseconds.
func (c *Contract) unitOfPurges(h *History) string {
	if c.base.AcceptedPurges {
		return c.unitOfDefaultDelay(h)
	}
	return c.unitIfRepliesTake(h, slowestReplica)
}

// assumedUnit names the assumption of unitOfPurges, if a pass with the given evidence may rest on it.
func (c *Contract) assumedUnit(h *History, e *check.Evidence, f *Findings) []NotJudged {
	erases := f.LateErasures != nil && *f.LateErasures > 0
	if e == nil || c.MaxPurgeDelay != "" || e.Excused[string(broker.AcceptedPurges)] == 0 && !erases {
		return nil
	}
	unit := c.unitOfPurges(h)
	if unit == c.unitOfDefaultDelay(h) {
		return nil
	}
	return []NotJudged{{"the unit of the times", "a purge is at most " + DefaultDeletionDelay + " late if it is " + unit +
		"; in a coarser one, most replies would take more than " + slowestReplica.String() + "; name it with --time-unit"}}
}
