package framed

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrVersion matches every *VersionError under errors.Is.
var ErrVersion = errors.New("unsupported format version")

// VersionError means that intact data has a format version that this build cannot read.
// It is not corruption: a replica refuses to start, and neither repairs nor discards the data.
type VersionError struct {
	File             string // empty if the data is not a file of its own
	Format           string
	Found, Supported int
}

func (e *VersionError) Error() string {
	text := fmt.Sprintf("%v: %s version %d; this build reads version %d", ErrVersion, e.Format, e.Found, e.Supported)
	if e.File == "" {
		return text
	}
	return e.File + ": " + text
}

// Is makes errors.Is(err, ErrVersion) true.
func (e *VersionError) Is(target error) bool { return target == ErrVersion }

// OtherVersion returns a *VersionError if b is in another version of the expected file format. A
// magic number is three letters for the format and one digit for the version.
//
// The caller must first verify the checksum over the magic number, or a flipped bit could pass for
// another version. Every version of a format therefore keeps that checksum in the same place.
func OtherVersion(file, format string, b []byte, magic uint32) error {
	const letters = 1<<24 - 1
	found := binary.LittleEndian.Uint32(b)
	if found == magic || found&letters != magic&letters {
		return nil
	}
	return &VersionError{File: file, Format: format, Found: int(found>>24) - '0', Supported: int(magic>>24) - '0'}
}
