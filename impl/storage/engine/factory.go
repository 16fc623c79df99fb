package engine

import (
	"fmt"

	"purgelab/impl/storage/corrupt"
	"purgelab/model/op"
)

// Factory creates the engines of one kind of storage.
type Factory interface {
	// Open recovers the engine in a data directory.
	Open(Options) (Engine, Report, error)
	// Import writes a snapshot into a data directory.
	Import(ImportOptions, *Point) Import
	// Proved lists the byte ranges of a data directory that are known to be durable, so that the
	// engine must detect corruption in them.
	Proved(Options) ([]corrupt.Span, error)
}

// BoundedReader is an Engine that can limit a read by size.
type BoundedReader interface {
	// ReadBytes is Read, but ends with the record that brings the size of the payloads to
	// maxBytes or more. 0 is no limit.
	ReadBytes(from op.Offset, max, maxBytes int) ([]op.Record, error)
}

// StorageError means that a data directory keeps its messages in another kind of storage
// than the one that it was opened with. Nothing was changed.
type StorageError struct{ Dir, Found, Want string }

func (e *StorageError) Error() string {
	return fmt.Sprintf("engine: %s keeps its messages in %s, but was opened with %s", e.Dir, e.Found, e.Want)
}
