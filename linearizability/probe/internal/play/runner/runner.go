// Package runner plays scripts on a running broker, and returns a Recording of each. It is the only code that does
// so: for one script, for a batch that shares its faults, and for the rest of a script after a crash state.
//
// The caller starts the broker and passes in its adapter, so the package links no broker.
package runner

import (
	"context"
	"io"
	"time"

	"purgelab/internal/secrets"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/traffic"
)

// Target is a running broker.
type Target struct {
	// Nemesis is copied for each script or batch. Its Cluster is nil unless the caller has started the nodes. Its
	// Record may be nil, and is not called in a batch.
	Nemesis fault.Nemesis
	// Inject, if not nil, replaces the nemesis of a script that runs alone.
	Inject func(*fault.Nemesis) script.Injector
	Patience
	// Timeout is that of a request. Unless it is 0, a batch adapts its load to the broker's latency.
	Timeout time.Duration
	// Waiting, if not nil, is called several times a second during a wait for the broker.
	Waiting func(waited time.Duration, limit Limit, lastError error)
	// Bystander creates the second topic of a script that has the step script.Bystander.
	Bystander func(context.Context) (Topic, error)
	// ServesNewTopic, if not nil, creates a further topic, and returns the result of Topic.Works.
	ServesNewTopic func(context.Context) bool
}

// Topic is a topic that exists on a Target.
type Topic struct {
	Name    string
	Broker  adapter.Broker
	Profile *adapter.Profile
	// Options configure its clients, and must have a Contract.
	traffic.Options
	// Secrets, if not nil, redacts the errors in its history.
	Secrets secrets.Replacer
}

// Job is a script with its topic.
type Job struct {
	Script *script.Script
	// Create creates the topic. It is called once.
	Create func(context.Context) (Topic, error)
	// Jitter varies the delays of racing steps, and EndsWithTrace is as in script.Stage.
	Jitter, EndsWithTrace bool
	// Stream, if not nil, receives the history while it is recorded.
	Stream io.Writer
}

// Play plays a script that has the target to itself.
func (t *Target) Play(ctx context.Context, job Job) *Recording {
	topic, err := job.Create(ctx)
	if err != nil {
		return Unplayed(job.Script, err)
	}
	s := t.connect(topic, job, nil)
	return s.Finish(ctx, adapter.Guard(func() (err error) {
		if s.recording.Bystander, err = t.addBystander(ctx, job.Script); err != nil {
			return err
		}
		if err := s.Begin(ctx); err != nil {
			return err
		}
		if err := s.play(ctx); err != nil || job.endsEarly() {
			return err
		}
		if err := t.checkBystander(ctx, &s.recording); err != nil {
			return err
		}
		if step := job.Script.Find(script.CheckSpace); step != nil {
			return s.CheckSpace(ctx, step.Delay)
		}
		return nil
	}))
}

// endsEarly reports whether the script ends without its final reads.
func (j Job) endsEarly() bool { return j.EndsWithTrace && j.Script.Find(fault.TraceCalls.Verb) != nil }
