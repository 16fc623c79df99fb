package host

import (
	"errors"

	"purgelab/impl/meta"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// Replica is the type of partition replica that a Cluster runs: *replica.Replica, or an interface
// that it implements.
type Replica interface {
	comparable
	Step(replica.Input) (replica.Output, error)
	View() replica.View
}

// Cluster is a set of simulated machines, each with one replica of every partition. It boots and
// crashes replicas, delivers their messages and passes on the metadata plane's decisions. It does
// nothing by itself: a driver, such as the simulator, decides when each of these happens.
type Cluster[R Replica] struct {
	Machines []*Machine // by ID, from 1
	Groups   []*Group[R]
	// Plane is the metadata plane that TickPlane runs. The simulator leaves it nil, because
	// its own plane shares the faults of the machines.
	Plane *Plane

	label    vfs.Label
	open     func(replica.Config) (R, error)
	isolated []bool // by machine ID
}

// Driver holds the callbacks that a test harness, such as the simulator, supplies to run the replicas of
// one partition. One configures a replica at boot, and the other delivers an input to it.
type Driver struct {
	// Config returns the configuration of a node that is booting; see Node.Config.
	Config func(id int) replica.Config
	// Step calls Node.Step and routes the output. The group sends all inputs through it, and
	// passes on its error. It is only called for a node that is up.
	Step func(id int, in replica.Input) error
}

// Group is the replicas of one partition.
type Group[R Replica] struct {
	Partition op.Partition
	Nodes     []*Node[R] // by machine ID, from 1
	// Queue holds the messages in flight for Cluster.Drain, oldest first.
	Queue []replica.Message

	cluster    *Cluster[R]
	driver     Driver
	lastWorker int
}

// NewCluster returns machines with empty disks and no groups. label marks the disk calls
// that create data directories, and open is normally replica.Open.
func NewCluster[R Replica](machines int, label vfs.Label, open func(replica.Config) (R, error)) *Cluster[R] {
	c := &Cluster[R]{Machines: make([]*Machine, machines+1), label: label, open: open, isolated: make([]bool, machines+1)}
	for _, id := range Members(machines) {
		c.Machines[id] = new(NewMachine(id, nil))
	}
	return c
}

// AddGroup adds the replicas of partition p to the cluster, one on each machine. All start out down.
func (c *Cluster[R]) AddGroup(p op.Partition, d Driver) *Group[R] {
	g := &Group[R]{Partition: p, Nodes: make([]*Node[R], len(c.Machines)), cluster: c, driver: d}
	for _, m := range c.Machines[1:] {
		g.Nodes[m.ID] = &Node[R]{Machine: m, group: g}
	}
	c.Groups = append(c.Groups, g)
	return g
}

// Crash stops all replicas of a machine, applies f to its disk, and returns the action to
// record in the trace.
func (c *Cluster[R]) Crash(id int, f Failure) observe.Action {
	for _, g := range c.Groups {
		g.Nodes[id].Stop()
	}
	return c.Machines[id].Crash(f)
}

// Isolate makes Deliver drop all messages to and from a machine, until Heal.
func (c *Cluster[R]) Isolate(id int) { c.isolated[id] = true }

// Heal reconnects all machines.
func (c *Cluster[R]) Heal() { clear(c.isolated) }

// ErrLivelock means that replicas kept exchanging messages or working while no time passed.
var ErrLivelock = errors.New("livelock: the replicas never become idle")

// Drain delivers queued messages in order and lets the replicas work, without advancing time. It
// returns true as soon as done, which may be nil, returns true, and false when nothing is left to
// do. After limit steps it returns ErrLivelock.
func (c *Cluster[R]) Drain(limit int, done func() bool) (bool, error) {
	for range limit {
		if done != nil && done() {
			return true, nil
		}
		if stepped, err := c.stepOnce(); !stepped || err != nil {
			return false, err
		}
	}
	return false, ErrLivelock
}

// stepOnce advances the first group that has something to do: it delivers the oldest
// message or, if there is none, lets the next busy replica in turn do one piece of work.
func (c *Cluster[R]) stepOnce() (bool, error) {
	for _, g := range c.Groups {
		if len(g.Queue) > 0 {
			m := g.Queue[0]
			g.Queue = g.Queue[1:]
			return true, g.Deliver(&m)
		}
		for range g.Nodes[1:] {
			g.lastWorker = g.lastWorker%(len(g.Nodes)-1) + 1
			if n := g.Nodes[g.lastWorker]; n.Busy {
				return true, n.input(replica.Input{Work: true})
			}
		}
	}
	return false, nil
}

// TickPlane ticks the metadata replica of each machine once. Before its tick, each is told whether
// the partition replicas on its machine may have lost acknowledged writes, and which logs they hold.
func (c *Cluster[R]) TickPlane() error {
	for _, m := range c.Machines[1:] {
		for _, g := range c.Groups {
			g.Nodes[m.ID].Report(c.Plane.replicas[m.ID])
		}
		if err := c.Plane.Tick(m.ID); err != nil {
			return err
		}
	}
	return nil
}

// Deliver hands a message to its recipient. It drops the message if the recipient is down or
// either end is isolated.
func (g *Group[R]) Deliver(m *replica.Message) error {
	if g.cluster.isolated[m.From] || g.cluster.isolated[m.To] {
		return nil
	}
	return g.Nodes[m.To].input(replica.Input{Message: m})
}

// Leader returns the machine whose replica leads in the latest incarnation and term, or 0.
func (g *Group[R]) Leader() int {
	return Leader(len(g.Nodes)-1, func(id int) (v replica.View) {
		if n := g.Nodes[id]; n.Up() {
			v = n.Replica.View()
		}
		return v
	})
}

// Planned returns what the metadata replica on machine id knows about the group's partition.
func (g *Group[R]) Planned(id int) *meta.Partition { return g.cluster.Plane.Partition(id, g.Partition) }
