package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/host"
	"purgelab/impl/internal/reserve"
	"purgelab/impl/replica"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// A disk with a capacity fills up as the replicas write, and another program may take a part of it. What the
// replicas are told of their free space, and the writes that fail, both follow from that capacity and from the
// server's rules for its reserve. Disks have a capacity with Options.FullDisks or ShrinkingDisks, and after LimitDisks.

const (
	blockBytes = 256
	// largeDiskBytes is the size of a disk with Options.FullDisks. Its reserve holds all that a run writes.
	largeDiskBytes = 1 << 40
	// crowdedPeriod is how long the other program of Options.FullDisks keeps a disk full, or leaves it alone.
	crowdedPeriod = 700 * Millisecond
	// A small disk holds at least filesPerDisk segment or journal files.
	filesPerDisk = 32
)

// crowd lets the other program take so much that the given number of bytes is free, counting the ballast.
func (m *machine) crowd(free int64) {
	m.volume.Others = max(0, m.volume.Total-m.Disk.Used(blockBytes)-free)
	m.volume.Apply()
}

// spaceOf returns the function that reports a machine's free space to its replicas, or nil if its disk has no capacity.
func (f *fleet) spaceOf(m *machine) func() replica.Space {
	if f.limited {
		return m.volume.Space
	}
	if f.o.FullDisks == 0 {
		return nil
	}
	if m.volume == nil {
		m.volume = &host.Volume{Machine: m.Machine, BlockBytes: blockBytes, Total: largeDiskBytes}
	}
	period, draw := int64(-1), 0
	return func() replica.Space {
		if now := f.now / crowdedPeriod; now != period {
			period, draw = now, Split(f.o.Seed, fmt.Sprintf("space-%d-%d", m.ID, now)).IntN(100)
		}
		m.volume.Others = 0
		if draw < f.o.FullDisks {
			m.crowd(reserve.DefaultBytes(largeDiskBytes) - blockBytes)
		}
		return m.volume.Space()
	}
}

// FreeSpaceAsServer gives the replicas the server's settings for freeing space, with files that suit a disk of the given size.
// The journals get the server's limits if longJournals is set.
func (o *Options) FreeSpaceAsServer(diskBytes int64, longJournals bool) {
	fileBytes := min(o.SegmentBytes, int(diskBytes/filesPerDisk))
	o.PromptRemoval, o.SegmentBytes, o.JournalBytes = true, fileBytes, min(o.JournalBytes, fileBytes)
	o.WriteBuffer = min(o.WriteBuffer, fileBytes/8)
	if longJournals {
		o.Compact = host.ServerCompaction
	}
}

// addVolume gives the disk of a machine that is down a large capacity.
func (m *machine) addVolume() {
	m.volume = &host.Volume{Machine: m.Machine, BlockBytes: blockBytes, Total: largeDiskBytes}
	m.Volume = m.volume
}

// LimitDisks restarts every machine with the settings of FreeSpaceAsServer, and calls ShrinkDisks. It needs a quiescent cluster.
func (f *Faults) LimitDisks(bytes []int64, longJournals bool) {
	for _, id := range host.Members(f.o.Replicas) {
		m := &f.machines[id]
		f.stop(m, false, Millisecond)
		m.addVolume()
	}
	f.limited = true
	f.o.FreeSpaceAsServer(slices.Min(bytes), longJournals)
	f.ShrinkDisks(bytes)
}

// ShrinkDisks leaves the disk of each machine room for bytes[id-1] more bytes, and at least for its reserve: a disk that fills
// gradually has its ballast. Like the methods below, it needs Options.ShrinkingDisks or LimitDisks.
func (f *Faults) ShrinkDisks(bytes []int64) {
	for _, id := range host.Members(f.o.Replicas) {
		m := &f.machines[id]
		used := m.Disk.Used(blockBytes)
		room := bytes[id-1]
		for room-room%blockBytes < reserve.DefaultBytes(used+room) { // only whole blocks are free
			room += blockBytes
		}
		*m.volume = host.Volume{Machine: m.Machine, BlockBytes: blockBytes, Total: used + room}
		m.volume.Space() // allocates the ballast
	}
	f.limitedAt = f.now
}

// EnlargeDisks gives every disk room for all that a run writes.
func (f *Faults) EnlargeDisks() {
	for _, id := range host.Members(f.o.Replicas) {
		f.machines[id].enlargeDisk()
	}
}

func (m *machine) enlargeDisk() {
	if v := m.volume; v != nil {
		v.Total, v.Others = largeDiskBytes, 0
		v.Apply()
	}
}

// enlargeForSecondLog is called before machine m opens a replica. One that rejoins its group or starts a new incarnation
// needs room beside its old log, which no removal makes. The operator then enlarges the disks.
func (f *Faults) enlargeForSecondLog(m *machine, s *slot, i op.Incarnation) {
	if !f.limited {
		return
	}
	rejoins := s.damaged != nil || f.o.mayLoseWrites() && m.powerLostAt > f.limitedAt
	if rejoins || i != s.Incarnation || !f.Sound() {
		f.EnlargeDisks()
	}
}

// restartForRoom restarts a machine, as the server would restart its replica, if err says that others have used the room
// for entries which the replica had taken. It reports whether it did.
func (c *Cluster) restartForRoom(m *machine, err error) bool {
	if _, ok := errors.AsType[*replica.NoRoomError](err); !ok || !c.limited {
		return false
	}
	c.Faults.stop(m, false, diskRestart)
	return true
}

// keepRoom is called before a machine loses power, and the function that it returns afterwards. That enlarges the disk by the
// files whose removal was undone. A real file system does not reuse their blocks until the removal is durable.
func (f *fleet) keepRoom(m *machine) func() {
	if !f.limited {
		return func() {}
	}
	before := m.Disk.Used(blockBytes)
	return func() {
		m.volume.Total += max(0, m.Disk.Used(blockBytes)-before)
		m.volume.Apply()
	}
}

// TakeFreeSpace lets another program take all that is free on a machine's disk, unless the disks have been enlarged. It
// leaves the room of a ballast that an injected error has emptied, because that error was no lack of space.
func (f *Faults) TakeFreeSpace(id int) {
	m := &f.machines[id]
	switch {
	case m.volume.Total >= largeDiskBytes:
	case m.feignedNoSpace:
		m.crowd(reserve.BallastBytes(reserve.DefaultBytes(m.volume.Total)))
	default:
		m.crowd(m.volume.Ballast())
	}
}

// ReturnSpace lets the other program free all that it has taken.
func (f *Faults) ReturnSpace() {
	for id := 1; id <= f.o.Replicas; id++ {
		v := f.machines[id].volume
		v.Others = 0
		v.Apply()
	}
}

// Room returns the bytes that partition p could hold on every disk before that disk counts as full. If that is less
// than the given number, the other program first gives back the difference.
func (f *Faults) Room(p int, least int64) int64 {
	room := int64(largeDiskBytes)
	for id := 1; id <= f.o.Replicas; id++ {
		m := &f.machines[id]
		v := m.volume
		here := v.Total - v.Others - reserve.DefaultBytes(v.Total) - m.Disk.Used(blockBytes) + m.bytesUnder(f.shards.list[p].dir())
		returned := min(max(0, least-here), v.Others)
		v.Others -= returned
		v.Apply()
		room = min(room, here+returned)
	}
	return room
}

// bytesUnder returns the space that the files in a directory of the machine take.
func (m *machine) bytesUnder(dir string) (bytes int64) {
	m.Disk.WalkContents(func(path string, _ uint64, _ bool, data crashfs.Contents) {
		if strings.HasPrefix(path, dir+"/") {
			bytes += data.Used(blockBytes)
		}
	})
	return bytes
}

// FullDisk returns the first machine whose disk counts as full, or nil.
func (f *Faults) FullDisk(p int) *Obstacle {
	for id := 1; id <= f.o.Replicas; id++ {
		m := &f.machines[id]
		if s := m.volume.Space(); s.Spare < 0 {
			return obstacle("disk-still-full", id, p, "the disk of machine %d is still full: partition %d takes %d bytes there, and %d are free",
				id, p, m.bytesUnder(f.shards.list[p].dir()), s.Spare+s.Reserve)
		}
	}
	return nil
}

// copyDisk returns a copy of the machine's disk for a trial. The copy has no ballast to release, and therefore no capacity.
func (m *machine) copyDisk() *crashfs.Disk {
	d := m.Disk.Clone()
	d.SetCapacity(crashfs.Capacity{})
	return d
}
