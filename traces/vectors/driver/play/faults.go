package play

import (
	"slices"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/inject"
)

// A Fault is one kind of failure that the driver injects into a step.
type Fault struct {
	name    string // in JSON, and in the lists of known failures of earlier releases
	text    string
	needs   []adapter.Feature
	AtCall  adapter.FaultKind // empty if the fault does not fall at a call
	Power   bool              // the crash that it causes is a power loss
	powered bool              // the crashes of later steps lose no power
}

var (
	ProcessCrash = &Fault{
		name: "crash", text: "a crash", needs: []adapter.Feature{adapter.CrashPoints},
		AtCall: adapter.CrashAtCall, powered: true,
	}
	PowerLoss = &Fault{
		name: "power-loss", text: "a power loss", needs: []adapter.Feature{adapter.CrashPoints, adapter.PowerLoss},
		AtCall: adapter.CrashAtCall, Power: true,
	}
	CrashThenPowerLoss = &Fault{
		name: "crash-then-power-loss", text: "a crash",
		needs: []adapter.Feature{adapter.CrashPoints, adapter.PowerLoss}, AtCall: adapter.CrashAtCall,
	}
	ioError = &Fault{
		name: "io-error", text: "an I/O error", needs: []adapter.Feature{adapter.IOErrors}, AtCall: adapter.ErrorAtCall,
	}
	journalLoss = &Fault{
		name: "journal-loss", text: "the loss of every journal", needs: []adapter.Feature{adapter.JournalLoss}, Power: true,
	}

	faults = []*Fault{ProcessCrash, PowerLoss, CrashThenPowerLoss, ioError, journalLoss}
)

// missing returns a feature that the fault needs and that the adapter lacks, or "".
func (f *Fault) missing(declared client.Declaration) adapter.Feature {
	if i := slices.IndexFunc(f.needs, func(need adapter.Feature) bool { return !declared.Has(need) }); i >= 0 {
		return f.needs[i]
	}
	return ""
}

// A Plan describes one run of a case. Each run has its faults in a single step, so that no failure in one
// step hides the faults of another.
type Plan struct {
	Fault *Fault // decides which crashes lose power, even if it is not armed
	Step  int    // the step of the fault; earlier steps have only process crashes
	Armed bool
	Call  int // or AfterReply; in a target, also EveryCall
	// Second, if set, is a fault in the recovery that follows the first.
	Second *adapter.Fault
	// KillsRecovery makes a second crash a kill, even if the first is a power loss.
	KillsRecovery bool
	// targets identify the calls of both faults in a log with concurrent calls, whose numbers vary.
	targets [2]inject.CallID
	// direct replaces the crashes and snapshots before the step with the ops that they commit.
	direct bool
	// Omits lists further steps to replace in that way. An op among them is left out.
	Omits []int
	// Loss selects one of the disks that the power loss at the call can leave. Only the driver's disk has several.
	Loss inject.LossChoice
	// search is set while the plan goes through those disks.
	search *lossSearch
	// Fixed replaces the results of some crashes of the replica, which it counts from 0.
	Fixed map[int]powerfs.Aftermath
	// Long is the message that is padded to more than a page, or "".
	Long   string
	Detour Detour
	// surveys ends the run at its fault. See survey.
	surveys bool
	// listsLosses makes a run without a fault list what a power loss could drop at each call. See requestLosses.
	listsLosses bool
	// Reboots drops the data of a failed fsync from the page cache when the replica restarts.
	Reboots bool
	// withholds selects the journal that a recovery gets, by its index in Injector.Withholdings.
	withholds int
	Repair    inject.Repair

	// These belong to a fullCase: the length of its messages, the bytes that stay free when its disk fills, and whether
	// its removal frees space on a disk with room.
	messageBytes int
	free         int64
	mustFree     bool
	// removesFirst is set if it removes half of its messages before the disk fills.
	removesFirst bool
}

// A Detour is another way to go on after a fault. The usual way repeats the request, which can repair the damage.
type Detour int

const (
	NoDetour Detour = iota
	// restartAtOnce restarts the replica even if it lives on, and catches up with ops instead of a snapshot.
	restartAtOnce
	// skipRetry sends the append that follows a failed removal, and then restarts the replica.
	skipRetry
	// LosePowerAtOnce cuts the power after a request that has succeeded despite an I/O error.
	LosePowerAtOnce
)

// Padding returns what the log gets in place of the plan's messages.
func (p Plan) Padding() inject.Padding {
	return inject.Padding{Message: p.Long, Length: p.messageBytes}
}

// MovedTo returns the plan with its last fault at another of the calls.
func (p Plan) MovedTo(call int, order inject.CallOrder) Plan {
	target := &p.targets[0]
	if p.Second != nil {
		p.Second = &adapter.Fault{Kind: p.Second.Kind, Call: call}
		target = &p.targets[1]
	} else {
		p.Call = call
	}
	if *target != (inject.CallID{}) {
		*target = order.Calls[call]
	}
	return p
}

// MovedAfterReply returns the plan with its only fault right after the reply.
func (p Plan) MovedAfterReply() Plan {
	p.Call, p.targets[0] = inject.AfterReply, inject.CallID{}
	return p
}
