package host

import (
	"math/rand/v2"

	"purgelab/impl/consensus"
	"purgelab/impl/defect"
	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// Standing converts a replica's report on possible data loss to the metadata plane's type. It
// includes the term and last op of the replica's log only if the replica may have lost acknowledged
// writes, or has been stopped so that a new incarnation can take over.
func Standing(s replica.Standing) meta.Standing {
	out := meta.Standing{Suspect: s.Suspect, Sealed: s.Sealed, Copied: s.Copied, Of: s.Of, Baseless: s.Baseless}
	if s.Suspect || s.Sealed {
		out.Evidence = s.Evidence
	}
	return out
}

// Ending returns the newest incarnation of partition p that must no longer run. That is the current
// one if the metadata plane has ordered it to stop (p.Sealed), and otherwise the previous one.
func Ending(p *meta.Partition) op.Incarnation {
	if p.Sealed {
		return p.Incarnation
	}
	return p.Incarnation - 1
}

// Plane is a simulated metadata plane, for callers that script every step of a cluster. Its disks
// never fail, and each method delivers all resulting messages in order before it returns.
type Plane struct {
	// Changed is set when a replica's state changes. The driver clears it.
	Changed bool

	replicas []*meta.Machine // by machine ID
	queue    []meta.Message
	reply    meta.Reply
	session  op.Session
	sequence op.Sequence
}

// NewPlane boots one metadata replica per machine. timer returns the random source for each
// replica's election timeouts.
func NewPlane(machines, partitions, heartbeatTicks int, defects defect.Set, timer func(id int) *rand.Rand) (*Plane, error) {
	p := &Plane{replicas: make([]*meta.Machine, machines+1)}
	c := meta.Config{
		Members: Members(machines), Cluster: ClusterID, Dir: "meta", Sessions: 16, JournalBytes: 1 << 20,
		HeartbeatTicks: heartbeatTicks, ElectionTicks: ElectionTicks, Defects: defects,
	}
	for i := range partitions {
		c.Initial = append(c.Initial, meta.Placement{Partition: op.Partition(i)})
	}
	for _, id := range c.Members {
		c.ID, c.FS, c.Rand = id, crashfs.New().FS(), timer(id)
		err := MakeDir(c.FS, "mkdir", c.Dir)
		if err == nil {
			err = meta.Format(c)
		}
		if err == nil {
			p.replicas[id], err = meta.Open(c)
		}
		if err != nil {
			return nil, err
		}
	}
	return p, nil
}

// Partition returns what the metadata replica on a machine knows about a partition.
func (p *Plane) Partition(id int, partition op.Partition) *meta.Partition {
	return p.replicas[id].State().Partition(partition)
}

// Leader returns the machine that leads the metadata plane, or 0.
func (p *Plane) Leader() int {
	for id := 1; id < len(p.replicas); id++ {
		if p.replicas[id].View().Role == consensus.Leader {
			return id
		}
	}
	return 0
}

// Report tells the metadata replica on machine id whether that machine's replica of a partition may
// have lost acknowledged writes, and which log it holds.
func (p *Plane) Report(id int, partition op.Partition, i op.Incarnation, s meta.Standing) {
	p.replicas[id].Stands(meta.Local{Partition: partition, Incarnation: i, Standing: s})
}

// Tick advances the clock of the metadata replica on machine id by one tick.
func (p *Plane) Tick(id int) error { return p.deliver(id, meta.Input{Tick: true}) }

// Call sends a request to the metadata plane's leader, which must exist, and returns the reply.
func (p *Plane) Call(r meta.Request) (meta.Reply, error) {
	p.reply = meta.Reply{}
	err := p.deliver(p.Leader(), meta.Input{Call: &meta.Call{Request: &r}})
	return p.reply, err
}

// Force sends the operator's command that ends incarnation i of a partition without waiting for a
// majority of replicas with intact logs. The metadata plane must have a leader.
func (p *Plane) Force(partition op.Partition, i op.Incarnation) (meta.Reply, error) {
	if p.session == 0 {
		reply, err := p.Call(meta.Request{Kind: meta.Register})
		if err != nil {
			return reply, err
		}
		p.session = reply.Session
	}
	p.sequence++
	return p.Call(meta.Request{Kind: meta.ForceIncarnation, Partition: partition, Incarnation: i, Session: p.session, Sequence: p.sequence})
}

// maxPlaneSteps bounds the steps that follow from one input, far above what correct replicas need.
const maxPlaneSteps = 1_000_000

// deliver passes an input to the metadata replica on machine id, and then delivers messages until
// none is in flight.
func (p *Plane) deliver(id int, in meta.Input) error {
	for range maxPlaneSteps {
		out, err := p.replicas[id].Step(in)
		if err != nil {
			return err
		}
		p.queue = append(p.queue, out.Messages...)
		p.Changed = p.Changed || out.Changed
		for _, a := range out.Answers {
			p.reply = a.Reply
		}
		switch {
		case out.Work:
			in = meta.Input{Work: true}
		case len(p.queue) > 0:
			next := p.queue[0]
			id, in, p.queue = next.To, meta.Input{Message: &next}, p.queue[1:]
		default:
			return nil
		}
	}
	return ErrLivelock
}
