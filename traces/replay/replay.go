// Package replay drives replicas through behaviours of the specification. After every
// action, the state read from the replica and its disk must equal the specification's,
// field by field. Table and Groups say how each action is taken; docs/traces.md is the
// user's guide.
//
// A single replica (type driver) is a follower. The driver plays its machine and its
// leader. Op n of the specification is op n+1 of the implementation, whose op 1 is the
// bootstrap.
//
// The replicas of a group (type group) hold real elections. The driver plays their
// machines and the network, and delays, truncates or drops messages so that each replica
// has exactly the log that the behaviour needs. Ops are numbered across incarnations, and
// three ops of the implementation precede the specification's first.
//
// Drive and GroupDrive take the same actions from scenario text and compare nothing.
//
// # What is not compared
//
// Single replica:
//   - The specification starts serving in a separate action; the replica serves as soon
//     as it can.
//   - A deleted bookmark does not record the op that deleted it.
//   - What is durable is compared only for the directory that a boot would open.
//   - Of a reset-record bookmark file, three versions are compared: the newest, the one
//     at the checkpoint, and the durable one.
//   - The file names of a staged snapshot become durable with its records, so an earlier
//     power loss may drop synced chunks, which are then fetched again.
//
// Group:
//   - Sessions, and everything about a replica that is down.
//   - The leader's journal length while it is about to propose, and its commit index
//     until an op of its own term commits.
//   - A staged snapshot once the replica has reached that op from the log, because it may
//     keep the files for a while. A power loss keeps all of a staged snapshot.
//
// AgreedLog:
//   - The bootstrap and membership ops, which the module does not have.
//   - Ops up to the incarnation's base, which are copied as state and not journaled.
//   - The variable log, which equals the leader's journal.
//   - A replica may acknowledge less than the specification allows, but never more.
package replay

import (
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/traces/behaviours"
)

// Replay drives replicas with the given defects through b, and returns the first
// difference, or nil. An error means that b cannot be replayed.
func Replay(b *behaviours.Behaviour, defects defect.Set) (*Difference, error) {
	return follow(b, defects, func(*driver, *behaviours.Act) {})
}

// follow is Replay with a callback, which it calls after each action of a single replica
// and before the comparison.
func follow(b *behaviours.Behaviour, defects defect.Set, took func(*driver, *behaviours.Act)) (*Difference, error) {
	design, err := replica.ParseDesign(b.Design)
	if err != nil {
		return nil, fmt.Errorf("replay: %w", err)
	}
	if b.Replicas > 0 {
		name := b.Design
		if isAgreed(b) {
			name = agreedName
		}
		i := slices.IndexFunc(Groups, func(t Group) bool { return t.Name == name })
		if i < 0 {
			return nil, fmt.Errorf("replay: replica groups of design %s are not supported", b.Design)
		}
		return replayGroup(b, &Groups[i], design, defects)
	}
	i := slices.IndexFunc(Table, func(t Design) bool { return t.Name == b.Design })
	if i < 0 {
		return nil, fmt.Errorf("replay: design %s is not supported", b.Design)
	}
	t := &Table[i]
	d, err := newDriver(design, defects)
	if err != nil {
		return nil, err
	}
	d.policy, d.variants = PolicyOf(b), VariantsOf(b)
	if len(b.Acts) > 0 {
		d.incoming.shown = b.Acts[0].State["stage"] != nil
	}
	return each(b, func(i int) (*Difference, error) {
		if i > 0 {
			d.was = b.Acts[i-1].State
		}
		return d.act(t, &b.Acts[i], took)
	})
}

// act performs one action and compares the states.
func (d *driver) act(t *Design, a *behaviours.Act, took func(*driver, *behaviours.Act)) (*Difference, error) {
	if a.Action != "Init" {
		i := slices.IndexFunc(t.Rows, func(r Row) bool { return r.Action == a.Action })
		if i < 0 {
			return nil, fmt.Errorf("unknown action %s for design %s", a.Action, t.Name)
		}
		if err := d.checkEnabled(a); err != nil {
			return nil, err
		}
		err := d.take(&t.Rows[i], a)
		took(d, a)
		if err != nil {
			return asDifference(a, err)
		}
		d.trackPurge()
	}
	got, err := d.state(t)
	if err != nil {
		return &Difference{Field: "disk", Want: "readable", Got: err.Error()}, nil
	}
	return differ("", t.want(a.State), got), nil
}

// asDifference converts the error of an action into a difference, unless the action itself
// is invalid.
func asDifference(a *behaviours.Act, err error) (*Difference, error) {
	var diff *Difference
	var fault *invalidAction
	switch {
	case errors.As(err, &diff):
		return diff, nil
	case errors.As(err, &fault):
		return nil, err
	}
	return &Difference{Field: "action", Want: string(a.Action), Got: err.Error()}, nil
}
