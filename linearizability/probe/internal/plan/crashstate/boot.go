package crashstate

import (
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/powerfs"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
)

const (
	// A call of Boot begins no further boot after bootSlice, unless it has made fewer than minBoots. Failures are
	// then examined early, and other scripts get their turn.
	bootSlice, minBoots = 8 * time.Second, 8
	// It also ends when at most one in minShare of its topics have states left. Those share their boots with
	// other topics after a new trace.
	minShare = 4
)

// Run is a script that has been played on a topic, but not judged.
type Run struct {
	*exhaustive.Case
	*runner.Recording
	// Trace is the run from whose recording a crash state was derived, or nil.
	Trace *Run
}

// Boot takes the runs of a batch whose faults have affected only their own topics, and adds the trials that follow
// from its traces. It then restarts the node on their crash states, and returns a run for each. Their adapters must
// still be open, and the node is of no further use afterwards.
func (p *Plan) Boot(ctx context.Context, target *runner.Target, batch []*Run) (runs []*Run) {
	if t := p.trialOf(batch[0].Case); t != nil && t.pairs != nil {
		return nil
	}
	nodes := target.Nemesis.Cluster
	nodes.Stop(ctx.Done(), []int{0}, syscall.SIGKILL)
	var due [][]*state
	for _, run := range batch {
		if states := p.traced(run, nodes.WasMapped(0)); len(states) > 0 {
			due = append(due, states)
		}
	}
	begin, topics := time.Now(), len(due)
	for boots := 0; len(due)*minShare > topics && ctx.Err() == nil && (boots < minBoots || time.Since(begin) < bootSlice); boots++ {
		var states []*state
		p.mu.Lock()
		for i := range due {
			p.handOut(due[i][0])
			states, due[i] = append(states, due[i][0]), due[i][1:]
		}
		p.mu.Unlock()
		due = slices.DeleteFunc(due, func(rest []*state) bool { return len(rest) == 0 })
		if runs = append(runs, bootApart(ctx, target, states)...); slices.ContainsFunc(runs, hung) {
			break // each further hang would delay the report of this one
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, run := range batch {
		if t := p.trials[run.Case]; t != nil && t.isTrace() {
			p.traceAgain(t.site)
		}
	}
	return runs
}

// bootApart boots states together. If the node fails as a whole, it boots each half again, until the state that
// is to blame is alone. A hang takes too long for that, unless a torn write may excuse it.
func bootApart(ctx context.Context, target *runner.Target, states []*state) []*Run {
	runs, failed := boot(ctx, target, states)
	torn := slices.ContainsFunc(states, func(s *state) bool { return s.loss.Torn })
	if !failed || len(states) == 1 || ctx.Err() != nil || !torn && slices.ContainsFunc(runs, hung) {
		return runs
	}
	half := len(states) / 2
	again := slices.Concat(bootApart(ctx, target, states[:half]), bootApart(ctx, target, states[half:]))
	incomplete := func(r *Run) bool { return r.Incomplete != nil }
	blamed := slices.IndexFunc(runs, func(r *Run) bool { return incomplete(r) && !r.Refused() })
	if blamed >= 0 && !slices.ContainsFunc(again, incomplete) {
		again[blamed] = runs[blamed] // no state fails alone, and the node's failure must not be forgotten
	}
	return again
}

func hung(r *Run) bool { return errors.Is(r.Incomplete, runner.ErrSilent) }

// boot starts the node on the files of states of different topics, and plays the rest of each script. failed is set
// if the node has exited or hung, has harmed the bystander, or has answered for no topic.
func boot(ctx context.Context, target *runner.Target, states []*state) (runs []*Run, failed bool) {
	var crashes []runner.Crash
	for _, s := range states {
		crashes = append(crashes, s.crash())
	}
	recordings, isolated := target.Resume(ctx, crashes, func() error {
		t, nodes := states[0].trial, target.Nemesis.Cluster
		nodes.Stop(ctx.Done(), []int{0}, syscall.SIGKILL)
		if err := nodes.Restore(0, combine(states), t.sequel == thenPower, t.fault == fault.PowerCall); err != nil {
			return err
		}
		return nodes.StartAll()
	})
	for i, s := range states {
		runs = append(runs, &Run{Case: s.Case, Recording: recordings[i], Trace: s.run})
	}
	return runs, !isolated || !slices.ContainsFunc(runs, func(r *Run) bool { return !errors.Is(r.Incomplete, script.ErrNoRecovery) })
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
