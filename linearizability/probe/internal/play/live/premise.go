package live

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"purgelab/internal/output"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/model/undecided"
)

// Premise is what the faults of a disk assume: that the broker keeps its state in the data directories. A broker that keeps
// it elsewhere survives them whether it fsyncs or not.
//
// The probe tests that on a broker of its own, by rolling the directories back. The zero value is ready, and tests only once.
// It is safe for concurrent use.
type Premise struct {
	once sync.Once
	part string // what survived the rollback
	err  error
}

// Doubt says why a probe with the options c must not pass, or returns nil.
func (m *Premise) Doubt(ctx context.Context, c config.Config, out *play.Output) *undecided.Reason {
	f := fault.First(c.Faults, func(f *fault.Fault) bool {
		return f.Needs&fault.DataDirectory != 0 && !f.KeepsData && (!f.AtCall || c.Store == "")
	})
	if f == nil || !c.Local() || !userPlacesData(&c) {
		return nil
	}
	m.once.Do(func() {
		out.Say("checking that the broker keeps its state in its data directory")
		m.err = out.Guard(func() (err error) {
			m.part, err = findOutside(ctx, c, out)
			return err
		})
	})
	switch {
	case m.err != nil:
		return undecided.FaultMissesState.Because("the fault %s may not reach the broker's state, because the broker did not work when its data directory "+
			"was replaced by an earlier copy; make it keep all its state in {data}: %s", f.Name, out.Redact(m.err))
	case m.part != "":
		return undecided.FaultMissesState.Because("the fault %s does not reach the broker's %s, which survive when its data directory is replaced by "+
			"an earlier copy; make it keep them in {data}, or leave out the faults of the disk", f.Name, m.part)
	}
	return nil
}

// userPlacesData reports whether the user, and not the probe, decides where the nodes keep their state.
func userPlacesData(c *config.Config) bool {
	namesStorage := func(arg string) bool { return strings.HasPrefix(arg, "--storage") }
	return c.NodeCommand != "" || c.Server.Storage != "" || slices.ContainsFunc(c.Server.Args, namesStorage)
}

func findOutside(ctx context.Context, c config.Config, out *play.Output) (part string, err error) {
	c.Faults, c.Script, c.Vary, c.Log, c.Progress, c.Replied = []string{fault.Kill.Name}, nil, false, nil, nil, nil
	kept := c.LogsDir()
	if c.Out, err = os.MkdirTemp("", "purgelab-rollback-"); err != nil {
		return "", err
	}
	defer removeTemporary(out, c.Out)
	if err := c.Claim(false); err != nil {
		return "", err
	}
	p := New(c)
	p.Owner = out
	nodes, err := Deploy(ctx, p, p.LogsDir())
	if err != nil {
		return "", err
	}
	defer nodes.close(out)
	if err := p.Topic.Open(p.Adapter.Open, nodes, p.NoteOfAdapter); err != nil {
		return "", err
	}
	if err := p.Topic.Create(ctx, nodes.Cluster); err != nil {
		return "", err
	}
	part, err = p.target(nodes, false).FindOutside(ctx, p.Topic.describe())
	if errors.Is(err, cluster.ErrExited) { // that error refers to logs which are about to be removed
		err = fmt.Errorf("a node %w%s", cluster.ErrExited, keepLogs(p, nodes, kept))
	}
	return part, err
}

// keepLogs copies the nodes' logs to a directory, and returns a clause for each that refers to it.
func keepLogs(p *Probe, nodes *Deployment, dir string) (text string) {
	logs := p.ReadLogs(nil)
	for _, n := range nodes.Nodes {
		kept := filepath.Join(dir, "rollback-"+n.Name+".log")
		if err := output.WriteFile(kept, logs[n.Name+".log"]); err != nil {
			p.WarnOfLeftover("could not keep the logs: %v", err)
		}
		text += "; " + cluster.Quote(p.QuoteLog).See(kept)
	}
	return text
}
