package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// state is the phase of a consumer group in the rebalance protocol. Its values are stored in the
// offsets topic.
type state int8

const (
	empty state = iota
	preparingRebalance
	completingRebalance
	stable
)

func (s state) String() string {
	return [...]string{"Empty", "PreparingRebalance", "CompletingRebalance", "Stable"}[s]
}

// consumerProtocol is the protocol type whose subscriptions and assignments name topics.
const consumerProtocol = "consumer"

type group struct {
	name string
	membership
	commits map[partition]commit
	// pending holds the member IDs that were issued and have not been used to join.
	pending []pendingID
	// deadline is when unresponsive members are removed: in preparingRebalance those that have not
	// joined, and in later states those that have not asked for their assignment.
	deadline Millis
	removal  Millis // when the unused group is removed; 0 while it is in use
	bytes    int    // its part of Coordinator.memberBytes
}

// membership is the state of a consumer group without its committed offsets. It is stored as one
// record of the offsets topic.
type membership struct {
	state        state
	generation   int32
	protocolType string // empty if the group has only been used for commits
	protocol     string // chosen for the generation
	leader       string
	members      []*member // in the order of joining; none in the state empty
}

type pendingID struct {
	id      string
	expires Millis
}

type member struct {
	id                               string
	instance                         string // of a static member, or empty
	clientID, clientHost             string
	sessionTimeout, rebalanceTimeout Millis
	protocols                        []kmsg.JoinGroupRequestProtocol // in order of preference
	// assignment is the member's latest assignment, and topics lists the topics in it. Once one of
	// those topics has been deleted and re-created, topics is no longer updated; see outlived.
	assignment []byte
	topics     []assignedTopic

	// These fields are not persisted.
	expires          Millis // end of the session; ignored while a request waits
	joining, syncing Ticket // the pending JoinGroup and SyncGroup, or 0
	synced           bool   // the member has asked for its assignment in this generation
}

// assignedTopic is a topic's name with the ID that it had when its partitions were assigned. id is
// -1 if the topic did not exist.
type assignedTopic struct {
	name string
	id   int64
}

// size estimates the memory, in bytes, of the group without its committed offsets.
func (g *group) size() (n int) {
	if g.protocolType != "" || len(g.pending) > 0 || len(g.commits) == 0 {
		n = entryBytes + len(g.name) + len(g.protocolType) + len(g.protocol)
	}
	for _, m := range g.members {
		n += m.size()
	}
	return n + len(g.pending)*entryBytes
}

func (m *member) size() int {
	n := entryBytes + len(m.instance) + len(m.clientID) + assignmentSize(m.assignment, m.topics)
	for _, p := range m.protocols {
		n += 40 + len(p.Name) + len(p.Metadata)
	}
	return n
}

func assignmentSize(assignment []byte, topics []assignedTopic) int {
	n := len(assignment)
	for _, t := range topics {
		n += 24 + len(t.name)
	}
	return n
}

// find returns the first member that matches, or nil. g may be nil.
func (g *group) find(match func(*member) bool) *member {
	if g != nil {
		if i := slices.IndexFunc(g.members, match); i >= 0 {
			return g.members[i]
		}
	}
	return nil
}

// static returns the group's static member with the given instance ID (Kafka's group.instance.id), or
// nil.
func (g *group) static(instance *string) *member {
	return g.find(func(m *member) bool { return m.instance != "" && m.instance == orEmpty(instance) })
}

// identify returns the member that sent a request. g may be nil.
func (g *group) identify(id string, instance *string) (*member, *kerr.Error) {
	m := g.static(instance)
	if orEmpty(instance) == "" {
		m = g.find(func(m *member) bool { return m.id == id })
	}
	switch {
	case m == nil:
		return nil, kerr.UnknownMemberID
	case m.id != id:
		return nil, kerr.FencedInstanceID
	}
	return m, nil
}

// current returns the member that sent a request, as identify does, and also requires the request
// to name the group's current generation.
func (g *group) current(id string, instance *string, generation int32) (*member, *kerr.Error) {
	m, err := g.identify(id, instance)
	if err == nil && generation != g.generation {
		return nil, kerr.IllegalGeneration
	}
	return m, err
}

// takePending removes a member ID that was issued to a client that has not joined with it yet, and
// reports whether the ID existed.
func (g *group) takePending(id string) bool {
	before := len(g.pending)
	g.pending = slices.DeleteFunc(g.pending, func(p pendingID) bool { return p.id == id })
	return len(g.pending) < before
}

func (g *group) rebalanceTimeout() (longest Millis) {
	for _, m := range g.members {
		longest = max(longest, m.rebalanceTimeout)
	}
	return longest
}

// shared returns the names of those JoinGroup protocols, such as partition assignors, that every
// member of the group supports. If the argument except is not nil, that member is not considered.
func (g *group) shared(protocols []kmsg.JoinGroupRequestProtocol, except *member) (names []string) {
	for _, p := range protocols {
		if g.find(func(m *member) bool { return m != except && m.metadata(p.Name) == nil }) == nil {
			names = append(names, p.Name)
		}
	}
	return names
}

// electProtocol picks the group's protocol by vote. Each member votes for its first choice among
// the protocols that all members support.
func (g *group) electProtocol() (winner string) {
	candidates, votes := g.shared(g.members[0].protocols, nil), map[string]int{}
	for _, m := range g.members {
		i := slices.IndexFunc(m.protocols, func(p kmsg.JoinGroupRequestProtocol) bool { return slices.Contains(candidates, p.Name) })
		votes[m.protocols[i].Name]++
	}
	return slices.MaxFunc(candidates, func(a, b string) int { return votes[a] - votes[b] })
}

// metadata returns the member's metadata for a protocol. It is nil only if the member does not
// support the protocol.
func (m *member) metadata(protocol string) []byte {
	for _, p := range m.protocols {
		if p.Name == protocol {
			return p.Metadata
		}
	}
	return nil
}

// subscribes reports whether a member of a consumer group may be reading a topic.
func (g *group) subscribes(topic string) bool {
	return nil != g.find(func(m *member) bool {
		in := kbin.Reader{Src: m.protocols[0].Metadata}
		in.Int16() // skip the version; in all versions the topics come next
		for n := in.ArrayLen(); n > 0; n-- {
			if in.String() == topic {
				return true
			}
		}
		return !in.Ok()
	})
}

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func orNil(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
