package invariant

import (
	"slices"

	"purgelab/impl/sim"
	"purgelab/model/op"
)

// CauseOf returns the name of a cause that lists the given check and had occurred somewhere in a partition by the
// given time, or "" if there is none.
//
// Deprecated: a cause explains only violations in its generation. Use Violation.Cause, or Undisputed for a history.
func (c *Checker) CauseOf(check string, part op.Partition, at int64) string {
	c.findCauses()
	for _, cause := range Causes {
		if slices.Contains(cause.Checks, check) && slices.ContainsFunc(c.causes.order, func(s scope) bool {
			return s.cause == cause && s.partition == part && c.present(s, at)
		}) {
			return cause.Name
		}
	}
	return ""
}

// Stuck records that a run has ended because of obstacle o, which violates a liveness property.
//
// Deprecated: use Report.
func (c *Checker) Stuck(at int64, property string, o *sim.Obstacle) { c.Report(at, property, o) }
