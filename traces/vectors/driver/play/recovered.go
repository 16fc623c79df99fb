package play

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver/inject"
)

// recovered keeps a case from recovering twice from equal disks. A closed log has no memory, so the rest of a run
// depends only on its disk and on a recoveryKey's other fields.
type recovered struct {
	seen map[recoveryKey]bool
	// frozen holds the disk at each call that a crash has reached.
	frozen map[site]*frozenDisk
	// ended holds what the rest of a run has found after each recovery in a step after that of its fault.
	ended map[ending][]Finding
}

func newRecovered() recovered {
	return recovered{map[recoveryKey]bool{}, map[site]*frozenDisk{}, map[ending][]Finding{}}
}

// freeDisks drops the copies of disks, which all cases together could not keep between two rounds.
func (m recovered) freeDisks() { clear(m.frozen) }

// freeUnsharedDisks drops the copies that each hold all that their own run has written, such as a rewritten segment.
func (m recovered) freeUnsharedDisks() {
	maps.DeleteFunc(m.frozen, func(_ site, d *frozenDisk) bool { return !d.surveyed })
}

// A site is a call of a step.
type site struct {
	step, call          int
	target              inject.CallID
	direct, power, long bool
}

// A frozenDisk is the disk at the instant of a crash.
type frozenDisk struct {
	disk         *powerfs.Snapshot
	acknowledged bool
	// surveyed is set for the disks of a survey, which share most of their memory.
	surveyed bool
	// afterCrash and afterPowerLoss are computed when they are first needed.
	afterCrash, afterPowerLoss []crashState
}

// A crashState describes one of the disks that a crash can leave.
type crashState struct {
	id           inject.LossID
	candidate    int // see powerfs.Aftermath
	digest       uint64
	acknowledged bool
	// tornAtPage is set if a write is torn, and that needs no assumption.
	tornAtPage bool
	// tornEarlier is set if the last of the torn writes is not the latest change.
	tornEarlier bool
}

type recoveryKey struct {
	disk           uint64
	step           int
	direct, long   bool
	acknowledged   bool
	detour         Detour
	laterPowerLoss bool
	fault          *Fault // nil unless it decides which faults the recovery gets
	second         bool   // the recovery follows a second fault, and so gets no further one
}

func (c *caseRunner) recoveryKey(p Plan, disk uint64, acknowledged bool) recoveryKey {
	crashes := slices.ContainsFunc(c.Steps[p.Step+1:], func(s vectors.Step) bool { return s.Action == vectors.Crash })
	key := recoveryKey{
		disk: disk, step: p.Step, direct: p.direct, long: p.Long != "", acknowledged: acknowledged,
		detour: p.Detour, laterPowerLoss: crashes && !p.Fault.powered,
	}
	if c.Steps[p.Step].FaultsPerRun() > 1 {
		key.fault = p.Fault
	}
	return key
}

// siteOf returns the place of a plan's crash. The disks of a recovery depend on the kind of crash before it.
func (c *caseRunner) siteOf(p Plan) site {
	at := site{p.Step, p.Call, p.targets[0], p.direct, p.Fault.Power && c.Steps[p.Step].Action == vectors.Recover, p.Long != ""}
	if at.target != (inject.CallID{}) {
		at.call = 0
	}
	return at
}

// survey takes the disks at all calls of a plan's step from one run. Those of different runs are never equal if the log
// writes timestamps or random numbers. The disks of a log with concurrent calls depend on the call that is held.
func (c *caseRunner) survey(ctx context.Context, p Plan) error {
	p = p.MovedAfterReply()
	p.surveys = true
	if c.injector.Concurrent() || p.Fault == ioError || c.frozen[c.siteOf(p)] != nil {
		return nil
	}
	_, err := c.run(ctx, p, nil)
	return err
}

// noteSurvey takes note of the disk before each call of the run's step.
func (r *run) noteSurvey(before []*powerfs.Snapshot) {
	p := r.plan
	for call, disk := range before {
		p.Call = call
		r.frozen[r.siteOf(p)] = &frozenDisk{disk: disk, surveyed: true}
	}
}

// statesAfter returns the disks that a plan's crash can leave, by LossChoice.Index. It returns nil until some run has
// crashed at that call.
func (c *caseRunner) statesAfter(p Plan) []crashState {
	frozen := c.frozen[c.siteOf(p)]
	if frozen == nil || p.Fault == ioError {
		return nil
	}
	if !p.Fault.Power {
		if frozen.afterCrash == nil {
			frozen.afterCrash = []crashState{{digest: frozen.disk.Digest(), acknowledged: frozen.acknowledged}}
		}
		return frozen.afterCrash
	}
	if frozen.afterPowerLoss == nil {
		all, latest := frozen.disk.PowerLosses(c.variant.posix, c.messages), 0
		for _, after := range all {
			latest = max(latest, latestLost(after.Loss))
		}
		for i, id := range inject.LossIDs(all) {
			after := all[i]
			frozen.afterPowerLoss = append(frozen.afterPowerLoss, crashState{
				id: id, candidate: after.Candidate, digest: after.Disk.Digest(), acknowledged: frozen.acknowledged,
				tornAtPage: tornAtPage(after.Loss), tornEarlier: i > 0 && tornBefore(after.Loss, latest),
			})
		}
	}
	return frozen.afterPowerLoss
}

// latestLost returns the number of the latest change that a power loss has not kept whole, or 0.
func latestLost(loss *powerfs.Loss) int {
	if len(loss.Lost) == 0 {
		return 0
	}
	return loss.Lost[len(loss.Lost)-1].Number
}

// tornBefore reports whether the last write that a power loss has torn precedes the change with the given number.
func tornBefore(loss *powerfs.Loss, change int) bool {
	torn := lastTorn(loss)
	return 0 < torn && torn < change
}

// lastTorn returns the number of the last write that a power loss has torn, or 0.
func lastTorn(loss *powerfs.Loss) int {
	for _, lost := range slices.Backward(loss.Lost) {
		if lost.Fate == powerfs.Torn {
			return lost.Number
		}
	}
	return 0
}

// tornAtPage also accepts a loss of some whole writes, because FUSE can split a write at the end of a page.
func tornAtPage(loss *powerfs.Loss) bool {
	return loss.Assumption == "" && (lastTorn(loss) > 0 || len(loss.Kept) > 0 && len(loss.Lost) > 0)
}

// repeatsRecovery reports whether other runs cover the recovery from the disk that the run's fault has left.
func (r *run) repeatsRecovery() bool {
	if r.lastCrash.Disk == nil || r.seen == nil || r.step != r.plan.Step || len(r.calls) == 0 || r.plan.Reboots {
		return false
	}
	if r.plan.Long != "" && r.plan.Fault.Power && r.plan.Second == nil && !tornAtPage(r.lastCrash.Loss) {
		r.repeats = true
		return true
	}
	key := r.recoveryKey(r.plan, r.lastCrash.Disk.Digest(), r.acknowledged)
	r.repeats = r.seen[key]
	key.second = r.plan.Second != nil
	r.repeats = r.repeats || r.seen[key]
	r.seen[key] = true
	return r.repeats
}

// An ending is all that decides the rest of a run from a recovery that follows the step of its fault.
type ending struct {
	disk, state uint64
	step        int
	long        string
	powered     bool
}

// repeatsEnding reports whether another run has recovered from the same disk in this later step, and has found nothing
// from there on that this run would have to report.
func (r *run) repeatsEnding() bool {
	// The state of a running peer is not on any disk.
	if r.lastCrash.Disk == nil || r.ended == nil || !r.plan.Armed || r.step <= r.plan.Step || r.plan.Reboots || r.peerCreated {
		return false
	}
	state := xxhash.New()
	fmt.Fprint(state, r.journal, r.peerPending, r.checkpointed, r.floor, r.unacknowledged, r.inexact)
	key := ending{r.lastCrash.Disk.Digest(), state.Sum64(), r.step, r.plan.Long, r.plan.Fault.powered}
	found, seen := r.ended[key]
	if seen && !slices.ContainsFunc(found, func(f Finding) bool { return r.matters(f, r.explained) }) {
		r.skipped = found
		return true
	}
	r.endings = append(r.endings, key)
	return false
}

// rememberEndings records what the run has found after each of its later recoveries.
func (r *run) rememberEndings() {
	for _, key := range r.endings {
		r.ended[key] = slices.DeleteFunc(slices.Concat(r.findings, r.skipped), func(f Finding) bool { return f.Step < key.step })
	}
}
