package framed

import "weak"

// keptBytes is the largest encoding buffer that a log keeps between two writes.
const keptBytes = 64 << 10

// Spare refers weakly to a log's last large encoding buffer. A busy log reuses that buffer, whereas an
// idle one loses it to the garbage collector. Either way the log writes the same bytes. The zero value is ready.
type Spare struct{ large weak.Pointer[[]byte] }

// Reserve returns an empty buffer with room for size bytes. It is b, if b is large enough.
func (s *Spare) Reserve(b []byte, size int) []byte {
	if size <= cap(b) {
		return b[:0]
	}
	if size <= keptBytes {
		return make([]byte, 0, min(2*size, keptBytes))
	}
	if large := s.large.Value(); large != nil && size <= cap(*large) {
		return (*large)[:0]
	}
	return make([]byte, 0, size+size/8)
}

// Trim returns the buffer that a log keeps after a write from b. If b is large, it becomes the
// spare buffer, and the result is nil.
func (s *Spare) Trim(b []byte) []byte {
	if cap(b) <= keptBytes {
		return b
	}
	s.large = weak.Make(new(b))
	return nil
}
