// Package transfer sends a snapshot to a replica that needs ops which the others have compacted
// away. The snapshot is a durable checkpoint (package engine), without any log. An offer ends as
// soon as a chunk would contain purged or deleted messages.
//
//	sender                                     receiver
//	hold a checkpoint     ──── Manifest ────►  refuse it, or stage it   StageManifest
//	                      ◄─── Request ──────  request a window of chunks,
//	                                           from the first missing byte
//	send within a byte    ──── Chunk ───────►  verify and write it      StageChunk
//	budget per tick                            sync a complete piece    SyncPiece
//	                                           write bookmarks, checkpoint,
//	                                           marker, directories      StageState
//	                                           replace member record    CommitInstall
//	release checkpoint    ◄── (via the caller) remove the old data      ReclaimOld
//
// Sender and receiver are deterministic state machines, driven by ticks and messages. Messages
// may be lost, repeated or delayed: the receiver accepts only the next chunk of the current
// offer. A large manifest is sent in parts; see parts.go.
//
// # Data directories
//
// A replica's member record, a small file that is replaced atomically, names its data directory.
// An install builds another directory beside it, and then replaces that record:
//
//	<dir>/           the engine's files, and a journal that begins after the snapshot
//	<dir>/offer      the manifest of the snapshot that is, or was, downloaded into it
//
// The replica therefore has exactly the old state before that write, and exactly the new one
// after it. Any other data directory that startup finds is removed, unless it holds an
// interrupted download, which can resume from any replica that offers the same pieces. If the
// pieces differ, the next chunks do not fit, and the receiver fetches that piece again.
//
// Until the record is written, the receiver keeps applying ops to its old state, which the
// install discards. That is safe because the offer is checked again at the end, and refused
// unless it is above the receiver's commit index.
//
// # Disk calls
//
// An install makes these calls, in this order. A crash leaves the old state up to replica.member.
//
//	transfer.home transfer.discard transfer.offer   any sender of the same snapshot can resume
//	transfer.chunk.create transfer.chunk.write      missing bytes are requested again
//	transfer.chunk.sync                             this segment is not requested again
//	transfer.bookmarks transfer.bookmark transfer.names transfer.checkpoint transfer.marker transfer.reset transfer.gen
//	                                                these files are written again
//	journal.begin                                   the new directory is complete
//	replica.member                                  the new state
//	transfer.reclaim                                the new state, with fewer old files
//
// A transfer into a store does not resume, but starts again. Manifests, chunks and batches have
// checksums; protecting the messages around them is left to the transport.
//
// # A purge during a transfer
//
// The boundary arrives with the snapshot, so an install completes any purge before the snapshot's
// op. For a later purge:
//
//   - If the receiver completes it from the log, the offer is no longer newer and is dropped.
//   - If the receiver has not seen it, it installs the old generation, and the purge follows.
//   - If the sender completes it, the sender offers the new generation instead. The receiver keeps
//     the segments that an offer after delete-records leaves unchanged.
//
// In reset-record the receiver must replace its floor with the sender's, because its own may count
// lost ops and would hide acknowledged messages. Op numbers do not order those purges, so an offer
// with a higher op can have a lower generation, and is refused.
package transfer

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"purgelab/impl/internal/codec"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/framed"
)

// Manifest describes an offered snapshot. It holds all of the state except the messages.
type Manifest struct {
	_ struct{} `cbor:",toarray"`
	// Term of op Point.Applied.
	Term  uint64
	Point engine.Point
}

// Request asks the sender for consecutive chunks of a snapshot. A snapshot is a list of segment
// files, or parts of them. The first chunk starts in the file at index Piece of that list, at byte
// offset At. The chunks may continue into later files.
//
// If Offer is 0, it asks for a manifest instead. The receiver has the first At bytes of the one whose ID is Manifest.
type Request struct {
	Offer  uint64
	Piece  int
	At     int64
	Chunks int

	Manifest uint64 `cbor:",omitempty"`
}

// Chunk is the unit in which a snapshot's messages are sent. It holds whole message batches from
// one segment file, which Piece identifies. It is empty if no batch begins at the requested byte. The
// receiver refuses such a chunk like any other that does not fit what it has.
type Chunk struct {
	Offer uint64
	Piece int
	At    int64
	Data  []byte
	Sum   uint32 // CRC-32C of the other fields
}

// Drop tells the receiver that a snapshot is no longer on offer.
type Drop struct{ Offer uint64 }

// Message is one message of the snapshot transfer protocol: an offer of a snapshot, a part of a large offer,
// a request, a chunk, or the withdrawal of an offer. With an offer, ID is the manifest's hash as the
// sender computed it.
type Message struct {
	Offer   *Manifest
	ID      uint64
	Request *Request
	Chunk   *Chunk
	Drop    *Drop
	Part    *Part `cbor:",omitempty"`
}

// Encode returns the manifest's encoding, which is the same on every replica with the same state.
func (m *Manifest) Encode() []byte { return codec.Encode(m) }

// DecodeManifest parses what Encode returned. from names the source in errors, which are a
// *corrupt.Error or a *framed.VersionError. The manifest may still be inconsistent; see Check.
func DecodeManifest(from string, b []byte) (*Manifest, error) {
	m := &Manifest{}
	if err := codec.Decode(b, m); errors.Is(err, framed.ErrVersion) {
		return nil, fmt.Errorf("snapshot manifest from %s: %w", from, err)
	} else if err != nil {
		return nil, &corrupt.Error{File: from, What: "snapshot manifest", Want: "an encoded manifest", Got: err.Error()}
	}
	return m, nil
}

// ID returns a hash that identifies the offer. Equal manifests have equal IDs.
func (m *Manifest) ID() uint64 { return idOf(m.Encode()) }

func idOf(encodedManifest []byte) uint64 {
	sum := sha256.Sum256(encodedManifest)
	return binary.LittleEndian.Uint64(sum[:])
}

// Bytes returns the total size of the snapshot's message data.
func (m *Manifest) Bytes() (n int64) {
	for i := range m.Point.Pieces {
		n += m.Point.Pieces[i].Size
	}
	return n
}

// Seal sets the checksum of a chunk.
func (c *Chunk) Seal() { c.Sum = c.checksum() }

func (c *Chunk) checksum() uint32 {
	b := binary.LittleEndian.AppendUint64(nil, c.Offer)
	b = binary.LittleEndian.AppendUint64(b, uint64(c.Piece))
	b = binary.LittleEndian.AppendUint64(b, uint64(c.At))
	return crc32.Update(framed.Sum(b), framed.Castagnoli, c.Data)
}
