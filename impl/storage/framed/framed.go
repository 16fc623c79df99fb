// Package framed implements the structure that all log files share: a header that identifies the
// file's owner, followed by checksummed frames. Each log defines the contents of its frames.
//
// A header ends with a CRC-32C of the bytes before it:
//
//	+0       magic   u32
//	+4       ...
//	+size-4  crc32c  u32
//
// A frame, little endian:
//
//	+0   magic   u32
//	+4   length  u32   of what follows the log's own fixed part
//	+8   crc32c  u32   of the rest, seeded with the owner's checksum
//	+12  ...
//
// The seed keeps a frame of another replica's file, or one embedded in a payload, from being
// taken for a frame of this file.
package framed

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/vfs"
)

// Castagnoli is the CRC-32C table that all checksums on disk use.
var Castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Sum returns the CRC-32C of its argument. A log calls it on the encoded identity of its replica,
// and uses the result as the initial value of every frame checksum. A frame from another replica's
// file then fails its checksum.
func Sum(owner []byte) uint32 { return crc32.Checksum(owner, Castagnoli) }

// SealHeader appends the checksum to the header that begins at b[at:].
func SealHeader(b []byte, at int) []byte {
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[at:], Castagnoli))
}

// CheckHeader checks the header of size bytes at the beginning of b. what is the
// kind of file, for the error, which is a *corrupt.Error or a *VersionError.
func CheckHeader(file, what string, b []byte, size int, magic uint32) error {
	if len(b) < size {
		return &corrupt.Error{File: file, What: what + " header size", Want: size, Got: len(b)}
	}
	crc, stored := crc32.Checksum(b[:size-4], Castagnoli), binary.LittleEndian.Uint32(b[size-4:])
	if err := OtherVersion(file, what, b, magic); err != nil && crc == stored {
		return err
	}
	if m := binary.LittleEndian.Uint32(b); m != magic {
		return &corrupt.Error{File: file, What: what + " magic", Want: magic, Got: m}
	}
	if crc != stored {
		return &corrupt.Error{File: file, Offset: int64(size - 4), What: what + " header checksum", Want: crc, Got: stored}
	}
	return nil
}

// Seal completes the encoded frame f by writing its magic number, length and checksum into its
// header. The stored length is len(f) - fixed, which excludes the fixed-size fields that begin each
// frame. The parameter sum is the initial value of the CRC.
func Seal(f []byte, fixed int, magic, sum uint32) {
	binary.LittleEndian.PutUint32(f, magic)
	binary.LittleEndian.PutUint32(f[4:], uint32(len(f)-fixed))
	binary.LittleEndian.PutUint32(f[8:], checksum(f, sum))
}

func checksum(f []byte, sum uint32) uint32 {
	return crc32.Update(crc32.Update(sum, Castagnoli, f[:8]), Castagnoli, f[12:])
}

// Check verifies and returns the first frame in b; b holds the rest of the file. An error is a
// *corrupt.Error. The arguments file, what (the kind of frame) and at (its byte offset) serve only
// to describe the frame in that error.
func Check(file, what string, at int64, b []byte, fixed int, magic, sum uint32) ([]byte, error) {
	if len(b) < fixed {
		return nil, &corrupt.Error{File: file, Offset: at, What: what + " header size", Want: fixed, Got: len(b)}
	}
	if m := binary.LittleEndian.Uint32(b); m != magic {
		return nil, &corrupt.Error{File: file, Offset: at, What: what + " magic", Want: magic, Got: m}
	}
	length := int64(binary.LittleEndian.Uint32(b[4:]))
	if length > int64(len(b)-fixed) {
		return nil, &corrupt.Error{File: file, Offset: at + 4, What: what + " length", Want: fmt.Sprintf("at most %d", len(b)-fixed), Got: length}
	}
	b = b[:int64(fixed)+length]
	stored := binary.LittleEndian.Uint32(b[8:])
	if crc := checksum(b, sum); crc != stored {
		return nil, &corrupt.Error{File: file, Offset: at + 8, What: what + " checksum", Want: crc, Got: stored}
	}
	return b, nil
}

// Cut truncates a file to size and fsyncs it. The two disk calls are named label+".truncate" and
// label+".sync", so that injected faults can select them.
func Cut(h vfs.File, label vfs.Label, size int64) error {
	if err := h.Truncate(label+".truncate", size); err != nil {
		return err
	}
	return h.Sync(label + ".sync")
}

// ReadFile opens a file and reads it whole.
func ReadFile(fs vfs.FS, name string) (vfs.File, []byte, error) {
	h, err := fs.Open(name)
	if err != nil {
		return nil, nil, err
	}
	size, err := h.Size()
	if err != nil {
		h.Close()
		return nil, nil, err
	}
	b := make([]byte, size)
	if n, err := h.ReadAt(b, 0); err != nil && !(err == io.EOF && int64(n) == size) {
		h.Close()
		return nil, nil, err
	}
	return h, b, nil
}
