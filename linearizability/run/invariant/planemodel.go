package invariant

import (
	"cmp"
	"reflect"
	"slices"

	"purgelab/impl/meta"
	"purgelab/model/op"
)

// planeModel is an independent implementation of the metadata commands, against which the real one
// is checked. It uses the types of package meta and none of its logic.
type planeModel struct {
	machines, maxSessions, gapEvery int

	topics     []meta.TopicState // by number
	sessions   []planeSession    // least recently used first
	serials    meta.Serial       // number of partition serials assigned
	topicIDs   meta.Topic
	partitions op.Partition
	deletions  map[string]deletion      // the last deletion of each topic name
	successors map[meta.Topic]op.Number // the op that deleted the topic's predecessor
	changed    op.Number                // the last op that may have changed a topic
}

type planeSession struct {
	id    op.Session
	last  op.Sequence
	reply meta.Reply
	asked meta.Request
}

// isRetry reports whether r asks for the same as the session's last command. A purge may be addressed anew.
func (s *planeSession) isRetry(r *meta.Request) bool {
	a := &s.asked
	purges := r.Kind == meta.PurgePartition || r.Kind == meta.PurgeTopic
	return a.Kind == r.Kind && a.Topic == r.Topic && a.Partition == r.Partition && a.Name == r.Name &&
		(purges || a.Incarnation == r.Incarnation) && reflect.DeepEqual(a.Expected, r.Expected) && reflect.DeepEqual(a.Spec, r.Spec)
}

// deletion records the log index at which a topic was deleted, and the highest incarnation number
// used under the topic's name. A topic re-created with that name must not reuse those numbers.
type deletion struct {
	op          op.Number
	incarnation op.Incarnation
}

func newPlaneModel(cfg *meta.Config) *planeModel {
	m := &planeModel{
		machines: len(cfg.Members), maxSessions: cfg.Sessions, gapEvery: cfg.GapEvery,
		deletions: map[string]deletion{}, successors: map[meta.Topic]op.Number{},
	}
	for _, at := range cfg.Initial {
		m.add(at.Topic, at.Partition, 1)
	}
	m.topics[0].Name = cfg.InitialName
	return m
}

func wellFormedCommand(r *meta.Request) bool {
	numbered := r.Session != 0 && r.Sequence != 0
	switch r.Kind {
	case meta.Register, meta.Barrier:
		return true
	case meta.ReportStanding:
		return r.Incarnation != 0 && r.Standing != nil
	case meta.SealPartition:
		return r.Incarnation != 0
	case meta.CreateTopic:
		return numbered && r.Spec != nil
	}
	return numbered
}

// execute applies the metadata command at log index n to the reference model, and returns the expected
// reply. The version2 flag selects the rules of version 2 of the command format. They differ in the limit
// on partitions, and in letting a node update its status during recovery from data loss.
func (m *planeModel) execute(n op.Number, r *meta.Request, version2 bool) meta.Reply {
	switch r.Kind {
	case meta.Register:
		m.sessions = append(m.sessions[max(0, len(m.sessions)+1-m.maxSessions):], planeSession{id: op.Session(n)})
		return meta.Reply{Session: op.Session(n)}
	case meta.ReportStanding, meta.SealPartition:
		return meta.Reply{Results: []meta.Result{m.onPartition(n, r, version2)}}
	}
	i := slices.IndexFunc(m.sessions, func(s planeSession) bool { return s.id == r.Session })
	switch {
	case i < 0 || op.Number(r.Session) < m.successors[m.destroys(r)]:
		return meta.Reply{Code: op.SessionExpired}
	case r.Sequence == m.sessions[i].last && m.sessions[i].isRetry(r):
		return m.sessions[i].reply
	case r.Sequence <= m.sessions[i].last:
		return meta.Reply{Code: op.StaleSequence}
	}
	var reply meta.Reply
	switch r.Kind {
	case meta.CreateTopic:
		reply = m.createTopic(n, r, version2)
	case meta.DeleteTopic:
		reply = m.deleteTopic(n, r.Name)
	case meta.PurgeTopic:
		reply.Results = m.purgeTopic(n, r)
	case meta.CreatePartition:
		reply.Results = []meta.Result{m.createPartition(n, r)}
	default:
		reply.Results = []meta.Result{m.onPartition(n, r, version2)}
	}
	m.sessions = append(slices.Delete(m.sessions, i, i+1), planeSession{r.Session, r.Sequence, reply, *r})
	return reply
}

// noTopic is a number that no topic has.
const noTopic = ^meta.Topic(0)

// destroys returns the topic that a command would purge or delete.
func (m *planeModel) destroys(r *meta.Request) meta.Topic {
	if r.Kind == meta.PurgeTopic {
		return r.Topic
	}
	if t := m.named(r.Name); r.Kind == meta.DeleteTopic && t != nil {
		return t.Topic
	}
	if p := m.partition(r.Partition); r.Kind == meta.PurgePartition && p != nil {
		return p.Topic
	}
	return noTopic
}

func (m *planeModel) named(name string) *meta.TopicState {
	return find(m.topics, func(t *meta.TopicState) bool { return t.Name == name })
}

func (m *planeModel) numbered(id meta.Topic) *meta.TopicState {
	return find(m.topics, func(t *meta.TopicState) bool { return t.Topic == id })
}

func (m *planeModel) partition(id op.Partition) *meta.Partition {
	for _, t := range m.topics {
		if p := find(t.Partitions, func(p *meta.Partition) bool { return p.ID == id }); p != nil {
			return p
		}
	}
	return nil
}

func find[T any](list []T, is func(*T) bool) *T {
	for i := range list {
		if is(&list[i]) {
			return &list[i]
		}
	}
	return nil
}

// add creates a partition in the reference model of the metadata plane. It replaces any partition
// of the topic that has the same ID.
func (m *planeModel) add(topic meta.Topic, id op.Partition, i op.Incarnation) meta.Result {
	if m.numbered(topic) == nil {
		m.topics = append(m.topics, meta.TopicState{Topic: topic})
		slices.SortFunc(m.topics, func(a, b meta.TopicState) int { return cmp.Compare(a.Topic, b.Topic) })
	}
	t, p := m.numbered(topic), meta.Partition{Topic: topic, ID: id, Incarnation: i, First: i, Serial: m.serials}
	if at, found := slices.BinarySearchFunc(t.Partitions, id, func(p meta.Partition, id op.Partition) int { return cmp.Compare(p.ID, id) }); found {
		t.Partitions[at] = p
	} else {
		t.Partitions = slices.Insert(t.Partitions, at, p)
	}
	m.serials, m.topicIDs, m.partitions = m.serials+1, max(m.topicIDs, topic+1), max(m.partitions, id+1)
	return resultFor(&p, op.OK)
}

func resultFor(p *meta.Partition, code op.Code) meta.Result {
	return meta.Result{Partition: p.ID, Code: code, Incarnation: p.Incarnation, Serial: p.Serial}
}

// count returns the number of partitions that exist, with or without those of internal topics.
func (m *planeModel) count(internal bool) (n int) {
	for _, t := range m.topics {
		for i := range t.Partitions {
			if !t.Partitions[i].Deleted && (internal || !t.Spec.Internal) {
				n++
			}
		}
	}
	return n
}

func (m *planeModel) createTopic(n op.Number, r *meta.Request, version2 bool) (reply meta.Reply) {
	total := r.Spec.Partitions
	if !version2 || !r.Spec.Internal {
		total += m.count(!version2)
	}
	switch {
	case m.named(r.Name) != nil:
		return meta.Reply{Code: op.Mismatch}
	case total > meta.MaxPartitions:
		return meta.Reply{Code: op.PolicyViolation}
	}
	id, before := m.topicIDs, m.deletions[r.Name]
	for range r.Spec.Partitions {
		reply.Results = append(reply.Results, m.add(id, m.partitions, before.incarnation+1))
	}
	t := m.numbered(id)
	t.Name, t.Spec, m.successors[id], m.changed = r.Name, *r.Spec, before.op, n
	return reply
}

func (m *planeModel) deleteTopic(n op.Number, name string) (reply meta.Reply) {
	t := m.named(name)
	if t == nil {
		return meta.Reply{Code: op.NotFound}
	}
	d := deletion{n, m.deletions[name].incarnation}
	for i := range t.Partitions {
		reply.Results = append(reply.Results, resultFor(&t.Partitions[i], op.OK))
		d.incarnation = max(d.incarnation, t.Partitions[i].Incarnation)
	}
	delete(m.successors, t.Topic)
	m.topics = slices.DeleteFunc(m.topics, func(t meta.TopicState) bool { return t.Name == name })
	m.deletions[name], m.changed = d, n
	return reply
}

func (m *planeModel) purgeTopic(n op.Number, r *meta.Request) (results []meta.Result) {
	t := m.numbered(r.Topic)
	if t == nil {
		return nil
	}
	for i, p := range t.Partitions {
		if i < len(r.Sessions) {
			results = append(results, meta.Result{Partition: p.ID, Incarnation: p.Incarnation, Serial: p.Serial, Session: r.Sessions[i]})
			continue
		}
		one := meta.Request{Kind: meta.PurgePartition, Partition: p.ID}
		if b := find(r.Believed, func(b *meta.Belief) bool { return b.Partition == p.ID }); b != nil {
			one.Incarnation = b.Incarnation
		}
		results = append(results, m.onPartition(n, &one, false))
	}
	return results
}

func (m *planeModel) createPartition(n op.Number, r *meta.Request) meta.Result {
	first := op.Incarnation(1)
	if p := m.partition(r.Partition); p != nil && p.Deleted && p.Topic == r.Topic {
		first += p.Incarnation
	} else if p != nil {
		return resultFor(p, op.PolicyViolation)
	}
	m.changed = n
	return m.add(r.Topic, r.Partition, first)
}

// onPartition applies a command that targets one existing partition, such as a purge, a deletion or
// a seal, to the reference model of the metadata plane. It returns the expected result.
func (m *planeModel) onPartition(n op.Number, r *meta.Request, version2 bool) meta.Result {
	p := m.partition(r.Partition)
	switch {
	case p == nil || p.Deleted:
		return meta.Result{Partition: r.Partition, Code: op.UnknownPartition}
	case r.Incarnation != 0 && r.Incarnation != p.Incarnation:
		return resultFor(p, op.StaleIncarnation)
	case r.Kind == meta.ForceIncarnation && (!p.Sealed || p.Standings == nil):
		return resultFor(p, op.PolicyViolation)
	}
	m.changed = n
	var intent op.Generation
	switch r.Kind {
	case meta.DeletePartition:
		p.Deleted, p.Intents = true, nil
	case meta.RecreatePartition:
		return m.add(p.Topic, p.ID, p.Incarnation+1)
	case meta.PurgePartition:
		var previous op.Generation
		if k := len(p.Intents); k > 0 {
			previous = p.Intents[k-1].Generation
		}
		if intent = previous + 1; m.gapEvery > 0 && n%op.Number(m.gapEvery) == 0 {
			intent++
		}
		p.Intents = append(p.Intents, meta.Intent{Generation: intent, Previous: previous, Expected: r.Expected})
	case meta.SealPartition:
		if !p.Sealed {
			p.Sealed, p.Standings = true, nil
		}
	case meta.ForceIncarnation:
		p.Forced = p.Incarnation
		m.begin(p, true)
	case meta.ReportStanding:
		m.report(p, *r.Standing, version2)
	}
	result := resultFor(p, op.OK)
	result.Generation = intent
	return result
}

// report stores x, a node's description of its replica's log. The metadata plane uses these
// descriptions to choose the log to recover from after data loss.
//
// A description is final once the replica has stopped for the recovery. Version 2 of the command
// format allows one update, for a node that had no intact log of its own. It may report that it now
// has one, or that it has copied a more up-to-date log from another node.
func (m *planeModel) report(p *meta.Partition, x meta.Standing, version2 bool) {
	if p.Sealed && !x.Sealed {
		return
	}
	switch old := find(p.Standings, func(s *meta.Standing) bool { return s.Machine == x.Machine }); {
	case old == nil:
		p.Standings = append(p.Standings, x)
	case !old.Sealed, version2 && x.Sealed && !ownLog(old) && (ownLog(&x) || compareLogs(&x, old) > 0):
		*old = x
	}
	if _, safe := m.choose(p); p.Sealed && safe {
		m.begin(p, false)
	}
}

func (m *planeModel) begin(p *meta.Partition, forced bool) {
	p.Source, _ = m.choose(p)
	p.Source.Forced, p.Incarnation, p.Sealed, p.Standings = forced, p.Incarnation+1, false, nil
}

func ownLog(x *meta.Standing) bool { return x.Evidence.Intact && !x.Copied }

// compareLogs compares the logs that two nodes have reported, as sources for recovering a partition
// after data loss. Intact logs rank above all others, and compare by incarnation, term and length.
func compareLogs(a, b *meta.Standing) int {
	key := func(x *meta.Standing) []uint64 {
		if !x.Evidence.Intact {
			return []uint64{0, x.Evidence.Term, uint64(x.Evidence.Last)}
		}
		return []uint64{uint64(cmp.Or(x.Of, ^op.Incarnation(0))), x.Evidence.Term, uint64(x.Evidence.Last)}
	}
	return slices.Compare(key(a), key(b))
}

// choose returns the log from which a partition should recover after data loss: the most up-to-date
// intact log that any node has reported. Ties go to the lowest node ID. The choice is safe if all
// nodes have reported, and a majority still have their own log intact. Logs copied from another
// node during a recovery do not count towards that majority.
func (m *planeModel) choose(p *meta.Partition) (source meta.Source, safe bool) {
	best, own := &meta.Standing{}, 0
	for i := range p.Standings {
		x := &p.Standings[i]
		if x.Evidence.Intact && cmp.Or(compareLogs(x, best), best.Machine-x.Machine) > 0 {
			best = x
		}
		if ownLog(x) {
			own++
		}
	}
	source = meta.Source{From: cmp.Or(best.Of, p.Incarnation), Machine: best.Machine, Term: best.Evidence.Term, Last: best.Evidence.Last}
	return source, len(p.Standings) == m.machines && own > m.machines/2
}

// lacksQuorum reports whether partition p lacks a majority of reliable replicas. A replica is
// unreliable if it may have lost acknowledged writes.
func (m *planeModel) lacksQuorum(p *meta.Partition) bool {
	sound := m.machines
	for _, x := range p.Standings {
		if x.Suspect {
			sound--
		}
	}
	return sound <= m.machines/2
}
