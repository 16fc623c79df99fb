package segment

import (
	"fmt"
	"io"

	"purgelab/impl/storage/corrupt"
	"purgelab/model/op"
)

// trust speeds up Open by adding old segment files to the log without reading their messages. A
// file is old if it ends before the last checkpoint's end offset. Files are numbered consecutively,
// and trust checks only that none is missing. It returns the base offsets of the remaining files,
// which Open must read.
func (l *Log) trust(bases []op.Offset, r *Report) (left []op.Offset, err error) {
	k := 0
	for k+1 < len(bases) && bases[k+1] < l.needed {
		k++
	}
	if k == 0 {
		return bases, nil
	}
	first, err := l.header(bases[0])
	if err != nil {
		return nil, err
	}
	first.close()
	last, err := l.header(bases[k])
	if err != nil {
		return nil, err
	}
	last.close()
	for _, d := range []*header{first, last} {
		if d.damage != nil {
			return nil, d.damage
		}
	}
	if want := (first.f.number + uint32(k)) & numberMask; last.f.number != want {
		return nil, &corrupt.Error{File: last.f.name, Offset: 49, What: fmt.Sprintf("sequence number of the file (%d files after number %d)", k, first.f.number), Want: want, Got: last.f.number}
	}
	for i, base := range bases[:k] {
		l.files = append(l.files, &file{name: l.name(base), base: base, end: bases[i+1], trusted: true})
	}
	l.unread, r.Unread = append(l.unread, l.files...), k
	return bases[k:], nil
}

// learn fills in the size and checksum of a segment file that Open did not read. It takes them from
// the header of the next file, which summarizes its predecessor. If that summary does not match the
// file's actual size, learn reads the file itself.
func (l *Log) learn(f *file) error {
	if !f.trusted {
		return nil
	}
	if err := l.hold(f); err != nil {
		return err
	}
	size, err := f.h.Size()
	if err != nil {
		return fmt.Errorf("%s: %w", f.name, err)
	}
	later, err := l.header(f.end)
	if err != nil {
		return err
	}
	later.close()
	if later.damage != nil {
		return later.damage
	}
	if x := &later.before; x.base == f.base && x.size == size && size > fileHeader && x.op <= l.o.Applied && x.ts <= l.o.Timestamp {
		f.number, f.size, f.sum, f.op, f.ts = x.number, x.size, x.sum, x.op, x.ts
	} else {
		g, err := l.read(f, size)
		if err != nil {
			return err
		}
		if g.end != f.end {
			return &corrupt.Error{File: f.name, Offset: size, What: "end offset", Want: f.end, Got: g.end}
		}
		f.number, f.size, f.sum, f.op, f.ts, f.index = x.number, g.size, g.sum, g.op, g.ts, g.index
	}
	f.trusted = false
	return nil
}

// hold opens segment file f unless it is already open.
func (l *Log) hold(f *file) (err error) {
	if f.h != nil {
		return nil
	}
	if f.h, err = l.o.FS.Open(f.name); err != nil {
		f.h = nil
		return fmt.Errorf("open %s: %w", f.name, err)
	}
	l.closeSurplus(f)
	return nil
}

// indexed builds the offset index of segment file f if it has none yet, by reading the whole file.
// To start quickly, Open does not read or index old files.
func (l *Log) indexed(f *file) error {
	err := l.learn(f)
	if err != nil || len(f.index) > 0 {
		return err
	}
	g, err := l.whole(f)
	if err == nil {
		f.index, f.stride = g.index, g.stride
	}
	return err
}

// whole reads all of segment file f and verifies its end offset and checksum. The expected values
// come from the header of the next segment file.
func (l *Log) whole(f *file) (*file, error) {
	if err := l.hold(f); err != nil {
		return nil, err
	}
	g, err := l.read(f, f.size)
	if err != nil {
		return nil, err
	}
	l.defectAcceptFileChecksum(g, f)
	if err := f.is(g.end, g.sum); err != nil {
		return nil, err
	}
	return g, nil
}

// read reads and verifies the first size bytes of segment file f, which must end with a whole
// batch, and returns a description of them.
func (l *Log) read(f *file, size int64) (*file, error) {
	b, err := readFull(f.h, size)
	if err == io.EOF {
		got, err := f.h.Size()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}
		return nil, &corrupt.Error{File: f.name, Offset: got, What: "file size", Want: size, Got: got}
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.name, err)
	}
	if _, _, err := decodeFileHeader(f.name, b, l.owner, f.base); err != nil {
		return nil, err
	}
	g := &file{name: f.name, base: f.base, end: f.base, size: fileHeader}
	for g.size < size {
		x, err := l.decode(g.name, g.size, b[g.size:])
		if err == nil {
			err = l.fits(g, &x)
		}
		if err != nil {
			return nil, err
		}
		g.take(&x, b[g.size:], l.o.IndexEvery)
	}
	g.thin()
	return g, nil
}
