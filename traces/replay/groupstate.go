package replay

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"purgelab/impl/observe"
	"purgelab/impl/storage/engine"
	"purgelab/model/op"
	"purgelab/traces/behaviours"
)

// This file holds the parts of an action and of a state that the group modules share.

// A groupAct is a TLA+ action of a replica group, with its parameters. The specification records most
// parameters with the action. The others are derived from the state that follows it.
type groupAct struct {
	//lint:ignore U1000 recordtype.go reads this marker by reflection
	sparse
	Action  observe.Action `tla:"-"`
	Replica int            `tla:"-"`
	after   groupState     // the specification's next state; nil in a scenario

	R          string // the name of Replica, or empty if the action belongs to no single replica
	N          int    // an op number
	G          op.Generation
	O          operation
	ID         int `tla:"id"` // the payload of an append under reset-record
	Q          query
	Reply      reply
	V          string // the durability of an op in AgreedLog
	S, By      replicaSet
	Without    replicaSet // the replicas that are excluded from the action
	Commit     int
	First      int // the first op of the leader's term
	Applied    int
	Batches    int
	Kept       *int // the length of the journal after a power loss
	Of, Step   string
	MostCommon *position `tla:"most"` // the limit for checkAgreement
}

func parseGroupAct(a *behaviours.Act) (*groupAct, error) {
	act := &groupAct{Action: a.Action, Replica: a.Replica}
	return act, decode("with", a.With, act)
}

// A position is an offset in a generation.
type position struct {
	G op.Generation
	O op.Offset
}

// A groupState is a decoded state of a TLA+ module that specifies a replica group.
type groupState interface {
	// completeParameters edits the parameters of the action that led to the state, so that they
	// are exactly what the driver needs. A scenario can then state the action without the state.
	completeParameters(a *behaviours.Act)
	// check returns an error if the state lacks a variable or a replica that the group needs.
	check(g *group) error
	// compare returns the first difference between the state and the replicas, or nil.
	compare(g *group) *Difference
}

// selfContained returns a copy of TLA+ action a that has all the parameters needed to perform it.
// TLC's output leaves some of them implicit in the next state, so selfContained copies those from
// there. It also returns that state, decoded.
func (t *Group) selfContained(a *behaviours.Act) (*behaviours.Act, groupState, error) {
	s := t.newState()
	if err := decode("state", a.State, s); err != nil {
		return nil, nil, err
	}
	out := *a
	out.With = map[string]any{}
	maps.Copy(out.With, a.With)
	s.completeParameters(&out)
	return &out, s, nil
}

// A groupView is the part of a replica group's state that is compared with the TLA+ specification
// after each action. One groupView is built from the specification, and one from the real replicas. A
// value that the specification does not determine is zero in both.
type groupView[R any] struct {
	Rep    map[string]R
	Leader string `tla:",optional"`
	Commit int
	Log    int // the length of the leader's journal
	Basis  int // the op that started the incarnation
	Inc    int
}

// newViews returns two summaries of a replica group's state for the caller to complete and compare:
// want for the TLA+ specification, and got for the real replicas. It sets only the leader in each.
func newViews[R any](g *group, leader replicaSet) (want, got groupView[R]) {
	want.Rep, got.Rep = map[string]R{}, map[string]R{}
	want.Leader = leader.String()
	if g.lead != 0 {
		got.Leader = g.members[g.lead].name()
	}
	return want, got
}

// A replicaSet lists replicas by name. In a scenario it is one word, such as r2,r3.
type replicaSet []string

func (s replicaSet) String() string { return strings.Join(s, ",") }

func (s *replicaSet) decodeJSON(v any) bool {
	if text, ok := v.(string); ok {
		*s = strings.Split(text, ",")
		return true
	}
	return decode("", v, (*[]string)(s)) == nil
}

func (s replicaSet) has(name string) bool { return slices.Contains(s, name) }

// replicaName returns a replica's name in the specification.
func replicaName(id int) string { return fmt.Sprintf("r%d", id) }

func (m *member) name() string { return replicaName(m.ID) }

// ids returns the IDs of the members in a set, in its order.
func (g *group) ids(s replicaSet) (ids []int) {
	for _, name := range s {
		if id := 1 + slices.IndexFunc(g.members[1:], func(m *member) bool { return m.name() == name }); id > 0 {
			ids = append(ids, id)
		}
	}
	return ids
}

// checkMembers checks a TLA+ state variable that maps replica names to values. It returns an error
// unless the keys are exactly the names of the replicas in g.
func checkMembers[V any](g *group, variable string, values map[string]V) error {
	for _, m := range g.members[1:] {
		if _, ok := values[m.name()]; !ok {
			return missing("state." + variable + "." + m.name())
		}
	}
	if n := len(g.members) - 1; len(values) > n {
		return malformed("state."+variable, fmt.Sprintf("has %d replicas, but the header declares %d", len(values), n))
	}
	return nil
}

// messages returns the payloads of the readable messages.
func (m *member) messages(f *engine.Facts) ([]payload, error) {
	records, err := m.Replica.Records(f.Start, int(f.End-f.Start))
	return payloadsOf(records), err
}

// unreadable returns the Difference to report when err prevents reading a field of the replica's
// state for comparison with the specification's value, want.
func (m *member) unreadable(field string, want any, err error) *Difference {
	return &Difference{Field: "rep." + m.name() + "." + field, Want: encode(want), Got: err.Error()}
}

// set stores v, in its JSON form, as the named parameter of TLA+ action a.
func set(a *behaviours.Act, name string, v any) { a.With[name] = encode(v) }

// unset removes parameters of an action.
func unset(a *behaviours.Act, names ...string) {
	for _, name := range names {
		delete(a.With, name)
	}
}

// setWithout excludes the replicas s from TLA+ action a, for example from a Commit because they
// cannot receive the op. It lists them in the action's parameter "without", unless s is empty.
func setWithout(a *behaviours.Act, s replicaSet) {
	if len(s) > 0 {
		set(a, "without", s.String())
	}
}

// joinSet rewrites one parameter of TLA+ action a from a set of replicas to a comma-separated string,
// such as "r2,r3". The parameter can then be written as one word in a test script.
func joinSet(a *behaviours.Act, name string) {
	var s replicaSet
	if s.decodeJSON(a.With[name]) {
		set(a, name, s.String())
	}
}
