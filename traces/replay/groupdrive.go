package replay

import (
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/defect"
	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
	"purgelab/traces/behaviours"
)

// Watch is the observer of a scripted test of a replica group. It is told of the replicas' events,
// and of client requests and replies, so that it can check them.
type Watch interface {
	observe.Sink
	// Booted is called after a replica is opened.
	Booted(id int, r *replica.Replica)
	// Stepped is called after every input, with the replies to clients.
	Stepped(id int, r *replica.Replica, answers []replica.Answer)
	// Asked is called before a request reaches the leader.
	Asked(token uint64, r *op.Request)
	// Ending is called before an incarnation is sealed.
	Ending(i op.Incarnation)
	// Forced is called when an operator forces the next incarnation.
	Forced()
	// Served is called when a replica sends a snapshot chunk.
	Served(id int, chunk []byte)
	// Promised is called when a replica acknowledges the log up to op n (AgreedLog only).
	Promised(id int, n op.Number)
}

// stopped is the error of a replica that halted, for example after a disk error. It carries the
// replica's ID, so that the caller knows which replica's crash to simulate.
type stopped struct {
	id  int
	err error
}

func (s *stopped) Error() string { return s.err.Error() }
func (s *stopped) Unwrap() error { return s.err }

// GroupDrive runs a scripted test on a group of real replicas: it makes them perform TLA+ actions, one at
// a time. It does not compare their states with the specification's; the caller checks the result.
type GroupDrive struct {
	g      *group
	table  *Group
	tokens uint64 // the last token of a read or a final request
	intent op.Generation
}

// Moves reports whether an action belongs to a snapshot transfer.
func Moves(a *behaviours.Act) bool {
	return slices.ContainsFunc(transferGroupRows, func(r GroupRow) bool { return r.Action == a.Action })
}

// NewGroupDrive starts n replicas, of which the first is the leader. The flag "moving" enables
// snapshot transfers.
func NewGroupDrive(n int, design replica.Design, policy replica.Policy, defects defect.Set, moving bool, watch Watch) (*GroupDrive, error) {
	v := &GroupDrive{g: &group{design: design, policy: policy, defects: defects, watch: watch}, tokens: readToken}
	if moving {
		v.g.transfers = newTransfers()
	}
	i := slices.IndexFunc(Groups, func(t Group) bool { return t.Name == design.String() })
	v.table = &Groups[i]
	if err := v.g.begin(n); err != nil {
		return nil, fmt.Errorf("replay: %w", err)
	}
	return v, nil
}

// Agree switches the GroupDrive to the actions of AgreedLog.tla, the specification of quorum
// replication. Call it before passing such actions to Take.
func (v *GroupDrive) Agree() {
	v.table = &Groups[slices.IndexFunc(Groups, func(t Group) bool { return t.Name == agreedName })]
	v.g.useAgreedLog()
}

// OfAgreedLog reports whether action a is specific to AgreedLog.tla, the model of quorum replication.
// A test script that contains such an action must call GroupDrive.Agree first.
func OfAgreedLog(a observe.Action) bool {
	return a != observe.Rejoin && a != observe.NewIncarnation && slices.ContainsFunc(agreedRows, func(r GroupRow) bool { return r.Action == a }) &&
		!slices.ContainsFunc(resetGroupRows, func(r GroupRow) bool { return r.Action == a })
}

// Member returns a replica, or nil while it is down.
func (v *GroupDrive) Member(id int) *replica.Replica { return v.g.members[id].Replica }

// Leader returns the leader's ID, or 0.
func (v *GroupDrive) Leader() int { return v.g.lead }

// Incarnation returns the group's current incarnation, and the last op of the log with which that
// incarnation started. The op number is the TLA+ specification's, which differs from the replicas'.
func (v *GroupDrive) Incarnation() (i op.Incarnation, after int) {
	return v.g.incarnation, v.g.specOp(v.g.basis)
}

// Op converts a replica's op number to the TLA+ specification's. They differ because the replicas
// begin with setup ops, and the specification has an extra op at the start of each new incarnation.
func (v *GroupDrive) Op(n op.Number) int { return v.g.reached(n) }

// withoutLeader lists the actions that need no leader.
var withoutLeader = []observe.Action{
	behaviours.RequestPurge, behaviours.PurgeLocally, observe.BecomeLeader, observe.ProcessCrash, observe.PowerLoss, observe.Boot,
	observe.Rejoin, observe.NewIncarnation, observe.CommitInstall, behaviours.DropOffer, observe.RefuseTransfer,
}

// Take makes the replica group perform one TLA+ action, such as Commit or PowerLoss. It returns
// ErrNotTaken if the group cannot. If a replica halts on an error, Take simulates its crash and
// returns that error.
func (v *GroupDrive) Take(action *behaviours.Act) error {
	a, _ := parseGroupAct(action) // as in Drive.Take
	g := v.g
	i := slices.IndexFunc(v.table.Rows, func(r GroupRow) bool { return r.Action == a.Action })
	if i < 0 {
		return fmt.Errorf("%w: unknown action %s for a replica group of %s", ErrNotTaken, a.Action, v.table.Name)
	}
	if g.checkEnabled(a) != nil || g.lead == 0 && g.agreed == nil && !slices.Contains(withoutLeader, a.Action) {
		return ErrNotTaken
	}
	var err error
	if a.Action == observe.Answer {
		err = v.answer(a)
	} else {
		err = v.table.Rows[i].take(g, a)
	}
	if a.Action == observe.ProcessCrash || a.Action == observe.PowerLoss {
		for _, id := range append(g.ids(a.S), a.Replica) {
			if id != 0 {
				g.watch.Observe(observe.Event{Action: a.Action, Replica: id})
			}
		}
	}
	if a.Action == behaviours.RequestPurge {
		v.intent = a.G
		g.watch.Asked(purgeToken+uint64(v.intent), &op.Request{Kind: op.Purge, Intent: v.intent})
	}
	return v.handleError(err)
}

// handleError handles an error that occurred while the replica group performed a TLA+ action, and
// returns the error to report. If a replica halted, it simulates that replica's crash and adds its ID
// to the error. If the group merely could not perform the action, it returns ErrNotTaken.
func (v *GroupDrive) handleError(err error) error {
	if end, ok := errors.AsType[*stopped](err); ok {
		failure := host.PowerLoss(nil)
		if endOf(err) == observe.ProcessCrash {
			failure = host.ProcessCrash()
		}
		v.g.watch.Observe(observe.Event{Action: v.g.members[end.id].crash(failure), Replica: end.id})
		return fmt.Errorf("replica %d: %w", end.id, end)
	}
	return outcome(err)
}

// answer performs the TLA+ action Answer: it sends a client read to a replica and waits for the
// reply. It delivers no Raft messages meanwhile, so the replica cannot confirm that it is the leader.
// The test's observer checks the reply.
func (v *GroupDrive) answer(a *groupAct) error {
	q, err := a.Q.request()
	if err != nil {
		return err
	}
	v.tokens++
	m := v.g.of(a)
	v.g.watch.Asked(v.tokens, q)
	v.g.answers = v.g.answers[:0]
	if err := v.g.step(m, replica.Input{Request: &replica.Request{Token: v.tokens, Op: q}}); err != nil {
		return err
	}
	const phases = 4 // the steps of a read
	for range phases {
		if err := v.g.step(m, replica.Input{Work: true, Job: replica.ReadOn}); err != nil {
			return err
		}
	}
	if !slices.ContainsFunc(v.g.answers, func(x replica.Answer) bool { return x.Token == v.tokens }) {
		return &notTaken{observe.Answer}
	}
	return nil
}

// FollowGroup makes a replica group perform the actions of TLA+ behaviour b, and returns the first
// difference between the replicas' states and the specification's. It also returns the actions as a
// test script, one per line.
func FollowGroup(b *behaviours.Behaviour, defects defect.Set) (words []string, diff *Difference, err error) {
	if diff, err = Replay(b, defects); err != nil {
		return nil, nil, err
	}
	t, err := tableOf(b)
	if err != nil {
		return nil, nil, err
	}
	for i := range b.Acts {
		a, _, err := t.selfContained(&b.Acts[i])
		if err != nil {
			return nil, nil, &MisreadError{b.Number, i, b.LineOf(i), string(b.Acts[i].Action), err}
		}
		if a.Action != behaviours.Init {
			words = append(words, Words(a))
		}
	}
	return words, diff, nil
}
