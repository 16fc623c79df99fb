package traffic

import "io"

// maxRetained bounds the history that a Recorder keeps in memory, in bytes.
const maxRetained = 4 << 20

// spool passes a history on to its file. It keeps a copy while the history is short, and holds back the lines
// of a draft.
type spool struct {
	out  io.Writer
	text []byte
	// passed is the length of the part of text that out has received.
	passed            int
	drafting, dropped bool
}

func (s *spool) Write(p []byte) (int, error) {
	if s.dropped {
		return s.out.Write(p)
	}
	s.text = append(s.text, p...)
	return len(p), s.pass()
}

func (s *spool) pass() error {
	if s.drafting {
		return nil
	}
	_, err := s.out.Write(s.text[s.passed:])
	if s.passed = len(s.text); s.passed > maxRetained {
		s.text, s.passed, s.dropped = nil, 0, true
	}
	return err
}

// recorded returns the history so far, or nil if that is too long. It is valid until the next event.
func (r *Recorder) recorded() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	_ = r.out.Flush() // Recorder.Flush returns the error
	return r.spool.text
}

// draft calls f, and removes its requests from the history again unless f returns true. They must be reads, or the last
// requests of the history. No other event may be recorded meanwhile, and the latest call of recorded must have returned a history.
func (r *Recorder) draft(f func() (keep bool)) {
	r.mu.Lock()
	_ = r.out.Flush()
	lines, counts := r.lines, r.counts
	r.spool.drafting = true
	r.mu.Unlock()
	keep := true
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		_ = r.out.Flush()
		if r.spool.drafting = false; !keep {
			r.spool.text, r.lines, r.counts = r.spool.text[:r.spool.passed], lines, counts
		} else if err := r.spool.pass(); r.err == nil {
			r.err = err
		}
	}()
	keep = f()
}

func (r *Recorder) lineCount() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lines
}

func (r *Recorder) writeCount() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.writes
}
