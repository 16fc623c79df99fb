package replay

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/defect"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
	"purgelab/traces/behaviours"
)

// Drive makes a single replica perform actions of the specification. Unlike Replay, it does not
// compare the replica's states with the specification's; the caller checks the result.
type Drive struct {
	d     *driver
	table *Design
}

// NewDrive returns a Drive for a replica with an empty disk. The replica's events go to sink.
func NewDrive(design replica.Design, variants replica.Variants, policy replica.Policy, defects defect.Set, sink observe.Sink) (*Drive, error) {
	d, err := newDriver(design, defects)
	if err != nil {
		return nil, err
	}
	d.policy, d.variants = policy, variants
	i := slices.IndexFunc(Table, func(t Design) bool { return t.Name == design.String() })
	d.sink = sink
	return &Drive{d, &Table[i]}, nil
}

// ShowLeader adds the leader's events and snapshot offers to the recorded events of a test of one
// follower. Such a test normally fakes the leader's messages. ShowLeader boots a second real replica,
// with ID 2, to produce the leader's events, and returns it.
func (v *Drive) ShowLeader() (*replica.Replica, error) {
	l, err := newDriver(v.d.design, 0)
	if err != nil {
		return nil, err
	}
	l.sink = leaderSink{v.d.sink}
	v.d.incoming.leader = l
	if err := l.boot(); err != nil {
		return nil, err
	}
	return l.Replica, nil
}

// Member returns the replica, or nil while it is down.
func (v *Drive) Member() *replica.Replica { return v.d.Replica }

// ErrNotTaken means that the replica cannot perform an action in its current state.
var ErrNotTaken = errors.New("not taken")

// withLeader lists the TLA+ actions of a follower that depend on the leader's log or snapshot. A test
// can check their outcome only if it records the leader's events as well as the follower's.
var withLeader = []observe.Action{behaviours.CommitElsewhere, observe.StageManifest, observe.RefuseTransfer}

// NeedsLeader reports whether a follower's TLA+ action a depends on the leader's log or snapshot. A
// test with such an action must call Drive.ShowLeader, so that the leader's events are recorded too.
func NeedsLeader(a *behaviours.Act) bool { return slices.Contains(withLeader, a.Action) }

// Take makes the replica perform one TLA+ action. The parameter "keep" of a PowerLoss action names
// the unsynced disk changes that survive: "none", "all", or a comma-separated list.
//
// Take returns ErrNotTaken if the replica could not perform the action. If the replica halted on an
// error, Take simulates its crash and returns an error for which Stopped is true. Any other error is
// a failure of the test harness.
func (v *Drive) Take(action *behaviours.Act) error {
	a, _ := parseLocalAct(action) // a scenario may give any value to a parameter that the action does not use
	d := v.d
	d.replies = nil
	i := slices.IndexFunc(v.table.Rows, func(r Row) bool { return r.Action == a.Action })
	if i < 0 {
		return fmt.Errorf("%w: design %s has no action %s", ErrNotTaken, v.table.Name, a.Action)
	}
	if d.checkEnabled(a.Action) != nil {
		return ErrNotTaken
	}
	ends := a.Action == observe.ProcessCrash || a.Action == observe.PowerLoss || a.Action == observe.BeginSequence
	if o := d.partialBoot; (ends || a.Action == behaviours.Recreate) && o != nil { // emit the events of the interrupted boot
		d.partialBoot = nil
		o.image(d)
	}
	var err error
	switch a.Action {
	case observe.PowerLoss:
		d.powerLoss(parseKept(a.Keep))
	case observe.Answer: // the caller checks the reply
		var q *op.Request
		if q, err = a.Q.request(); err == nil {
			_, err = d.read(q)
		}
	default:
		err = d.take(&v.table.Rows[i], a)
	}
	if err == nil && a.Action == observe.Materialize {
		d.recordDeletion(a.O)
	}
	if ends {
		d.sink.Observe(observe.Event{Action: a.Action})
	}
	d.trackPurge()
	if err = outcome(err); Stopped(err) {
		d.partialBoot = nil
		end := endOf(err)
		if end == observe.ProcessCrash {
			d.processCrash()
		} else {
			d.powerLoss(parseKept("none"))
		}
		d.sink.Observe(observe.Event{Action: end})
	}
	return err
}

// outcome maps to ErrNotTaken every error that means that a replica did not perform a TLA+ action:
// the action was invalid, or the replica skipped it, refused it or deviated from it. Any other error
// is returned unchanged.
func outcome(err error) error {
	var miss *notTaken
	var fault *invalidAction
	var diff *Difference
	if errors.As(err, &miss) || errors.As(err, &fault) || errors.As(err, &diff) || errors.Is(err, errRefused) {
		return ErrNotTaken
	}
	return err
}

// Stopped reports whether err is the error of a replica that stopped by itself.
func Stopped(err error) bool {
	var end *stopped
	return errors.As(err, &end)
}

// endOf returns the kind of crash to simulate after a replica stops with err. For corruption, it is a
// process crash, which leaves the damage in place. For any other error it is a power loss, because
// the page cache cannot be trusted after a failed fsync.
func endOf(err error) observe.Action {
	if errors.Is(err, corrupt.ErrCorrupt) {
		return observe.ProcessCrash
	}
	return observe.PowerLoss
}

// Told is a client's request and its reply.
type Told struct {
	Request *op.Request
	Reply   op.Reply
}

// Told returns the client requests that were answered during the last action, with their replies.
func (v *Drive) Told() []Told { return v.d.replies }

// recordDeletion records the reply to a delete-records op that was just applied.
func (d *driver) recordDeletion(o operation) {
	f := d.Replica.View().Facts
	start := op.Offset(o.Offset)
	if start < 0 {
		start = f.End
	}
	if o.Kind != "advance" || start > f.End {
		return
	}
	at := op.Position{Incarnation: f.Incarnation, Generation: f.Generation, Offset: start}
	d.replies = append(d.replies, Told{&op.Request{Kind: op.DeleteRecords}, op.Reply{Position: at}})
}

// Left describes the unsynced disk changes that survived the last simulated power loss: "none",
// "all", or a comma-separated list of their names.
func (v *Drive) Left() string {
	switch d := v.d; {
	case len(d.left) == 0:
		return "none"
	case d.lost == 0:
		return "all"
	default:
		return strings.Join(d.left, ",")
	}
}

// parseKept returns a predicate that reports whether an unsynced disk change survives a simulated power
// loss. The argument is "none", "all", or a comma-separated list of the names of surviving changes.
func parseKept(text string) func(crashfs.Change) bool {
	return func(c crashfs.Change) bool {
		return text == "all" || slices.Contains(strings.Split(text, ","), nameOf(c))
	}
}

// Up boots the replica if it is down, and completes a boot in progress.
func (v *Drive) Up() error {
	d := v.d
	if d.partialBoot != nil {
		d.Disk, d.partialBoot = d.partialBoot.before, nil
	}
	if d.Replica != nil {
		return nil
	}
	return takeBoot(d, nil)
}

// Rest brings the replica under test to an idle state. It commits all ops in the log, and runs the
// replica's background work, such as applying ops and purging, until none is left. The replica must
// be running.
func (v *Drive) Rest() error {
	d := v.d
	d.image = nil
	if err := d.runConsensus(); err != nil {
		return err
	}
	if n := len(d.log); n > 0 && !d.leads {
		if err := d.commit(n); err != nil {
			return err
		}
	}
	if d.intent > 0 {
		if err := d.step(replica.Input{Intents: []replica.Intent{{Generation: d.intent}}}); err != nil {
			return err
		}
	}
	// Tick long enough to retry failed disk calls, but not long enough for an election.
	for range patience {
		if err := d.step(replica.Input{Tick: true}); err != nil {
			return err
		}
		if err := d.acknowledgeAll(); err != nil {
			return err
		}
		if err := d.finishWork(); err != nil {
			return err
		}
	}
	return nil
}

// finishWork lets the replica choose and do its disk work until none is left.
func (d *driver) finishWork() error {
	const jobs = 32 // more than a replica has pending
	most := jobs * d.stepLimit()
	for range most {
		if out, err := d.Step(replica.Input{Work: true}); err != nil || !out.Work {
			return err
		}
	}
	return fmt.Errorf("replay: the replica is still busy after %d work steps", most)
}

const patience = 15

// Follow makes a single replica perform the actions of TLA+ behaviour b, and returns the first
// difference between the replica's state and the specification's. It also returns the actions as a
// test script, one per line. The script can be run later without b, and with any defects switched on.
func Follow(b *behaviours.Behaviour, defects defect.Set) (words []string, diff *Difference, err error) {
	diff, err = follow(b, defects, func(d *driver, a *behaviours.Act) {
		if a.Action == behaviours.Init {
			return
		}
		line := Words(a)
		if a.Action == observe.PowerLoss {
			line += " keep=" + (&Drive{d: d}).Left()
		}
		words = append(words, line)
	})
	if err != nil {
		return nil, nil, err
	}
	for _, a := range b.Acts[len(words)+1:] { // the actions after a difference
		line := Words(&a)
		if a.Action == observe.PowerLoss {
			line += " keep=none"
		}
		words = append(words, line)
	}
	return words, diff, nil
}
