package traces

import (
	"slices"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// These constants name the corner cases that the coverage report counts in traces, such as a leader
// change during a purge.
const (
	incarnationBegan       = "a new incarnation"
	committedLost          = "a new incarnation lacks what was committed"
	rejoined               = "a suspect member joins anew and votes again"
	allDown                = "every replica down at once"
	mixedPolicies          = "messages and bookmarks under different policies"
	duplicateElected       = "a duplicate purge after a change of leader"
	settledOnly            = "a purge that expects another position settles its intent only"
	electedDuringPurge     = "a change of leader while a replica purges"
	crashedAgain           = "a crash while a purge that a boot found begun is finished"
	repeatedAcross         = "a repeated append across a purge"
	repeatedBeyond         = "a repeated append across a deletion of some records"
	recordOutlives         = "a purge record of an older incarnation"
	floorOutlives          = "a floor of an older incarnation is kept"
	heldDuringCleanup      = "a change of a bookmark is held and then released"
	purgeDuringTransfer    = "a purge committed while a transfer is under way"
	deletionDuringTransfer = "a deletion of records committed while a transfer is under way"
	installEndsPurge       = "an install in the place of a purge that was begun"
	installCrash           = "a crash while a transfer is under way"
	offerRefused           = "an offer is refused"
)

func crashAfter(a observe.Action) string {
	if a == Boot {
		return "a crash before Serve"
	}
	return "a crash after " + string(a)
}

// A situation is a corner case that test runs should exercise, such as a leader change during a
// purge. The coverage report counts its occurrences in the traces of the listed purge designs.
type situation struct {
	name    string
	designs []*design
	needs   observe.Action // an action that the design's traces must record, or empty
}

// situations lists the corner cases that the coverage report counts in traces. The first entries are
// crashes between the disk writes of a purge.
var situations = func() []situation {
	logged, reset := []*design{&ordered, &advance}, []*design{&resetRecord}
	out := []situation{
		{crashAfter(PurgeBegin), []*design{&ordered}, ""},
		{crashAfter(PurgeSwitch), []*design{&ordered}, ""},
		{crashedAgain, []*design{&ordered}, ""},
		{crashAfter(Boot), reset, ""},
	}
	for _, s := range resetSteps {
		if s.action != PurgeComplete {
			out = append(out, situation{crashAfter(s.action), reset, ""})
		}
	}
	return append(out,
		situation{electedDuringPurge, []*design{&ordered, &resetRecord}, ""},
		situation{duplicateElected, []*design{&ordered}, ""},
		situation{settledOnly, []*design{&ordered}, ""},
		situation{repeatedAcross, designs, ""},
		situation{repeatedBeyond, logged, ""},
		situation{heldDuringCleanup, reset, ""},
		situation{mixedPolicies, designs, ""},
		situation{allDown, designs, ""},
		situation{rejoined, logged, ""},
		situation{incarnationBegan, logged, ""},
		situation{committedLost, logged, ""},
		situation{recordOutlives, reset, ""},
		situation{floorOutlives, reset, ""},
		situation{purgeDuringTransfer, []*design{&ordered, &resetRecord}, StageManifest},
		situation{deletionDuringTransfer, logged, StageManifest},
		situation{installEndsPurge, []*design{&ordered}, StageManifest},
		situation{installCrash, designs, StageManifest},
		situation{offerRefused, designs, RefuseTransfer},
	)
}()

// The method "in" reports whether the coverage report lists corner case s for purge design d. If s is
// listed but cannot appear in d's traces, the string result explains why.
func (s *situation) in(d *design) (never string, ok bool) {
	if !slices.Contains(s.designs, d) {
		return "", false
	}
	if s.needs != "" && !d.has(s.needs) {
		never = "traces of this design do not record state transfer"
	}
	return never, true
}

// situationsIn returns the names of the corner cases that occur in trace t, such as a retried purge,
// once for each occurrence. The coverage report counts them. Crashes at particular points of a purge
// or of recovery are not included; crashesIn finds those.
func situationsIn(t *Trace) []string {
	var w situationFinder
	m, b := t.Header.Messages == replicated, t.Header.Bookmarks == replicated
	if m != b {
		w.saw(mixedPolicies)
	}
	for p := range t.Header.Partitions {
		a := logOf(t, op.Partition(p))
		w.log(a, t.Header.Design == advance.name)
		w.commits = a.incarnations[len(a.incarnations)-1].commits
		w.at = make([]replicaActivity, t.Header.Replicas+1)
		for _, l := range t.Lines {
			if l.Partition == op.Partition(p) {
				w.line(l.Event, m || b)
			}
		}
	}
	return w.out
}

// A situationFinder scans a partition's trace events and log for corner cases, such as a retried
// purge, and collects their names for the coverage report.
type situationFinder struct {
	at      []replicaActivity // by replica, from 1
	commits map[op.Number]observe.Event
	out     []string
}

// replicaActivity is what a replica is doing, according to its events so far.
type replicaActivity struct {
	booted, up, joining bool
	receiving           bool // it is receiving a snapshot
	held                bool // it holds a request until a purge ends
	purging             bool // it has begun a purge and not completed it
	// Under reset-record, since the last boot: the applied op at the last reset, and the sizes of
	// the batches appended after it.
	reset    op.Number
	appended map[int]bool
}

func (w *situationFinder) saw(what string) { w.out = append(w.out, what) }

func (w *situationFinder) line(e observe.Event, volatile bool) {
	r := &w.at[e.Replica]
	switch e.Action {
	case ProcessCrash, PowerLoss:
		if r.up && r.receiving {
			w.saw(installCrash)
		}
		was := r.up
		*r = replicaActivity{booted: r.booted, joining: r.joining, purging: r.purging}
		if was && len(w.at) > 2 && !slices.ContainsFunc(w.at, func(x replicaActivity) bool { return x.up }) {
			w.saw(allDown)
		}
	case Boot:
		if !r.booted && e.Generation > 0 && volatile {
			// The first Boot already has a generation, so op numbers have restarted.
			w.saw(recordOutlives)
			if e.Op > 0 {
				w.saw(floorOutlives)
			}
		}
		r.booted, r.up, r.purging = true, true, e.Kind == "begun"
	case Rejoin:
		r.joining = true
	case Joined:
		if r.joining {
			w.saw(rejoined)
		}
		r.joining = false
	case BecomeLeader:
		if slices.ContainsFunc(w.at, func(x replicaActivity) bool { return x.up && x.purging }) {
			w.saw(electedDuringPurge)
		}
	case Commit, ResetRecord: // under reset-record a purge is not an op
		r.purging = r.purging || e.Action == ResetRecord
		if (e.Kind == "purge" || e.Action == ResetRecord) && slices.ContainsFunc(w.at, func(x replicaActivity) bool { return x.receiving }) {
			w.saw(purgeDuringTransfer)
		}
		if e.Kind == "advance" && slices.ContainsFunc(w.at, func(x replicaActivity) bool { return x.receiving }) {
			w.saw(deletionDuringTransfer)
		}
		if e.Action == ResetRecord {
			r.reset, r.appended = e.Applied, map[int]bool{}
		}
	case Materialize:
		if c := w.commits[e.Op]; r.reset > 0 && e.Op > r.reset && c.Kind == "append" {
			if e.Kind == "other" && !r.appended[c.Count] {
				w.saw(repeatedAcross)
			}
			r.appended[c.Count] = true
		}
	case Hold:
		r.held = true
	case Release:
		if r.held {
			w.saw(heldDuringCleanup)
		}
		r.held = false
	case Refuse:
		r.held = false
	case StageManifest:
		r.receiving = true
	case CommitInstall:
		if r.purging {
			w.saw(installEndsPurge)
		}
		r.receiving, r.purging = false, false
	case DropTransfer:
		r.receiving = false
	case RefuseTransfer:
		w.saw(offerRefused)
	case PurgeComplete:
		r.purging = false
	default:
		r.purging = r.purging || isPurgeStep(e.Action)
	}
}

// isPurgeStep reports whether action a is a disk operation that leaves a purge unfinished, such as
// PurgeBegin or UnlinkSegments. It is false for PurgeComplete.
func isPurgeStep(a observe.Action) bool {
	_, resets := findResetStep(a)
	return a == PurgeBegin || a == PurgeSwitch || resets && a != PurgeComplete
}

// crashesIn names the point at which each crash hit one replica, for the coverage report. A name such
// as "a crash after PurgeBegin" gives the replica's latest purge or startup event. That event may be
// one that the replica did not report, and that was deduced from its disk after the restart.
func crashesIn(steps []step) []string {
	var out []string
	// found is set while a purge that the last Boot found is still incomplete.
	last, found := observe.Action(""), false
	for i := range steps {
		switch s := &steps[i]; s.Action {
		case ProcessCrash, PowerLoss:
			out = append(out, crashAfter(last))
			if found {
				out = append(out, crashedAgain)
			}
			found = false
		case Boot:
			last, found = Boot, s.Kind == "begun"
		case Serve, PurgeComplete:
			last, found = s.Action, found && s.Action == Serve
		default:
			if isPurgeStep(s.Action) {
				last = s.Action
			}
		}
	}
	return out
}

// log scans the committed log of each incarnation for corner cases that the coverage report counts, such
// as a retried purge. If deletes is true, a DeleteRecords op that empties the partition counts as a purge.
func (w *situationFinder) log(a *partitionLog, deletes bool) {
	for i := range a.incarnations {
		l := &a.incarnations[i]
		if i > 0 {
			w.saw(incarnationBegan)
			if len(a.incarnations[i-1].commits) > int(l.kept)-firstOp {
				w.saw(committedLost)
			}
		}
		var settled op.Generation
		var executed bool          // whether the purge op of generation settled removed the messages
		var term uint64            // the term of that op
		var across string          // the situation to report if an append is retried after the last removal
		appended := map[int]bool{} // the sizes of the batches appended since that removal
		for n, last := op.Number(firstOp+1), l.last(); n <= last; n++ {
			c, did := l.commits[n], l.effects[n]
			switch {
			case n <= l.kept && i > 0: // counted in the previous incarnation
			case c.Kind == "purge" && c.Generation <= settled && executed && c.Term > term:
				w.saw(duplicateElected)
			case c.Kind == "purge" && c.Generation > settled && did.Action == PurgeDuplicate:
				w.saw(settledOnly)
			case c.Kind == "append" && did.Kind == "other" && across != "" && !appended[c.Count]:
				// An append without effect is a retry. No batch of its size has been appended since
				// the removal, so the original came before it.
				w.saw(across)
			}
			if n == l.kept {
				term = 0 // terms restart in a new incarnation
			}
			switch {
			case c.Kind == "purge" && c.Generation > settled:
				settled, term, executed = c.Generation, c.Term, did.Action == PurgeComplete
				if executed {
					across = repeatedAcross
					clear(appended)
				}
			case did.Kind == "advance":
				across = repeatedBeyond
				if deletes && did.Start == did.End {
					across = repeatedAcross
				}
				clear(appended)
			case did.Kind == "append":
				appended[did.Count] = true
			}
		}
	}
}
