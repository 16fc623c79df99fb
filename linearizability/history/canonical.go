package history

import (
	"io"

	"purgelab/model/op"
)

// ReadCanonical is the fast path for a history as Write writes it: compact lines,
// positive increasing times, complete answers, and nothing that an Op cannot hold.
// It returns false at the first line that is anything else, valid or not; package
// foreign reads such files and reports their errors.
func ReadCanonical(r io.Reader) ([]Op, bool) {
	in, parser := scanLines(r), newPlain()
	p := pairing{open: map[int]int{}}
	var last int64
	for line := 1; in.Scan(); line++ {
		if len(in.Bytes()) == 0 {
			continue
		}
		e, ok := parser.parse(in.Bytes())
		if !ok || parser.lossy || e.Partial || e.Time <= last || p.add(&e, line) != nil {
			return nil, false
		}
		last = e.Time
	}
	return p.ops, in.Err() == nil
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
