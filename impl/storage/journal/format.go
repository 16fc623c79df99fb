package journal

import (
	"encoding/binary"

	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/model/op"
)

const (
	fileMagic  = 0x314a4c50 // "PLJ1"
	frameMagic = 0x4d46504a // "JPFM"

	fileHeader  = 40
	frameHeader = 40
	stateBytes  = 24
	entryHeader = 13

	hasState = 1
)

// identitySum derives the seed of each frame's checksum from the replica's identity. A frame of
// another replica, or bytes in a payload that look like a frame, then fail the checksum.
func identitySum(id record.Identity) uint32 {
	return framed.Sum(id.Append(nil))
}

func encodeFileHeader(id record.Identity, number uint32, firstSeq uint64) []byte {
	b := binary.LittleEndian.AppendUint32(nil, fileMagic)
	b = id.Append(b)
	b = binary.LittleEndian.AppendUint32(b, number)
	b = binary.LittleEndian.AppendUint64(b, firstSeq)
	return framed.SealHeader(b, 0)
}

// fileHead is a decoded header of a file.
type fileHead struct {
	id       record.Identity
	number   uint32
	firstSeq uint64
}

func decodeFileHeader(file string, b []byte) (fileHead, error) {
	if err := framed.CheckHeader(file, "journal file", b, fileHeader, fileMagic); err != nil {
		return fileHead{}, err
	}
	return fileHead{
		id:       record.DecodeIdentity(b[4:]),
		number:   binary.LittleEndian.Uint32(b[24:]),
		firstSeq: binary.LittleEndian.Uint64(b[28:]),
	}, nil
}

// appendFrame appends to b one frame, the journal's checksummed unit of writing. It holds the
// entries and, if state is not nil, Raft's hard state. seq numbers the frame, and synced is the
// number of the last frame that was fsynced.
func appendFrame(b []byte, sum uint32, inc op.Incarnation, seq, synced uint64, state *raftlog.State, entries []raftlog.Entry) []byte {
	at := len(b)
	b = append(b, make([]byte, frameHeader)...)
	var flags byte
	if state != nil {
		flags = hasState
	}
	b = append(b, flags)
	if state != nil {
		b = binary.LittleEndian.AppendUint64(b, state.Term)
		b = binary.LittleEndian.AppendUint64(b, state.Vote)
		b = binary.LittleEndian.AppendUint64(b, uint64(state.Commit))
	}
	b = binary.LittleEndian.AppendUint32(b, uint32(len(entries)))
	var first op.Number
	for i := range entries {
		e := &entries[i]
		if i == 0 {
			first = e.Op
		}
		b = binary.LittleEndian.AppendUint64(b, e.Term)
		b = append(b, byte(e.Type))
		b = binary.LittleEndian.AppendUint32(b, uint32(len(e.Data)))
		b = append(b, e.Data...)
	}
	f := b[at:]
	binary.LittleEndian.PutUint32(f[12:], uint32(inc))
	binary.LittleEndian.PutUint64(f[16:], seq)
	binary.LittleEndian.PutUint64(f[24:], synced)
	binary.LittleEndian.PutUint64(f[32:], uint64(first))
	framed.Seal(f, frameHeader, frameMagic, sum)
	return b
}

// frameSum returns the checksum in the header of an encoded frame.
func frameSum(b []byte) uint32 { return binary.LittleEndian.Uint32(b[8:]) }

// frameBytes returns the size of a frame with a hard state and these entries.
func frameBytes(entries []raftlog.Entry) int {
	size := frameHeader + 1 + stateBytes + 4
	for i := range entries {
		size += entryHeader + len(entries[i].Data)
	}
	return size
}

// frame is a decoded frame. Its entries' data points into the read buffer.
type frame struct {
	seq, synced uint64
	size        int64  // with its header
	sum         uint32 // its checksum
	hasState    bool
	state       raftlog.State
	first       op.Number
	body        []byte // entries, encoded
	count       int
}

// decodeFrame parses the first frame in b; b holds the rest of the file. file and at (a byte offset)
// are used only in errors.
func decodeFrame(file string, at int64, b []byte, sum uint32, inc op.Incarnation) (frame, error) {
	bad := func(off int64, what string, want, got any) (frame, error) {
		return frame{}, &corrupt.Error{File: file, Offset: at + off, What: what, Want: want, Got: got}
	}
	b, err := framed.Check(file, "journal frame", at, b, frameHeader, frameMagic, sum)
	if err != nil {
		return frame{}, err
	}
	if i := op.Incarnation(binary.LittleEndian.Uint32(b[12:])); i != inc {
		return bad(12, "journal frame incarnation", inc, i)
	}
	f := frame{
		seq:    binary.LittleEndian.Uint64(b[16:]),
		synced: binary.LittleEndian.Uint64(b[24:]),
		first:  op.Number(binary.LittleEndian.Uint64(b[32:])),
		size:   int64(len(b)),
		sum:    frameSum(b),
	}
	// A malformed body with a valid checksum is a bug in the writer. It is still reported as
	// corruption, and decoding never reads past the frame.
	body := b[frameHeader:]
	if len(body) < 1 {
		return bad(frameHeader, "journal frame body size", "at least 1", len(body))
	}
	flags := body[0]
	body = body[1:]
	if flags&hasState != 0 {
		if len(body) < stateBytes {
			return bad(frameHeader, "size of the raft state in a journal frame", stateBytes, len(body))
		}
		f.hasState = true
		f.state = raftlog.State{
			Term:   binary.LittleEndian.Uint64(body),
			Vote:   binary.LittleEndian.Uint64(body[8:]),
			Commit: op.Number(binary.LittleEndian.Uint64(body[16:])),
		}
		body = body[stateBytes:]
	}
	if len(body) < 4 {
		return bad(frameHeader, "size of the entry count in a journal frame", 4, len(body))
	}
	f.count = int(binary.LittleEndian.Uint32(body))
	f.body = body[4:]
	rest := f.body
	for i := 0; i < f.count; i++ {
		if len(rest) < entryHeader {
			return bad(frameHeader, "journal entry header size", entryHeader, len(rest))
		}
		n := int64(binary.LittleEndian.Uint32(rest[9:]))
		if int64(len(rest)-entryHeader) < n {
			return bad(frameHeader, "journal entry data size", n, len(rest)-entryHeader)
		}
		rest = rest[entryHeader+n:]
	}
	if len(rest) != 0 {
		return bad(frameHeader, "trailing bytes in a journal frame", 0, len(rest))
	}
	return f, nil
}

// entries calls yield for each entry of the frame, in order.
func (f *frame) entries(yield func(i int, e raftlog.Entry)) {
	rest := f.body
	for i := 0; i < f.count; i++ {
		n := binary.LittleEndian.Uint32(rest[9:])
		yield(i, raftlog.Entry{
			Op:   f.first + op.Number(i),
			Term: binary.LittleEndian.Uint64(rest),
			Type: raftlog.EntryType(rest[8]),
			Data: rest[entryHeader : entryHeader+n],
		})
		rest = rest[entryHeader+n:]
	}
}
