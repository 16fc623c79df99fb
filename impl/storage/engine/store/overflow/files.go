package overflow

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"purgelab/impl/internal/codec"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/durable"
	"purgelab/model/op"
)

const allVersions = math.MaxInt64

// header holds a log's state before and after a commit.
type header struct{ Prev, Next store.State }

// file describes one commit in the directory, whose batches stay on disk.
type file struct {
	log string
	header
	// damaged is true if the last read found the file corrupt, or a failed removal may have deleted it.
	// It is read again when its log is loaded. If it is not intact, the log ends before it, as if the
	// database had lost commits, and the replica decides what follows.
	damaged bool
	ignored bool      // it did not continue the log when that was last loaded
	removed op.Offset // Remove has deleted the batches that end here or below
}

// contents is the value of a file.
type contents struct {
	_          struct{} `cbor:",toarray"`
	Prev, Next store.State
	Batches    []store.Batch
}

func compareFiles(a, b file) int {
	return cmp.Or(strings.Compare(a.log, b.log), cmp.Compare(a.Next.Version, b.Next.Version))
}

// filesOf returns the part of s.files that belongs to a log.
func (s *Store) filesOf(log string) []file {
	from, _ := slices.BinarySearchFunc(s.files, file{log: log}, compareFiles)
	to, _ := slices.BinarySearchFunc(s.files, file{log: log, header: header{Next: store.State{Version: allVersions}}}, compareFiles)
	return s.files[from:to]
}

// put adds a file to s.files, or replaces the one of its name.
func (s *Store) put(f file) {
	s.index.Lock()
	defer s.index.Unlock()
	if i, found := slices.BinarySearchFunc(s.files, f, compareFiles); found {
		s.files[i] = f
	} else {
		s.files = slices.Insert(s.files, i, f)
	}
}

func (s *Store) path(f file) string { return fmt.Sprintf("%s/%s.%d", s.o.Dir, f.log, f.Next.Version) }

// scan fills s.files from the directory, and removes the remains of interrupted writes.
func (s *Store) scan() error {
	names, err := s.o.FS.List(s.o.Dir)
	if errors.Is(err, vfs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	for _, name := range names {
		log, suffix, _ := strings.Cut(name, ".")
		version, err := strconv.ParseInt(strings.TrimSuffix(suffix, ".tmp"), 10, 64)
		if err != nil {
			continue
		}
		if strings.HasSuffix(name, ".tmp") {
			if err := s.o.FS.Remove("overflow.discard", s.o.Dir+"/"+name); err != nil {
				return err
			}
			continue
		}
		if err := s.readHeader(file{log: log, header: header{Next: store.State{Version: version}}}); err != nil {
			return err
		}
	}
	// A crash may have come between the rename of a file and the fsync of the directory.
	return s.o.FS.SyncDir("overflow.open.dirsync", s.o.Dir)
}

// readHeader puts a file into s.files with the header that it has on disk, or as damaged.
func (s *Store) readHeader(f file) error {
	c, err := s.read(f)
	if f.damaged = errors.Is(err, corrupt.ErrCorrupt); err == nil {
		f.header = header{c.Prev, c.Next}
	} else if !f.damaged {
		return err
	}
	s.put(f)
	return nil
}

func (s *Store) read(f file) (c contents, _ error) {
	value, answer, err := record.Read(s.o.FS, s.path(f), record.Identity{})
	if err != nil {
		return c, err
	}
	if err := codec.Decode(value, &c); errors.Is(err, framed.ErrVersion) {
		return c, fmt.Errorf("%s: %w", s.path(f), err)
	} else if answer == record.Absent || err != nil || c.Next.Version != f.Next.Version {
		return c, &corrupt.Error{File: s.path(f), What: "commit", Want: fmt.Sprint("version ", f.Next.Version), Got: fmt.Sprintf("%d bytes", len(value))}
	}
	return c, nil
}

// batchesOf reads the batches of a file that are not removed. The caller holds s.turn.
func (s *Store) batchesOf(f file) ([]store.Batch, error) {
	c, err := s.read(f)
	if f.damaged = errors.Is(err, corrupt.ErrCorrupt); f.damaged {
		s.put(f)
	}
	return slices.DeleteFunc(c.Batches, func(b store.Batch) bool { return b.End <= f.removed }), err
}

// write stores a commit durably. The caller holds s.turn.
func (s *Store) write(f file, batches []store.Batch) error {
	value := codec.Encode(contents{Prev: f.Prev, Next: f.Next, Batches: batches})
	if len(batches) > 0 && s.o.Room != nil && int64(len(value)) > s.o.Room() {
		return fmt.Errorf("%w, and so is the data directory", store.ErrFull)
	}
	err := s.unsure
	if err == nil {
		err = durable.Mkdir(s.o.FS, "overflow", s.o.Dir)
	}
	if err == nil {
		err = record.Write(s.o.FS, "overflow.commit", s.path(f), record.Identity{}, value)
	}
	if errors.Is(err, vfs.ErrUnsure) {
		s.unsure = err
	}
	if err != nil {
		return fmt.Errorf("overflow: %w", err)
	}
	s.put(f)
	return nil
}

// discard removes the files of a log up to a version, oldest first. The caller holds s.turn.
func (s *Store) discard(log string, upTo int64) error {
	for files := s.filesOf(log); len(files) > 0 && files[0].Next.Version <= upTo; files = s.filesOf(log) {
		f := files[0]
		if err := s.o.FS.Remove("overflow.reclaim", s.path(f)); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			f.damaged = true
			s.put(f)
			return fmt.Errorf("overflow: %w", err)
		}
		s.index.Lock()
		s.files = slices.DeleteFunc(s.files, func(x file) bool { return compareFiles(x, f) == 0 })
		s.index.Unlock()
	}
	return nil
}
