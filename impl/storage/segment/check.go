package segment

import (
	"fmt"

	"purgelab/impl/storage/corrupt"
	"purgelab/model/op"
)

// checkBytes is how many bytes one call of Check reads, unless a single batch is longer.
const checkBytes = 64 << 10

// checking is the progress of verifying one segment file.
type checking struct {
	read *Reader
	held bool // the file was already open when the check began
	file
}

// Check verifies the next part of the files that Open did not read; more reports whether any
// remain.
func (l *Log) Check() (more bool, err error) {
	if len(l.unread) == 0 || l.defectIgnoreChecksums() {
		return false, nil
	}
	f := l.unread[0]
	if len(l.files) > 0 && f.base >= l.files[0].base { // otherwise f has been reclaimed
		if l.check == nil {
			l.check = &checking{read: NewReader(l.o), held: f.h != nil, file: file{size: fileHeader, end: f.base}}
		}
		err := l.learn(f)
		whole := false
		if err == nil {
			whole, err = l.check.part(f, l.o.IndexEvery)
		}
		if err != nil {
			l.endCheck()
			return true, fmt.Errorf("segment: check: %w", err)
		}
		if !whole {
			return true, nil
		}
		if !l.check.held {
			f.close()
		}
	}
	l.endCheck()
	l.unread = l.unread[1:]
	return len(l.unread) > 0, nil
}

// part verifies the next part of segment file f, and reports whether it reached the end. If so, it
// stores the offset index that it has built in f.
func (c *checking) part(f *file, every int) (whole bool, err error) {
	b, err := c.read.read(f.piece().source(), c.size, checkBytes)
	if err != nil {
		return false, err
	}
	for len(b) > 0 {
		x, _ := travelling(f.name, c.size, b) // read has decoded each of these batches
		if x.base != c.end {
			return false, &corrupt.Error{File: f.name, Offset: c.size + 24, What: "batch base", Want: c.end, Got: x.base}
		}
		c.take(&x, b, every)
		b = b[x.size:]
	}
	if c.size < f.size {
		return false, nil
	}
	if err := f.is(c.end, c.sum); err != nil {
		return false, err
	}
	f.index = c.index
	f.thin()
	return true, nil
}

// is checks segment file f against the end offset and checksum that were computed by reading it in
// full. The expected values come from the next file's header. A mismatch is a corruption error.
func (f *file) is(end op.Offset, sum uint32) error {
	if end != f.end {
		return &corrupt.Error{File: f.name, Offset: f.size, What: "end offset", Want: f.end, Got: end}
	}
	if sum != f.sum {
		return &corrupt.Error{File: f.name, What: "file checksum", Want: f.sum, Got: sum}
	}
	return nil
}

func (l *Log) endCheck() {
	if l.check != nil {
		l.check.read.Close()
		l.check = nil
	}
}
