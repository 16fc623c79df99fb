package live

import (
	"context"
	"fmt"
	"sync"

	"purgelab/internal/batch"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/traffic"
)

const (
	// replayJobs is the number of replays at a time on a broker that starts quickly and then
	// mostly waits for elections, for its disk to be quiet, or for a processor.
	replayJobs = 4
	// callJobs is the number of trials of faults at calls at a time for each core. A trial mostly waits.
	callJobs = 4
	// brokersAtOnce bounds the replays that run side by side. They mostly wait, and a cluster longest, for its elections.
	brokersAtOnce = 12
	// A replayed script loads a broker as much as scriptWeight topics without consumers, and as one more for each
	// bytesPerWeight of its messages.
	scriptWeight, bytesPerWeight = 3, 128 << 10
)

// Player implements play.Player with real brokers, in temporary directories.
type Player struct {
	// root holds the options that all scripts share, and takes the warnings.
	root   *Probe
	builds [2]*build // by play.Build
	// jobs is the user's number of batches at a time, or 0.
	jobs int

	// Survey sets topics, the number of topics without consumers that a batch may have, and sharing.
	topics  int
	sharing Sharing
	// lacking lists the features whose trials have ended a survey, and fatal the runs in which those made the node fail.
	lacking []string
	fatal   []*play.Recording

	// turn is held by the one call at a time that a running or a slow broker gets.
	turn sync.Mutex
	// playing holds, for each running batch of a plan, a function that reports whether it only waits.
	playing sync.Map
}

// NewPlayer returns a player for the builds that some options name. jobs is the user's number of batches at a
// time, or 0. The caller must Close it.
func NewPlayer(c config.Config, out *play.Output, jobs int) play.Player {
	pl := &Player{jobs: jobs, builds: [2]*build{newBuild(c, out), newBuild(c.OnBaseline(), out)}}
	pl.root = pl.builds[play.UnderTest].owner
	limit := newClusterLimit(&c, jobs)
	for _, b := range pl.builds {
		b.limit = limit
	}
	pl.sizePools()
	return pl
}

func (pl *Player) sizePools() {
	for _, b := range pl.builds {
		b.Size = 1 + pl.Capacity().Replays
		if b.limit != nil { // an idle cluster would not count towards the limit
			b.Size = 0
		}
	}
}

// Close implements play.Player.
func (pl *Player) Close() {
	for _, b := range pl.builds {
		b.Close()
	}
}

// Capacity implements play.Player.
func (pl *Player) Capacity() play.Capacity {
	o := pl.root
	c := play.Capacity{Batches: 1, Scripts: max(pl.topics/scriptWeight, 1), Replays: 1, Brokers: 1}
	for _, waits := range pl.playing.Range {
		if waits.(func() bool)() {
			c.Waiting++
		}
	}
	if o.Adapter.SlowStart || !o.Local() {
		c.Batches = max(pl.jobs, 1)
		return c
	}
	switch {
	case pl.topics == 0: // there is no plan
	case pl.jobs > 0:
		c.Batches = pl.jobs
	case o.Needs(fault.Script):
		c.Batches = callJobs * batch.Jobs(0)
	case pl.topics == 1 || o.Nodes == 1:
		c.Batches = 2 * batch.Jobs(0)
	default:
		c.Batches = max(batch.Jobs(0), 2)
	}
	if c.Brokers = brokersAtOnce; c.Batches > 1 || o.Nodes > 1 && len(o.Faults) > 0 || o.Needs(fault.Script) {
		c.Replays = replayJobs
	}
	return c
}

// takeTurn waits until the broker is free, if it takes only one call at a time. The caller must call the result.
func (pl *Player) takeTurn() (release func()) {
	if c := pl.Capacity(); c.Batches > 1 || c.Brokers > 1 {
		return func() {}
	}
	pl.turn.Lock()
	return pl.turn.Unlock
}

// Play implements play.Player.
func (pl *Player) Play(ctx context.Context, c play.Conditions, scripts ...*script.Script) []*play.Recording {
	if len(scripts) == 0 {
		return nil
	}
	defer pl.takeTurn()()
	if c.Placement != play.Together || !scripts[0].CanShare() {
		return pl.pack(ctx, c, scripts)
	}
	on := pl.builds[c.Build]
	b := on.newBatch(pl.sharing, scripts)
	b.Probes[0].Impatient = c.Impatient
	b.playing.Stuck = pl.stuckCounters(c)
	pl.playPlanned(ctx, on, b)
	recordings := finished(b.Probes)
	for _, r := range recordings {
		r.Batch = scripts
	}
	return recordings
}

// stuckCounters returns nil if each wrong counter gets its whole wait, as it does in a cluster, whose counters may lag for seconds.
func (pl *Player) stuckCounters(c play.Conditions) *traffic.StuckCounters {
	if !c.Hurried || pl.root.Nodes > 1 || pl.root.Adapter.SlowStart {
		return nil
	}
	return &pl.builds[c.Build].stuck
}

// playPlanned plays a batch that counts in Capacity.
func (pl *Player) playPlanned(ctx context.Context, on *build, b *Batch) {
	pl.playing.Store(b, b.Waiting)
	defer pl.playing.Delete(b)
	on.playBatch(ctx, b)
}

// pack plays scripts in as few batches as it may.
func (pl *Player) pack(ctx context.Context, c play.Conditions, scripts []*script.Script) []*play.Recording {
	type open struct {
		*Batch
		weight int
	}
	on, probes, byKey := pl.builds[c.Build], make([]*Probe, len(scripts)), map[string]*open{}
	var tasks []func()
	for i, s := range scripts {
		p, err := on.owner.Sibling(s)
		if probes[i] = p; err != nil || pl.topics == 0 || c.Placement == play.Alone || !s.CanShare() {
			tasks = append(tasks, func() { probes[i] = on.playAlone(ctx, s, c, nil) })
			continue
		}
		key := fmt.Sprint(p.DeploymentKey(), s.FaultSteps())
		if byKey[key] == nil || byKey[key].weight >= pl.topics {
			b := &Batch{Sharing: pl.sharing, Fresh: c.Fresh}
			b.playing.Stuck = pl.stuckCounters(c)
			byKey[key], tasks = &open{Batch: b}, append(tasks, func() { on.playBatch(ctx, b) })
		}
		b := byKey[key]
		p.InSearch, b.Probes = true, append(b.Probes, p)
		b.weight += scriptWeight + s.Messages()*p.PayloadBytes()/bytesPerWeight
	}
	play.SideBySide(pl.Capacity().Replays, len(tasks), func(i int) { tasks[i]() })
	return finished(probes)
}

func finished(probes []*Probe) (recordings []*play.Recording) {
	for _, p := range probes {
		recordings = append(recordings, p.Finished())
	}
	return recordings
}
