package play

import (
	"fmt"
	"slices"

	"purgelab/model/undecided"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
)

// Outcome is what the runs of one suite on one adapter have shown.
type Outcome struct {
	Suite      string            `json:"suite"`
	Verdict    Verdict           `json:"verdict"`
	Features   []adapter.Feature `json:"features"`
	Cases      int               `json:"cases"`    // those that ran
	LeftOut    int               `json:"left_out"` // the cases that need the feature recreate
	Runs       int               `json:"runs"`
	Guarantees []Row             `json:"guarantees"`
	Faults     []FaultCount      `json:"faults"`
	Installed  int               `json:"snapshots_installed"`
	Refused    int               `json:"snapshots_refused"`
	// Blocked counts the faults that a step did not get, because the case fails by then without them.
	Blocked int `json:"blocked"`
	// Undecided says why the run cannot pass, even if it has no new failure. ReasonNames has the name of each. Only
	// the method doubt adds to them.
	Undecided   []string         `json:"undecided,omitempty"`
	ReasonNames []undecided.Name `json:"reason_names,omitempty"`
	// Gone holds the lines of known failures that this run would have shown, and has not. Fixed counts them.
	Gone  []string `json:"known_gone,omitempty"`
	Fixed int      `json:"known_not_seen"`
	// FailedFast is set if Options.FailFast has ended the run.
	FailedFast bool `json:"failed_fast,omitempty"`
	// FileSystem is "ext4" or "POSIX", whose states the power losses have left. It is empty if the adapter injects them.
	FileSystem string `json:"file_system,omitempty"`
	// ShortMessagesOnly is set if the log has refused each message that was longer than a page.
	ShortMessagesOnly bool `json:"short_messages_only,omitempty"`
	// Smoke is set if the run was to end once each class of calls had had its faults. CallsCovered counts the calls of
	// the cases that have had one. If the adapter injects the faults, both numbers count steps.
	Smoke        bool `json:"smoke,omitempty"`
	Calls        int  `json:"calls"`
	CallsCovered int  `json:"calls_covered"`
	// Complete is set if each call has had its faults, and Interrupted if a signal has ended the run.
	Complete    bool `json:"complete"`
	Interrupted bool `json:"interrupted,omitempty"`
	// EndedEarly is set if a signal, a failure or an undecided case has kept the run from making all its runs.
	EndedEarly bool `json:"-"`
	// Filling describes the messages after which some runs have begun, so that a segment rolls.
	Filling *FillingSize `json:"filling,omitempty"`
	// SegmentsRead is the most segments that a recovery has read, and SegmentsUnlinked the most that a removal has unlinked.
	SegmentsRead     int `json:"segments_read,omitempty"`
	SegmentsUnlinked int `json:"segments_unlinked,omitempty"`
	// NotTested lists what the run has not reached.
	NotTested []Gap `json:"not_tested,omitempty"`
	// NeverRolled is set if no append to a log with messages has created a file on the driver's disk, and NeverFreed
	// if no removal has unlinked one.
	NeverRolled bool `json:"never_rolled,omitempty"`
	NeverFreed  bool `json:"never_freed,omitempty"`

	Failures []Failure `json:"-"` // of the guarantees that are not waived
}

// Verdict is the result of a whole run.
type Verdict string

// The verdicts.
const (
	VerdictPass      Verdict = "pass"
	VerdictFail      Verdict = "fail"
	VerdictUndecided Verdict = "undecided"
)

// Status is the result for one guarantee.
type Status string

// The statuses. A waived guarantee that the log has kept is Held.
const (
	Held      Status = "held"
	Violated  Status = "violated"
	Waived    Status = "waived"
	NotTested Status = "not tested"
	// Undecided means that the run has found no violation, but has ended before each class of calls had its faults, or
	// has found a new bug and left out calls, or has had a full disk that differs from a real one, or a log that stores
	// data outside its directory.
	Undecided Status = "undecided"
)

// Row is the result for one guarantee.
type Row struct {
	Guarantee vectors.Guarantee `json:"guarantee"`
	Status    Status            `json:"status"`
	Tested    int               `json:"tested"` // the cases that could have shown a violation
	Broken    int               `json:"broken"` // those that did
	New       int               `json:"new"`    // the failures that are neither waived nor known
	Shortest  *Failure          `json:"shortest,omitempty"`
}

// FaultCount is the number of runs that reached a kind of fault.
type FaultCount struct {
	Fault   string          `json:"fault"`
	Runs    int             `json:"runs"`
	Missing adapter.Feature `json:"missing_feature,omitempty"`
}

var guarantees = []vectors.Guarantee{
	vectors.Opens, vectors.Messages, vectors.Bookmarks, vectors.Replies,
	vectors.DurableRemoval, vectors.AtomicRemoval, vectors.AtomicAppend, vectors.SameInstant, vectors.BookmarkStays,
	vectors.DurableAppends, vectors.ExactDeletion, vectors.DurableReads, vectors.FailedFsync, vectors.TornWrites,
	vectors.OpensWhenFull, vectors.FreesWhenFull,
}

// newOutcome sums up the results of the cases.
func newOutcome(s *schedule, interrupted bool) *Outcome {
	declared, cases, results, o := s.declared, s.cases, s.results, s.options
	r := &Outcome{Suite: cases[0].Suite, Features: declared.Features, FileSystem: fileSystem(declared, o)}
	r.Smoke, r.Complete, r.Interrupted = o.Smoke, s.finished, interrupted
	r.EndedEarly = interrupted || !s.finished && !(o.Smoke && s.classesCovered)
	var failures []Failure
	tested, injected, ran, notRun := map[vectors.Guarantee]int{}, map[*Fault]int{}, map[string]bool{}, 0
	for i, result := range results {
		switch {
		case result.leftOut:
			r.LeftOut++
			continue
		case result.inapplicable:
			continue
		case !result.begun:
			notRun++
			continue
		case result.undecided != "":
			r.doubt(result.reasonName, "%s, %s", cases[i].Name, result.undecided)
		default:
			ran[cases[i].Name] = s.classesCovered
		}
		r.addCase(result)
		failures = append(failures, result.failures...)
		for _, g := range guarantees {
			if result.tested[g] || slices.ContainsFunc(result.failures, func(f Failure) bool { return f.Violates(g) }) {
				tested[g]++
			}
		}
		for f, runs := range result.injected {
			injected[f] += runs
		}
	}
	slices.SortStableFunc(failures, Plainer)
	// A new bug can violate further guarantees at the other calls of its class.
	hasNewBug := slices.ContainsFunc(failures, o.isNew)
	decided := s.classesCovered && (s.finished || !hasNewBug) && s.StoredElsewhere == ""
	overdrawn := some(results, func(c *caseResult) bool { return c.overdrawn })
	for _, g := range guarantees {
		if !o.FullDisk && NeedsFullDisk(g) {
			continue
		}
		unbroken := Undecided
		if s.classesCovered && (tested[g] == 0 || !canHold(g, results)) {
			unbroken = NotTested
		} else if decided && !(overdrawn && NeedsFullDisk(g)) {
			unbroken = Held
		}
		r.addGuarantee(g, tested[g], unbroken, failures, o)
	}
	r.ShortMessagesOnly = some(results, func(c *caseResult) bool { return c.refusesLong }) && !some(results, func(c *caseResult) bool { return c.storesLong })
	if r.FileSystem != "" && s.classesCovered {
		r.NeverRolled = !some(results, func(c *caseResult) bool { return c.rolled })
		r.NeverFreed = !some(results, func(c *caseResult) bool { return c.freed })
	}
	r.addGaps(s)
	if s.StoredElsewhere != "" {
		r.doubt(client.StoredElsewhere, "the log shows the effect of %s on a copy of its directory from before that op, "+
			"so no fault reaches its data; open must read everything from dir", s.StoredElsewhere)
	}
	if overdrawn {
		r.doubt(client.StoreToHole, "the log has stored to a hole of a mapped file on the full disk, where ext4 sends SIGBUS and the driver's disk cannot; "+
			"allocate the file before mapping it")
	}
	for _, f := range faults {
		r.Faults = append(r.Faults, FaultCount{f.name, injected[f], f.missing(declared)})
	}
	switch {
	case s.failed.Load():
		r.FailedFast = true
	case interrupted:
		r.doubt(client.Interrupted, "the run was interrupted")
	case s.stopped() != nil:
		r.doubt(client.TooManyUndecided, "%s", afterUndecided(notRun))
	default:
		r.addGone(o, ran)
		r.addDoubts(faultsRemoval(cases, results))
		r.addMissingEvidence(declared, results, o)
	}

	if o.FullDisk {
		r.Faults = append(r.Faults, FaultCount{Fault: FullDisk.name, Runs: injected[FullDisk]})
	}

	r.Verdict = VerdictPass
	if slices.ContainsFunc(r.Guarantees, func(row Row) bool { return row.New > 0 }) {
		r.Verdict = VerdictFail
	} else if len(r.Undecided) > 0 {
		r.Verdict = VerdictUndecided
	}
	return r
}

// doubt adds a reason for which the run cannot pass.
func (r *Outcome) doubt(name undecided.Name, format string, args ...any) {
	r.Undecided = append(r.Undecided, fmt.Sprintf(format, args...))
	r.ReasonNames = append(r.ReasonNames, name)
}

func (r *Outcome) addCase(result *caseResult) {
	r.Cases++
	r.Runs += result.runs
	r.Blocked += len(result.blocked)
	r.Installed += result.installed
	r.Refused += result.refused
	r.Calls += len(result.covered)
	for _, covered := range result.covered {
		if covered {
			r.CallsCovered++
		}
	}
}

func afterUndecided(notRun int) string {
	if notRun == 0 {
		return fmt.Sprintf("the run has ended after %d undecided cases", maxUndecided)
	}
	return fmt.Sprintf("%d of the cases did not run after %d undecided ones", notRun, maxUndecided)
}

func fileSystem(declared client.Declaration, o Options) string {
	switch {
	case !declared.Has(adapter.Directory):
		return ""
	case o.POSIX:
		return "POSIX"
	}
	return "ext4"
}

func some(results []*caseResult, has func(*caseResult) bool) bool {
	return slices.ContainsFunc(results, has)
}

// addGuarantee adds the row of a guarantee, which has the status unbroken unless it is violated. The failures are
// sorted by plainer.
func (r *Outcome) addGuarantee(g vectors.Guarantee, tested int, unbroken Status, failures []Failure, o Options) {
	row := Row{Guarantee: g, Tested: tested}
	waived := slices.Contains(o.Waive, g)
	broken := map[string]bool{}
	for _, f := range failures {
		if !f.Violates(g) {
			continue
		}
		broken[f.Case] = true
		if row.Shortest == nil || f.Step < row.Shortest.Step || f.Step == row.Shortest.Step && f.Case < row.Shortest.Case {
			row.Shortest = &f
		}
		if waived {
			continue
		}
		if f.Guarantee == g {
			r.Failures = append(r.Failures, f)
		}
		if o.isNew(f) {
			row.New++
		}
	}
	switch row.Broken = len(broken); {
	case row.Broken > 0 && waived:
		row.Status = Waived
	case row.Broken > 0:
		row.Status = Violated
	case unbroken == Held:
		row.Status = Held
	default:
		row.Status, row.Tested = unbroken, 0
	}
	r.Guarantees = append(r.Guarantees, row)
}

// faultsRemoval reports whether a case that ran has faults in a removal of messages, in which every log makes
// a storage call.
func faultsRemoval(cases []Case, results []*caseResult) bool {
	for i, c := range cases {
		if !results[i].begun {
			continue
		}
		for k, s := range c.Steps {
			if s.FaultsPerRun() > 0 && s.Action == vectors.Apply && len(s.Outcomes[0].Messages) < messagesBefore(c, k) {
				return true
			}
		}
	}
	return false
}

func messagesBefore(c Case, step int) int { return len(c.Steps[step-1].Outcomes[0].Messages) }

// addDoubts adds the reasons for which the absence of failures would not mean a pass.
func (r *Outcome) addDoubts(removals bool) {
	if r.Cases == 0 && r.LeftOut > 0 {
		r.doubt(client.NoCase, "every case needs the feature %s", adapter.Recreation)
	} else if r.Cases == 0 {
		r.doubt(client.NoCase, "no chosen case applies to the segments of this log")
	}
	runs := func(f *Fault) int { return r.Faults[slices.Index(faults, f)].Runs }
	for i, f := range r.Faults {
		reached := f.Runs > 0 || faults[i] == ProcessCrash && runs(CrashThenPowerLoss) > 0 // costly segments get only the latter
		if f.Missing == "" && !reached && faults[i].AtCall != "" && removals {
			r.doubt(client.FaultNotReached, `the adapter declares %s, but no run has reached the fault %s`, faults[i].needs[0], f.Fault)
		}
	}
	if r.Refused > 0 && r.Installed == 0 {
		r.doubt(client.SnapshotsRefused, "the adapter declares %s, but refused every one", adapter.Snapshots)
	}
}

// addMissingEvidence adds the doubts about an adapter that a broken log could hide behind.
func (r *Outcome) addMissingEvidence(declared client.Declaration, results []*caseResult, o Options) {
	if some(results, func(c *caseResult) bool { return c.needsJournal }) {
		r.doubt(client.NeedsJournal, "the log recovers only if the journal has the messages that it has checkpointed, so its disk may keep nothing; "+
			"let recover read those messages from the disk, or declare the feature directory")
	}
	ownPowerLoss := declared.Has(adapter.PowerLoss) && !declared.Has(adapter.Directory) && !o.TrustsPowerLoss
	if ownPowerLoss && r.Cases > 0 && !some(results, func(c *caseResult) bool { return c.powerLost }) {
		r.doubt(client.NothingLost, "the adapter declares power-loss, but no power loss has lost more than a process crash, so a missing fsync would not show")
	}
	inexact := slices.ContainsFunc(r.Guarantees, func(row Row) bool { return row.Guarantee == vectors.ExactDeletion && row.Status == Waived })
	if inexact && !some(results, func(c *caseResult) bool { return c.startRose }) {
		r.doubt(client.NothingDeleted, "no deletion has removed a message; configure smaller segments")
	}
}
