package flat

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// A bookmark file is overwritten in place. It is smaller than a sector, so a power loss keeps all
// of a write or none. A failed write can still be partial, so the file holds two identical
// copies, and the first intact one counts. If that is the older one, journal replay restores the
// change. One copy is intact at all times, and a checkpoint makes both equal.
//
// Within each copy, the bookmark has up to three values (versions), oldest first: its value at the
// durable checkpoint, at the checkpoint in progress, and now. Little endian:
//
//	+0    magic     u32   "PLK2"
//	+4    identity  20
//	+24   count     u32   of versions
//	+28   crc32c    u32   of the rest
//	+32   3 × { op u64, flags u32 (1: set, 0: removed), incarnation u32,
//	            generation u32, zero u32, offset i64 }
//
// Incarnation and generation are zero unless Options.Tagged is set. A file without an intact copy holds
// no bookmark if its second copy is short or all zeros, because it was never fully written and fsynced.
const (
	markMagic   = 0x324b4c50
	markHeader  = 32
	versionSize = 32
	maxVersions = 3
	markBytes   = markHeader + maxVersions*versionSize
	isSet       = 1
)

var errFailed = fmt.Errorf("flat: unusable after a failed fsync: %w", vfs.ErrUnsure)

// version is the value of a bookmark as one op set it, or the fact that the op removed the bookmark.
type version struct {
	op  op.Number
	set bool
	at  op.Position
}

// mark is the in-memory state of one bookmark. mark.now is its value after the last applied op.
// mark.disk mirrors the bookmark's file, which keeps up to three recent values for crash recovery.
type mark struct {
	key   op.Key
	now   version
	disk  []version
	h     vfs.File // nil if the next write must create the file
	dirty bool
	// stale is set if the file may lack a value of disk, for example after a failed write.
	stale bool
	// secondTorn is set if only the file's first copy is known to be intact.
	secondTorn bool
	// inherited is set while the file may have writes that are not durable, and of which this mark knows nothing. A power
	// loss could bring back a copy that one of them has torn.
	inherited bool
}

// store writes both copies of the versions. It overwrites the first copy only while the second is intact.
func (m *marks) store(o *Options, x *mark, versions []version) error {
	b := encodeMark(o, versions)
	x.stale, x.dirty = true, true
	if x.inherited {
		if err := m.syncFile(x); err != nil {
			return err
		}
	}
	if x.secondTorn {
		if err := m.repairSecond(x, b); err != nil {
			return err
		}
	}
	n, err := x.h.WriteAt("bookmark.write", twice(b), 0)
	x.stale, x.secondTorn = err != nil, err != nil && n >= markBytes
	return err
}

// repairSecond overwrites a torn second copy. A power loss may keep a write without an earlier one, so each copy is durable
// before the other changes.
func (m *marks) repairSecond(x *mark, b []byte) error {
	if err := m.syncFile(x); err != nil {
		return err
	}
	if _, err := x.h.WriteAt("bookmark.write", b, markBytes); err != nil {
		return err
	}
	return m.syncFile(x)
}

// syncFile fsyncs a bookmark's file, unless an fsync has failed before.
func (m *marks) syncFile(x *mark) error {
	if m.failed != nil {
		return m.failed
	}
	if err := x.h.Sync("bookmark.sync"); err != nil {
		m.failed = fmt.Errorf("%w: %w", errFailed, err)
	}
	x.inherited = false
	return m.failed
}

// marks holds all bookmarks, sorted by key.
type marks struct {
	list     []*mark
	newNames [2]bool // by consumer kind: the directory has entries that may not be durable
	failed   error
}

func (o *Options) bookmarks(k op.ConsumerKind) string { return o.Dir + "/bookmarks/" + k.String() }

func (o *Options) bookmarkFile(k op.Key) string {
	return o.bookmarks(k.Kind) + "/" + strconv.FormatUint(uint64(k.ID), 10)
}

func (m *marks) search(k op.Key) (int, bool) {
	return slices.BinarySearchFunc(m.list, k, func(x *mark, k op.Key) int {
		switch {
		case x.key == k:
			return 0
		case x.key.Less(k):
			return -1
		}
		return 1
	})
}

func (m *marks) find(k op.Key) *mark {
	if i, ok := m.search(k); ok {
		return m.list[i]
	}
	return nil
}

// lastOp returns the highest op recorded in any bookmark file.
func (m *marks) lastOp() op.Number {
	var n op.Number
	for _, x := range m.list {
		if k := len(x.disk); k > 0 {
			n = max(n, x.disk[k-1].op)
		}
	}
	return n
}

// write applies the change v, which sets or removes bookmark k, in memory and in that bookmark's own
// file. The file also keeps the bookmark's values at the two given checkpoint ops. During journal
// replay the file may already hold v or a later change, and is then left alone.
func (m *marks) write(o *Options, k op.Key, v version, needed [2]op.Number) error {
	i, ok := m.search(k)
	x := &mark{key: k}
	if ok {
		x = m.list[i]
	}
	if n := len(x.disk); n == 0 || x.disk[n-1].op < v.op {
		disk := append(slices.Clone(x.disk), v)
		disk = slices.DeleteFunc(disk, func(d version) bool {
			return d.op != v.op && d.op != latest(disk, needed[0]).op && d.op != latest(disk, needed[1]).op
		})
		if x.h == nil {
			h, err := o.FS.Create("bookmark.create", o.bookmarkFile(k))
			if err != nil {
				return err
			}
			m.newNames[k.Kind] = true
			x.h = h
		}
		if err := m.store(o, x, disk); err != nil {
			if !ok {
				x.h.Close() // x is not in the list, so a retry creates the file again
			}
			return err
		}
		x.disk = disk
	}
	x.now = v
	if !ok {
		m.list = slices.Insert(m.list, i, x)
	}
	return nil
}

// keepCurrent prepares a checkpoint of the current values, which follows the durable one at op
// checkpoint. During replay a file may hold a later value and lack the current one; sync then adds it.
func (m *marks) keepCurrent(checkpoint op.Number) {
	for _, x := range m.list {
		if x.now.op == 0 || slices.ContainsFunc(x.disk, func(v version) bool { return v.op == x.now.op }) {
			continue
		}
		disk := []version{latest(x.disk, checkpoint), x.now, x.disk[len(x.disk)-1]}
		if disk[0].op == 0 {
			disk = disk[1:]
		}
		x.disk, x.stale, x.dirty = disk, true, true
	}
}

// latest returns the newest bookmark version in list that was written at or before op n.
func latest(list []version, n op.Number) version {
	var out version
	for _, v := range list {
		if v.op <= n {
			out = v
		}
	}
	return out
}

// sync makes the values in mark.disk durable in all bookmark files. After a failed fsync it always fails.
func (m *marks) sync(o *Options) error {
	if m.failed != nil {
		return m.failed
	}
	for _, x := range m.list {
		if !x.dirty {
			continue
		}
		if x.stale {
			if err := m.store(o, x, x.disk); err != nil {
				return err
			}
		}
		if err := m.syncFile(x); err != nil {
			return err
		}
		x.dirty = false
	}
	return nil
}

// count returns the number of bookmarks that exist as of op n.
func (m *marks) count(n op.Number) uint32 {
	var out uint32
	for _, x := range m.list {
		if latest(x.disk, n).set {
			out++
		}
	}
	return out
}

// sumOfOps returns 1 plus the ops that have set the current bookmarks.
func (m *marks) sumOfOps() op.Number {
	sum := op.Number(1)
	for _, x := range m.list {
		if x.now.set {
			sum += x.now.op
		}
	}
	return sum
}

// reclaim deletes at most one file that is left over from a deleted bookmark, and reports whether it did.
func (m *marks) reclaim(o *Options, applied op.Number) (bool, error) {
	for i, x := range m.list {
		if v := x.disk[len(x.disk)-1]; v.set || v.op > applied || x.dirty {
			continue
		}
		// An unlink that reports a failure may have taken effect, so a later write creates the file again.
		if x.h != nil {
			x.h.Close()
			x.h = nil
		}
		if err := o.FS.Remove("bookmark.reclaim", o.bookmarkFile(x.key)); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return false, err
		}
		m.list = slices.Delete(m.list, i, i+1)
		return true, nil
	}
	return false, nil
}

// forget drops all bookmarks from memory, without touching the disk.
func (m *marks) forget() {
	m.close()
	*m = marks{}
}

func (m *marks) close() {
	for _, x := range m.list {
		if x.h != nil {
			x.h.Close()
		}
	}
}

// load reads all bookmark files, and restores each bookmark to its value at the checkpoint. The last
// two arguments are the checkpoint's op number and its count of bookmarks. Finding fewer bookmarks
// than that is a corruption error.
func (m *marks) load(o *Options, f *engine.Facts, applied op.Number, want uint32) error {
	m.newNames = [2]bool{true, true}
	for _, kind := range []op.ConsumerKind{op.Consumer, op.Group} {
		names, err := o.FS.List(o.bookmarks(kind))
		if err != nil {
			return err
		}
		for _, name := range names {
			id, err := strconv.ParseUint(name, 10, 32)
			if err != nil || strconv.FormatUint(id, 10) != name {
				continue
			}
			x := &mark{key: op.Key{Kind: kind, ID: uint32(id)}, dirty: true, inherited: true}
			if err := x.read(o, f); err != nil {
				return err
			}
			if len(x.disk) == 0 {
				x.h.Close()
				continue
			}
			x.now = latest(x.disk, applied)
			i, _ := m.search(x.key)
			m.list = slices.Insert(m.list, i, x)
		}
	}
	if got := m.count(applied); got < want {
		return &corrupt.Error{File: o.Dir + "/bookmarks", What: fmt.Sprintf("bookmarks as of op %d", applied), Want: want, Got: got}
	}
	return nil
}

func encodeMark(o *Options, list []version) []byte {
	b := make([]byte, 0, markBytes)
	b = binary.LittleEndian.AppendUint32(b, markMagic)
	b = o.Identity.Append(b)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(list)))
	b = append(b, 0, 0, 0, 0)
	for _, v := range list {
		var flags, inc, gen uint32
		if v.set {
			flags = isSet
		}
		if o.Tagged {
			inc, gen = uint32(v.at.Incarnation), uint32(v.at.Generation)
		}
		b = binary.LittleEndian.AppendUint64(b, uint64(v.op))
		b = binary.LittleEndian.AppendUint32(b, flags)
		b = binary.LittleEndian.AppendUint32(b, inc)
		b = binary.LittleEndian.AppendUint32(b, gen)
		b = append(b, 0, 0, 0, 0)
		b = binary.LittleEndian.AppendUint64(b, uint64(v.at.Offset))
	}
	b = b[:markBytes]
	binary.LittleEndian.PutUint32(b[28:], framed.Sum(b))
	return b
}

// read opens the bookmark's file, and sets x.disk to the values in it, oldest first. There are none if the bookmark
// does not exist.
func (x *mark) read(o *Options, f *engine.Facts) (err error) {
	name := o.bookmarkFile(x.key)
	if x.h, err = o.FS.Open(name); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	defer func() {
		if err != nil {
			x.h.Close()
		}
	}()
	b := make([]byte, 2*markBytes+1)
	n, err := x.h.ReadAt(b, 0)
	if err != nil && err != io.EOF {
		return fmt.Errorf("%s: %w", name, err)
	}
	first, second := b[:markBytes], b[markBytes:2*markBytes]
	x.stale = n < 2*markBytes || !bytes.Equal(first, second)
	x.disk, err = decodeMark(o, name, first, f)
	x.secondTorn = x.stale && err == nil
	if errors.Is(err, corrupt.ErrCorrupt) {
		if other, e := decodeMark(o, name, second, f); e == nil {
			x.disk = other
			return nil
		} else if n < 2*markBytes || bytes.Count(second, []byte{0}) == markBytes {
			return nil
		}
	}
	if err == nil && n > 2*markBytes {
		return &corrupt.Error{File: name, What: "bookmark file size", Want: 2 * markBytes, Got: "more"}
	}
	return err
}

func twice(b []byte) []byte { return append(b, b...) }

func decodeMark(o *Options, name string, b []byte, f *engine.Facts) ([]version, error) {
	b = bytes.Clone(b)
	stored := binary.LittleEndian.Uint32(b[28:])
	binary.LittleEndian.PutUint32(b[28:], 0)
	crc := framed.Sum(b)
	if err := framed.OtherVersion(name, "bookmark file", b, markMagic); err != nil && crc == stored {
		return nil, err
	}
	if m := binary.LittleEndian.Uint32(b); m != markMagic {
		return nil, &corrupt.Error{File: name, What: "bookmark magic", Want: uint32(markMagic), Got: m}
	}
	if crc != stored {
		return nil, &corrupt.Error{File: name, Offset: 28, What: "bookmark checksum", Want: crc, Got: stored}
	}
	if id := record.DecodeIdentity(b[4:]); id != o.Identity {
		return nil, &record.ForeignError{File: name, Want: o.Identity, Got: id}
	}
	count := binary.LittleEndian.Uint32(b[24:])
	if count == 0 || count > maxVersions {
		return nil, &corrupt.Error{File: name, Offset: 24, What: "bookmark versions", Want: "1 to 3", Got: count}
	}
	var list []version
	for i := range int(count) {
		x := b[markHeader+i*versionSize:]
		v := version{op: op.Number(binary.LittleEndian.Uint64(x)), set: binary.LittleEndian.Uint32(x[8:]) == isSet}
		v.at = op.Position{Incarnation: f.Incarnation, Generation: f.Generation, Offset: op.Offset(binary.LittleEndian.Uint64(x[24:]))}
		if o.Tagged {
			v.at.Incarnation = op.Incarnation(binary.LittleEndian.Uint32(x[12:]))
			v.at.Generation = op.Generation(binary.LittleEndian.Uint32(x[16:]))
			if v.set && v.at.Generation != f.Generation {
				continue // ignore a bookmark of another generation
			}
		}
		list = append(list, v)
	}
	return list, nil
}
