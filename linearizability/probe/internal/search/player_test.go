package search

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/linearizability/verdict"
)

// The times that a real player takes to give up on a node that hangs, with the default options.
const hangInBatch, hangInPart, hangAlone = 40 * time.Second, 10 * time.Second, 30 * time.Second

// world implements play.Player with generated brokers, in virtual time.
type world struct {
	play.Player
	seed uint64
	// own holds the bugs of the build under test. old is nil if there is no baseline.
	own, old []bug
	// inReplays holds further bugs of the former, which only the replays of shrinking meet.
	inReplays []bug
	// fault replaces the fault kill.
	fault string
	// busy is the share of the runs that a busy machine leaves incomplete, and pace the time that a batch takes.
	busy float64
	pace time.Duration
	// silent is set if the broker never answers the survey.
	silent bool

	config config.Config
	jobs   int
	began  time.Time

	mu   sync.Mutex
	runs map[string]int // by build and script
	// planned holds when each script of the plan began, and returned every recording with a copy of its result.
	planned  map[*script.Script]time.Duration
	returned map[*play.Recording]result.Result
	// harmed holds the bugs that were alone in keeping a script of the plan from passing.
	harmed []bug
	// failed holds the runs of any stage in which the build under test had a violation, and calls the source of each recording.
	failed []*recorded
	calls  map[*play.Recording]*runner.Recording
	// active counts the running calls of Play.
	active, mostActive int
}

func (w *world) Survey(ctx context.Context) (*play.Survey, error) {
	if w.silent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	t := exhaustive.Topic{Profile: profileOf(w.own)}
	return &play.Survey{Options: exhaustive.Options{Default: t, Lifecycle: t, Topics: 60, CheapBatches: true}}, nil
}

func (w *world) Capacity() play.Capacity {
	if w.jobs == 1 {
		return play.Capacity{Batches: 1, Scripts: 20, Replays: 1, Brokers: 1}
	}
	return play.Capacity{Batches: 4, Scripts: 20, Replays: 4, Brokers: 12}
}

func (w *world) Close() {}

func (w *world) Play(ctx context.Context, c play.Conditions, scripts ...*script.Script) (all []*play.Recording) {
	if len(scripts) == 0 {
		return nil
	}
	began, took, runs := time.Now(), w.pace, make([]*recorded, len(scripts))
	w.enter(c, scripts)
	if c.Placement == play.Alone {
		took /= 20
	}
	endings := make([]error, len(scripts))
	for i, s := range scripts {
		var busy bool
		var lost error
		switch runs[i], busy = w.draw(c, s); {
		case has(runs[i].struck, exits):
			lost = cluster.ErrExited
		case has(runs[i].struck, hangs):
			if lost, took = runner.ErrSilent, hangInBatch; c.Impatient || c.Quick {
				took = hangInPart
			} else if c.Placement == play.Alone {
				took = hangAlone
			}
		case busy:
			endings[i] = cmp.Or(endings[i], errors.New("the machine is busy"))
		}
		for k := range scripts {
			if lost != nil && (k == i || c.Placement != play.Alone) {
				endings[k] = lost
			}
		}
	}
	finished := traffic.Sleep(ctx, time.Until(began.Add(took))) && ctx.Err() == nil

	w.mu.Lock()
	defer w.mu.Unlock()
	w.active--
	for i, s := range scripts {
		r := runs[i].Copy()
		if !finished {
			r, endings[i] = &play.Recording{Result: &result.Result{}, InSearch: true}, errors.New("interrupted")
		} else if struck := slices.Compact(slices.Clone(runs[i].struck)); c.Placement == play.Together && r.Result.Verdict != verdict.Pass && len(struck) == 1 && (endings[i] == nil || r.Incomplete == nil || w.busy == 0) {
			w.harmed = append(w.harmed, struck[0])
		}
		if r.Config, r.Alone = w.config, c.Placement == play.Alone; c.Placement == play.Together {
			r.Batch = scripts
		}
		if r.Script, r.Log, r.Incomplete = s, nil, cmp.Or(endings[i], r.Incomplete); r.Incomplete != nil {
			r.Ending = r.Incomplete.Error()
		}
		if endings[i] != nil && r.Result.Verdict != verdict.Fail {
			r.Result.Verdict, r.Result.Reason, r.Result.Evidence = verdict.Undecided, r.Ending, nil
		}
		// On one node, the real runner knows no excuse for a step without a reply.
		r.Unexplained = r.Unexplained || finished && has(runs[i].struck, staysSilent)
		if w.calls[r] = runs[i].calls; c.Build == play.UnderTest && r.Result.Verdict == verdict.Fail {
			w.failed = append(w.failed, runs[i])
		}
		all, w.returned[r] = append(all, r), *r.Copy().Result
	}
	return all
}

func (w *world) PlayCalls(ctx context.Context, plan *crashstate.Plan, cases []*exhaustive.Case) (trials []play.Trial) {
	c := play.Conditions{Placement: play.Together}
	if len(cases) == 1 {
		c.Placement = play.Alone
	}
	for i, r := range w.Play(ctx, c, exhaustive.Scripts(cases)...) {
		w.mu.Lock()
		calls := *w.calls[r]
		w.mu.Unlock()
		calls.Incomplete, r.Batch = r.Incomplete, nil
		for range plan.Rounds([]*crashstate.Run{{Case: cases[i], Recording: &calls}}, false) {
			panic("a store has no crash states")
		}
		trials = append(trials, play.Trial{Case: cases[i], Recording: r, Calls: &calls, Interfered: len(cases) > 1 && r.LostNode()})
	}
	return trials
}

func (w *world) enter(c play.Conditions, scripts []*script.Script) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.active++
	w.mostActive = max(w.mostActive, w.active)
	for _, s := range scripts {
		if _, again := w.planned[s]; !again && c.Placement == play.Together {
			w.planned[s] = time.Since(w.began)
		}
	}
}

// draw plays a script on a new topic. Its luck depends on the seed and on the script's earlier runs.
func (w *world) draw(c play.Conditions, s *script.Script) (_ *recorded, busy bool) {
	key := fmt.Sprint(c.Build, s.Key())
	w.mu.Lock()
	w.runs[key]++
	random := rand.New(rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, w.seed, key, w.runs[key]))))
	w.mu.Unlock()
	var bugs []bug
	for _, b := range [...][]bug{w.own, w.old}[c.Build] {
		if random.Float64() < b.chance {
			bugs = append(bugs, bug{b.trigger, b.effect, 1})
		}
	}
	if c.Build == play.UnderTest && c.Quick {
		bugs = append(bugs, w.inReplays...)
	}
	return recordAtOnce(s, bugs), random.Float64() < w.busy
}

// recordAtOnce is record without the passing of time, so that no test depends on which recordings exist already.
func recordAtOnce(s *script.Script, bugs []bug) *recorded {
	key := fmt.Sprint(s.Key(), bugs)
	if r, ok := recordings.Load(key); ok {
		return r.(*recorded)
	}
	var r *recorded
	outside <- func() { r = record(s, bugs) }
	outside <- func() {} // is received when the first has returned
	recordings.Store(key, r)
	return r
}

// outside takes functions that run with a virtual clock of their own. A wait for this channel stops the caller's clock.
var outside = make(chan func())

// searched is the result of a search in a world.
type searched struct {
	*SweepResult
	log string
	// failed is when the verdict became fail, and ended when the search returned.
	failed, ended time.Duration
}

// search runs the real search. It interrupts it after a time, unless that is 0.
func (w *world) search(t *testing.T, x Exhaustive, interrupt time.Duration) (s searched) {
	stop := make(chan struct{})
	defer func() { stop <- struct{}{} }()
	go func() {
		for {
			select {
			case f := <-outside:
				synctest.Test(t, func(*testing.T) { f() })
			case <-stop:
				return
			}
		}
	}()
	var log strings.Builder
	shrinkTimeout := cmp.Or(x.ShrinkTimeout, DefaultShrinkTimeout)
	x.Options = config.WithTarget(config.Defaults(""), adapter.Target{Name: "generated", Nodes: []int{1}})
	x.Out, x.Log, x.Faults, x.ShrinkTimeout, x.NodeCommand = t.TempDir(), &log, []string{"kill"}, shrinkTimeout, "new {port}"
	w.calls = map[*play.Recording]*runner.Recording{}
	if w.fault != "" {
		x.Faults, x.Store, x.NodeCommand = []string{w.fault}, "http://127.0.0.1:1", "new {port} {store}"
	}
	if w.old != nil {
		x.Baseline = strings.Replace(x.NodeCommand, "new", "old", 1)
	}
	w.runs, w.planned, w.returned = map[string]int{}, map[*script.Script]time.Duration{}, map[*play.Recording]result.Result{}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(interrupt, 24*time.Hour))
		defer cancel()
		w.began, w.pace = time.Now(), cmp.Or(w.pace, time.Second)
		x.Updated = func(r *SweepResult) {
			if r.Verdict == verdict.Fail && s.failed == 0 {
				s.failed = time.Since(w.began)
			}
			assert.Equal(t, s.failed > 0, r.Verdict == verdict.Fail, "the verdict fail is final")
			assert.Equal(t, s.failed > 0, len(r.Groups) > 0, "a failure has a group as soon as it is decided")
		}
		var err error
		s.SweepResult, err = x.run(ctx, func(c config.Config, _ *play.Output, jobs int) play.Player {
			w.config, w.jobs = c, jobs
			return w
		})
		require.NoError(t, err)
		s.ended, s.log = time.Since(w.began), log.String()
	})
	return s
}

func (s searched) String() string {
	text := fmt.Sprint(s.Verdict, " after ", s.ended, ": ", s.Tally(), " ", s.Reason, s.Undecided)
	for _, g := range s.Groups {
		text += "\n" + g.Title() + ": " + g.Reason
	}
	return text
}
