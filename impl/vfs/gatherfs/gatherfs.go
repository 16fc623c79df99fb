// Package gatherfs buffers appends to selected files and writes them in larger pieces. On a real
// file system, an append can block on another file's fsync, because both update shared metadata.
// Files that are rarely fsynced, and that a journal backs, can avoid that wait.
//
// The buffer is in the process, so a process crash loses it. Sync, Close, a read through another
// handle and any call but an append flush it first. If a flush fails, writes that had succeeded
// are lost, and every later call on the file returns vfs.ErrUnsure.
package gatherfs

import (
	"fmt"
	"io"
	"slices"

	"purgelab/impl/vfs"
)

// Buffers is a file system with write buffers.
type Buffers struct {
	vfs.FS
	limit int
	which func(path string) bool
	open  map[string][]*file
	last  *file // the file that was created last, or nil

	witnessOf func(path string) Witness // or nil
}

// New returns a file system that buffers up to limit appended bytes for each open file, if
// which(path) is true. Only one handle of a file may write at a time.
func New(fs vfs.FS, limit int, which func(path string) bool) *Buffers {
	return &Buffers{FS: fs, limit: limit, which: which, open: map[string][]*file{}}
}

// Create implements vfs.FS.
func (g *Buffers) Create(label vfs.Label, path string) (vfs.File, error) {
	h, err := g.FS.Create(label, path)
	if err != nil || !g.which(path) {
		return h, err
	}
	if g.last != nil { // it is probably full, and needs no room to grow
		g.last.buf = append([]byte(nil), g.last.buf...)
	}
	g.last = g.add(path, h, 0)
	return g.last, nil
}

// Open implements vfs.FS.
func (g *Buffers) Open(path string) (vfs.File, error) {
	for _, f := range g.open[path] {
		if err := f.flush("gather.open"); err != nil {
			return nil, err
		}
	}
	h, err := g.FS.Open(path)
	if err != nil || !g.which(path) {
		return h, err
	}
	size, err := h.Size()
	if err != nil {
		h.Close()
		return nil, err
	}
	return g.add(path, h, size), nil
}

func (g *Buffers) add(path string, h vfs.File, size int64) *file {
	f := &file{File: h, g: g, path: path, at: size}
	if g.witnessOf != nil {
		f.witness = g.witnessOf(path)
	}
	g.open[path] = append(g.open[path], f)
	return f
}

// file is an open file with its buffer of appended bytes.
type file struct {
	vfs.File
	g      *Buffers
	path   string
	at     int64 // where buf begins; the file itself ends there
	buf    []byte
	failed error

	witness Witness // or nil
}

// WriteAt implements vfs.File.
func (f *file) WriteAt(label vfs.Label, p []byte, off int64) (int, error) {
	if off == f.at+int64(len(f.buf)) && f.failed == nil && len(p) < f.g.limit {
		f.buf = append(f.buf, p...)
		if f.witness != nil {
			f.witness.Buffered(label, p, off)
		}
		if len(f.buf) >= f.g.limit {
			if err := f.flush(label); err != nil {
				return 0, err
			}
		}
		return len(p), nil
	}
	if err := f.flush(label); err != nil {
		return 0, err
	}
	n, err := f.File.WriteAt(label, p, off)
	f.at = max(f.at, off+int64(n))
	return n, err
}

// flush writes the buffer to the file.
func (f *file) flush(label vfs.Label) error {
	if f.failed != nil || len(f.buf) == 0 {
		return f.failed
	}
	if _, err := f.File.WriteAt(label, f.buf, f.at); err != nil {
		f.failed = fmt.Errorf("gatherfs: %s: %w: %w", f.path, vfs.ErrUnsure, err)
		return f.failed
	}
	f.at += int64(len(f.buf))
	f.buf = f.buf[:0]
	if f.witness != nil {
		f.witness.Flushed()
	}
	return nil
}

// ReadAt implements vfs.File.
func (f *file) ReadAt(p []byte, off int64) (int, error) {
	if f.failed != nil {
		return 0, f.failed
	}
	if len(f.buf) == 0 || off+int64(len(p)) <= f.at {
		return f.File.ReadAt(p, off)
	}
	n := 0
	if off < f.at {
		var err error
		if n, err = f.File.ReadAt(p[:f.at-off], off); int64(n) < f.at-off {
			return n, err
		}
	}
	if from := off + int64(n) - f.at; from < int64(len(f.buf)) {
		n += copy(p[n:], f.buf[from:])
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// Sync implements vfs.File.
func (f *file) Sync(label vfs.Label) error {
	if err := f.flush(label); err != nil {
		return err
	}
	f.buf = nil // free the buffer: the file may stay open long after its last append
	return f.File.Sync(label)
}

// Truncate implements vfs.File.
func (f *file) Truncate(label vfs.Label, size int64) error {
	if err := f.flush(label); err != nil {
		return err
	}
	err := f.File.Truncate(label, size)
	if err == nil {
		f.at = size
	}
	return err
}

// Size implements vfs.File.
func (f *file) Size() (int64, error) { return f.at + int64(len(f.buf)), f.failed }

// Close implements vfs.File.
func (f *file) Close() error {
	if rest := slices.DeleteFunc(f.g.open[f.path], func(o *file) bool { return o == f }); len(rest) > 0 {
		f.g.open[f.path] = rest
	} else {
		delete(f.g.open, f.path)
	}
	err := f.flush("gather.close")
	if e := f.File.Close(); err == nil {
		err = e
	}
	return err
}
