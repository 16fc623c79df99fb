package logtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/traffic"
)

// shownOutput bounds the lines of a child's output in a report.
const shownOutput = 30

var logName = cluster.NodeName(0) + ".log"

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
	text, _ := os.ReadFile(filepath.Join(n.logs, logName)) // a missing log is shown as empty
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
