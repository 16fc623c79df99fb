package fault

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/model/operation"
)

// succeeding is a broker whose next node takes over when a request finds the leader down. It answers even if all are down.
type succeeding struct {
	adapter.Broker
	nodes  *cluster.Cluster
	mu     sync.Mutex
	leader int
}

func (b *succeeding) current() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.nodes.Nodes[b.leader].PID() == 0 {
		b.leader = (b.leader + 1) % len(b.nodes.Nodes)
	}
	return b.leader
}

func (b *succeeding) Connect(context.Context, int) (adapter.Client, error) { return b, nil }
func (b *succeeding) Close()                                               {}

func (b *succeeding) Do(context.Context, *operation.Op) (operation.Answer, error) {
	b.current()
	return operation.Answer{}, nil
}

type namingLeader struct{ *succeeding }

func (b namingLeader) Leader(context.Context) (int, error) { return b.current(), nil }

func newSucceeding(t *testing.T) *succeeding {
	c, err := cluster.New(cluster.Options{Nodes: 3, Logs: t.TempDir(), Proxy: true})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	for _, n := range c.Nodes {
		n.Command.Args = []string{"sleep", "600"}
	}
	require.NoError(t, c.StartAll())
	return &succeeding{nodes: c}
}

// share lets two members of a group inject and heal a fault, and then elect its node if they are to.
func share(t *testing.T, n Nemesis, b adapter.Broker, e Event, elect bool) ([]Event, error) {
	recorder := func() *traffic.Recorder { return traffic.NewRecorder(io.Discard, strings.NewReplacer()) }
	profile := &adapter.Profile{Semantics: "continue", Features: []operation.Feature{operation.FeatureListOffsets}}
	n.Recorder, n.Record = recorder(), func(Event) {}
	ctx, group := t.Context(), NewGroup(&n, 2, 0)
	members, errs := []*Member{group.Join(), group.Join()}, make([]error, 2)
	var playing sync.WaitGroup
	for i, m := range members {
		playing.Go(func() {
			defer m.Leave()
			r := recorder()
			m.Attach("topic", b, traffic.New(b, profile, r, traffic.Options{Timeout: time.Minute}), r)
			if errs[i] = errors.Join(m.Begin(ctx, m.Choose(ctx, e.Role), e), m.Heal(ctx)); errs[i] == nil && elect {
				errs[i] = m.Elect(ctx)
			}
		})
	}
	playing.Wait()
	return members[0].Events, errors.Join(errs...)
}

func TestLeaderIsStoppedInPlaceOfAnElection(t *testing.T) {
	for name, named := range map[string]bool{"known leader": true, "unknown leader": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSucceeding(t)
			var b adapter.Broker = s
			if named {
				b = namingLeader{s}
			}
			events, err := share(t, Nemesis{Cluster: s.nodes}, b, Event{Fault: Kill.Name, Role: Follower}, true)
			require.NoError(t, err)
			require.Equal(t, 2, s.current())
			require.True(t, events[0].Effect)
			require.Equal(t, named, events[1].Effect, "only an election that was seen counts")
		})
	}
}

func TestSharedPartitionThatBlocksNothingHasNoEffect(t *testing.T) {
	b := newSucceeding(t)
	events, err := share(t, Nemesis{Cluster: b.nodes}, b, Event{Fault: Partition.Name, Role: Follower}, false)
	require.NoError(t, err)
	require.Contains(t, WithRemedies(Missing([]string{Partition.Name}, events)), "{peers}")
}

func TestBrokerThatAnswersWithoutNodesWasMissed(t *testing.T) {
	for _, f := range []*Fault{Kill, Restart, Pause} {
		b := newSucceeding(t)
		events, err := share(t, Nemesis{Cluster: b.nodes, PortsUnknown: true}, b, Event{Fault: f.Name, Role: All}, false)
		require.ErrorIs(t, err, cluster.ErrMissed, f.Name)
		require.False(t, events[0].Effect)
	}
}
