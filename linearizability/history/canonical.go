package history

import (
	"bytes"
	"io"
	"sync"

	"purgelab/model/op"
)

// ReadCanonical is the fast path for a history as Write writes it: compact lines,
// positive increasing times, complete answers, and nothing that an Op cannot hold.
// It returns false at the first line that is anything else, valid or not; package
// foreign reads such files and reports their errors.
func ReadCanonical(r io.Reader) ([]Op, bool) {
	in, p := scanLines(r), pairing{open: map[int]int{}}
	var blocks [4]block // parsed concurrently, paired in order
	var last int64
	for n, line, drained := 0, 0, 0; drained <= len(blocks); n++ {
		b := &blocks[n%len(blocks)]
		if b.parsing.Wait(); b.unusual {
			return nil, false
		}
		for i := range b.events {
			e := &b.events[i]
			if e.Time <= last || p.add(e, e.Line) != nil {
				return nil, false
			}
			last = e.Time
		}
		b.text, b.events, b.line = b.text[:0], b.events[:0], line
		for len(b.text) < blockBytes && in.Scan() {
			b.text = append(append(b.text, in.Bytes()...), '\n')
			line++
		}
		if len(b.text) == 0 {
			drained++
			continue
		}
		b.parsing.Go(b.parse)
	}
	return p.ops, in.Err() == nil
}

const blockBytes = 256 << 10

// block is a run of lines and their events.
type block struct {
	text    []byte
	line    int // the number of the line before text
	parser  *plain
	events  []Event
	unusual bool // a line is not canonical
	parsing sync.WaitGroup
}

func (b *block) parse() {
	if b.parser == nil {
		b.parser = newPlain()
	}
	for text := range bytes.Lines(b.text) {
		if b.line++; len(text) == 1 {
			continue
		}
		e, ok := b.parser.parse(text[:len(text)-1])
		if b.unusual = !ok || b.parser.lossy || e.Partial; b.unusual {
			return
		}
		e.Line = b.line
		b.events = append(b.events, e)
	}
}

// lossy reports whether r, decoded from v, means less than v says.
func (v *request) lossy(r *op.Request) bool {
	return v.At != nil && !usesAt(r) || v.Sequence != 0 && v.Session == 0
}

// lossy reports whether e, decoded from v, means something other than v says.
func (v *reply) lossy(e *Event) bool {
	if e.Type == Fail {
		return e.Reply != nil && e.Reply.Code == op.OK
	}
	return v.Accepted && v.Position != nil && v.Position.Position == op.Position{}
}
