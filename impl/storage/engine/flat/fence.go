package flat

import (
	"fmt"

	"purgelab/impl/vfs"
)

// fence wraps a file system so that a failed fsync returns vfs.ErrUnsure. After that error it is
// unknown what is durable, so the caller must stop until the machine has rebooted.
type fence struct{ vfs.FS }

func (o *Options) fenced() *Options {
	f := *o
	f.FS = fence{o.FS}
	return &f
}

type fencedFile struct{ vfs.File }

// SyncDir implements vfs.FS. If the fsync fails, the error matches vfs.ErrUnsure.
func (f fence) SyncDir(label vfs.Label, path string) error { return unsure(f.FS.SyncDir(label, path)) }

// Create implements vfs.FS.
func (f fence) Create(label vfs.Label, path string) (vfs.File, error) {
	h, err := f.FS.Create(label, path)
	if err != nil {
		return nil, err
	}
	return fencedFile{h}, nil
}

// Sync fsyncs the file. It wraps a failure in vfs.ErrUnsure, which means that the written data may
// be lost even if a later fsync succeeds.
func (f fencedFile) Sync(label vfs.Label) error { return unsure(f.File.Sync(label)) }

func unsure(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", errFailed, err)
}
