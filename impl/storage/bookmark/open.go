package bookmark

import (
	"encoding/binary"
	"errors"
	"fmt"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// Report says how many frames Open read from the bookmark log, and whether it truncated a torn tail.
type Report struct {
	Frames int
	// Torn, if not nil, is the reason why a torn tail was truncated. Cut is the number of bytes
	// removed.
	Torn *corrupt.Error
	Cut  int64
}

// Open opens and reads the bookmark log file whose number the checkpoint records (o.Number).
func Open(o Options) (*Log, Report, error) {
	if o.Slack == 0 {
		o.Slack = DefaultSlack
	}
	l := &Log{o: o, number: o.Number}
	l.sum = l.frameSum(o.Number)
	var r Report
	name := l.name(o.Number)
	h, b, err := framed.ReadFile(o.FS, name)
	if errors.Is(err, vfs.ErrNotExist) {
		if o.Length > 0 {
			return nil, r, &corrupt.Error{File: name, What: "bookmark log size", Want: o.Length, Got: "no file"}
		}
		return l, r, nil
	}
	if err != nil {
		return nil, r, fmt.Errorf("bookmark: open %s: %w", name, err)
	}
	l.newName = true
	if err := l.checkHeader(name, b); err != nil {
		var damage *corrupt.Error
		if o.Length > 0 || !errors.As(err, &damage) || damage.What == foreignOwner {
			return nil, r, err
		}
		// A crash came before the new file's header was durable. The next write creates it again.
		h.Close()
		r.Torn, r.Cut = damage, int64(len(b))
		if err := o.FS.Remove("bookmark.cut.remove", name); err != nil {
			return nil, r, fmt.Errorf("bookmark: open %s: %w", name, err)
		}
		return l, r, nil
	}
	l.h, l.size, l.dirty = h, fileHeader, o.Length == 0
	for l.size < int64(len(b)) {
		f, err := l.decode(l.size, b[l.size:], l.frames()+1)
		if err == nil {
			err = l.fits(f)
		}
		if err != nil {
			if l.size < o.Length {
				return nil, r, err
			}
			errors.As(err, &r.Torn)
			r.Cut = int64(len(b)) - l.size
			if err := l.cut(); err != nil {
				return nil, r, err
			}
			break
		}
		l.take(f)
	}
	if l.size < o.Length {
		return nil, r, &corrupt.Error{File: name, Offset: l.size, What: "bookmark log size", Want: o.Length, Got: l.size}
	}
	r.Frames = int(l.frames())
	return l, r, nil
}

const foreignOwner = "bookmark log owner"

func (l *Log) checkHeader(name string, b []byte) error {
	if err := framed.CheckHeader(name, "bookmark", b, fileHeader, fileMagic); err != nil {
		return err
	}
	show := func(id record.Identity, g op.Generation, n uint32) string {
		return fmt.Sprintf("%v/g%d number %d", id, g, n)
	}
	want := show(l.o.Identity, l.o.Generation, l.number)
	got := show(record.DecodeIdentity(b[4:]), op.Generation(binary.LittleEndian.Uint32(b[24:])), binary.LittleEndian.Uint32(b[28:]))
	if want != got {
		return &corrupt.Error{File: name, Offset: 4, What: foreignOwner, Want: want, Got: got}
	}
	return nil
}

// fits returns a corruption error if f, the next entry read from the log file, has an impossible op
// number. An entry written before the checkpoint cannot be newer than the checkpoint's op. An entry
// written after it must be newer than both the checkpoint's op and the previous entry.
func (l *Log) fits(f frame) error {
	bad := func(want string) error {
		return &corrupt.Error{File: l.name(l.number), Offset: l.size + 16, What: "bookmark op", Want: want, Got: f.Op}
	}
	if l.size < l.o.Length {
		if f.Op > l.o.Applied {
			return bad(fmt.Sprintf("at most %d", l.o.Applied))
		}
	} else if above := max(l.o.Applied, l.lastOp); f.Op <= above {
		return bad(fmt.Sprintf("above %d", above))
	}
	return nil
}

// take loads one bookmark change f from the log file at startup. A change that the checkpoint includes
// takes effect at once. A newer one is set aside, and takes effect when journal replay reaches its op.
func (l *Log) take(f frame) {
	covered := l.size < l.o.Length
	l.size += frameSize
	if !covered {
		l.ahead = append(l.ahead, f)
		l.lastOp, l.dirty = f.Op, true
		if !l.defectExposeUnreplayed() {
			return
		}
	}
	if f.flags&tombstone != 0 {
		l.unset(f.Key)
	} else {
		l.set(f.Entry)
	}
}

func (l *Log) cut() error {
	if err := framed.Cut(l.h, "bookmark.cut", l.size); err != nil {
		return fmt.Errorf("bookmark: cut: %w", err)
	}
	l.dirty = false
	return nil
}
