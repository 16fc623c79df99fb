package logtest

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"runtime"

	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

// jobsPerCore is the number of scripts at a time for each core. A script mostly waits.
const jobsPerCore = 4

// player implements play.Player. Each script gets a new child, and there is no baseline.
type player struct {
	*child
	options    config.Options
	background fault.Background
}

func (p *player) Survey(ctx context.Context) (*play.Survey, error) {
	if err := p.inspect(ctx); err != nil {
		return nil, play.Usage(err)
	}
	if !p.profile.Has(operation.FeatureDeleteRecords) && !p.profile.Has(operation.FeaturePurge) {
		return nil, play.Usage(errors.New("the log implements neither Truncater nor Purger"))
	}
	return &play.Survey{Options: exhaustive.Options{Topics: 1, Default: exhaustive.Topic{Profile: p.profile}}}, nil
}

func (p *player) Capacity() play.Capacity {
	return play.Capacity{Batches: jobsPerCore * runtime.GOMAXPROCS(0), Scripts: 1, Replays: jobsPerCore, Brokers: jobsPerCore}
}

func (p *player) Close() {}

func (p *player) PlayAlternatives(context.Context, play.Build, *script.Script) []*play.Recording {
	return nil
}

func (p *player) Play(ctx context.Context, c play.Conditions, scripts ...*script.Script) []*play.Recording {
	runs := make([]*play.Recording, len(scripts))
	play.SideBySide(jobsPerCore, len(scripts), func(i int) {
		if s := (&exhaustive.Case{Script: scripts[i]}); c.Disk != "" {
			runs[i] = p.unplayed(ctx, s, errors.New("a test uses only the simulated disk")).Recording
		} else {
			runs[i] = p.playOnChild(ctx, s, nil)[0].Recording
		}
	})
	return runs
}

func (p *player) PlayCalls(ctx context.Context, plan *crashstate.Plan, cases []*exhaustive.Case) (trials []play.Trial) {
	for _, c := range cases {
		trials = append(trials, p.playOnChild(ctx, c, plan)...)
	}
	return trials
}

// playOnChild runs a script on a new log. If plan is not nil and the script is one of its traces, the crash states follow.
func (p *player) playOnChild(ctx context.Context, s *exhaustive.Case, plan *crashstate.Plan) (trials []play.Trial) {
	n, err := p.start()
	if err != nil {
		return []play.Trial{p.unplayed(ctx, s, err)}
	}
	target := &runner.Target{
		Nemesis:   fault.Nemesis{Cluster: n.Cluster, Rand: rand.New(rand.NewPCG(1, 1)), Background: &p.background},
		Patience:  patience(p.timeout()),
		Inject:    func(nemesis *fault.Nemesis) script.Injector { return &failingCalls{nemesis, n.remoteLog} },
		Bystander: n.secondTopic,
	}
	job := p.job(p.onDisk(s.Script), n.remoteLog, &p.profile, p.timeout())
	job.EndsWithTrace = plan != nil
	runs := []*crashstate.Run{{Case: s, Recording: target.Play(ctx, job)}}
	if plan != nil {
		runs = append(runs, play.BootCrashStates(ctx, plan, target, runs)...)
	}
	logs, leftover := play.Logs{logName: []byte(n.output())}, n.close()
	for _, run := range runs {
		run.Incomplete = cmp.Or(run.Incomplete, leftover)
		trials = append(trials, p.trial(ctx, run, logs))
	}
	return trials
}

// onDisk returns the script with power losses that ext4 can cause, unless the test asks for those of POSIX.
func (p *player) onDisk(s *script.Script) *script.Script {
	if p.POSIX {
		return s
	}
	return cmp.Or(s.Journaled(), s)
}

func (p *player) unplayed(ctx context.Context, s *exhaustive.Case, err error) play.Trial {
	return p.trial(ctx, &crashstate.Run{Case: s, Recording: runner.Unplayed(s.Script, err)}, nil)
}

func (p *player) trial(ctx context.Context, run *crashstate.Run, logs play.Logs) play.Trial {
	r := play.Checked(ctx, config.Config{Options: p.options, Script: run.Script}, run.Recording)
	if r.Logs, r.Alone = logs, true; errors.Is(r.Incomplete, cluster.ErrExited) { // the text of that error names a file that is gone
		r.Ending = "the log's process exited by itself, because the log returned an error or could not be opened"
		if r.Result.Verdict != verdict.Fail {
			r.Result.Reason = r.Ending
		}
	}
	if only := fault.OnlyPOSIX(r.Result.Faults); only != nil && *only && !p.POSIX && r.Result.Verdict != verdict.Pass {
		// Only shrinking leads to such a state, and its result must be a failure on ext4.
		r.Result.Verdict, r.Result.Violations, r.Result.Reason, r.Incomplete, r.Ending = verdict.Pass, nil, "", nil, ""
	}
	p.accepted.excuse(ctx, r)
	return play.Trial{Case: run.Case, Recording: r, Calls: run.Recording}
}

// failingCalls tells the log's adapter when an error of the log is allowed.
type failingCalls struct {
	*fault.Nemesis
	log *remoteLog
}

func (f *failingCalls) Begin(ctx context.Context, nodes []int, e fault.Event) error {
	f.log.mayFail = fault.Named(e.Fault).FailsCall
	return f.Nemesis.Begin(ctx, nodes, e)
}

func (f *failingCalls) Heal(ctx context.Context) error {
	f.log.mayFail = false
	return f.Nemesis.Heal(ctx)
}
