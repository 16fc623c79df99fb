package sim

import (
	"math/rand/v2"
	"slices"

	"purgelab/impl/consensus"
	"purgelab/impl/meta"
	"purgelab/model/op"
)

// With Options.PlaneCommands, an administrator creates and deletes spare topics, whose partitions
// no machine runs, and sends all other kinds of command for them. It fabricates their replicas'
// reports, so that a short run reaches metadata decisions that real faults cause only rarely.
// The administrator awaits no reply, so its commands overlap and overtake each other.

// admin is the state of a simulated administrator, who sends random commands to the metadata plane.
type admin struct {
	*env
	*fleet
	links *Links

	rand     *rand.Rand
	tokens   uint64
	term     uint64           // of the last leader that it saw
	isolated bool             // see isolateLeader
	sessions []command        // each with the last sequence number used
	waiting  []*meta.Request  // see sendInNewSession
	sent     []*meta.Request  // the commands on spare topics so far
	seen     []meta.Partition // spare partitions, some of them deleted since
}

// maxCommandPause is the longest time between two of the simulated administrator's commands.
const maxCommandPause = 30 * Millisecond

var spareNames = []string{"a", "b"}

// scheduleCommand schedules the next random metadata command of a simulated admin client, at once
// or after a pause. The commands act on extra test topics, which have metadata but no replicas.
func (a *admin) scheduleCommand() {
	if len(a.sent) == a.o.PlaneCommands || a.patient {
		return
	}
	a.After(a.rand.Int64N(maxCommandPause)*min(1, a.rand.Int64N(4)), func() {
		if s := a.Plane(); s != nil && !a.patient {
			r := a.drawCommand(s)
			a.sent = append(a.sent, r)
			a.send(r)
		}
		a.scheduleCommand()
	})
}

// send sends a command of the simulated administrator to the metadata plane's leader. A
// linearizable read (meta.Barrier) goes to every machine, to test that a deposed leader does not
// answer it.
func (a *admin) send(r *meta.Request) {
	leader := a.MetaLeader()
	for id := 1; id <= a.o.Replicas; id++ {
		if id != leader && r.Kind != meta.Barrier {
			continue
		}
		if d, _ := a.links.route(0, id, false); d != lostInTransit {
			a.deliver(id, d, r)
		}
	}
}

// sendInNewSession registers a session and sends r in it, because the metadata plane may have evicted all earlier ones.
func (a *admin) sendInNewSession(r *meta.Request) {
	a.waiting = append(a.waiting, r)
	a.send(&meta.Request{Kind: meta.Register})
}

func (a *admin) deliver(id int, delay int64, r *meta.Request) {
	a.tokens++
	a.links.deliverCommandAfter(delay, id, metaRequest{noClient | a.tokens, r})
}

// greetLeader runs after each step of a metadata replica. If the replica has just become leader,
// greetLeader sends it commands at once, to test a leader that has not yet applied its predecessor's
// entries.
func (a *admin) greetLeader(m *machine) {
	v := m.meta.plane.View()
	if v.Role != consensus.Leader || v.Term <= a.term || a.patient {
		return
	}
	a.term = v.Term
	a.deliver(m.ID, 0, &meta.Request{Kind: meta.Barrier})
	for _, name := range spareNames {
		a.deliver(m.ID, 0, a.numbered(meta.Request{Kind: meta.CreateTopic, Name: name, Spec: &meta.TopicSpec{Partitions: 1}}))
	}
}

// isolateLeader tests the loss of the metadata plane's leader during a topic deletion. It is called
// when machine id has applied a deletion. If that machine is the leader and Options.Stalls is set,
// isolateLeader cuts its outgoing links for a while, before the followers learn that the deletion
// is committed. This happens once per run.
func (a *admin) isolateLeader(id int) {
	if a.isolated || a.o.Stalls == 0 || a.patient || id != a.MetaLeader() {
		return
	}
	a.isolated = true
	for to := 1; to <= a.o.Replicas; to++ {
		a.links.Cut(id, to)
		a.After(maxStall, func() { a.links.Mend(id, to) })
	}
}

// answered handles the metadata plane's reply to an administrative command. If the command
// registered a session, the simulated administrator keeps that session for later commands.
func (a *admin) answered(reply *meta.Reply) {
	if reply.Session == 0 {
		return
	}
	s := command{session: reply.Session}
	for _, r := range a.waiting {
		s.sequence++
		r.Session, r.Sequence = s.session, s.sequence
		a.send(r)
	}
	a.sessions, a.waiting = append(a.sessions, s), nil
}

// numbered prepares request r for sending by the simulated admin client. It adds the ID and the
// next sequence number of one of that client's sessions, usually the newest. If the client has no
// session yet, it returns a request to register one instead.
func (a *admin) numbered(r meta.Request) *meta.Request {
	if len(a.sessions) == 0 {
		return &meta.Request{Kind: meta.Register}
	}
	s := &a.sessions[len(a.sessions)-1]
	if a.rand.IntN(4) == 0 {
		s = &a.sessions[a.rand.IntN(len(a.sessions))]
	}
	s.sequence += 1 + op.Sequence(a.rand.IntN(2))
	r.Session, r.Sequence = s.session, s.sequence
	return &r
}

// drawCommand returns a random metadata command that is valid in state s, or sometimes slightly wrong.
func (a *admin) drawCommand(s *meta.State) *meta.Request {
	p, found := a.target(s)
	r := meta.Request{Topic: p.Topic, Partition: p.ID, Incarnation: p.Incarnation}
	if a.rand.IntN(8) == 0 {
		r.Incarnation += op.Incarnation(a.rand.IntN(3)) - 1
	}
	name := spareNames[a.rand.IntN(len(spareNames))]
	switch n := a.rand.IntN(100); {
	case n < 8:
		return &meta.Request{Kind: meta.Register}
	case n < 14:
		return &meta.Request{Kind: meta.Barrier}
	case n < 21 && len(a.sent) > 0:
		return a.sent[max(0, len(a.sent)-1-a.rand.IntN(8))]
	case n < 29 || !found:
		return a.numbered(meta.Request{Kind: meta.CreateTopic, Name: name, Spec: a.drawSpec(s)})
	case n < 34:
		return a.numbered(meta.Request{Kind: meta.DeleteTopic, Name: name})
	case n < 36: // malformed: a session or an argument is missing
		r.Kind = meta.CreatePartition + meta.Kind(a.rand.IntN(int(meta.Barrier-meta.CreatePartition)))
		if r.Name = name; r.Kind == meta.SealPartition {
			r.Incarnation = 0
		}
		r.Session = op.Session(a.rand.IntN(2))
		r.Sequence = 1 - op.Sequence(r.Session)
		return &r
	case p.Deleted && n < 70:
		r.Kind = meta.CreatePartition
	case n < 40:
		r.Kind = meta.CreatePartition + meta.Kind(a.rand.IntN(3))
	case n < 46:
		if r.Kind = meta.PurgePartition; a.rand.IntN(2) == 0 {
			r.Expected = &op.Position{Offset: op.Offset(n)}
		}
	case n < 50:
		if r.Kind, r.Believed = meta.PurgeTopic, []meta.Belief{{Partition: p.ID, Incarnation: r.Incarnation}}; n == 49 {
			r.Sessions = []op.Session{1, 2, 3}
		}
	case n < 56:
		r.Kind = meta.ForceIncarnation
	case n < 60 || n < 72 && !p.Sealed:
		r.Kind = meta.SealPartition
		return &r
	default:
		r.Kind, r.Standing = meta.ReportStanding, a.drawStanding(&p, a.o.Replicas)
		return &r
	}
	return a.numbered(r)
}

// target chooses the partition for the simulated admin client's next command, among the test topics
// that have metadata but no replicas. It usually picks the oldest, so that many commands reach the
// same partition. That is needed to test recovery from data loss, in which the commands imitate
// replicas that report their logs, and the metadata plane picks one log to continue from.
func (a *admin) target(s *meta.State) (p meta.Partition, found bool) {
	for _, t := range s.Topics() {
		if !slices.Contains(spareNames, t.Name) || found && a.rand.IntN(8) > 0 {
			continue
		}
		if p, found = t.Partitions[0], true; a.rand.IntN(8) == 0 {
			p = t.Partitions[len(t.Partitions)-1]
		}
	}
	if found {
		a.seen = append(a.seen, p)
	}
	if found && a.rand.IntN(12) == 0 {
		p = a.seen[a.rand.IntN(len(a.seen))]
	}
	return p, found
}

// drawSpec returns a random topic specification: usually a small topic, and sometimes one that
// exactly reaches the partition limit or exceeds it by one.
func (a *admin) drawSpec(s *meta.State) *meta.TopicSpec {
	spec := &meta.TopicSpec{Partitions: 1 + a.rand.IntN(3), Design: uint8(a.rand.IntN(3)), Internal: a.rand.IntN(4) == 0}
	if a.rand.IntN(16) == 0 {
		spec.Partitions = max(1, s.Room()+a.rand.IntN(2))
	}
	return spec
}

// drawStanding makes up a report in which a replica of p tells the metadata plane what log it holds.
// After data loss, the plane compares such reports to choose the log from which a new incarnation
// continues. The made-up logs differ little, so that the choice often depends on tie-breaking.
func (a *admin) drawStanding(p *meta.Partition, machines int) *meta.Standing {
	oneIn := func(n int) bool { return a.rand.IntN(n) == 0 }
	x := &meta.Standing{Machine: 1 + a.rand.IntN(machines), Suspect: oneIn(2), Sealed: p.Sealed != oneIn(8), Copied: oneIn(5), Baseless: oneIn(12)}
	if !oneIn(5) {
		x.Evidence.Intact, x.Evidence.Term, x.Evidence.Last = true, 1+a.rand.Uint64N(3), 1+op.Number(a.rand.IntN(4))
	}
	if p.Incarnation > 1 && oneIn(3) {
		x.Of = p.Incarnation - 1 - op.Incarnation(a.rand.IntN(min(2, int(p.Incarnation-1))))
	}
	return x
}
