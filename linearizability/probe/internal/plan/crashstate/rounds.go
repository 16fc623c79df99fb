package crashstate

import (
	"iter"
	"slices"
	"strings"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
)

// minShare ends the rounds of a batch when at most one in that many of its topics have states left. Those share
// their rounds with other topics after a new trace.
const minShare = 4

// Run is a script that has been played on a topic, but not judged.
type Run struct {
	*exhaustive.Case
	*runner.Recording
	// Trace is the run from whose recording a crash state was derived, or nil.
	Trace *Run
}

// Round holds crash states of different topics, which one start of the node can recover together.
type Round []*state

// Rounds takes the runs of a batch whose faults have affected only their own topics, and adds the trials that follow
// from its traces. mapped is set if the node has written through a memory mapping. The caller must play each round that
// it takes. If it stops early, the remaining states get a new trace.
func (p *Plan) Rounds(batch []*Run, mapped bool) iter.Seq[Round] {
	return func(yield func(Round) bool) {
		var due [][]*state
		for _, run := range batch {
			if states := p.traced(run, mapped); len(states) > 0 {
				due = append(due, states)
			}
		}
		for topics := len(due); len(due)*minShare > topics && yield(p.takeFirsts(due)); {
			due = slices.DeleteFunc(due, func(rest []*state) bool { return len(rest) == 0 })
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, run := range batch {
			if t := p.trials[run.Case]; t != nil && t.isTrace() {
				p.traceAgain(t.site)
			}
		}
	}
}

// takeFirsts removes the first state from each list, and hands those out.
func (p *Plan) takeFirsts(due [][]*state) (r Round) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range due {
		p.handOut(due[i][0])
		r, due[i] = append(r, due[i][0]), due[i][1:]
	}
	return r
}

// Torn reports whether a state has a torn write.
func (r Round) Torn() bool { return slices.ContainsFunc(r, func(s *state) bool { return s.loss.Torn }) }

// Crashes returns the point from which the script of each state goes on.
func (r Round) Crashes() (crashes []runner.Crash) {
	for _, s := range r {
		crashes = append(crashes, s.crash())
	}
	return crashes
}

// Disk returns the arguments of cluster.Cluster.Restore.
func (r Round) Disk() (files powerfs.Files, simulated, rebooted bool) {
	return combine(r), r[0].trial.sequel == thenPower, r[0].trial.fault == fault.PowerCall
}

// Runs takes a recording for each state.
func (r Round) Runs(recordings []*runner.Recording) (runs []*Run) {
	for i, s := range r {
		runs = append(runs, &Run{Case: s.Case, Recording: recordings[i], Trace: s.run})
	}
	return runs
}

// crash returns the results that the state's script would have had up to its crash.
func (s *state) crash() runner.Crash {
	t := s.trial
	steps := s.steps(t.site, t.fault)
	played := make([]script.Played, len(steps))
	traced := slices.Clone(s.run.Played[:len(t.withFault(fault.TraceCalls, fault.Target{}))])
	if s.place == len(s.calls) && !t.recovery { // the crash follows the request
		traced = slices.Delete(traced, len(t.before), len(t.before)+1)
	}
	for i, step := range traced {
		played[i].Lines = slices.DeleteFunc(slices.Clone(step.Lines), func(line int) bool { return line > s.lines })
	}
	last := steps[len(steps)-1]
	if !last.IsFault() {
		last = steps[len(steps)-2]
	}
	e := fault.Event{Fault: last.Verb, Nodes: s.Event.Nodes, Role: last.Role, Target: last.Target, Effect: true}
	for i, c := range s.Calls[:min(s.place+1, len(s.Calls))] {
		c.Before, c.Hit = nil, i == s.place
		e.Calls = append(e.Calls, c)
	}
	if t.fault == fault.PowerCall {
		e.SetLoss(s.loss)
	}
	before := slices.DeleteFunc(slices.Clone(s.run.Events), func(e fault.Event) bool { return e.From >= s.From })
	return runner.Crash{From: s.run.Recording, Lines: s.lines, Script: s.Script, Played: played, Events: append(before, e), Brief: t.sequel == thenKill}
}

// combine returns the disk on which each topic has its crash state.
func combine(states []*state) powerfs.Files {
	if states[0].Event.Others == nil { // the trace had the node to itself
		return states[0].files
	}
	ofTopic := func(f powerfs.File) bool { return strings.Contains(f.Path, adapter.TopicPrefix) }
	files, _, _ := states[0].Event.Others.After(powerfs.State{Rule: powerfs.KeepAll}) // only a named change can be missing
	// A file that belongs to no topic may list them all. Without one, the other topics would only slow the start.
	listed := slices.ContainsFunc(files, func(f powerfs.File) bool { return !f.Dir && !ofTopic(f) })
	files = slices.DeleteFunc(files, func(f powerfs.File) bool {
		if bystander := states[0].run.Bystander; bystander != nil && strings.Contains(f.Path, bystander.Topic.Name) {
			return false
		}
		return ofTopic(f) && (!listed || slices.ContainsFunc(states, func(s *state) bool { return strings.Contains(f.Path, s.topic) }))
	})
	for _, s := range states {
		for _, f := range s.files {
			if ofTopic(f) {
				files = append(files, f)
			}
		}
	}
	return files
}
