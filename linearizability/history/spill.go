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

// Spill makes an empty recorder write events to f as they happen, to save memory. Purge events stay
// in memory, because a purge's unknown outcome may be filled in later. From then on, r.Events
// returns only the purge events.
func (r *Recorder) Spill(f SpillFile) { r.spill = &spill{file: f, out: bufio.NewWriterSize(f, 64<<10)} }

// SpillError returns the first error in writing events to the file that was passed to Spill.
func (r *Recorder) SpillError() error {
	if r.spill == nil || r.spill.err == nil {
		return nil
	}
	return fmt.Errorf("history: write: %w", r.spill.err)
}

// take writes event e to the file, unless it is a purge event, and reports whether the caller can
// discard e. A purge event may still change, so the caller keeps it in memory. For such an event,
// take notes the file offset where it belongs.
func (s *spill) take(e Event) bool {
	if e.Kind == op.Purge {
		s.offsets = append(s.offsets, s.size)
		return false
	}
	if s.err == nil {
		text := e.appendLine(s.out.AvailableBuffer())
		_, s.err = s.out.Write(text)
		s.size += int64(len(text))
	}
	return true
}

// Spilled returns a function that writes the history recorded so far as JSON lines. It requires an
// earlier call of Spill, which makes the recorder keep its events in a file. The returned function
// rereads that file on each call.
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
			out.Write(kept[i].appendLine(out.AvailableBuffer()))
		}
		if _, err := io.CopyN(out, in, size-copied); err != nil {
			return fmt.Errorf("history: copy: %w", err)
		}
		return out.Flush()
	}, r.SpillError()
}
