package host

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/meta"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// fake is a replica whose steps a test defines.
type fake struct {
	step func(replica.Input) replica.Output
}

func (f *fake) Step(in replica.Input) (replica.Output, error) { return f.step(in), nil }
func (f *fake) View() replica.View                            { return replica.View{} }

// fakeGroup boots three replicas that call step, and queues the messages that they send.
func fakeGroup(t *testing.T, step func(id int, in replica.Input) replica.Output) (*Cluster[*fake], *Group[*fake]) {
	c := NewCluster(3, "test", func(cfg replica.Config) (*fake, error) {
		return &fake{func(in replica.Input) replica.Output { return step(cfg.ID, in) }}, nil
	})
	var g *Group[*fake]
	g = c.AddGroup(0, Driver{
		Config: func(id int) replica.Config { return g.Nodes[id].Config(replica.Config{}) },
		Step: func(id int, in replica.Input) error {
			out, err := g.Nodes[id].Step(in)
			g.Queue = append(g.Queue, out.Messages...)
			return err
		},
	})
	for _, n := range g.Nodes[1:] {
		require.NoError(t, n.Boot(1))
	}
	return c, g
}

func TestDrainDeliversOnlyBetweenConnectedReplicas(t *testing.T) {
	var got []string
	c, g := fakeGroup(t, func(id int, in replica.Input) replica.Output {
		if in.Message != nil {
			got = append(got, fmt.Sprintf("%d>%d", in.Message.From, id))
		}
		return replica.Output{}
	})
	exchange := func() []string {
		got, g.Queue = nil, []replica.Message{{From: 1, To: 2}, {From: 3, To: 1}, {From: 2, To: 3}}
		_, err := c.Drain(10, nil)
		require.NoError(t, err)
		return got
	}
	require.Equal(t, []string{"1>2", "3>1", "2>3"}, exchange())
	c.Isolate(3)
	require.Equal(t, []string{"1>2"}, exchange())
	c.Heal()
	c.Crash(2, ProcessCrash())
	require.Equal(t, []string{"3>1", "2>3"}, exchange())
}

func TestDrainReportsLivelocksAndPanics(t *testing.T) {
	c, _ := fakeGroup(t, func(int, replica.Input) replica.Output { return replica.Output{Work: true} })
	_, err := c.Drain(100, nil)
	require.ErrorIs(t, err, ErrLivelock)

	c, _ = fakeGroup(t, func(int, replica.Input) replica.Output { panic("broken") })
	_, err = c.Drain(100, nil)
	require.ErrorAs(t, err, new(*PanicError))
}

// After each boot, a replica is given every committed purge request (intent) exactly once. It is
// also asked once to stop (seal), but only if its own incarnation of the partition has ended.
func TestNodeFollowsThePlane(t *testing.T) {
	var got []string
	_, g := fakeGroup(t, func(_ int, in replica.Input) replica.Output {
		if in.Seal {
			got = append(got, "seal")
		}
		for _, intent := range in.Intents {
			got = append(got, fmt.Sprint("intent ", intent.Generation))
		}
		return replica.Output{}
	})
	n, p := g.Nodes[1], &meta.Partition{Incarnation: 1, Intents: []meta.Intent{{Generation: 1}}}
	follow := func() []string {
		got = nil
		for range 2 {
			require.NoError(t, n.FollowSeal(p))
			require.NoError(t, n.FollowIntents(p))
		}
		return got
	}
	require.Equal(t, []string{"intent 1"}, follow())
	p.Sealed, p.Intents = true, append(p.Intents, meta.Intent{Generation: 2})
	require.Equal(t, []string{"seal", "intent 2"}, follow())
	n.Stop()
	require.Empty(t, follow())
	require.NoError(t, n.Boot(1))
	require.Equal(t, []string{"seal", "intent 1", "intent 2"}, follow())
	require.False(t, n.Outdated(p))

	p.Incarnation = 2
	require.True(t, n.Outdated(p))
	require.NoError(t, n.Boot(3))
	require.NotContains(t, follow(), "seal", "the plane's replica lags")
}

func TestLineageReportsEachTransitionOnce(t *testing.T) {
	var l Lineage
	ended := func(i op.Incarnation, sealed bool) []op.Incarnation {
		return slices.Collect(l.NewlyEnded(&meta.Partition{First: 3, Incarnation: i, Sealed: sealed}))
	}
	require.Empty(t, ended(3, false))
	require.Equal(t, []op.Incarnation{3}, ended(3, true))
	require.Equal(t, []op.Incarnation{4, 5}, ended(5, true))
	require.Empty(t, ended(4, true))

	e := &observe.Event{Action: observe.NewIncarnation, Count: 4}
	require.True(t, l.Begin(e))
	require.False(t, l.Begin(e))
	require.False(t, l.Begin(&observe.Event{Action: observe.Commit, Count: 5}))
}
