package invariant

import (
	"fmt"
	"slices"

	"purgelab/impl/observe"
	"purgelab/impl/sim"
	"purgelab/linearizability/internal/padding"
	"purgelab/model/op"
)

// occasion is what the checker is looking at, as far as the values in a message do not say.
type occasion struct {
	action  observe.Action
	request *op.Request
	trial   string
	plane   bool
	final   bool
}

// leave ends the current occasion.
func (c *Checker) leave() { c.during = occasion{} }

// finding is a violation whose cause is not decided yet.
type finding struct {
	Violation
	key string // the bookmark that it concerns, or ""
}

// findings holds the violations of a run.
type findings struct {
	list  []finding
	count map[string]int // by property
	kinds map[findingKind]bool
}

// findingKind is equal for violations that the same cause would explain.
type findingKind struct {
	property, check string
	partition       op.Partition
	trial           bool
	// These are set only if a cause lists the check.
	gen op.Generation
	key string
}

// maxViolations limits the violations that are kept per property, apart from the first of each kind. Expected
// violations therefore never displace an unexpected one.
const maxViolations = 4

// report records that a check has failed. The values become both the message and, by their types, the
// fields of the violation, so the two cannot disagree. Wrap two values that must agree in expected and actual.
//
// An invariant is a call of report, and any violation fails the run. A check that needs the simulator's view of a
// disk is a row in impl/sim/report.go instead, and arrives here through Checker.Report. A new property needs a row in
// linearizability/internal/property and in docs/guarantees.md, and then a run of "make matrix".
//
// If a known weakness of a design may fail the check, list the check under its Cause, and pass the generation, and
// the bookmark's key if there is one. A cause explains violations only there.
func (c *Checker) report(p *reference, replica int, property, check, format string, values ...any) {
	c.record(p.id, replica, property, check, fmt.Sprintf(format, values...), values...)
}

// Report implements sim.Reporter. It records a violation that the simulator or its driver has found.
func (c *Checker) Report(at int64, property string, o *sim.Obstacle) {
	// The simulator may call this in the middle of a replica's step.
	defer func(during occasion) { c.during = during }(c.during)
	c.now, c.during = at, occasion{action: o.Action, request: o.Request, trial: o.Trial, plane: o.Plane, final: !o.Unlocated}
	replica := o.Replica
	if replica == 0 {
		replica = wholeCluster
	}
	c.record(o.Partition, replica, property, o.Check, o.Text, o.Op, o.Generation, o.Err)
}

func (c *Checker) record(part op.Partition, replica int, property, check, text string, values ...any) {
	f := finding{Violation: Violation{
		Property: property, Check: check, At: c.now, Replica: max(replica, 0), Cluster: replica == wholeCluster, Partition: part,
		Action: c.during.action, Trial: c.during.trial, Plane: c.during.plane, Final: c.during.final, Text: text,
	}}
	if f.Trial != "" {
		f.Text = "after " + f.Trial + " at this point: " + f.Text
	}
	if r := c.during.request; r != nil {
		f.take(r)
	}
	for _, value := range values {
		if key, ok := value.(op.Key); ok {
			f.key = key.String()
		}
		f.take(value)
	}
	if cause := waiving(check); cause != nil {
		c.waive(f.Violation, cause)
		return
	}
	if !c.findings.admit(&f, f.kind()) {
		return
	}
	padding.Trim(&f.Text, &f.Expected, &f.Actual)
	if c.lastFault != nil && f.Error != "" && f.Replica != 0 {
		f.Fault = c.lastFault(f.Replica)
	}
	if f.Fault != "" {
		f.Text += "; its last fault at a disk call was " + f.Fault
	}
	// A violation of the live replica precedes those of its trial recoveries in the same step.
	list := c.findings.list
	i := len(list)
	for f.Trial == "" && i > 0 && list[i-1].Trial != "" && list[i-1].At == f.At && list[i-1].Replica == f.Replica {
		i--
	}
	c.findings.list = slices.Insert(list, i, f)
}

// waive records the first violation of each check that a cause waives.
func (c *Checker) waive(v Violation, cause *Cause) {
	if slices.ContainsFunc(c.waived, func(x Violation) bool { return x.Check == v.Check }) {
		return
	}
	v.Cause = cause.Name
	padding.Trim(&v.Text)
	c.waived = append(c.waived, v)
}

// Waived returns the violations that the contract allows, and which Violations therefore omits.
func (c *Checker) Waived() []Violation { return c.waived }

// Faults gives the checker a function such as sim.Cluster.LastFault, from which it sets Violation.Fault.
func (c *Checker) Faults(last func(replica int) string) { c.lastFault = last }

// Failed reports whether a check has failed that no cause can explain.
func (c *Checker) Failed() bool {
	return slices.ContainsFunc(c.findings.list, func(f finding) bool { return !f.excusable() })
}

// excusable reports whether a cause lists the check.
func (f *finding) excusable() bool {
	return slices.ContainsFunc(Causes, func(c *Cause) bool { return slices.Contains(c.Checks, f.Check) })
}

func (f *finding) kind() findingKind {
	k := findingKind{property: f.Property, check: f.Check, partition: f.Partition, trial: f.Trial != ""}
	if f.excusable() {
		k.gen, k.key = f.Generation, f.key
	}
	return k
}

// admit reports whether a violation of the given kind is within the limit, and counts it if it is.
func (s *findings) admit(f *finding, kind findingKind) bool {
	if s.count[f.Property] >= maxViolations && s.kinds[kind] {
		return false
	}
	if s.kinds == nil {
		s.count, s.kinds = map[string]int{}, map[findingKind]bool{}
	}
	s.count[f.Property]++
	s.kinds[kind] = true
	return true
}

// Violations returns the unexpected violations and then the expected ones, each in the order in which
// they were found. Replicas choose their floors at different times, so the causes are final only at the
// end of the run.
func (c *Checker) Violations() []Violation {
	if len(c.findings.list) == 0 {
		return nil
	}
	c.findCauses()
	var lists [2][]Violation // unexpected, expected
	var limits [2]findings
	for _, f := range c.findings.list {
		i := 0
		if f.Cause = c.explain(&f); f.Cause != "" {
			i = 1
		}
		if limits[i].admit(&f, findingKind{property: f.Property, check: f.Check, partition: f.Partition}) {
			lists[i] = append(lists[i], f.Violation)
		}
	}
	return slices.Concat(lists[:]...)
}
