package decision

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

type effect int

const (
	wrongReply effect = iota
	exits
	hangs
	refuses
)

// bug is a defect of a generated broker.
type bug struct {
	id      int
	effect  effect
	scripts []int
	// chance is that of each run. With perBroker, all copies on one broker fail together.
	chance    float64
	perBroker bool
	// needsCompany is set if the bug shows only on a broker with several topics.
	needsCompany bool
	known        bool
}

func (b bug) stopsNode() bool { return b.effect == exits || b.effect == hangs }

// relation says how the new build differs from the baseline.
type relation int

const (
	noBaseline relation = iota
	equal
	fixed
	regressed
)

// record is the recording of a generated run.
type record struct {
	script int
	// shows holds the bugs that are violations, and stoppedBy the one that has ended the run early.
	shows     []bug
	stoppedBy *bug
	disturbed bool
	// company is set if replays of the run have further topics.
	company bool

	screened                      []Replay
	open                          []bug
	compared, sameEnding, partial bool
}

// world is a plan, two builds and their examiner. It implements Plan and Triage.
type world struct {
	*rand.Rand
	Config
	relation  relation
	own, old  []bug
	busy      float64 // the chance that a run is disturbed
	interrupt time.Duration
	defect    string

	scripts, required, batchSize int
	issued, comparisons          int
	decided, completed           map[int]bool
	findings                     []bug
	// seenNew is set once a run of a batch has shown a bug that neither the baseline nor a known script has.
	seenNew bool
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func newWorld(seed uint64) *world {
	r := rand.New(rand.NewPCG(seed, 0))
	w := &world{Rand: r, relation: relation(r.IntN(4)), scripts: 1 + r.IntN(60), decided: map[int]bool{}, completed: map[int]bool{}}
	w.required, w.batchSize, w.busy = r.IntN(min(w.scripts, 15)+1), oneOf(r, 1, 3, 10, 30), oneOf(r, 0, 0, 0.05, 0.4)
	w.Jobs, w.TimeLimit, w.Extends = oneOf(r, 1, 2, 4), oneOf(r, 0, 1, 3*time.Second, 20*time.Second), r.IntN(2) == 0
	w.JobsWhileExamining, w.Overlaps, w.Separate = w.Jobs/2, w.Jobs > 1 && r.IntN(2) == 0, r.IntN(6) == 0
	if w.Examinations = oneOf(r, 1, 3); r.IntN(10) == 0 {
		w.interrupt = time.Duration(r.Int64N(int64(time.Minute)))
	}
	var bugs []bug
	for id := range r.IntN(4) {
		b := bug{id: id, effect: oneOf(r, wrongReply, wrongReply, exits, hangs, refuses), chance: oneOf(r, 1, 1, 0.5, 0.3, 0.05)}
		b.perBroker, b.needsCompany, b.known = r.IntN(2) == 0, r.IntN(6) == 0, b.effect != refuses && r.IntN(5) == 0
		b.scripts = r.Perm(w.scripts)[:oneOf(r, 1, 1, 1+w.scripts/5, w.scripts)]
		bugs = append(bugs, b)
	}
	if w.own, w.old = bugs, bugs; w.relation != noBaseline {
		w.ScreenRounds = 6
	}
	switch some := bugs[:r.IntN(len(bugs)+1)]; w.relation {
	case noBaseline:
		w.old = nil
	case fixed:
		w.own = some
	case regressed:
		w.old = some
	}
	return w
}

func has(bugs []bug, b bug) bool {
	return slices.ContainsFunc(bugs, func(other bug) bool { return other.id == b.id })
}

func (w *world) isNew(b bug) bool { return !b.known && !has(w.old, b) }

func (w *world) Next() (batch []int) {
	for ; w.issued < w.scripts && len(batch) < w.batchSize; w.issued++ {
		batch = append(batch, w.issued)
	}
	return batch
}

func (w *world) RequiredLeft() bool { return w.issued < w.required }
func (w *world) Decided(script int) { w.decided[script] = true }

func (w *world) Missing() (names []string) {
	for script := range w.required {
		if !w.decided[script] && w.defect != noMinimum {
			names = append(names, fmt.Sprint(script))
		}
	}
	return names
}

func (w *world) hasNewFinding() bool {
	return slices.ContainsFunc(w.findings, func(b bug) bool { return !b.known })
}

func (w *world) Pick(failures, _ []record, _ bool) (int, bool) {
	if w.hasNewFinding() && w.IntN(2) == 0 {
		return -1, false
	}
	return w.IntN(len(failures)), w.IntN(2) == 0
}

func (w *world) StopsNode(script int) bool {
	return slices.ContainsFunc(w.findings, func(b bug) bool { return b.stopsNode() && slices.Contains(b.scripts, script) })
}

func (w *world) SkipsCrash(int) bool     { return w.IntN(4) == 0 }
func (w *world) Resembles(a, b int) bool { return a%7 == b%7 }

// broker plays scripts on one broker of a build.
func (w *world) broker(build []bug, scripts []int) []record {
	records := make([]record, len(scripts))
	for i, script := range scripts {
		records[i] = record{script: script, disturbed: w.Float64() < w.busy}
	}
	var crash *bug
	for _, b := range build {
		luck := w.Float64()
		for i := range records {
			if !b.perBroker {
				luck = w.Float64()
			}
			switch r := &records[i]; {
			case luck >= b.chance || !slices.Contains(b.scripts, r.script) || b.needsCompany && len(scripts) == 1 || r.stoppedBy != nil:
			case b.effect == wrongReply:
				r.shows = append(r.shows, b)
			default:
				if r.stoppedBy = &b; b.stopsNode() {
					crash = &b
				}
			}
		}
	}
	for i := 0; crash != nil && i < len(records); i++ {
		records[i].stoppedBy = crash
	}
	return records
}

func (r record) crashed() bool { return r.stoppedBy != nil && r.stoppedBy.stopsNode() }

// replay plays copies of a failure's script on one broker, and says which of its facts they show.
func (w *world) replay(build []bug, failure record, copies int) (replays []Replay, first record) {
	scripts := slices.Repeat([]int{failure.script}, copies)
	if failure.company {
		scripts = append(scripts, -1)
	}
	records := w.broker(build, scripts)
	for _, r := range records[:copies] {
		var replay Replay
		for _, b := range failure.shows {
			switch {
			case has(r.shows, b) || r.crashed() && r.stoppedBy.id == b.id:
				replay.Facts = append(replay.Facts, Shown)
			case r.disturbed || r.stoppedBy != nil:
				replay.Facts = append(replay.Facts, Unreached)
			default:
				replay.Facts = append(replay.Facts, Absent)
			}
		}
		replays = append(replays, replay)
	}
	return replays, records[0]
}

// do carries out a work, and returns its result and its duration.
func (w *world) do(work *Work[int, record]) (*Result[int, record], time.Duration) {
	result, took := &Result[int, record]{Work: work}, time.Duration(1+w.Int64N(int64(4*time.Second)))
	for _, f := range work.Failures {
		j := Judgement[record]{Recording: f.Recording}
		j.Status = w.judge(work, f, &j.Recording)
		j.Partial = j.Recording.partial
		j.CoversEnding = j.Recording.sameEnding || slices.ContainsFunc(j.Recording.shows, bug.stopsNode)
		result.Judgements = append(result.Judgements, j)
	}
	if work.Kind != Play {
		return result, took
	}
	size := len(work.Scripts)
	if w.Separate {
		size = 1
	}
	for scripts := range slices.Chunk(work.Scripts, size) {
		for _, r := range w.broker(w.own, scripts) {
			if result.Runs = append(result.Runs, w.describe(r, scripts, work.Alone)); r.crashed() && r.stoppedBy.effect == hangs {
				took = time.Minute
			}
		}
	}
	return result, took
}

func (w *world) describe(r record, batch []int, alone bool) Run[int, record] {
	r.open = r.shows
	run := Run[int, record]{Script: r.script, Recording: r, Ending: Complete, Alone: alone}
	if len(r.shows) > 0 {
		run.Violation = fmt.Sprint(r.shows[0].id)
	}
	// Nothing shows which of two bugs has stopped a node that several scripts share.
	masks := func(b bug) bool {
		return len(batch) > 1 && r.crashed() && b.stopsNode() && !w.isNew(b) && slices.ContainsFunc(batch, func(s int) bool { return slices.Contains(b.scripts, s) })
	}
	w.seenNew = w.seenNew || slices.ContainsFunc(r.shows, w.isNew) || r.stoppedBy != nil && w.isNew(*r.stoppedBy) && !slices.ContainsFunc(w.own, masks)
	switch {
	case r.crashed() && r.stoppedBy.effect == hangs && w.defect == retriesHangs:
		run.Ending = Disturbed
	case r.crashed():
		run.Ending = NodeFailed
	case r.stoppedBy != nil:
		run.Ending, run.Refused = Unexplained, true
	case r.disturbed:
		run.Ending = Disturbed
	}
	w.completed[r.script] = w.completed[r.script] || run.Ending == Complete || run.Violation != "" || r.crashed() && slices.Contains(r.stoppedBy.scripts, r.script)
	return run
}

func (w *world) judge(work *Work[int, record], f *Failure[int, record], r *record) Status {
	switch work.Kind {
	case Confirm:
		return w.confirm(work.Scripts, f.Repeated, r)
	case Screen:
		r.sameEnding = r.stoppedBy != nil
		for range f.Rounds {
			replays, old := w.replay(w.old, *r, 1)
			r.screened, r.sameEnding = append(r.screened, replays...), r.sameEnding && old.stoppedBy != nil && old.stoppedBy.id == r.stoppedBy.id
		}
		return r.keep(Unmatched(r.screened))
	case Compare:
		return w.compare(r)
	}
	found := func(b bug) bool { return has(w.findings, b) }
	unknown := slices.DeleteFunc(slices.Clone(r.open), func(b bug) bool { return b.known })
	switch {
	case slices.ContainsFunc(unknown, found):
		return Failed
	case work.Kind == Explain && (len(unknown) > 0 || w.IntN(2) == 0):
		return Open
	case work.Kind == Leave && (len(unknown) == 0 || w.relation != noBaseline && !r.compared):
		return Undecided
	}
	if w.findings = append(w.findings, r.open...); len(unknown) == 0 {
		return Known
	}
	return Failed
}

func (r *record) keep(facts []int) Status {
	r.open = nil
	for _, i := range facts {
		r.open = append(r.open, r.shows[i])
	}
	if r.open == nil {
		return Old
	}
	return Open
}

func (w *world) confirm(together []int, repeated bool, r *record) Status {
	cause := *r.stoppedBy
	if together != nil {
		culprit := together[slices.IndexFunc(together, func(s int) bool { return slices.Contains(cause.scripts, s) })]
		*r = record{script: culprit, stoppedBy: &cause, company: true}
	}
	for range 3 {
		_, again := w.replay(w.own, *r, 1)
		repeated = repeated || again.crashed()
	}
	if repeated || w.relation != noBaseline {
		r.shows = append(slices.Clip(r.shows), cause)
	}
	if r.open = r.shows; !repeated {
		return Undecided
	}
	return Open
}

func (w *world) compare(r *record) Status {
	w.comparisons++
	c := Comparison{Number: w.comparisons, MaxCopies: w.batchSize, Screened: r.screened, Play: func(s Sample) (own, old [][]Replay) {
		for range s.Rounds {
			a, _ := w.replay(w.own, *r, s.Copies)
			b, _ := w.replay(w.old, *r, s.Copies)
			own, old = append(own, a), append(old, b)
		}
		return own, old
	}}
	run := c.Run
	if w.defect == threeRounds {
		run = func() Difference { return compareInThreeRounds(c) }
	}
	d := run()
	r.keep(d.Regressions)
	r.compared, r.partial = true, d.Partial
	return d.Status
}
