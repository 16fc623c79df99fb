package guarantee

import (
	"cmp"
	"slices"

	"purgelab/impl/replica"
	"purgelab/linearizability/check"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/invariant"
)

const (
	persisted  = "persisted"
	replicated = "replicated"
)

// Subjects lists the configurations that the guarantee matrix covers.
var Subjects = []Subject{
	{"ordered", "", "tagged", persisted, persisted, 0},
	{"ordered", "", "bare", persisted, persisted, 0},
	{"ordered", "", "tagged", persisted, persisted, 1},
	{"ordered", "", "tagged", replicated, persisted, 0},
	{"ordered", "", "tagged", persisted, replicated, 0},
	{"ordered", "", "tagged", replicated, replicated, 0},
	{"ordered", "", "tagged", replicated, persisted, 1},
	{"ordered", "", "tagged", persisted, replicated, 1},
	{"ordered", "", "tagged", replicated, replicated, 1},
	{"advance", "", "tagged", persisted, persisted, 0},
	{"advance", "", "bare", persisted, persisted, 0},
	{"advance", "", "tagged", persisted, persisted, 1},
	{"advance", "", "tagged", replicated, persisted, 0},
	{"advance", "", "tagged", persisted, replicated, 0},
	{"advance", "", "tagged", replicated, replicated, 0},
	{"advance", "", "tagged", replicated, persisted, 1},
	{"advance", "", "tagged", persisted, replicated, 1},
	{"advance", "", "tagged", replicated, replicated, 1},
	{"reset-record", "", "tagged", persisted, persisted, 0},
	{"reset-record", "", "bare", persisted, persisted, 0},
	{"reset-record", "tagged-bookmarks", "tagged", persisted, persisted, 0},
	{"reset-record", "tagged-bookmarks", "bare", persisted, persisted, 0},
	{"reset-record", "retry-sync", "tagged", persisted, persisted, 0},
	{"reset-record", "retry-sync", "bare", persisted, persisted, 0},
	{"reset-record", "", "tagged", replicated, persisted, 0},
	{"reset-record", "", "tagged", persisted, replicated, 0},
	{"reset-record", "", "tagged", replicated, replicated, 0},
	{"reset-record", "keep-floor", "tagged", replicated, replicated, 0},
	{"reset-record", "keep-floor", "bare", replicated, replicated, 0},
	{"reset-record", "", "tagged", persisted, persisted, 1},
	{"reset-record", "retry-sync", "tagged", persisted, persisted, 1},
	{"reset-record", "", "tagged", replicated, replicated, 1},
	{"reset-record", "", "tagged", replicated, persisted, 1},
	{"reset-record", "", "tagged", persisted, replicated, 1},
	{"reset-record", "keep-floor", "tagged", replicated, replicated, 1},
}

// SubjectOf returns the configuration of the guarantee matrix that matches a run's settings.
func SubjectOf(s *run.Settings) Subject {
	// Settings that a varied sweep leaves open count as their defaults, which guarantee
	// the most.
	out := Subject{cmp.Or(s.Design, "ordered"), s.Variant, cmp.Or(s.Positions, "tagged"), cmp.Or(s.Messages, "persisted"), cmp.Or(s.Bookmarks, "persisted"), 0}
	if s.Replicas == 1 {
		out.Replicas = 1
	}
	return out
}

// Properties returns the properties that simulated runs or TLC models check for this configuration.
func (s Subject) Properties() []string {
	out := s.checkedByRuns(faults.None)
	if s.transfers() {
		out = append(append(out, invariant.Installs...), "InstallAtomic")
	}
	return append(out, "EarliestIsStart")
}

// transfers reports whether this purge design, with its settings, is tested with the faults that
// force a snapshot transfer between replicas.
func (s Subject) transfers() bool { return Unasked(s, faults.Transfer) == "" }

// checkedByRuns returns the properties that simulated runs check under a fault class: the invariants
// and linearizability.
func (s Subject) checkedByRuns(class faults.Class) []string {
	d, err := replica.ParseDesign(s.Design)
	if err != nil {
		panic(err) // Subjects is data of this package
	}
	out := append(slices.Clone(invariant.For(d)), check.Property)
	if class == faults.Transfer {
		out = append(out, invariant.Installs...)
	}
	return out
}
