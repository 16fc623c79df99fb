package meta

import (
	"cmp"
	"math"
	"slices"

	"purgelab/impl/defect"
	"purgelab/model/op"
)

// State is the metadata plane's replicated state. The same ops give the same state on every
// replica, but for superseded intents.
type State struct {
	topics   []TopicState // by number
	sessions []session    // by number
	created  Serial       // how many serial numbers were given out
	machines []int        // the machines; each has a replica of every partition
	limit    int          // maximum number of sessions
	gapEvery int
	defects  defect.Set

	// Every topic and partition number that was ever used is below these.
	nextTopic     Topic
	nextPartition op.Partition
	deleted       map[string]predecessor // by name, for every named topic that was ever deleted

	restored Restoration // the latest; zero if the cluster was never restored
}

// TopicState is a topic with all partitions that it ever had, by number.
type TopicState struct {
	Topic      Topic
	Partitions []Partition
	// Name and Spec are those of CreateTopic, or zero.
	Name string
	Spec TopicSpec

	since op.Number // the op that deleted the previous topic of this name, or 0
}

// Partition is one partition in its latest incarnation.
type Partition struct {
	Topic       Topic          `cbor:"1,keyasint,omitempty"`
	ID          op.Partition   `cbor:"2,keyasint,omitempty"`
	Incarnation op.Incarnation `cbor:"3,keyasint,omitempty"`
	Serial      Serial         `cbor:"4,keyasint,omitempty"`
	Deleted     bool           `cbor:"5,keyasint,omitempty"`
	// First is the incarnation in which the partition was created. Each later one continues from
	// a log of its predecessor, which Source identifies.
	First  op.Incarnation `cbor:"6,keyasint,omitempty"`
	Source Source         `cbor:"7,keyasint"`
	// Forced is the last incarnation that ForceIncarnation ended, or 0. The logs of the
	// incarnations up to it may hold writes that no later one has.
	Forced op.Incarnation `cbor:"8,keyasint,omitempty"`
	// Sealed means that the incarnation is ending. Standings holds the machines' reports, and
	// after a seal only those made since. The list is never modified in place.
	Sealed    bool       `cbor:"9,keyasint,omitempty"`
	Standings []Standing `cbor:"10,keyasint,omitempty"`
	// Intents are the purges since the partition was created, by generation, except some that an
	// unconditional one has superseded. The elements never change.
	Intents []Intent `cbor:"11,keyasint,omitempty"`
	// Skipped lists, in order, the incarnations since First that restores have left out.
	Skipped []Gap `cbor:"12,keyasint,omitempty"`
}

// Intent is a purge request that the metadata plane has committed.
type Intent struct {
	Generation op.Generation `cbor:"1,keyasint"`
	// Previous is the generation of the partition's preceding intent, or 0 for the first.
	Previous op.Generation `cbor:"2,keyasint,omitempty"`
	Expected *op.Position  `cbor:"3,keyasint,omitempty"`
}

// Highest returns the generation of the partition's latest committed purge request, or 0 if it has
// none.
func (p *Partition) Highest() op.Generation {
	if len(p.Intents) == 0 {
		return 0
	}
	return p.Intents[len(p.Intents)-1].Generation
}

// session remembers a client's last command and its reply, to answer a retry.
type session struct {
	id    op.Session
	last  op.Sequence // 0: none yet
	reply Reply
	used  op.Number
	asked uint64 // fingerprint of the last command; 0 if a release without fingerprints saved the session
}

func newState(initial []Placement, machines []int, limit, gapEvery int) State {
	s := State{limit: limit, gapEvery: gapEvery, machines: machines, deleted: map[string]predecessor{}}
	for _, p := range initial {
		s.create(p, 0)
	}
	return s
}

// Topics returns all topics, ordered by number.
func (s *State) Topics() []TopicState { return s.topics }

// Each calls f for every partition, deleted ones included, in order of topic and number.
func (s *State) Each(f func(*Partition)) {
	for i := range s.topics {
		for j := range s.topics[i].Partitions {
			f(&s.topics[i].Partitions[j])
		}
	}
}

// Partition returns the partition with the given number, even if it is deleted, or nil if there
// never was one.
func (s *State) Partition(id op.Partition) *Partition {
	for i := range s.topics {
		for j := range s.topics[i].Partitions {
			if p := &s.topics[i].Partitions[j]; p.ID == id {
				return p
			}
		}
	}
	return nil
}

// Outcome returns the reply to a command, if it is still the last one of its session.
func (s *State) Outcome(id op.Session, n op.Sequence) (Reply, bool) {
	if i, ok := s.session(id); ok && s.sessions[i].last == n {
		return s.sessions[i].reply, true
	}
	return Reply{}, false
}

func (s *State) session(id op.Session) (int, bool) {
	return slices.BinarySearchFunc(s.sessions, id, func(x session, id op.Session) int { return cmp.Compare(x.id, id) })
}

// execute applies the command r of op n. A retry with the same session and sequence number gets the
// saved reply and is not executed again. Another command with those numbers is refused.
func (s *State) execute(n op.Number, r *Request) (reply Reply, changed bool) {
	if r.Kind == Register {
		s.register(n)
		return Reply{Session: op.Session(n)}, false
	}
	if r.Kind.repeatable() {
		return Reply{Results: []Result{s.standing(r)}}, true
	}
	i, ok := s.session(r.Session)
	if !ok || s.predates(r) {
		return Reply{Code: op.SessionExpired}, false
	}
	switch x := &s.sessions[i]; {
	case r.Sequence < x.last:
		return Reply{Code: op.StaleSequence}, false
	case r.Sequence == x.last && x.asked != 0 && x.asked != r.fingerprint():
		return Reply{Code: op.StaleSequence}, false
	case r.Sequence == x.last && !s.defectRepeatIntent(r):
		return x.reply, false
	}
	switch r.Kind {
	case CreateTopic:
		reply = s.createTopic(r)
	case DeleteTopic:
		reply = s.deleteTopic(n, r)
	case Restore:
		s.markRestored(*r.Restoration)
		changed = true
	default:
		reply = Reply{Results: s.perform(n, r)}
	}
	x := &s.sessions[i]
	x.last, x.reply, x.used, x.asked = r.Sequence, reply, n, r.fingerprint()
	return reply, changed || slices.ContainsFunc(reply.Results, func(r Result) bool { return r.Code == op.OK })
}

// register opens a client session whose ID is n, the number of the op that requested it. If the
// session table is full, it first evicts the least recently used session.
func (s *State) register(n op.Number) {
	if s.limit > 0 && len(s.sessions) >= s.limit {
		oldest := 0
		for i := range s.sessions {
			if s.sessions[i].used < s.sessions[oldest].used {
				oldest = i
			}
		}
		s.sessions = slices.Delete(s.sessions, oldest, oldest+1)
	}
	s.sessions = append(s.sessions, session{id: op.Session(n), used: n})
}

func (s *State) perform(n op.Number, r *Request) []Result {
	if r.Kind == PurgeTopic {
		var out []Result
		for i := range s.topics {
			if s.topics[i].Topic != r.Topic {
				continue
			}
			for j := range s.topics[i].Partitions {
				if j < len(r.Sessions) {
					out = append(out, s.topics[i].Partitions[j].result())
					out[j].Session = r.Sessions[j]
					continue
				}
				one := Request{Kind: PurgePartition, Partition: s.topics[i].Partitions[j].ID}
				for _, b := range r.Believed {
					if b.Partition == one.Partition {
						one.Incarnation = b.Incarnation
					}
				}
				out = append(out, s.purge(n, &one))
			}
		}
		s.defectFailTogether(out)
		return out
	}
	switch r.Kind {
	case CreatePartition:
		return []Result{s.createNew(r)}
	case PurgePartition:
		return []Result{s.purge(n, r)}
	}
	p, refusal := s.existing(r)
	if p == nil {
		return []Result{refusal}
	}
	switch r.Kind {
	case RecreatePartition:
		s.renew(p, p.Incarnation)
		return []Result{p.result()}
	case ForceIncarnation:
		if !p.Sealed || len(p.Standings) == 0 {
			// The incarnation is not sealed, or no machine has reported its log yet.
			return []Result{{Partition: p.ID, Code: op.PolicyViolation, Incarnation: p.Incarnation, Serial: p.Serial}}
		}
		s.begin(p, true)
		return []Result{p.result()}
	}
	p.Deleted, p.Intents = true, nil
	return []Result{p.result()}
}

// existing returns the partition that r addresses, or a result that says why r cannot be executed
// on it.
func (s *State) existing(r *Request) (*Partition, Result) {
	p := s.Partition(r.Partition)
	switch {
	case p == nil || p.Deleted:
		return nil, Result{Partition: r.Partition, Code: op.UnknownPartition}
	case r.Incarnation != 0 && r.Incarnation != p.Incarnation:
		return nil, Result{Partition: r.Partition, Code: op.StaleIncarnation, Incarnation: p.Incarnation, Serial: p.Serial}
	}
	return p, Result{}
}

func (p *Partition) result() Result {
	return Result{Partition: p.ID, Incarnation: p.Incarnation, Serial: p.Serial}
}

func (s *State) createNew(r *Request) Result {
	p := s.Partition(r.Partition)
	switch {
	case p == nil:
		return s.create(Placement{r.Topic, r.Partition}, 0).result()
	case !p.Deleted || p.Topic != r.Topic:
		return Result{Partition: r.Partition, Code: op.PolicyViolation, Incarnation: p.Incarnation, Serial: p.Serial}
	}
	s.renew(p, p.Incarnation)
	return p.result()
}

// create adds a partition under a number that was never used. Its first incarnation is after+1.
func (s *State) create(at Placement, after op.Incarnation) *Partition {
	i, found := slices.BinarySearchFunc(s.topics, at.Topic, func(t TopicState, n Topic) int { return int(t.Topic) - int(n) })
	if !found {
		s.topics = slices.Insert(s.topics, i, TopicState{Topic: at.Topic})
	}
	s.nextTopic, s.nextPartition = max(s.nextTopic, at.Topic+1), max(s.nextPartition, at.Partition+1)
	t := &s.topics[i]
	j, _ := slices.BinarySearchFunc(t.Partitions, at.Partition, func(p Partition, n op.Partition) int { return int(p.ID) - int(n) })
	t.Partitions = slices.Insert(t.Partitions, j, Partition{Topic: at.Topic, ID: at.Partition})
	s.renew(&t.Partitions[j], after)
	return &t.Partitions[j]
}

// renew resets p to an empty partition whose incarnation is one higher than the given one. Every
// command that creates a partition calls it. Positions, sessions and requests carry an incarnation,
// so replicas can refuse those meant for a deleted partition of the same name.
func (s *State) renew(p *Partition, after op.Incarnation) {
	p.Incarnation = after + 1
	p.Serial = s.created
	p.Deleted, p.Intents, p.Skipped = false, nil, nil
	p.First, p.Source, p.Forced, p.Sealed, p.Standings = p.Incarnation, Source{}, 0, false, nil
	s.created++
}

func (s *State) purge(n op.Number, r *Request) Result {
	p, refusal := s.existing(r)
	if p == nil {
		return refusal
	}
	g := p.Highest()
	step := op.Generation(1)
	if s.gapEvery > 0 && int(n)%s.gapEvery == 0 {
		step = 2
	}
	if g > math.MaxInt32-step {
		return Result{Partition: p.ID, Code: op.PolicyViolation, Incarnation: p.Incarnation, Serial: p.Serial}
	}
	p.Intents = append(p.Intents, Intent{Generation: g + step, Previous: g, Expected: r.Expected})
	out := p.result()
	out.Generation = g + step
	return out
}
