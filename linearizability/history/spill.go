package history

import (
	"bufio"
	"fmt"
	"io"

	"purgelab/model/op"
)

// SpillFile is an empty file that a Recorder appends to and reads back.
type SpillFile interface {
	io.Writer
	io.ReaderAt
}

// spill is the state of a Recorder that writes its events to a file.
type spill struct {
	file    SpillFile
	out     *bufio.Writer
	size    int64   // bytes written to out
	offsets []int64 // for each event kept in memory, the value of size when it was recorded
	err     error
}

// Spill makes an empty recorder write events to f as they happen. Only the events of purges stay in
// memory, because Settle may update them later. The method Events then returns only those.
func (r *Recorder) Spill(f SpillFile) { r.spill = &spill{file: f, out: bufio.NewWriterSize(f, 64<<10)} }

// SpillError returns the first error in writing events to the file that was passed to Spill.
func (r *Recorder) SpillError() error {
	if r.spill == nil || r.spill.err == nil {
		return nil
	}
	return fmt.Errorf("history: write: %w", r.spill.err)
}

// take writes event e to the recorder's file and returns true. For the event of a purge, which may
// be updated later and so stays in memory, it only notes its place in the file and returns false.
func (s *spill) take(e Event) bool {
	if e.Kind == op.Purge {
		s.offsets = append(s.offsets, s.size)
		return false
	}
	if s.err == nil {
		var text []byte
		if text, s.err = encodeLine(&e); s.err == nil {
			_, s.err = s.out.Write(text)
			s.size += int64(len(text))
		}
	}
	return true
}

// Spilled returns a function that writes the events recorded so far, in the format of Write.
// The function reads the spill file on each call. Spill must have been called.
func (r *Recorder) Spilled() (func(io.Writer) error, error) {
	s := r.spill
	if s.err == nil {
		s.err = s.out.Flush()
	}
	file, size, offsets, kept := s.file, s.size, s.offsets, r.events
	return func(w io.Writer) error {
		in, out := bufio.NewReaderSize(io.NewSectionReader(file, 0, size), 64<<10), bufio.NewWriterSize(w, 64<<10)
		copied := int64(0)
		for i, offset := range offsets {
			if _, err := io.CopyN(out, in, offset-copied); err != nil {
				return fmt.Errorf("history: copy: %w", err)
			}
			copied = offset
			text, err := encodeLine(&kept[i])
			if err != nil {
				return fmt.Errorf("history: %w", err)
			}
			out.Write(text)
		}
		if _, err := io.CopyN(out, in, size-copied); err != nil {
			return fmt.Errorf("history: copy: %w", err)
		}
		return out.Flush()
	}, r.SpillError()
}
