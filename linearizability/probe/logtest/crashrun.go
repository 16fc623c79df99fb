package logtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// shownOutput bounds the lines of a child's output in a report.
const shownOutput = 30

// outcome is a script that has run on a child, with its verdict.
type outcome struct {
	*crashstate.Run
	runner.Checked
	// output is the end of what the child has printed, unless the history explains the failure.
	output string
}

// harm returns the class of the worst violation. A log that exits or hangs has none of the checker's.
func (o *outcome) harm() broker.Class {
	switch {
	case len(o.Violations) > 0:
		return triage.Classes(o.Violations)[0].Harm()
	case runner.NodeFailed(o.Incomplete):
		return broker.NodeFailed
	}
	return "undecided"
}

// kind is equal for the failures that a test reports only once: those with the same harm, and the same worst fault.
func (o *outcome) kind() string {
	faults := o.Faults()
	return fmt.Sprint(o.harm(), slices.Contains(faults, fault.ErrorCall.Name), fault.HarmsDisk(faults), o.Sequential())
}

// excused reports whether the script shows nothing, because a fault has missed its call or allows the log to refuse.
func (o *outcome) excused() bool { return len(o.Violations) == 0 && (o.Missed() || o.Refused()) }

// node is a child on a new disk.
type node struct {
	*cluster.Cluster
	*remoteLog
	logs string
}

func (c *child) start() (_ *node, err error) {
	n := &node{remoteLog: &remoteLog{child: c}}
	if n.logs, err = os.MkdirTemp("", "purgelab-logtest-"); err != nil {
		return nil, err
	}
	if n.Cluster, err = cluster.New(cluster.Options{Nodes: 1, Logs: n.logs, Disk: c.disk}); err != nil {
		return nil, errors.Join(err, os.RemoveAll(n.logs))
	}
	if n.addr, err = n.Addr(); err == nil {
		n.Nodes[0].Command, err = c.command(n.Cluster, n.addr)
	}
	if err == nil {
		n.Nodes[0].Dir, err = os.Getwd() // the test may read files of its package
	}
	if err == nil {
		err = n.StartAll()
	}
	if err != nil {
		return nil, errors.Join(err, n.close())
	}
	return n, nil
}

func (n *node) close() error { return errors.Join(n.Cluster.Close(), os.RemoveAll(n.logs)) }

func (n *node) exited() error { return errors.Join(n.Exited()...) }

// secondTopic describes the log of Sharer.SecondLog, which needs only the methods of Log.
func (n *node) secondTopic(context.Context) (runner.Topic, error) {
	second := &remoteLog{child: n.child, addr: n.addr, second: true}
	return n.topic(second, profileOf(nil, n.RestartsOffsets), n.timeout()), nil
}

// output returns the last lines that the children have printed.
func (n *node) output() string {
	text, _ := os.ReadFile(filepath.Join(n.logs, cluster.NodeName(0)+".log")) // a missing log is shown as empty
	lines := strings.Split(strings.ReplaceAll(strings.TrimSpace(string(text)), n.Nodes[0].DataDir, "DIR"), "\n")
	return strings.Join(lines[max(len(lines)-shownOutput, 0):], "\n")
}

func (c *child) timeout() time.Duration { return cmp.Or(c.CallTimeout, defaultCallTimeout) }

// inspect asks a new log for its features and its first offset.
func (c *child) inspect(ctx context.Context) (err error) {
	n, err := c.start()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.close()) }()
	ctx, cancel := context.WithTimeout(ctx, c.timeout())
	defer cancel()
	for {
		var r response
		conn, err := n.dial(ctx)
		if err == nil {
			r, err = conn.send(ctx, request{Restarts: c.RestartsOffsets})
			conn.Close()
		}
		if err == nil {
			c.profile, c.first, c.shares = adapter.Profile{Semantics: r.Semantics, Features: r.Features}, r.First, r.Shares
			return nil
		}
		if n.exited() != nil || !traffic.Sleep(ctx, 10*time.Millisecond) {
			return fmt.Errorf("could not open a new log in a child process: %w\n%s", cmp.Or(n.LackingCall(), err), indent(n.output()))
		}
	}
}

// play runs a script on a new log, and returns its outcome. If plan is not nil and the script is one of its traces,
// the outcomes of the crash states follow.
func (c *child) play(ctx context.Context, s *exhaustive.Case, plan *crashstate.Plan) (outcomes []*outcome) {
	n, err := c.start()
	if err != nil {
		r := &runner.Recording{Incomplete: err}
		return []*outcome{{Run: &crashstate.Run{Case: s, Recording: r}, Checked: r.Judge(ctx)}}
	}
	target := &runner.Target{
		Nemesis: fault.Nemesis{Cluster: n.Cluster, Rand: rand.New(rand.NewPCG(1, 1))}, Patience: patience(c.timeout()),
		Inject:    func(nemesis *fault.Nemesis) script.Injector { return &failingCalls{nemesis, n.remoteLog} },
		Bystander: n.secondTopic,
	}
	job := c.job(s.Script, n.remoteLog, &c.profile, c.timeout())
	job.EndsWithTrace = plan != nil
	runs := []*crashstate.Run{{Case: s, Recording: target.Play(ctx, job)}}
	if plan != nil {
		runs = append(runs, plan.Boot(ctx, target, runs)...)
	}
	output, leftover := n.output(), n.close()
	for _, run := range runs {
		o := &outcome{Run: run, Checked: run.Judge(ctx)}
		if leftover != nil && o.Verdict == verdict.Pass {
			o.Verdict, o.Err = verdict.Undecided, leftover
		}
		if outcomes = append(outcomes, o); len(o.Violations) == 0 {
			o.output = output
		}
		if errors.Is(o.Err, cluster.ErrExited) { // the text of that error names a file that is gone
			o.Err = fmt.Errorf("the log's process %w, because the log returned an error or could not be opened", cluster.ErrExited)
		}
	}
	return outcomes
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
