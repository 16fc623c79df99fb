// Package live implements play.Player with real brokers. It starts a broker or connects to it, creates a topic, drives
// the clients and the faults, lets the broker settle, and checks the recorded history.
package live

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/adapter/external"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
)

// Probe is one run of a workload or a script on a new topic.
type Probe struct {
	config.Config
	*play.Output
	Result *result.Result
	Topic  Topic
	// Shared, if not nil, is a running broker to use in place of a new one.
	Shared *Deployment
	// FirstTopicOnly leaves the further topics of a script unchecked.
	FirstTopicOnly bool
	// Impatient is as in play.Conditions.
	Impatient bool
	// InSearch is set if the probe is one script of a search. The search as a whole must then read a message back.
	InSearch bool
	// Then, if not nil, is called with the probe and the others of its batch when they have played their scripts, while
	// their broker is still running. A batch calls that of its first probe, and only if it is isolated.
	// The script then ends with its trace, if it has one.
	Then func(nodes *Deployment, played ...*Probe)

	// Recording is empty until the script or the workload has run.
	Recording  *runner.Recording
	History    *contract.History // nil if nothing was recorded
	Partitions []check.Result
	Played     []script.Played // of a replay
	// Incomplete says why the history is incomplete, or is nil.
	Incomplete error
	// Errors holds the errors that requests have got in place of a reply, by their line in the history.
	Errors map[int]string
	// Unexplained is set if a script met an error that neither a fault nor a busy broker explains.
	Unexplained bool
	// doubt is the first argument of adapter.Config.Doubt.
	doubt atomic.Pointer[error]
	// background is shared by the probe and its siblings.
	background *fault.Background
	// alone is set unless the probe is one of a batch.
	alone bool
	// elsewhere holds the violations of a script's further topics.
	elsewhere []check.Violation
	// recorded and logs hold the history and the logs of a probe that has no output directory of its own.
	recorded []byte
	logs     play.Logs

	// overtime is the limit of the workload that followed Duration, for faults that were missing.
	overtime time.Duration
}

// New returns a probe with a new random topic name.
func New(c config.Config) *Probe {
	p := &Probe{Config: c, Recording: &runner.Recording{}, background: &fault.Background{}, Result: &result.Result{
		Format: result.Format, Target: c.Target, Topic: adapter.TopicPrefix + strings.ToLower(rand.Text()[:12]),
		Nodes: c.Nodes, Clients: c.Clients, Seed: c.Seed, Without: c.Without, Settings: c.Settings,
		Faults: []fault.Event{}, Disk: c.DiskKind(), Attempts: c.Attempt, Out: c.Out,
	}}
	p.Output, p.Topic.probe = play.NewOutput(&c.Options), p
	return p
}

// Record runs the workload or the script of some options, in their output directory. Its errors are those of Probe.Check.
func Record(ctx context.Context, c config.Config) (*play.Recording, *play.Output, error) {
	p := New(c)
	err := p.Check(ctx)
	return p.Finished(), p.Output, err
}

// Check records a history in the output directory, and sets the verdict. A broker that does not start
// or answer makes it undecided. Check returns only errors that match play.ErrUsage.
func (p *Probe) Check(ctx context.Context) error {
	if f := fault.Needing(p.Faults, fault.Script); f != nil && p.Script == nil {
		return play.Usage(fmt.Errorf("the fault %s needs --exhaustive, or a script that names its call", f.Name))
	}
	if err := p.Claim(p.Force); err != nil {
		return play.Usage(err)
	}
	p.alone, p.Result.Logs = true, p.LogsDir()
	p.Incomplete = p.Guard(func() error { return p.record(ctx) })
	p.RedactLogs(p.LogsDir())
	if errors.Is(p.Incomplete, play.ErrUsage) {
		return play.Usage(errors.New(p.Redact(p.Incomplete) + p.whereLogsAre()))
	}
	p.Decide(ctx)
	return nil
}

// whereLogsAre returns the clause that ends an error after which no report names the logs. It is "" if there are none.
func (p *Probe) whereLogsAre() string {
	for _, text := range readLogs(p.LogsDir()) {
		if len(text) > 0 && !p.InSearch {
			return " (the logs are in " + p.LogsDir() + ")"
		}
	}
	return ""
}

// Abandon leaves a probe that could not run undecided, and returns it.
func (p *Probe) Abandon(err error) *Probe {
	p.Incomplete = err
	p.leaveUndecided(err)
	p.Retain(play.Logs{})
	return p
}

// MoveTo changes the output directory. It moves no file.
func (p *Probe) MoveTo(dir string) { p.Out, p.Result.Out = dir, dir }

// Path returns the path of a file in the output directory.
func (p *Probe) Path(name string) string { return filepath.Join(p.Out, name) }

// record runs the workload against the broker, which it starts if necessary, and writes the history. An
// error says why the history is incomplete; the recorded part can still show a violation.
func (p *Probe) record(ctx context.Context) (err error) {
	local := p.Shared
	if local == nil && p.Local() {
		if local, err = Deploy(ctx, p, p.LogsDir()); err != nil {
			return err
		}
		defer local.close(p.Output)
	}
	if p.Script != nil && p.Script.Others != nil {
		return p.recordTopics(ctx, local)
	}
	if p.DiskKind() != "" && !p.Script.SyncsCreation() {
		if err := local.saveSetup(ctx, p); err != nil {
			return err
		}
	}
	if err := p.Topic.Open(p.Adapter.Open, local, p.NoteOfAdapter); err != nil {
		return err
	}
	defer p.Topic.Discard(ctx) // even a failed attempt may have created part of the topic
	if err = p.Topic.Create(ctx, local.Processes()); err == nil {
		err = p.drive(ctx, local)
	} else if hint := p.peersHint(); hint != "" && !p.Topic.created {
		p.Warn("%s", hint)
	}
	if errors.Is(err, adapter.ErrProtocol) {
		return play.Usage(err)
	}
	return err
}

// RecordFault adds a fault to the result. It also appends the fault to FaultsFile at once, so that
// the record survives if the probe is killed.
func (p *Probe) RecordFault(e fault.Event) {
	p.Result.Faults = append(p.Result.Faults, e)
	if err := result.AppendFaults(p.Out, e); err != nil {
		p.Warn("could not write the fault timeline: %v", err)
	}
}

// peersHint returns the likely reason why the nodes of a --node-command form no cluster, or "".
func (p *Probe) peersHint() string {
	switch {
	case p.NodeCommand == "" || !p.Needs(fault.Proxy):
		return ""
	case external.Advertises(p.NodeCommand):
		return "under partition, {advertise-addr} accepts connections only from a node's command and its child processes, not from a container or a daemon"
	}
	return "under partition, {peers} differs between the nodes; if they must agree on it, as in etcd, let each advertise {advertise-addr} (docs/adapters.md)"
}
