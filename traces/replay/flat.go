package replay

import (
	"slices"
	"strings"

	"purgelab/impl/replica"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/purge"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
)

// This file parses a disk in the layout of package engine/flat. It follows the documented
// formats and does not use that package's code.

const (
	markSize          = 32 // the size of a bookmark file's header, and of each version
	inPlaceMarkerSize = 32 // the least size of purge.gen in the variant in-place
)

// isFlat reports whether the replica's disk has this layout.
func (d *driver) isFlat() bool { return d.design == replica.ResetRecord || d.variants.InPlace }

func segmentsIn(dataDir string) string  { return dataDir + "/segments" }
func bookmarksIn(dataDir string) string { return dataDir + "/bookmarks/consumer" }

// flatLayout is the parsed contents of a disk in the layout of package engine/flat.
type flatLayout struct {
	resetRecords
	dataDir string // the data directory
	marker  marker // of a purge in place
	settled int    // in the checkpoint of the variant in-place
	segs    []batch
	marks   map[string][]bookmark // the versions of each bookmark, oldest first
}

// resetRecords holds the three on-disk records that track a purge in the reset-record design: the
// checkpoint, the reset record (the purge's generation and the last op that it removed), and the
// generation of the last completed purge.
type resetRecords struct {
	Ckpt  flatCheckpoint
	Reset resetRecord
	Done  int // the generation of the last completed purge
}

type flatCheckpoint struct {
	Applied, Start, End int
	Resetting           int // the generation of the last reset that began
}

type resetRecord struct {
	Generation int `tla:"g"`
	Floor      int
}

// resetting reports whether a purge has begun, but has not yet written the file that records its new
// generation (the reset record). In that state, consumer offsets are not compared with the
// specification, because the replica serves no request until the purge has removed them.
func (r resetRecords) resetting() bool { return r.Ckpt.Resetting > r.Reset.Generation }

// cleaning reports whether a purge is in its last phase, the removal of consumer offsets. The disk
// then records the purge's new generation, but does not yet mark the purge as complete.
func (r resetRecords) cleaning() bool { return r.Reset.Generation > r.Done }

func (p location) readFlat(disk *crashfs.Disk) (*flatLayout, error) {
	fs := disk.FS()
	dataDir, err := p.dataDirOn(fs)
	if err != nil {
		return nil, err
	}
	f := &flatLayout{dataDir: dataDir, marks: map[string][]bookmark{}}
	b, err := p.readRecord(fs, dataDir+"/checkpoint")
	if err != nil {
		return nil, err
	}
	if b != nil {
		f.Ckpt = flatCheckpoint{Applied: opAt(b, 0), Start: int64At(b, 8), End: int64At(b, 16), Resetting: uint32At(b, 56)}
		f.settled = uint32At(b, 36)
	}
	if b, err = p.readRecord(fs, dataDir+"/purge.reset"); err != nil {
		return nil, err
	}
	if b != nil {
		f.Reset = resetRecord{Generation: uint32At(b, 0), Floor: opAt(b, 8)}
	}
	if b, err = p.readRecord(fs, dataDir+"/purge.gen"); err != nil {
		return nil, err
	}
	if b != nil {
		f.Done = uint32At(b, 0)
	}
	if f.marker.State = "none"; len(b) >= inPlaceMarkerSize {
		f.marker = marker{purge.State(uint32At(b, 12)).String(), uint32At(b, 0), opAt(b, 16)}
	}
	segs, err := readSegments(fs, segmentsIn(dataDir))
	if err != nil {
		return nil, err
	}
	f.segs = segs.Segs
	for _, name := range list(fs, bookmarksIn(dataDir)) {
		if f.marks["k"+name], err = readVersions(fs, bookmarksIn(dataDir)+"/"+name); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// readSegments reads the batches of all segments in a directory.
func readSegments(fs vfs.FS, path string) (*directory, error) {
	f := &directory{}
	for _, name := range list(fs, path) {
		if err := f.readBatches(fs, path+"/"+name); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// readRecord returns the contents of a record file (see package record), or nil if the file is
// absent.
func (p location) readRecord(fs vfs.FS, name string) ([]byte, error) {
	b, answer, err := record.Read(fs, name, p.identity)
	if answer == record.Absent {
		return nil, nil
	}
	return b, err
}

// list returns the files in a directory, which may not exist before the first boot.
func list(fs vfs.FS, path string) []string {
	names, err := fs.List(path)
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(names, func(n string) bool { return strings.HasSuffix(n, "/") })
}

// readVersions parses one consumer's bookmark file, and returns the successive values of the stored
// offset that the file holds.
func readVersions(fs vfs.FS, name string) ([]bookmark, error) {
	h, b, err := framed.ReadFile(fs, name)
	if err != nil {
		return nil, err
	}
	defer h.Close()
	var out []bookmark
	if len(b) < markSize {
		return nil, nil
	}
	for i := range uint32At(b, 24) {
		x := b[markSize*(i+1):]
		m := bookmark{opAt(x, 0), int64At(x, 24)}
		if uint32At(x, 8) != 1 {
			m.Offset = -1
		}
		out = append(out, m)
	}
	return out, nil
}
