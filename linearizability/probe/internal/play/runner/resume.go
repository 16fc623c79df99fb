package runner

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"time"

	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
)

// Crash is an instant of a recording at which all nodes could have crashed.
type Crash struct {
	// From is that recording, whose Past must be readable. Lines is the length of its history by then.
	From  *Recording
	Lines int
	// Script leads to the crash and goes on after it. Played holds the results of the steps up to the crash, and
	// Events their faults, of which the crash is the last.
	Script *script.Script
	Played []script.Played
	Events []fault.Event
	// Brief is as in script.Stage.
	Brief bool
}

// Resume plays the rest of the scripts of crashes on different topics. It first calls boot, which must start the
// nodes on the files that those crashes leave. isolated is as for PlayBatch.
func (t *Target) Resume(ctx context.Context, crashes []Crash, boot func() error) (recordings []*Recording, isolated bool) {
	b, err := &Batch{}, boot()
	for _, c := range crashes {
		b.Jobs = append(b.Jobs, Job{Script: c.Script})
	}
	return t.playTogether(ctx, b, func(ctx context.Context, m *member) *Recording {
		if err != nil {
			return Unplayed(crashes[m.index].Script, err)
		}
		return t.resume(ctx, crashes[m.index], m)
	})
}

func (t *Target) resume(ctx context.Context, c Crash, m *member) *Recording {
	past, err := c.From.Past()
	if err != nil {
		return Unplayed(c.Script, err)
	}
	s := &Session{target: t, job: Job{Script: c.Script}, member: m, patience: t.Recovery()}
	s.recording = Recording{Topic: c.From.Topic, Bystander: c.From.Bystander, Events: slices.Clone(c.Events)}
	fork := c.Script.Fork(past, &s.history, c.Lines, m.neighbours())
	s.attach(fork.Traffic, fork.Recorder)
	name := fault.TraceCalls.Name
	if n := len(c.Events); n > 0 {
		crash := &s.recording.Events[n-1]
		name, crash.From = crash.Fault, s.Recorder.Fault(crash.Fault, strings.Join(crash.Nodes, " "))
		s.Recorder.AllDown()
		crash.To = s.Recorder.Micros(time.Now())
	}
	stage := s.stage()
	stage.Brief = c.Brief
	s.recording.Played, err = c.Script.Resume(ctx, stage, fork, c.Played)
	r := s.Finish(ctx, s.incomplete(ctx, err))
	// Up to the crash, the history is that of a trace, whose fault has another name.
	r.History = bytes.Replace(r.History, []byte(`"`+fault.TraceCalls.Name+`"`), []byte(`"`+name+`"`), 1)
	return r
}
