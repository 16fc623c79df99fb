package crashpoints

import (
	"bytes"
	"encoding/binary"
	"errors"
	"path"
	"slices"
	"strings"

	"purgelab/impl/host"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs/crashfs"
)

// The faults in this file edit a file in place, just before it is read. All but LastingRot keep its
// checksums valid. An edit lasts until the harness undoes it and restarts the process, as an operator
// would after installing the right release or restoring a backup. The replica may refuse to run until
// then, but must recover afterwards.

const (
	// laterValue and malformedValue overwrite the first bytes of a CBOR value; see package codec.
	laterValue, malformedValue = "\xd9\x50\x09", "\xff\xff\xff"

	// The offsets of fields, as the packages record, journal and engine/flat document them.
	versionAt, identityAt, machineAt = 3, 4, 16
	recordSumAt, recordHeader        = 28, 32
	journalHeader, frameHeader       = 40, 40
	frameFirstOpAt, frameCommitAt    = 32, 57
	flatBookmarkBytes                = 128
)

// logHeaders has the size of the header of each kind of log file, by its magic number.
var logHeaders = map[string]int{"PLJ1": journalHeader, "PLS3": 76, "PLK1": 36}

// fileEdit is a change to a file that can be undone.
type fileEdit struct {
	kind          Kind
	path          string
	at            int64
	before, after []byte
}

// canEdit reports whether a fault of kind k applies to the file that a call reads.
func (s *setup) canEdit(k Kind, c *crashfs.Call) bool {
	name := path.Base(c.Path)
	log := strings.HasSuffix(name, ".log")
	journal := log && !strings.HasPrefix(name, "seg-") && !strings.HasPrefix(name, "bookmarks-")
	// An edited value must not reach another replica, or restoring its file would not end the fault.
	entries := journal && s.replicas == 1 && !s.situation.losesData
	switch k {
	case LaterValue, MalformedValue:
		return entries || holdsValue(c.Path) && (name != "checkpoint" || !s.situation.losesData || s.situation.keepsLogs)
	case WrongOp, WrongCommit:
		return journal
	case ForeignFile:
		return journal || !log
	case LastingRot:
		return !journal // the end of a journal would look like a torn write
	}
	return true
}

// holdsValue reports whether a file is a record that contains a CBOR value.
func holdsValue(file string) bool {
	return path.Dir(file) == overflowDir || slices.Contains([]string{"member", "base", "boot", "store", "offer", "checkpoint"}, path.Base(file))
}

// editFile changes the file that a call is about to read.
func (m *machine) editFile(k Kind, at *crashfs.Call) {
	before := m.contents(at.Path)
	after := bytes.Clone(before)
	magic := string(before[:min(4, len(before))])
	switch {
	case len(before) < recordHeader:
	case k == LastingRot:
		after[min(int(at.Offset)+at.Bytes, len(after))-1] ^= 1
	case k == LaterFormat:
		after[versionAt]++
		updateChecksum(magic, after)
	case k == ForeignFile:
		after[machineAt] += 8
		updateChecksum(magic, after)
	case magic == "PLJ1":
		editFrames(k, after)
	case magic == "PLR1" && valueAt(at.Path, after)+len(laterValue) <= len(after):
		copy(after[valueAt(at.Path, after):], valueOf(k))
		updateChecksum(magic, after)
	}
	from, to := 0, len(after)
	for from < to && after[from] == before[from] {
		from++
	}
	for from < to && after[to-1] == before[to-1] {
		to--
	}
	if from < to {
		m.edit = &fileEdit{k, at.Path, int64(from), before[from:to], after[from:to]}
		m.cluster.fail(m.Disk.Put(at.Path, int64(from), m.edit.after))
	}
}

// restore undoes the edit, unless the replica has replaced the file, and restarts the process.
func (m *machine) restore() {
	a := m.edit
	if now := m.contents(a.path); int64(len(now)) > a.at && bytes.HasPrefix(now[a.at:], a.after) {
		m.cluster.fail(m.Disk.Put(a.path, a.at, a.before))
	}
	m.edit, m.corruption = nil, nil
	m.stop(host.ProcessCrash())
}

// explains reports whether the edit, which may be nil, justifies stopping with err.
func (a *fileEdit) explains(err error) bool {
	if a == nil {
		return false
	}
	switch a.kind {
	case LaterFormat, LaterValue:
		return errors.Is(err, framed.ErrVersion) && !errors.Is(err, corrupt.ErrCorrupt)
	case ForeignFile:
		_, foreign := errors.AsType[*record.ForeignError](err)
		return foreign
	}
	return a.kind != LastingRot // LastingRot must be reported as corruption
}

// contents returns the bytes of a file, or nil if it does not exist.
func (m *machine) contents(file string) []byte {
	h, b, err := framed.ReadFile(m.Disk.FS(), file)
	if err == nil {
		m.cluster.fail(h.Close())
	}
	return b
}

func valueOf(k Kind) string {
	if k == LaterValue {
		return laterValue
	}
	return malformedValue
}

// valueAt returns the offset of the CBOR value in a record. In a checkpoint it follows the engine's fields.
func valueAt(file string, b []byte) int {
	switch {
	case path.Base(file) != "checkpoint":
		return recordHeader
	case strings.Contains(file, "/gen-"):
		return recordHeader + 64
	}
	return recordHeader + 72 + 24*int(binary.LittleEndian.Uint32(b[recordHeader+60:]))
}

// updateChecksum recomputes the checksum that covers a file's header.
func updateChecksum(magic string, b []byte) {
	switch size := logHeaders[magic]; {
	case size > 0 && size <= len(b):
		framed.SealHeader(b[:size-4], 0)
	case magic == "PLR1":
		binary.LittleEndian.PutUint32(b[recordSumAt:], framed.Sum(slices.Concat(b[:recordSumAt], b[recordHeader:])))
	case magic == "PLK2" && len(b) >= flatBookmarkBytes:
		clear(b[recordSumAt:recordHeader])
		binary.LittleEndian.PutUint32(b[recordSumAt:], framed.Sum(b[:flatBookmarkBytes]))
	}
}

// editFrames changes each intact frame of a journal file.
func editFrames(k Kind, file []byte) {
	if len(file) < journalHeader+frameHeader {
		return
	}
	seed := framed.Sum(file[identityAt:][:record.IdentityBytes])
	magic := binary.LittleEndian.Uint32([]byte("JPFM"))
	for rest := file[journalHeader:]; ; {
		frame, err := framed.Check("", "", 0, rest, frameHeader, magic, seed)
		if err != nil {
			return
		}
		rest = rest[len(frame):]
		hasState, entries := frame[frameHeader] != 0, frame[frameHeader+1+4:]
		if hasState {
			entries = entries[24:]
		}
		switch {
		case k == WrongOp:
			frame[frameFirstOpAt+2] ^= 1
		case k != WrongCommit:
			editEntries(entries, valueOf(k))
		case hasState:
			frame[frameCommitAt+2] ^= 1
		}
		framed.Seal(frame, frameHeader, magic, seed)
	}
}

// editEntries overwrites the beginning of each command among the entries of a frame.
func editEntries(entries []byte, with string) {
	const typeAt, lengthAt, header = 8, 9, 13
	for len(entries) > 0 {
		end := header + binary.LittleEndian.Uint32(entries[lengthAt:])
		if entries[typeAt] == 0 {
			copy(entries[header:end], with)
		}
		entries = entries[end:]
	}
}
