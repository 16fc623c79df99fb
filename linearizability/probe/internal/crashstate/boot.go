package crashstate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/exhaustive"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/fault/powerfs"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/traffic"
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
	Topic   string
	History []byte
	Counts  traffic.Counts
	// Errors is the result of traffic.Recorder.Failures.
	Errors map[int]string
	Played []script.Played
	Events []fault.Event
	// Incomplete says why the script did not run as planned, or is nil.
	Incomplete error
	// Clients are those that have played the script. Only the run of a trace needs them.
	Clients *traffic.Traffic
	// Trace is the run from whose recording a crash state was derived, or nil.
	Trace *Run
}

// Machine is the node on which traces have run.
type Machine struct {
	Cluster *cluster.Cluster
	Patience
}

// Boot takes the runs of a batch whose faults have affected only their own topics, and adds the trials that follow
// from its traces. It then restarts the node on their crash states, and returns a run for each. Their adapters must
// still be open, and the node is of no further use afterwards.
func (p *Plan) Boot(ctx context.Context, m Machine, batch []*Run) (runs []*Run) {
	m.Cluster.Stop(ctx.Done(), []int{0}, syscall.SIGKILL)
	var due [][]*state
	for _, run := range batch {
		if states := p.traced(run, m.Cluster.WasMapped(0)); len(states) > 0 {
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
		runs = append(runs, bootApart(ctx, m, states)...)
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
// is to blame is alone.
func bootApart(ctx context.Context, m Machine, states []*state) []*Run {
	runs, failed := boot(ctx, m, states)
	switch {
	case !failed || len(states) == 1:
		return runs
	case ctx.Err() != nil && slices.ContainsFunc(states, func(s *state) bool { return s.loss.Torn }):
		return nil // the node may have refused that state, and no time is left to tell
	case ctx.Err() != nil:
		return runs
	}
	half := len(states) / 2
	again := slices.Concat(bootApart(ctx, m, states[:half]), bootApart(ctx, m, states[half:]))
	if len(again) < len(states) || slices.ContainsFunc(again, func(r *Run) bool { return r.Incomplete != nil }) {
		return again
	}
	return append(runs[:1], again[1:]...) // no state fails alone, and the node's failure must not be forgotten
}

// boot starts the node on the files of states of different topics, and plays the rest of each script. failed is set
// if the node has exited, or has answered for no topic.
func boot(ctx context.Context, m Machine, states []*state) (runs []*Run, failed bool) {
	t := states[0].trial
	m.Cluster.Stop(ctx.Done(), []int{0}, syscall.SIGKILL)
	err := m.Cluster.Restore(0, combine(states), t.sequel == thenPower, t.fault == fault.PowerCall)
	if err == nil {
		err = m.Cluster.StartAll()
	}
	group := fault.NewGroup(&fault.Nemesis{
		Cluster: m.Cluster, Recorder: traffic.NewRecorder(io.Discard, strings.NewReplacer()), Record: func(fault.Event) {},
	}, len(states))
	playing, stop := context.WithCancel(ctx)
	defer stop()
	if err != nil {
		stop()
	}
	var members sync.WaitGroup
	waits := &Waits{Patience: m.Patience}
	for _, s := range states {
		run := &Run{Case: s.Case, Topic: s.topic, Trace: s.run}
		runs = append(runs, run)
		members.Go(func() {
			member := group.Join()
			defer member.Leave()
			run.Incomplete = adapter.Guard(func() error { return s.resume(playing, run, member, waits) })
		})
	}
	go func() {
		members.Wait()
		stop()
	}()
	err = cmp.Or(err, group.Watch(playing))
	stop()
	members.Wait()
	for _, run := range runs {
		if err != nil && errors.Is(run.Incomplete, script.ErrNoRecovery) {
			run.Incomplete = script.NoRecovery(err)
		} else if err != nil {
			run.Incomplete = err
		}
	}
	return runs, err != nil || !slices.ContainsFunc(runs, func(r *Run) bool { return !errors.Is(r.Incomplete, script.ErrNoRecovery) })
}

// resume continues the history of the state's trace from the time of the crash.
func (s *state) resume(ctx context.Context, run *Run, member *fault.Member, waits *Waits) (err error) {
	var history bytes.Buffer
	fork := s.Fork(s.past, &history, s.lines, member)
	earlier, crash := s.earlier()
	crash.From = fork.Recorder.Fault(crash.Fault, strings.Join(crash.Nodes, " "))
	fork.Recorder.AllDown()
	crash.To = fork.Recorder.Micros(time.Now())
	member.Attach(s.topic, nil, fork.Recorder)
	await := func(ctx context.Context, f func(context.Context) error) error {
		return member.Await(ctx, func(ctx context.Context) error { return waits.Await(ctx, fork.Traffic, nil, f) })
	}
	run.Played, err = s.Resume(ctx, script.Stage{Nemesis: member, Await: await, Brief: s.trial.sequel == thenKill}, fork, earlier)
	if fork.Close(); err == nil {
		err = s.Script.Incomplete(run.Played)
	}
	if refusal := fork.Health().Refusal; err == nil && refusal != nil {
		err = fmt.Errorf("with no fault active, the broker answered with an error: %w", refusal)
	}
	err = errors.Join(err, fork.Recorder.Flush())
	// Up to the crash, the history is that of the trace, whose fault has another name.
	run.History = bytes.Replace(history.Bytes(), []byte(`"`+fault.TraceCalls.Name+`"`), []byte(`"`+crash.Fault+`"`), 1)
	before := slices.DeleteFunc(slices.Clone(s.run.Events), func(e fault.Event) bool { return e.From >= s.From })
	run.Counts, run.Errors = fork.Recorder.Counts(), fork.Recorder.Failures()
	run.Events = slices.Concat(before, []fault.Event{crash}, member.Events)
	return err
}

// earlier returns the results that the state's script would have had up to its crash, and the event of that crash.
func (s *state) earlier() ([]script.Played, fault.Event) {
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
	return played, e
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
