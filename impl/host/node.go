package host

import (
	"fmt"

	"purgelab/impl/internal/panicsite"
	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// Node is the slot on one machine in which a partition's replica runs. It outlives restarts of the
// replica.
type Node[R Replica] struct {
	*Machine
	Supervisor
	Replica R    // nil while the node is down
	Boots   int  // attempts to open the replica
	Busy    bool // the replica is up and has asked for Input.Work
	// Copying and Shift are set by Inspect. Copying means that the replica is still fetching
	// its base. Adding Shift to a raft index gives an op number, which continues across
	// incarnations.
	Copying bool
	Shift   op.Number

	group     *Group[R]
	formatted op.Incarnation
	reported  *meta.Standing // the last report of this boot
}

// Up reports whether the replica is running.
func (n *Node[R]) Up() bool {
	var none R
	return n.Replica != none
}

// Config completes the given settings into the configuration of this node's replica. It fills in the
// replica's identity and incarnation, the simulated machine's file system, data directory and boot
// ID, and defaults for the member list and the timeouts.
func (n *Node[R]) Config(settings replica.Config) replica.Config {
	if settings.Members == nil {
		settings.Members = Members(len(n.group.Nodes) - 1)
	}
	return n.Machine.Config(n.group.Partition, n.Incarnation, settings)
}

// Prepare makes sure that the data directory of incarnation i exists, bypassing injected faults.
// Only the first call for an incarnation also writes a new replica's initial files. After a disk
// replacement, the replica therefore finds an empty directory and detects the loss.
func (n *Node[R]) Prepare(i op.Incarnation) error {
	label, p := n.group.cluster.label, n.group.Partition
	if i <= n.formatted {
		return MakeDir(n.Disk.FS(), label, Dir(p, i))
	}
	if err := n.Format(label, p, i); err != nil {
		return err
	}
	n.formatted = i
	return nil
}

// Superseded reports whether this node has been prepared for a later incarnation than i. After a
// restart, the machine's copy of the metadata may be too old to show that incarnation.
func (n *Node[R]) Superseded(i op.Incarnation) bool { return i < n.formatted }

// Boot drops the running replica, if any, and opens one of the given incarnation. It returns
// a panic of the replica as a *PanicError.
func (n *Node[R]) Boot(i op.Incarnation) error {
	n.Stop()
	if err := n.Prepare(i); err != nil {
		return err
	}
	n.Boots++
	n.Supervisor, n.reported = Supervisor{Incarnation: i}, nil
	r, err := n.group.cluster.Open(n.group.driver.Config(n.ID))
	if err != nil {
		return err
	}
	n.Replica, n.Busy, n.Off = r, true, false
	return nil
}

// Open opens a replica that belongs to no node, such as one on a copy of a disk. It returns a
// panic of the replica as a *PanicError.
func (c *Cluster[R]) Open(config replica.Config) (r R, err error) {
	defer Recover(&err)
	return c.open(config)
}

// Stop drops the replica without closing it, and leaves the disk as it is.
func (n *Node[R]) Stop() {
	var none R
	n.Replica, n.Busy = none, false
}

// Step gives one input to the running replica. It returns a panic as a *PanicError. After an
// error the driver must stop the replica or crash its machine.
func (n *Node[R]) Step(in replica.Input) (out replica.Output, err error) {
	defer Recover(&err)
	out, err = n.Replica.Step(in)
	n.Busy = out.Work
	return out, err
}

// input delivers an input, such as a message or a tick, to the node's replica. It does so through
// the test harness's callback Driver.Step, which also routes the output. If the replica is down, the
// input is dropped.
func (n *Node[R]) input(in replica.Input) error {
	if !n.Up() {
		return nil
	}
	return n.group.driver.Step(n.ID, in)
}

// Inspect refreshes what n caches about its replica's inherited log: a new incarnation starts by
// copying the log of the previous one. n.Copying is true during the copy. After it, n.Shift is the
// difference between op numbers and Raft indexes that the inherited ops cause.
//
// Inspect returns true if the copy is complete and the replica has not been stopped (see HasBase).
// Call it after a boot, and after each step while n.Copying is set.
func (n *Node[R]) Inspect() (hasBase bool) {
	v := n.Replica.View()
	n.Copying = v.Copying
	if !HasBase(&v) {
		return false
	}
	n.Shift = max(v.Base, 1) - 1
	return true
}

// FollowSeal tells the running replica to stop for good (seal) if the metadata plane has ended its
// incarnation of the partition.
func (n *Node[R]) FollowSeal(p *meta.Partition) error {
	if n.Up() && n.Seal(p) {
		return n.input(replica.Input{Seal: true})
	}
	return nil
}

// FollowIntents gives the running replica the committed purge requests (intents) that it has not
// been given yet.
func (n *Node[R]) FollowIntents(p *meta.Partition) error {
	if !n.Up() {
		return nil
	}
	if intents := n.NewIntents(p); intents != nil {
		return n.input(replica.Input{Intents: intents})
	}
	return nil
}

// Report passes the running replica's recovery status to the metadata replica on the same machine,
// if the status has changed since the last report.
func (n *Node[R]) Report(to *meta.Machine) { n.ReportAs(to, n.group.Partition) }

// ReportAs tells a metadata replica whether this node's replica may have lost acknowledged writes,
// and which log it holds. It sends only changes. Unlike Report, it takes the ID under which the
// metadata plane knows the partition.
func (n *Node[R]) ReportAs(to *meta.Machine, id op.Partition) {
	r, ok := any(n.Replica).(interface{ Standing() replica.Standing })
	if !ok || !n.Up() {
		return
	}
	if now := Standing(r.Standing()); n.reported == nil || *n.reported != now {
		n.reported = new(now)
		to.Stands(meta.Local{Partition: id, Incarnation: n.Incarnation, Standing: now})
	}
}

// ResetReport makes the next Report send the replica's status even if it has not changed. Call it
// when the machine's metadata replica restarts.
func (n *Node[R]) ResetReport() { n.reported = nil }

// PanicError is a panic of a replica, which means that one of its own invariants is broken.
type PanicError struct {
	Value any
	Where string // the innermost frames, innermost first
}

func (e *PanicError) Error() string { return fmt.Sprintf("panic: %v at %s", e.Value, e.Where) }

// Recover, when deferred, turns a panic into a *PanicError, so that a run can report it
// together with its seed.
func Recover(err *error) {
	if v := recover(); v != nil {
		*err = &PanicError{v, panicsite.Describe()}
	}
}

// RecoverReplica is like Recover, but passes on a panic that no replica has raised.
func RecoverReplica(err *error) {
	if v := recover(); v != nil {
		if !panicsite.InReplica() {
			panic(v)
		}
		*err = &PanicError{v, panicsite.Describe()}
	}
}
