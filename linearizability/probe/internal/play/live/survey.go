package live

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
)

// idleTime is the pause of a generated script, in which a broker's background work can run.
const idleTime = time.Second

// remoteTopics bounds the topics of a batch on a broker that the probe did not start, and on one whose
// adapter program needs a process for each.
const remoteTopics = 48

// adapterTrials is how often a violation must go with a kept process before the adapter program is blamed for it.
const adapterTrials = 3

// Survey implements play.Player. It starts the broker, and creates a topic of each shape to learn its features.
// If that fails, the broker's logs remain in the directory of script 0.
func (pl *Player) Survey(ctx context.Context) (*play.Survey, error) {
	root := pl.root
	c, err := root.ForScript(root.EmptyScript(root.Settings, root.Faults...))
	if err != nil {
		return nil, err
	}
	c.Out, c.Log = result.ScriptDir(root.Out, 0), root.Log
	if err := c.Claim(false); err != nil {
		return nil, err
	}
	p := New(c)
	s, err := pl.inspect(ctx, p)
	for pl.leaveOutFatalTrials(ctx, err) {
		root.Say("starting the broker again, to survey its features without %s", strings.Join(pl.lacking, ", "))
		p = New(c)
		s, err = pl.inspect(ctx, p)
	}
	if err != nil {
		p.RedactLogs(p.LogsDir())
		return nil, fmt.Errorf("%w%s", err, New(c).whereLogsAre())
	}
	for _, r := range pl.fatal {
		s.Violations, s.Cases = append(s.Violations, r), slices.DeleteFunc(s.Cases, func(name string) bool { return name == r.Script.Case() })
	}
	profile := &s.Default.Profile
	if pl.sharing = SharingOf(profile); root.External() && !profile.ManyTopics {
		root.Say("the adapter does not declare many_topics, so each script needs a process and a broker of its own, which is about ten times slower (docs/adapters.md)")
	}
	s.Topics = pl.batchTopics(profile)
	pl.topics, pl.sharing.Pooled = s.Topics, pl.sharing.Pooled && s.Topics > 1
	pl.sizePools()
	pl.tryKeepingProcesses(ctx, s)
	pl.reportDeviations(ctx, s)
	pl.tryCleaner(ctx, s)
	return s, c.Remove()
}

// leaveOutFatalTrials takes the error of a survey, and repeats each failed trial on a new broker. A trial that makes
// the node fail counts as a script of the search. It reports whether another survey would leave out a further feature.
func (pl *Player) leaveOutFatalTrials(ctx context.Context, err error) (again bool) {
	trials, ok := errors.AsType[*adapter.TrialError](err)
	if !ok || !pl.root.Local() {
		return false
	}
	for _, feature := range slices.Sorted(maps.Keys(trials.Cases)) {
		pl.root.Say("the trial of %s got no answer; repeating it on a new broker, to see whether it makes a node fail", feature)
		r := pl.Play(ctx, play.Conditions{Placement: play.Alone}, pl.caseScript(trials.Cases[feature]))[0]
		if ctx.Err() != nil {
			return false
		} else if r.LostNode() {
			pl.fatal = append(pl.fatal, r)
		} else if !trials.Alone || errors.Is(err, cluster.ErrExited) {
			continue
		}
		pl.root.WarnNow("the broker did not answer the trial of %s, so the search leaves that feature out", feature)
		pl.lacking, again = append(pl.lacking, feature), true
	}
	return again && ctx.Err() == nil
}

func (pl *Player) caseScript(name string) *script.Script {
	s := pl.root.EmptyScript(pl.root.Settings)
	s.Steps = []script.Step{{Verb: script.Case, Name: name}}
	return s
}

func (pl *Player) inspect(ctx context.Context, lead *Probe) (s *play.Survey, err error) {
	var nodes *Deployment
	if pool := pl.builds[play.UnderTest]; lead.Local() {
		if nodes, err = pool.Acquire(ctx, lead); err != nil {
			return nil, err
		}
		defer func() {
			if err != nil {
				nodes.CopyLogs(lead)
			}
			pool.Release(nodes, err == nil && lead.Adapter.SlowStart)
		}()
	}
	s = &play.Survey{}
	if s.Default, err = pl.inspectTopic(ctx, lead, nodes); err != nil {
		return nil, err
	}
	s.Idle = cmp.Or(lead.Adapter.Search.Idle, idleTime)
	s.SlowStart, s.CheapBatches = lead.Adapter.SlowStart, lead.Nodes == 1 && !lead.Adapter.SlowStart
	_, s.Elects = adapter.AsElecting(lead.Topic.Broker)
	if b, ok := adapter.AsSnapshotting(lead.Topic.Broker); ok {
		s.RestartsForSnapshot = b.Snapshots().ByRestart
	}
	return s, pl.inspectShapes(ctx, s, lead, nodes)
}

// reportDeviations gives each deviation a failed run of its case, and makes all other scripts on both builds accept it.
func (pl *Player) reportDeviations(ctx context.Context, s *play.Survey) {
	var cases []*script.Script
	for _, d := range s.Deviations {
		cases = append(cases, pl.caseScript(d.Case))
		if d.Waiver == "" {
			continue
		}
		pl.root.Say("the broker fails the case %s; the search goes on as if %s were given", d.Case, d.Waiver.Flag())
		for _, b := range pl.builds {
			b.owner.Waived = append(b.owner.Waived, d)
		}
	}
	for i, r := range pl.Play(ctx, play.Conditions{}, cases...) {
		if seen := s.Deviations[i].Checked(); !slices.Contains(r.Classes(), s.Deviations[i].Class) {
			seen.Reason += " (seen in the trials at the start, not in this run)"
			r = r.WithViolations(append(slices.Clip(r.Result.Violations), seen))
		}
		s.Violations = append(s.Violations, r)
	}
}

// tryKeepingProcesses lets the process that creates a topic serve it, if a trivial script passes that way. An adapter
// program may expect its topic to exist when it starts, or exit once it has created the topic.
//
// Such a program fails in the same way each time that its process is kept, and never otherwise. Any other
// violation in these trials is the broker's.
func (pl *Player) tryKeepingProcesses(ctx context.Context, s *play.Survey) {
	sharing, on := &pl.sharing, pl.builds[play.UnderTest]
	if !pl.root.External() || sharing.Pooled || pl.root.Needs(fault.Script) || pl.root.Nodes > 1 {
		return
	}
	try := func(keep bool) *Probe {
		shared := on.newBatch(*sharing, []*script.Script{pl.root.OneAppend()})
		shared.KeepsProcesses = keep
		on.playBatch(ctx, shared)
		return shared.Probes[0]
	}
	first := try(true)
	r := first.Result
	if sharing.KeepsProcesses = r.Verdict == verdict.Pass && r.Failed+r.Unknown == 0; r.Verdict != verdict.Fail {
		return
	}
	for range adapterTrials {
		if try(false).Result.Verdict != verdict.Pass || try(true).Result.Reason != r.Reason {
			s.Violations = append(s.Violations, first.Finished())
			return
		}
	}
	pl.root.Warn("the adapter process that has created a topic cannot serve it (%s), so each script starts another", r.Reason)
}

// batchTopics returns the number of topics without consumers in a batch.
func (pl *Player) batchTopics(profile *adapter.Profile) int {
	switch root, search := pl.root, &pl.root.Adapter.Search; {
	case search.Topics == 0 || root.External() && !profile.ManyTopics:
		return 1
	case !root.Local() || root.External() && !pl.sharing.Pooled:
		return min(search.Topics, remoteTopics)
	case root.Nodes > 1:
		return cmp.Or(search.ClusterTopics, search.Topics)
	default:
		return search.Topics
	}
}
