package runner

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

	"purgelab/internal/secrets"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/traffic"
)

// Session holds the clients of one topic while they record its history. A random workload drives it directly.
type Session struct {
	Clients  *traffic.Traffic
	Recorder *traffic.Recorder
	// A session has either a Nemesis of its own, or is a member of a batch.
	Nemesis *fault.Nemesis
	member  *member

	target *Target
	job    Job
	// patience bounds the wait for a broker that does not answer.
	patience  Limit
	history   bytes.Buffer
	recording Recording
}

// Connect returns the session of a workload. The caller must call Begin and Finish.
func (t *Target) Connect(topic Topic, history io.Writer) *Session {
	return t.connect(topic, Job{Stream: history}, nil)
}

func (t *Target) connect(topic Topic, job Job, m *member) *Session {
	s := &Session{target: t, job: job, member: m, patience: t.Start, recording: Recording{Topic: topic}}
	history := cmp.Or(job.Stream, io.Discard)
	if job.Script != nil {
		history, s.recording.Played = io.MultiWriter(&s.history, history), make([]script.Played, len(job.Script.Steps)+1)
	}
	recorder := traffic.NewRecorder(history, cmp.Or[secrets.Replacer](topic.Secrets, strings.NewReplacer()))
	recorder.Declare(topic.Contract.Declaration())
	if b, ok := topic.Broker.(adapter.Fencing); ok && t.Nemesis.Cluster != nil {
		recorder.Fence(b)
	}
	topic.Neighbours = m.neighbours()
	s.attach(traffic.New(topic.Broker, topic.Profile, recorder, topic.Options), recorder)
	return s
}

// attach gives the session its clients, and connects them to the source of its faults.
func (s *Session) attach(clients *traffic.Traffic, recorder *traffic.Recorder) {
	topic := &s.recording.Topic
	if s.Clients, s.Recorder = clients, recorder; s.member != nil {
		s.member.Attach(topic.Name, topic.Broker, clients, recorder)
		return
	}
	s.Nemesis = new(s.target.Nemesis)
	s.Nemesis.Broker, s.Nemesis.Traffic, s.Nemesis.Recorder = topic.Broker, clients, recorder
	s.Nemesis.Record = func(e fault.Event) {
		if s.recording.Events = append(s.recording.Events, e); s.target.Nemesis.Record != nil {
			s.target.Nemesis.Record(e)
		}
	}
}

// Begin waits until the clients can read the new topic. It then syncs the nodes' disks, if the script asks for
// that; see script.Script.SyncsCreation.
func (s *Session) Begin(ctx context.Context) (err error) {
	if err := s.Await(ctx, s.Clients.Inspect); err != nil {
		return fmt.Errorf("could not read the new topic: %w", err)
	}
	if s.patience = s.target.Recovery(); s.member != nil {
		err = s.member.begin(ctx, s.job.Script)
	} else if s.job.Script.SyncsCreation() {
		err = s.Nemesis.WriteBack(ctx)
	}
	if err == nil {
		s.Recorder.FaultFree()
	}
	return err
}

func (s *Session) stage() script.Stage {
	stage := script.Stage{Traffic: s.Clients, Nemesis: s.Nemesis, Await: s.Await, EndsWithTrace: s.job.EndsWithTrace}
	stage.NodeDown = s.target.Nemesis.Cluster.HasNodeDown
	if s.member != nil {
		stage.Nemesis = s.member
	} else if s.target.Inject != nil {
		stage.Nemesis = s.target.Inject(s.Nemesis)
	}
	if s.job.Jitter && s.member == nil {
		stage.Jitter = s.Nemesis.Rand
	}
	return stage
}

func (s *Session) play(ctx context.Context) (err error) {
	if s.job.Script.HasCallFault() {
		if err := s.stage().Nemesis.WatchIdle(ctx); err != nil {
			return err
		}
	}
	s.recording.Played, err = s.job.Script.Play(ctx, s.stage())
	return s.incomplete(ctx, err)
}

// incomplete takes the error of a script that has ended. It returns an error unless every step has run, and every
// request without a fault has got its answer.
func (s *Session) incomplete(ctx context.Context, err error) error {
	if nodes := s.target.Nemesis.Cluster; nodes != nil && err != nil {
		nodes.AwaitExits(ctx.Done())
	}
	if exit := s.exited(); err == nil {
		err = cmp.Or(exit, s.job.Script.Incomplete(s.recording.Played))
	} else if exit != nil {
		err = errors.Join(err, exit)
	}
	refusal := s.Clients.Health().Refusal
	if !s.job.Script.Sequential() { // requests that race may fail each other
		refusal = nil
	}
	if s.recording.Unexplained = refusal != nil || ctx.Err() == nil && s.hasUnexplainedStep(); err == nil && refusal != nil {
		return fmt.Errorf("with no fault active, the broker answered one of the probe's own requests with an error: %w", refusal)
	}
	return err
}

// hasUnexplainedStep reports whether a step got an error that is no sign of a recovery, an election or overload.
func (s *Session) hasUnexplainedStep() bool {
	nodes := s.target.Nemesis.Cluster
	calm := nodes != nil && len(nodes.Nodes) == 1
	for i, step := range s.job.Script.Steps {
		if failure := s.recording.Played[i].Failed; failure != nil && (calm && !errors.Is(failure, adapter.ErrBusy) || adapter.IsReply(failure)) {
			return true
		}
		calm = calm && !step.IsFault()
	}
	return false
}

// exited returns an error for each node that has exited by itself. A batch watches its nodes for all its members.
func (s *Session) exited() error {
	if nodes := s.target.Nemesis.Cluster; nodes != nil && s.member == nil {
		return errors.Join(nodes.Exited()...)
	}
	return nil
}

// Finish closes the clients, and returns the recording. err says why it is incomplete, or is nil.
func (s *Session) Finish(ctx context.Context, err error) *Recording {
	r, clients := s.recording, s.Clients
	clients.Close()
	if ctx.Err() != nil { // the broker had no time to recover from its latest errors
		s.Recorder.Fault("interrupted", "")
	}
	r.Incomplete = errors.Join(err, s.Recorder.Flush())
	r.History, r.Counts, r.Errors = s.history.Bytes(), s.Recorder.Counts(), s.Recorder.Failures()
	r.Health, r.Overdue, r.Observed = clients.Health(), clients.Overdue() > 0, adapter.Observed(r.Topic.Broker)
	r.Past = sync.OnceValues(func() (*traffic.Past, error) { return clients.Past(r.History) })
	if s.member != nil {
		r.Events = slices.Concat(r.Events, s.member.Events)
	}
	if r.Incomplete == nil && clients.Written() > 0 {
		r.Incomplete = s.target.checkDataDirectory(r.Events)
	}
	s.target.noteLackingCall(&r)
	return &r
}

// checkDataDirectory returns an error if a fault was to harm the data of a broker that keeps its messages elsewhere.
func (t *Target) checkDataDirectory(events []fault.Event) error {
	for _, e := range events {
		f, nodes := fault.Named(e.Fault), t.Nemesis.Cluster
		if f != nil && f.Needs&fault.DataDirectory != 0 && !f.AtCall && nodes != nil && !nodes.HasData() {
			return fmt.Errorf("the fault %s had no effect, because the data directory is empty; make the server keep its files in {data}", f.Name)
		}
	}
	return nil
}

// noteLackingCall makes a recording incomplete if the disk has refused a call that Linux has. The broker is not to
// blame for a failure to run then. So does a store that the broker has not used.
func (t *Target) noteLackingCall(r *Recording) {
	if err := t.Nemesis.Cluster.LackingCall(); err != nil {
		r.Incomplete, r.Unexplained = err, true
	} else if r.Incomplete == nil {
		r.Incomplete = t.Nemesis.Cluster.UnusedStore()
	}
}
