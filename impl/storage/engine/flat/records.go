package flat

import (
	"encoding/binary"
	"fmt"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// checkpoint is the content of the checkpoint file. Two other files track a purge: purge.reset is
// written once the messages are removed, and purge.gen once the purge is complete. All three are
// replaced atomically. In their formats below, which are little endian, "reset" means a purge and
// "floor" is the last op that a purge removes.
//
// checkpoint:
//
//	+0   applied    u64
//	+8   start      i64
//	+16  end        i64
//	+24  timestamp  i64   of the last message ever appended
//	+32  marks      u32   number of bookmarks that are durable as of applied
//	+36  previous   u32   the generation before the last purge; in place, the highest settled one
//	+40  its start  i64   in place, 1 plus the ops that have set the bookmarks
//	+48  its end    i64
//	+56  resetting  u32   generation whose reset was begun; 0: none
//	+60  old        u32   number of bookmarks of the previous generation
//	+64  floor      u64   last op purged before the previous generation; in place, the op of the last purge
//	+72  old × { kind u32, id u32, op u64, offset i64 }
//	     extra            the caller's data
//
// purge.reset:
//
//	+0   generation   u32
//	+4   incarnation  u32   of the floor
//	+8   floor        u64   last op that the purge covers
//
// purge.gen:
//
//	+0   generation   u32
type checkpoint struct {
	applied    op.Number
	start, end op.Offset
	timestamp  op.Timestamp
	marks      uint32
	previous   engine.Era
	resetting  op.Generation
	extra      []byte
}

// An in-place engine has no use for previous, and keeps other values there. Releases up to 0.8.0 left all but the first 0.

// settled returns the highest settled purge.
func (c *checkpoint) settled() op.Generation { return c.previous.Generation }

// boundary returns the op of the last purge.
func (c *checkpoint) boundary() op.Number { return c.previous.Boundary }

// markOps returns 1 plus the ops that have set the bookmarks. An older copy of a bookmark's file changes it.
func (c *checkpoint) markOps() op.Number { return op.Number(c.previous.Start) }

func (c *checkpoint) setInPlace(settled op.Generation, boundary, markOps op.Number) {
	c.previous = engine.Era{Generation: settled, Boundary: boundary, Start: op.Offset(markOps)}
}

type reset struct {
	generation op.Generation
	floor      op.Number
}

const (
	checkpointBytes = 72
	oldBytes        = 24
	resetBytes      = 16
	genBytes        = 4
)

func (o *Options) checkpointFile() string { return o.Dir + "/checkpoint" }
func (o *Options) resetFile() string      { return o.Dir + "/purge.reset" }
func (o *Options) genFile() string        { return o.Dir + "/purge.gen" }

// read returns the value stored in a metadata file (package record), or nil if the file does not
// exist. A value shorter than size is an error.
func (o *Options) read(file string, size int) ([]byte, error) {
	b, a, err := record.Read(o.FS, file, o.Identity)
	if a == record.Damaged && o.defectIgnoreCorruptRecord() {
		return nil, nil
	}
	if a == record.Absent || err != nil {
		return nil, err
	}
	if len(b) < size {
		return nil, &corrupt.Error{File: file, What: "record size", Want: fmt.Sprintf("at least %d", size), Got: len(b)}
	}
	return b, nil
}

func (c *checkpoint) encode() []byte {
	b := make([]byte, 0, checkpointBytes+len(c.extra))
	b = binary.LittleEndian.AppendUint64(b, uint64(c.applied))
	b = binary.LittleEndian.AppendUint64(b, uint64(c.start))
	b = binary.LittleEndian.AppendUint64(b, uint64(c.end))
	b = binary.LittleEndian.AppendUint64(b, uint64(c.timestamp))
	b = binary.LittleEndian.AppendUint32(b, c.marks)
	b = binary.LittleEndian.AppendUint32(b, uint32(c.previous.Generation))
	b = binary.LittleEndian.AppendUint64(b, uint64(c.previous.Start))
	b = binary.LittleEndian.AppendUint64(b, uint64(c.previous.End))
	b = binary.LittleEndian.AppendUint32(b, uint32(c.resetting))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(c.previous.Bookmarks)))
	b = binary.LittleEndian.AppendUint64(b, uint64(c.previous.Boundary))
	for _, m := range c.previous.Bookmarks {
		b = binary.LittleEndian.AppendUint32(b, uint32(m.Key.Kind))
		b = binary.LittleEndian.AppendUint32(b, m.Key.ID)
		b = binary.LittleEndian.AppendUint64(b, uint64(m.Op))
		b = binary.LittleEndian.AppendUint64(b, uint64(m.Position.Offset))
	}
	return append(b, c.extra...)
}

func readCheckpoint(o *Options) (checkpoint, error) {
	b, err := o.read(o.checkpointFile(), checkpointBytes)
	if b == nil {
		return checkpoint{applied: engine.Bootstrap}, err
	}
	old := int(binary.LittleEndian.Uint32(b[60:]))
	if have := (len(b) - checkpointBytes) / oldBytes; old > have {
		return checkpoint{}, &corrupt.Error{File: o.checkpointFile(), Offset: 60, What: "bookmark count of the previous generation", Want: fmt.Sprintf("at most %d", have), Got: old}
	}
	c := checkpoint{
		applied: op.Number(binary.LittleEndian.Uint64(b)),
		start:   op.Offset(binary.LittleEndian.Uint64(b[8:])), end: op.Offset(binary.LittleEndian.Uint64(b[16:])),
		timestamp: op.Timestamp(binary.LittleEndian.Uint64(b[24:])),
		marks:     binary.LittleEndian.Uint32(b[32:]),
		previous: engine.Era{
			Generation: op.Generation(binary.LittleEndian.Uint32(b[36:])),
			Start:      op.Offset(binary.LittleEndian.Uint64(b[40:])), End: op.Offset(binary.LittleEndian.Uint64(b[48:])),
			Boundary: op.Number(binary.LittleEndian.Uint64(b[64:])),
		},
		resetting: op.Generation(binary.LittleEndian.Uint32(b[56:])),
		extra:     b[checkpointBytes+old*oldBytes:],
	}
	for i := range old {
		m := b[checkpointBytes+i*oldBytes:]
		c.previous.Bookmarks = append(c.previous.Bookmarks, engine.BookmarkEntry{
			Key: op.Key{Kind: op.ConsumerKind(binary.LittleEndian.Uint32(m)), ID: binary.LittleEndian.Uint32(m[4:])},
			Op:  op.Number(binary.LittleEndian.Uint64(m[8:])),
			Position: op.Position{
				Incarnation: o.Identity.Incarnation, Generation: c.previous.Generation, Offset: op.Offset(binary.LittleEndian.Uint64(m[16:])),
			},
		})
	}
	return c, nil
}

func writeCheckpoint(o *Options, c *checkpoint, frontier bool) error {
	if frontier {
		return o.write("purge.frontier", o.checkpointFile(), c.encode())
	}
	return o.write("checkpoint.record", o.checkpointFile(), c.encode())
}

func readReset(o *Options) (reset, error) {
	b, err := o.read(o.resetFile(), resetBytes)
	if b == nil {
		return reset{}, err
	}
	if i := op.Incarnation(binary.LittleEndian.Uint32(b[4:])); i != o.Identity.Incarnation {
		return reset{}, &corrupt.Error{File: o.resetFile(), Offset: 4, What: "incarnation of the purge floor", Want: o.Identity.Incarnation, Got: i}
	}
	return reset{generation: op.Generation(binary.LittleEndian.Uint32(b)), floor: op.Number(binary.LittleEndian.Uint64(b[8:]))}, nil
}

func (r reset) encode(i op.Incarnation) []byte {
	b := binary.LittleEndian.AppendUint32(nil, uint32(r.generation))
	b = binary.LittleEndian.AppendUint32(b, uint32(i))
	return binary.LittleEndian.AppendUint64(b, uint64(r.floor))
}

func writeReset(o *Options, r reset) error {
	return o.write("purge.reset", o.resetFile(), r.encode(o.Identity.Incarnation))
}

func readGen(o *Options) (op.Generation, error) {
	b, err := o.read(o.genFile(), genBytes)
	if b == nil {
		return 0, err
	}
	if len(b) >= markerBytes {
		return 0, &engine.LayoutError{File: o.genFile(), Layout: "in-place"}
	}
	return op.Generation(binary.LittleEndian.Uint32(b)), nil
}

func encodeGen(g op.Generation) []byte { return binary.LittleEndian.AppendUint32(nil, uint32(g)) }

func writeGen(o *Options, g op.Generation) error {
	return o.write("purge.gen", o.genFile(), encodeGen(g))
}

func (o *Options) write(label vfs.Label, file string, value []byte) error {
	return record.Write(o.FS, label, file, o.Identity, value)
}

// DropFloor sets to 0 the stored number of the last purged op, if the file purge.reset has one.
// Call it when op numbers restart, because new ops with low numbers would otherwise count as
// purged. The engine must not be open.
func DropFloor(o Options) error {
	r, err := readReset(&o)
	if err != nil || r.floor == 0 {
		return err
	}
	r.floor = 0
	return writeReset(&o, r)
}

// PurgedTo returns the generation that the latest purge started, according to the file purge.reset,
// or 0 if that file does not exist.
func PurgedTo(o Options) (op.Generation, error) {
	r, err := readReset(&o)
	return r.generation, err
}
