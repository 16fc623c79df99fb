package sim

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"

	"purgelab/impl/meta"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// The faults of corruption.go ask the replica which bytes it can defend. This one does not: it damages any file of a
// machine whose files are at rest; see filedamage.go. No write can then be torn, so the replica must repair the
// damage, refuse to run, or not need what is lost.

// restTicks is how long a machine's logs must have been unchanged to count as at rest: one second.
const restTicks = int(Second / Tick)

// RotAfterShutdown stops a machine in order for down microseconds, and damages one of its files. It returns the
// location, or "" if the fault is not allowed now.
func (f *Faults) RotAfterShutdown(id int, r *rand.Rand, down int64) string {
	m := &f.machines[id]
	of, ok := f.drawOwner(m, r)
	if !ok || m.paused() {
		return ""
	}
	inOrder := f.power.stopInOrder(m)
	if !m.up {
		return "" // another fault has interrupted the shutdown
	}
	f.stop(m, false, down)
	if !inOrder {
		return ""
	}
	return f.rotAnyFile(m, of, r)
}

// RotWhenIdle waits until no log of a machine has changed for a second. It then crashes the machine for down
// microseconds, damages one of its files, and calls hit. The returned function cancels the fault.
func (f *Faults) RotWhenIdle(id int, r *rand.Rand, power bool, down int64, hit func()) (cancel func()) {
	m, cancelled := &f.machines[id], false
	var logs string
	var since int
	var poll func()
	poll = func() {
		if cancelled {
			return
		}
		if now := m.describeLogs(); now != logs {
			logs, since = now, m.ticks
		}
		if m.ticks-since < restTicks {
			f.After(5*Tick, poll)
		} else if of, ok := f.drawOwner(m, r); ok {
			f.stop(m, power, down)
			if f.rotAnyFile(m, of, r) != "" {
				hit()
			}
		}
	}
	poll()
	return func() { cancelled = true }
}

// describeLogs returns a text that changes with each write to one of the machine's logs, each crash and each disk fault.
func (m *machine) describeLogs() string {
	text := fmt.Sprint(m.epoch, m.lastFault.at)
	if p := m.meta.plane; p != nil {
		v := p.View()
		term, vote := p.Vote()
		text += fmt.Sprintln(m.meta.boots, v.Last, v.Committed, v.Pending, term, vote)
	}
	for h := range m.members {
		if x, ok := m.members[h].Replica.(interface{ Vote() (term, member uint64) }); ok {
			v := m.members[h].Replica.View()
			term, vote := x.Vote()
			text += fmt.Sprintln(v.Member, v.Home, v.Last, v.Committed, v.Syncing, term, vote)
		}
	}
	return text
}

// drawOwner chooses a running replica of a machine, which may be that of the metadata plane. It returns false if a
// fault may not corrupt that replica now.
func (f *Faults) drawOwner(m *machine, r *rand.Rand) (op.Partition, bool) {
	if !m.up {
		return 0, false
	}
	if f.o.Replicas > 1 && r.IntN(4) == 0 {
		return meta.OwnPartition, m.meta.plane != nil && f.mayLosePlane(m)
	}
	h := m.current[r.IntN(len(m.current))]
	return op.Partition(h), h != noShard && m.members[h].Replica != nil && f.mayCorrupt(m, h)
}

// rotAnyFile damages a file of the given replica, and returns what it did, or "".
func (f *Faults) rotAnyFile(m *machine, of op.Partition, r *rand.Rand) string {
	dir := metaDir
	if of != meta.OwnPartition {
		dir = f.runningShard(m, int(of)).dir()
	}
	files := drawFiles(m.Disk, dir, r)
	damage := fileDamages[r.IntN(len(fileDamages))]
	for _, i := range r.Perm(len(files)) { // few files have an older version
		if what := damage(m, files[i].nearEnd(r), r); what != "" {
			f.noteCorruption(m, of)
			m.rottenAt = f.now
			f.Effects.Rotten++
			return what
		}
	}
	return ""
}

// drawFiles returns the end of each file below dir, without any zeros there. Half of the time it returns only the newest log of
// each directory, because recovery treats those specially.
func drawFiles(disk *crashfs.Disk, dir string, r *rand.Rand) (files []site) {
	var newest []site
	disk.WalkContents(func(file string, _ uint64, isDir bool, data crashfs.Contents) {
		if isDir || !strings.HasPrefix(file, dir+"/") {
			return
		}
		x := site{file: file, at: int64(len(strings.TrimRight(string(data.Bytes()), "\x00")))}
		if x.at == 0 {
			return
		}
		files = append(files, x)
		if path.Ext(file) == ".log" {
			newest = append(slices.DeleteFunc(newest, func(y site) bool { return path.Dir(y.file) == path.Dir(file) }), x)
		}
	})
	if len(newest) > 0 && r.IntN(2) > 0 {
		return newest
	}
	return files
}

// nearEnd takes the end of a file, and returns one of its bytes. It prefers the last ones, which a torn write can reach.
func (x site) nearEnd(r *rand.Rand) site {
	x.at -= 1 + r.Int64N(min(x.at, 16<<r.IntN(10)))
	return x
}
