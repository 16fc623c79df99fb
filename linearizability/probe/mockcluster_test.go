package probe

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/model/operation"
)

// mockIdle is the pause in the scripts of a mock.
const mockIdle = 60 * time.Millisecond

// crashes is the quirk of a broker that exits when an empty topic is purged.
const crashes = "crashes-at-an-empty-purge"

// clusteredTopic is a mock topic whose nodes are real processes that do nothing. It notices their
// restarts, and then recovers its state from a journal of its writes. Its quirks are those of the
// other mocks, and some that make the recovery wrong.
type clusteredTopic struct {
	mockBroker
	mock  mock
	nodes *cluster.Cluster
	state func(int, *operation.Op) (operation.Answer, error)

	journal []operation.Op
	// missed is the journal that the last node had when it missed a re-creation of the topic.
	missed []operation.Op
	pid    int // of the first node
	// restarts counts those since the latest write, which was at the time written.
	restarts int
	written  time.Time
	leader   int
}

// clusteredTarget returns a target whose topics have the given quirks. A quirk of the form
// "setting:quirk" applies only to topics with that setting.
func clusteredTarget(profile adapter.Profile, quirks string) adapter.Target {
	var clusters sync.Map
	return adapter.Target{
		Name: "mock", Nodes: []int{1, 3},
		Settings: []Setting{{Name: "blocks", Values: []string{"default", "small"}}, {Name: "limit", Values: []string{"none", "two"}}},
		Search:   adapter.Search{Idle: mockIdle, Topics: 600, Shapes: []adapter.Settings{{"blocks": "small"}, {"limit": "two"}}},
		Launch: func(_ context.Context, c *cluster.Cluster, config *adapter.Config) error {
			for _, n := range c.Nodes {
				if n.Command.Args = []string{"sleep", "600"}; quirks == crashes {
					n.Command.Args = []string{"sh", "-c", "until [ -e ../crashed ]; do sleep 0.01; done; echo out of range; exit 1"}
				}
				if err := os.MkdirAll(filepath.Join(n.DataDir, "topics"), 0o755); err != nil { // a fault of the disk needs data
					return err
				}
			}
			config.Addrs = []string{c.Dir()}
			clusters.Store(c.Dir(), c)
			return nil
		},
		Open: func(config adapter.Config) (adapter.Broker, error) {
			nodes, _ := clusters.Load(config.Addrs[0])
			topic := &clusteredTopic{mock: mock{Profile: profile}, nodes: nodes.(*cluster.Cluster)}
			if topic.mock.Version = "mock"; config.Settings["limit"] != "" && profile.Semantics == "nats" {
				topic.mock.Limits.Messages = 2
			}
			for quirk := range strings.FieldsSeq(quirks) {
				if setting, limited, ok := strings.Cut(quirk, ":"); !ok || config.Settings[setting] != "" {
					topic.mock.quirks = append(topic.mock.quirks, quirk, limited)
				}
			}
			topic.profile, topic.do, topic.state = topic.mock.Profile, topic.serve, newMockState(topic.mock)
			return topic, nil
		},
	}
}

// changeTarget changes the mock target of some options.
func changeTarget(o *Options, change func(*adapter.Target)) {
	target, _ := config.TargetOf(*o) // a mock is always found
	change(&target)
	*o = config.WithTarget(*o, target)
}

func (c *clusteredTopic) Leader(context.Context) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leader, nil
}

func (c *clusteredTopic) Elect(_ context.Context, node int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leader = node; c.missed != nil {
		c.recoverFrom(c.missed)
	}
	return nil
}

func (c *clusteredTopic) serve(connection int, o *operation.Op) (operation.Answer, error) {
	is, last := c.mock.is, len(c.journal)-1
	if is(crashes) {
		return c.serveUntilCrash(connection, o)
	}
	afterPurge := last >= 0 && c.journal[last].Removes()
	if pid := c.nodes.Nodes[0].PID(); pid != c.pid && pid != 0 {
		if c.pid != 0 {
			c.restarted(afterPurge)
		}
		c.pid = pid
	}
	if is("forgets-purges-when-idle") && afterPurge && time.Since(c.written) >= mockIdle {
		c.recoverFrom(c.journal[:last])
	}
	down := slices.ContainsFunc(c.nodes.Nodes, func(n *cluster.Node) bool { return n.PID() == 0 })
	switch {
	case o.F == operation.RecreateTopic && down && is("replica-misses-recreations"):
		c.missed = slices.Clone(c.journal)
	case o.F == operation.Purge && is("purges-at-most-256") && len(c.journal) > 256:
		o = &operation.Op{F: o.F, Ask: operation.Ask{At: operation.At(257)}}
	case o.F == operation.Purge && is("hangs-at-an-empty-purge") && last < 0:
		return operation.Answer{}, context.DeadlineExceeded
	}
	if o.Writes() {
		c.journal, c.restarts, c.written = append(c.journal, *o), 0, time.Now()
	}
	return c.state(connection, o)
}

func (c *clusteredTopic) serveUntilCrash(connection int, o *operation.Op) (operation.Answer, error) {
	marker := filepath.Join(c.nodes.Dir(), "crashed")
	if o.F == operation.Purge && c.written.IsZero() {
		_ = os.WriteFile(marker, nil, 0o644) // without it the test fails
	}
	if _, err := os.Stat(marker); err == nil {
		return operation.Answer{}, io.EOF
	}
	if o.Writes() {
		c.written = time.Now()
	}
	return c.state(connection, o)
}

func (c *clusteredTopic) restarted(afterPurge bool) {
	is, last := c.mock.is, len(c.journal)-1
	c.restarts++
	switch {
	case afterPurge && (is("forgets-purges") || is("forgets-purges-at-the-second-restart") && c.restarts == 2):
		c.recoverFrom(c.journal[:last])
	case is("forgets-all-purges"):
		c.recoverFrom(slices.DeleteFunc(c.journal, func(o operation.Op) bool { return o.Removes() }))
	case is("forgets-everything"):
		c.recoverFrom(nil)
	case is("repeats-purges"):
		if i := slices.IndexFunc(c.journal, func(o operation.Op) bool { return o.Removes() }); i >= 0 {
			c.recoverFrom(append(c.journal, c.journal[i]))
		}
	case is("ignores-keep-after-a-restart"):
		c.mock.quirks = append(slices.Clip(c.mock.quirks), "ignores-keep")
		if !slices.ContainsFunc(c.journal, func(o operation.Op) bool { return o.Removes() }) {
			c.recoverFrom(c.journal)
		}
	}
}

func (c *clusteredTopic) recoverFrom(journal []operation.Op) {
	c.journal, c.missed, c.state = slices.Clone(journal), nil, newMockState(c.mock)
	for _, o := range journal {
		_, _ = c.state(0, &o)
	}
}
