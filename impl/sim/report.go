package sim

import (
	"errors"
	"fmt"

	"purgelab/impl/consensus"
	"purgelab/impl/meta"
	"purgelab/impl/observe"
	"purgelab/impl/storage/corrupt"
	"purgelab/model/op"
)

// Reporter is an optional interface of Options.Watch. It receives the first refusal of a run as a violation of a
// property, so that the simulator's checks and the watcher's own are reported in the same way.
type Reporter interface {
	Report(at int64, property string, o *Obstacle)
}

// Refusal records that a replica stopped with an error although its machine did not crash, or that it failed one
// of the checks that need the simulator's view of its disk.
type Refusal struct {
	At        int64 // milliseconds
	Replica   int   // 0 if it is not known
	Partition op.Partition
	Err       error
	check     check // zero if the replica returned Err
	action    observe.Action
}

// check is a check that the simulator makes itself.
type check struct {
	property, name string
	trial          string // the failure that it applies to a copy of the disk, if any
}

var (
	livelock              = check{property: "NoStuckReplica", name: "livelock"}
	stagedSnapshotRemoved = check{property: "NoStuckReplica", name: "staged-snapshot-removed"}
	stagedLogDropped      = check{property: "NoStuckReplica", name: "staged-log-dropped"}
	corruptionNotFound    = check{property: "NoStuckReplica", name: "corruption-not-found"}
	foreignDiskAccepted   = check{property: "NoStuckReplica", name: "foreign-disk-accepted"}
	unreadableDuringPurge = check{property: "NoHiddenFresh", name: "unreadable-during-purge"}
	lossWithoutFault      = check{property: "AckDurable", name: "loss-without-fault"}
	sealNotDurable        = check{property: "AckDurable", name: "seal-not-durable", trial: "a power loss"}
	shortLogCounts        = check{property: "AckDurable", name: "short-log-counts"}
	beganWithoutMajority  = check{property: "AckDurable", name: "began-without-majority"}
	damagedMemberRuns     = check{property: "AckDurable", name: "damaged-member-runs"}
	intactLogDiscounted   = check{property: "NoStuckReplica", name: "intact-log-discounted"}
	logNotOnDisk          = check{property: "AckDurable", name: "log-not-on-disk"}
	logNotReported        = check{property: "NoStuckReplica", name: "log-not-reported"}
	loneReplicaFails      = check{property: "NoStuckReplica", name: "lone-replica-fails"}
	registrationRefused   = check{property: "NoStuckReplica", name: "registration-refused"}
	retriesWithoutPause   = check{property: "NoStuckReplica", name: "retries-without-pause"}
	appendToFullDisk      = check{property: "NoStuckReplica", name: "append-to-full-disk"}
	floorBelowCommit      = check{property: "CommittedPrefixSafe", name: "floor-below-commit"}
	discardBeforeCommit   = check{property: "NoHiddenFresh", name: "discard-before-commit"}
	servesDiscarded       = check{property: "NoHiddenFresh", name: "serves-discarded"}
	fileNotClosed         = check{property: "NoStuckReplica", name: "file-not-closed"}
	shutdownNotDurable    = check{property: "AckDurable", name: "shutdown-not-durable", trial: "a power loss"}
	repliesRepeated       = check{property: "SessionOnce", name: "replies-repeated"}
	planeRecoveryFails    = check{property: "AckDurable", name: "plane-recovery-fails", trial: "a power loss"}
)

// after returns the check as it is made on a copy of the disk.
func (c check) after(trial string) check {
	c.trial = trial
	return c
}

func (r Refusal) String() string {
	event, step := "stopped", ""
	if r.check.name != "" {
		event = "failed a check"
	}
	if r.action != "" {
		step = ", in " + string(r.action)
	}
	if r.Replica == 0 {
		return fmt.Sprintf("a replica %s at %d ms: %v", event, r.At, r.Err)
	}
	if r.Partition == meta.OwnPartition {
		return fmt.Sprintf("replica %d of the metadata plane %s at %d ms%s: %v", r.Replica, event, r.At, step, r.Err)
	}
	return fmt.Sprintf("replica %d of partition %d %s at %d ms%s: %v", r.Replica, r.Partition, event, r.At, step, r.Err)
}

// report ends the run with a refusal at the current time.
func (env *env) report(r Refusal) {
	r.At = env.now / Millisecond
	env.Refusals = append(env.Refusals, r)
	if reporter, ok := env.o.Watch.(Reporter); ok && len(env.Refusals) == 1 {
		r.sendTo(reporter)
	}
}

// reportAndContinue is like report, but lets a run that has a Reporter go on, so that its history shows the harm.
func (env *env) reportAndContinue(r Refusal) {
	reporter, ok := env.o.Watch.(Reporter)
	if !ok {
		env.report(r)
		return
	}
	r.At = env.now / Millisecond
	r.sendTo(reporter)
}

func (r *Refusal) sendTo(reporter Reporter) {
	o, property := r.obstacle(), "NoStuckReplica"
	if r.check.name != "" {
		property, o.Text, o.Trial, o.Unlocated = r.check.property, r.Err.Error(), r.check.trial, true
	}
	reporter.Report(r.At, property, o)
}

func (r *Refusal) obstacle() *Obstacle {
	o := &Obstacle{Check: r.check.name, Text: r.String(), Replica: r.Replica, Partition: r.Partition, Action: r.action, Err: r.Err}
	if r.Partition == meta.OwnPartition {
		o.Partition, o.Plane = 0, true
	}
	_, inHost := errors.AsType[*PanicError](r.Err)
	_, inStep := errors.AsType[*consensus.ErrPanic](r.Err)
	switch {
	case o.Check != "":
	case inHost || inStep:
		o.Check = "replica-panics"
	case errors.Is(r.Err, corrupt.ErrCorrupt):
		o.Check = "replica-finds-corruption"
	default:
		o.Check = "replica-stops"
	}
	return o
}
