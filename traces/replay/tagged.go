package replay

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/purge"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// This file parses a disk in the layout of package engine/tagged into the specification's
// variable disk. It follows the documented formats and does not use that package's code.

// A directory holds the parsed files of one purge generation.
type directory struct {
	Ckpt checkpoint
	Segs []batch
	Bms  []mark
	// The number of batches and of bookmarks that survive any power loss.
	SegsSynced, BmsSynced int
}

// checkpoint holds the fields of a replica's checkpoint file, parsed for comparison with the
// specification. Each purge generation has its own directory with such a file.
type checkpoint struct{ Applied, Boundary, Settled, Start, End int }

// A batch holds the N messages that one op appended, starting at offset Base.
type batch struct {
	Op, Base, N int
	extent
}

// extent locates a message batch or a stored consumer offset on disk: its file, and the byte offset
// at which it ends.
type extent struct {
	file string
	end  int64
}

// A mark is one write of a bookmark, parsed from the append-only file of consumer offsets. It adds
// the consumer's key and the write's location on disk to the bookmark.
type mark struct {
	bookmark
	Key string
	extent
}

// marker is the parsed on-disk record of a replica's last purge: its progress (such as begun or
// complete), its generation and its op number.
type marker struct {
	State      string `tla:"st"`
	Generation int    `tla:"g"`
	Op         int    `tla:"p"`
}

// layout is the parsed contents of a disk in the layout of package engine/tagged.
type layout struct {
	dataDir     string // the data directory
	marker      marker
	present     int // the generation that a boot opens
	directories map[int]*directory
}

// readTagged parses a replica's files on a simulated disk, for the designs ordered and advance. Their
// storage engine, engine/tagged, keeps a purge marker file and one directory for each generation.
func (p location) readTagged(disk *crashfs.Disk) (*layout, error) {
	fs := disk.FS()
	dataDir, err := p.dataDirOn(fs)
	if err != nil {
		return nil, err
	}
	t := &layout{dataDir: dataDir, marker: marker{State: "none"}, directories: map[int]*directory{}}
	m, err := purge.Read(fs, dataDir, p.identity)
	if err != nil {
		return nil, err
	}
	if m.State != purge.None {
		t.marker = marker{m.State.String(), int(m.Generation), number(m.Boundary)}
		if t.present = int(m.Generation); m.State == purge.Begun {
			t.present = int(m.Before)
		}
	}
	names, err := fs.List(dataDir)
	if err != nil {
		return nil, err
	}
	if m.State == purge.None {
		t.directories[0] = &directory{} // the first boot creates it
	}
	for _, name := range names {
		g, err := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(name, "gen-"), "/"))
		if err != nil || !strings.HasPrefix(name, "gen-") {
			continue
		}
		if t.directories[g], err = p.readDirectory(fs, dataDir+"/gen-"+strconv.Itoa(g)); err != nil {
			return nil, err
		}
	}
	return t, nil
}

func (p location) readDirectory(fs vfs.FS, path string) (*directory, error) {
	f := &directory{}
	b, answer, err := record.Read(fs, path+"/checkpoint", p.identity)
	switch answer {
	case record.Value:
		f.Ckpt = decodeCheckpoint(b)
	case record.Absent:
	default:
		return nil, err
	}
	names, err := fs.List(path)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		name = path + "/" + name
		switch base := name[len(path)+1:]; {
		case strings.HasPrefix(base, "seg-"):
			err = f.readBatches(fs, name)
		case strings.HasPrefix(base, "bookmarks-"):
			err = f.readMarks(fs, name)
		}
		if err != nil {
			return nil, err
		}
	}
	return f, nil
}

func decodeCheckpoint(b []byte) checkpoint {
	return checkpoint{Settled: uint32At(b, 4), Boundary: opAt(b, 8), Applied: opAt(b, 16), Start: int64At(b, 24), End: int64At(b, 32)}
}

func uint32At(b []byte, at int) int { return int(binary.LittleEndian.Uint32(b[at:])) }
func int64At(b []byte, at int) int  { return int(int64(binary.LittleEndian.Uint64(b[at:]))) }

// opAt decodes the op number at byte offset at of b, and converts it to the specification's
// numbering.
func opAt(b []byte, at int) int { return number(op.Number(int64At(b, at))) }

const (
	batchMagic, batchHeader = "PLBT", 40
	markHeader, markFrame   = 36, 44
)

// readBatches reads the batches of a segment file.
func (f *directory) readBatches(fs vfs.FS, name string) error {
	h, b, err := framed.ReadFile(fs, name)
	if err != nil {
		return err
	}
	defer h.Close()
	first := bytes.Index(b, []byte(batchMagic))
	for at := first; first >= 0 && at+batchHeader <= len(b); {
		length, n := uint32At(b, at+4), uint32At(b, at+12)
		end := at + batchHeader + length
		if n == 0 || end > len(b) {
			return fmt.Errorf("%s: byte %d: incomplete batch of %d messages and %d bytes", name, at, n, length)
		}
		f.Segs = append(f.Segs, batch{Op: opAt(b, at+16), Base: int64At(b, at+24), N: n, extent: extent{name, int64(end)}})
		at = end
	}
	return nil
}

// readMarks parses the log file of consumer offsets and appends its entries to f.Bms. It ignores an
// incomplete last entry.
func (f *directory) readMarks(fs vfs.FS, name string) error {
	h, b, err := framed.ReadFile(fs, name)
	if err != nil {
		return err
	}
	defer h.Close()
	for at := markHeader; at+markFrame <= len(b); at += markFrame {
		m := mark{
			bookmark: bookmark{opAt(b, at+16), int64At(b, at+32)},
			Key:      keyName(op.Key{Kind: op.ConsumerKind(b[at+5]), ID: binary.LittleEndian.Uint32(b[at+8:])}),
			extent:   extent{name, int64(at + markFrame)},
		}
		if b[at+4]&1 != 0 {
			m.Offset = -1
		}
		f.Bms = append(f.Bms, m)
	}
	return nil
}

// readNowAndDurable applies the parser read to the replica's disk twice. The result "now" is from the
// current contents. The result "durable" is from a copy that has lost all unsynced writes.
func readNowAndDurable[L any](d *driver, read func(*crashfs.Disk) (L, error)) (now, durable L, err error) {
	if now, err = read(d.crashImage()); err != nil {
		return now, durable, err
	}
	least := d.crashImage().Clone()
	least.PowerLossAs(nil)
	durable, err = read(least)
	return now, durable, err
}
