// Package replay drives replicas through behaviours of the specification. After every
// action, the state read from the replica and its disk must equal the specification's,
// field by field. Table and Groups say how each action is taken; docs/verify.md is the
// user's guide.
//
// A single replica (type driver) is a follower. The driver simulates the replica's machine and its
// leader. Op n of the specification is op n+1 of the implementation, whose op 1 (the bootstrap op)
// creates the partition.
//
// The replicas of a group (type group) hold real elections. The driver simulates their machines and
// the network, and delays, truncates or drops messages so that each replica has exactly the log
// that the behaviour needs. Ops are numbered across incarnations, and three ops of the
// implementation precede the specification's first.
//
// Each action and state is decoded once into a struct (decode.go). The state and the replicas
// are then projected to the same view type, and the two views are compared.
//
// Drive and GroupDrive take the same actions from scenario text and compare nothing.
//
// docs/traces.md#what-a-replay-does-not-compare lists what the views leave out.
package replay

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/defect"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/traces/behaviours"
)

// Replay makes real replicas, with the given defects switched on, perform the actions of the TLA+
// behaviour b. It returns the first difference between their states and the specification's, or nil.
// An error means that b cannot be replayed.
func Replay(b *behaviours.Behaviour, defects defect.Set) (*Difference, error) {
	return follow(b, defects, func(*driver, *behaviours.Act) {})
}

// follow makes real replicas perform the actions of TLA+ behaviour b, and returns the first
// difference between their states and the specification's. If b has a single replica, the callback
// runs after each action, before the states are compared.
func follow(b *behaviours.Behaviour, defects defect.Set, performed func(*driver, *behaviours.Act)) (*Difference, error) {
	design, err := replica.ParseDesign(b.Design)
	if err != nil {
		return nil, fmt.Errorf("replay: %w", err)
	}
	if b.Replicas > 0 {
		return replayGroup(b, design, defects)
	}
	i := slices.IndexFunc(Table, func(t Design) bool { return t.Name == b.Design && t.InPlace == VariantsOf(b).InPlace })
	if i < 0 {
		return nil, fmt.Errorf("replay: design %s is not supported", designOf(b))
	}
	t := &Table[i]
	d, err := newDriver(design, defects)
	if err != nil {
		return nil, err
	}
	d.policy, d.variants = PolicyOf(b), VariantsOf(b)
	var state localState
	return each(b, func(i int) (*Difference, error) {
		a, err := parseLocalAct(&b.Acts[i])
		if err != nil {
			return nil, err
		}
		a.before = state
		if state, err = t.decodeState(&b.Acts[i]); err != nil {
			return nil, err
		}
		a.after = state
		if a.Action != behaviours.Init {
			err := d.perform(t, a)
			performed(d, &b.Acts[i])
			if err != nil {
				return asDifference(a.Action, err)
			}
		}
		got, err := d.view(t, declares(b, "stage"))
		if err != nil {
			return &Difference{Field: "disk", Want: "readable", Got: err.Error()}, nil
		}
		return differ("", state.view(), got), nil
	})
}

// designOf names the design of behaviour b, with its variant if that has a table of its own.
func designOf(b *behaviours.Behaviour) string { return title(b.Design, VariantsOf(b).InPlace) }

// declares reports whether the states of behaviour b contain the named TLA+ variable. Callers use it
// to tell which module b came from.
func declares(b *behaviours.Behaviour, variable string) bool {
	return len(b.Acts) > 0 && b.Acts[0].State[variable] != nil
}

// perform makes a single replica perform TLA+ action a, using the handler that t lists for the action. It
// returns an error if there is no handler, or if the action is impossible in the replica's state.
func (d *driver) perform(t *Design, a *localAct) error {
	i := slices.IndexFunc(t.Rows, func(r Row) bool { return r.Action == a.Action })
	if i < 0 {
		return &invalidAction{fmt.Sprintf("unknown action %s for design %s", a.Action, t.Name)}
	}
	if err := d.checkEnabled(a.Action); err != nil {
		return err
	}
	defer d.trackPurge()
	return d.take(&t.Rows[i], a)
}

// tableOf returns the handlers that make a replica group perform each TLA+ action of behaviour b. The
// choice depends on the model that b was generated from.
func tableOf(b *behaviours.Behaviour) (*Group, error) {
	name := b.Design
	if isAgreed(b) {
		name = agreedName
	}
	i := slices.IndexFunc(Groups, func(t Group) bool { return t.Name == name && t.InPlace == VariantsOf(b).InPlace })
	if i < 0 {
		return nil, fmt.Errorf("replay: replica groups of design %s are not supported", designOf(b))
	}
	return &Groups[i], nil
}

// replayGroup starts a group of real replicas and makes it perform the actions of TLA+ behaviour b.
// It returns the first difference between the replicas' states and the specification's, or nil.
func replayGroup(b *behaviours.Behaviour, design replica.Design, defects defect.Set) (*Difference, error) {
	t, err := tableOf(b)
	if err != nil {
		return nil, err
	}
	g, err := newGroup(b.Replicas, design, VariantsOf(b), PolicyOf(b), defects, hasTransfers(b))
	if err != nil {
		return nil, err
	}
	if isAgreed(b) {
		g.useAgreedLog()
	}
	return each(b, func(i int) (*Difference, error) {
		complete, state, err := t.selfContained(&b.Acts[i])
		if err != nil {
			return nil, err
		}
		a, err := parseGroupAct(complete)
		if err := cmp.Or(err, state.check(g), checkRequired(complete, Parameters(b.Design, true)[a.Action])); err != nil {
			return nil, err
		}
		a.after = state
		if a.Action != behaviours.Init {
			if err := g.perform(t, a); err != nil {
				return asDifference(a.Action, err)
			}
		}
		return state.compare(g), nil
	})
}

// perform makes the replica group perform TLA+ action a, using the handler that t lists for the action. It
// returns an error if there is no handler, or if the action is impossible in the replicas' state.
func (g *group) perform(t *Group, a *groupAct) error {
	i := slices.IndexFunc(t.Rows, func(r GroupRow) bool { return r.Action == a.Action })
	if i < 0 {
		return &invalidAction{fmt.Sprintf("unknown action %s for a replica group of %s", a.Action, t.Name)}
	}
	if err := g.checkEnabled(a); err != nil {
		return err
	}
	if err := t.Rows[i].take(g, a); err != nil {
		return err
	}
	return g.claimed.orNil()
}

// asDifference decides who is at fault when a replica fails to perform a TLA+ action with error err.
// If the input asked for a malformed or impossible action, it returns err as an error. Otherwise the
// replica deviates from the specification, and it returns that mismatch as a Difference.
func asDifference(action observe.Action, err error) (*Difference, error) {
	var diff *Difference
	var fault *invalidAction
	switch {
	case errors.As(err, &diff):
		return diff, nil
	case errors.As(err, &fault):
		return nil, err
	}
	return &Difference{Field: "action", Want: string(action), Got: err.Error()}, nil
}
