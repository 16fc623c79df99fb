package replay

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
)

// A partialBoot is a replica restart that the test has stopped halfway. After a crash during a purge,
// the restart deletes the remaining files. That is several steps in the specification, but
// one call in the replica. To see the disk after each step, the test reruns the restart on a copy of
// the disk and interrupts it at that step.
type partialBoot struct {
	before *crashfs.Disk // the disk before the boot
	stop   host.Trigger  // the disk call at which the boot is interrupted
}

const (
	unlinkSegment  = "purge.segment.unlink"
	syncSegments   = "purge.segment.dirsync"
	unlinkBookmark = "purge.bookmark.unlink"
	syncBookmarks  = "purge.bookmark.dirsync"
)

// before and after return the trigger of a crash around a disk call whose label has the given prefix.
func before(label string) host.Trigger { return host.Trigger{Label: label, Nth: 1} }
func after(label string, nth int) host.Trigger {
	return host.Trigger{Label: label, Nth: nth, After: true}
}

// image boots the replica on a copy of the disk, and crashes it at o.stop. It returns the resulting
// disk, and whether the boot got that far.
func (o *partialBoot) image(d *driver) (disk *crashfs.Disk, there bool) {
	disk = o.before.Clone()
	stop := o.stop
	stop.Arm(disk)
	_, _ = replica.Open(d.config(disk)) // the armed crash interrupts Open, so an error is expected
	disk.Arm(nil)
	there = disk.Crashed()
	disk.ProcessCrash()
	return disk, there
}

func takeBootReset(d *driver, a *localAct) error {
	if d.incoming.installed != nil {
		return takeBoot(d, a)
	}
	disk, err := d.readFlat(d.Disk)
	if err != nil {
		return err
	}
	if !disk.cleaning() {
		return d.boot()
	}
	d.beginBoot(before("purge.bookmark."))
	return nil
}

// beginBoot starts a boot that stops at the given disk call.
func (d *driver) beginBoot(stop host.Trigger) {
	d.Boots++
	d.partialBoot = &partialBoot{d.Disk.Clone(), stop}
	d.Disk, _ = d.partialBoot.image(d)
}

// advanceBoot takes a replica restart that the test has stopped halfway, and runs it up to a later
// file system call.
func (d *driver) advanceBoot(stop host.Trigger, action observe.Action) error {
	next := partialBoot{d.partialBoot.before, stop}
	disk, there := next.image(d)
	if !there {
		return &notTaken{action}
	}
	*d.partialBoot, d.Disk = next, disk
	return nil
}

func takeJournal(d *driver, a *localAct) error {
	n := a.N
	r, err := a.O.request(n)
	if err != nil {
		return err
	}
	if n > len(d.log) { // otherwise CommitElsewhere has already added op n
		d.propose(r)
	}
	if err := d.runConsensus(); err != nil {
		return err
	}
	return d.deliver(n, int(d.Replica.View().Committed)-1)
}

func takeFiltered(d *driver, a *localAct) error {
	if err := d.commit(a.N); err != nil {
		return err
	}
	return d.once(replica.ApplyOne, observe.Filtered)
}

func takeMaterializeReset(d *driver, a *localAct) error {
	if err := d.commit(a.N); err != nil {
		return err
	}
	return d.once(replica.ApplyOne, observe.Materialize)
}

func takeResetFrontier(d *driver, a *localAct) error {
	g := a.G
	d.intent = max(d.intent, g)
	if err := d.step(replica.Input{Intents: []replica.Intent{{Generation: g}}}); err != nil {
		return err
	}
	return d.until(replica.PurgeOn, observe.ResetFrontier)
}

func takePurgeStep(d *driver, a *localAct) error { return d.until(replica.PurgeOn, a.Action) }

func takeUnlinkBookmarks(d *driver, a *localAct) error {
	if d.partialBoot != nil {
		return d.advanceBoot(after(unlinkBookmark, 1), a.Action)
	}
	_, err := d.work(replica.PurgeOn, "")
	return err
}

func takeSyncBookmarks(d *driver, a *localAct) error {
	if d.partialBoot != nil {
		return d.advanceBoot(after(syncBookmarks, 2), a.Action)
	}
	return takePurgeStep(d, a)
}

func takePurgeCompleteReset(d *driver, a *localAct) error {
	if d.partialBoot == nil {
		return takePurgeStep(d, a)
	}
	return d.finishBoot()
}

// finishBoot runs a boot that was stopped halfway to its end.
func (d *driver) finishBoot() error {
	d.Disk, d.partialBoot = d.partialBoot.before, nil
	d.Boots--
	return d.boot()
}

func takeProcessCrashReset(d *driver, _ *localAct) error {
	d.partialBoot = nil
	d.processCrash()
	return nil
}

// takePowerLossReset replays a power loss in the reset-record design. It chooses the unsynced
// changes that survive so that the disk matches the specification's next state.
func takePowerLossReset(d *driver, a *localAct) error {
	was, is := a.before.(*resetState).Disk, a.after.(*resetState).Disk
	left := is.Segs.Entries
	back := map[string]bool{} // removed files that reappear
	if !isPrefix(left, was.Segs.Entries) {
		back["seg-"] = true
	}
	writes := map[string]int{}   // by bookmark file: the number of unsynced writes to keep
	for k, f := range is.Files { //purgelab:unordered each goes under its own key
		old := was.Files[k]
		name := strings.TrimPrefix(k, "k")
		if len(f.Entries) > 0 {
			writes[name] = len(f.Entries) - old.Synced
		}
		if !isPrefix(f.Entries, old.Entries) {
			back[name] = true
		}
	}
	return d.powerLossFlat(a, len(left), writes, back)
}

// powerLossFlat simulates the power loss of action a on a disk in the layout of package engine/flat.
// It keeps the first batches of the segments, and of each bookmark file in writes that many unsynced
// writes. A bookmark file that is not in writes does not survive its creation. The removed files in
// back reappear whole; "seg-" stands for all segments.
func (d *driver) powerLossFlat(a *localAct, batches int, writes map[string]int, back map[string]bool) error {
	now, err := d.readFlat(d.crashImage())
	if err != nil {
		return err
	}
	on, err := d.stagedSurvivors(a)
	if err != nil {
		return err
	}
	segments, bookmarks := segmentsIn(now.dataDir), bookmarksIn(now.dataDir)
	keep := survivors{}
	keep.leave(&directory{Segs: now.segs}, batches, 0)
	d.partialBoot = nil
	d.powerLoss(func(c crashfs.Change) bool {
		in, name, _ := cutLast(c.Path)
		switch {
		case !on(c):
			return false
		case in == bookmarks:
			return back[name] || c.Nth < writes[name]
		case c.Path == bookmarks && c.From != "":
			return !back[c.From]
		case c.Path == bookmarks:
			_, left := writes[c.To]
			return back[c.To] || left
		case c.Path == segments && c.From != "":
			return !back["seg-"]
		}
		return back["seg-"] && strings.HasPrefix(c.Path, segments) || keep.change(c)
	})
	return nil
}

func cutLast(path string) (dir, name string, ok bool) {
	i := strings.LastIndexByte(path, '/')
	if i < 0 {
		return "", path, false
	}
	return path[:i], path[i+1:], true
}

// isPrefix reports whether its first argument is a prefix of its second.
func isPrefix[E comparable](some, list []E) bool {
	return len(some) <= len(list) && slices.Equal(some, list[:len(some)])
}

// nextCall is used to inject a disk error into a purge of the reset-record design. Its keys are the
// specification's names for how far the purge has got. Each value names the file system call that the
// purge makes next, which is the call to fail.
var nextCall = map[string]string{
	"reset": unlinkSegment, "unlinked": syncSegments, "empty": "purge.reset", "clean": unlinkBookmark, "cleaned": "purge.gen",
}

// takeStepFails performs the TLA+ action StepFails: it injects a disk error into the next file system
// call of a running purge. a.Step says how far the purge has got, and so which call that is.
func takeStepFails(d *driver, a *localAct) error {
	label, ok := nextCall[a.Step]
	if !ok {
		return &invalidAction{fmt.Sprintf("step %q is not a step of a running purge", a.Step)}
	}
	dataDir, err := d.dataDirOn(d.Disk.FS())
	if err != nil {
		return err
	}
	if len(list(d.Disk.FS(), bookmarksIn(dataDir))) == 0 && a.Step == "clean" {
		label = syncBookmarks
	}
	return d.failing(faultfs.FailBefore, label, a.Action)
}

// nextDirSync names the directory fsync that a purge makes after deleting files. The keys are the
// specification's purge stages: "unlinked" for the segment files, and "clean" for the bookmark files.
var nextDirSync = map[string]string{"unlinked": syncSegments, "clean": syncBookmarks}

// takeSyncFails performs the TLA+ action SyncFails: it fails a directory fsync during a purge, so that the
// deletions stay visible but are not durable. The specification has one directory of consumer offsets, but
// the replica fsyncs two in turn. In that case the first fsync is the one that fails.
func takeSyncFails(d *driver, a *localAct) error {
	label, ok := nextDirSync[a.Step]
	if !d.variants.RetrySync || !ok {
		return &invalidAction{fmt.Sprintf("step %q: SyncFails requires the retry-sync variant and a step that ends with a directory fsync", a.Step)}
	}
	return d.failing(faultfs.NamesForget, label, a.Action)
}

// failing injects a fault into the file system call that label names, and runs the replica's current
// purge until it hits the fault. The argument how is the kind of fault.
func (d *driver) failing(how faultfs.Action, label string, action observe.Action) error {
	rule, err := faultfs.Parse(string(how) + " label=" + label)
	if err != nil {
		return err
	}
	hits := d.Faults.Hits()
	d.Faults.Add(rule)
	defer d.Faults.Clear()
	for range 4 { // earlier steps may have nothing to do
		if _, err := d.work(replica.PurgeOn, ""); err != nil || d.Faults.Hits() > hits {
			return err
		}
	}
	return &notTaken{action}
}
