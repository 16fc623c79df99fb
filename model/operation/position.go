package operation

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"unique"

	"purgelab/internal/excerpt"
	"purgelab/model/op"
)

// Position identifies a message in one of the forms that brokers use: an offset (5); an
// incarnation, a generation and an offset (i1:g0:5); a Pulsar ledger and entry (12:5); or arbitrary
// text, such as a Redis stream ID.
type Position struct {
	Incarnation op.Incarnation // 0 if the position has no incarnation
	Generation  op.Generation
	Ledger      int64 // NoLedger if the position has no ledger
	Offset      int64
	text        unique.Handle[string] // see OpaqueAt
}

// NoLedger is the Ledger of a position that is not of Pulsar's form ledger:entry.
const NoLedger = -1

// At returns a Position that consists only of the given offset, as in Kafka.
func At(offset int64) *Position { return &Position{Ledger: NoLedger, Offset: offset} }

// Bare reports whether the position is only an offset, as in Kafka. It is false for a position with
// a generation or a Pulsar ledger ID, and for one that is arbitrary text.
func (p Position) Bare() bool { return p.Ledger == NoLedger && p.Incarnation == 0 && !p.Opaque() }

// Tagged reports whether p is a position with an incarnation and a generation. p may be nil.
func (p *Position) Tagged() bool { return p != nil && p.Incarnation != 0 }

// Entry reports whether the position has the form ledger:entry.
func (p Position) Entry() bool { return p.Ledger != NoLedger }

// Next returns the position that follows p in the same ledger or generation. An opaque (text-only)
// position has no successor.
func (p Position) Next() Position {
	p.Offset++
	return p
}

// Compare orders two positions that come from the same broker.
func (p Position) Compare(q Position) int {
	if p.Opaque() || q.Opaque() {
		return compareOpaque(p.String(), q.String())
	}
	return cmp.Or(cmp.Compare(p.Incarnation, q.Incarnation), cmp.Compare(p.Generation, q.Generation), cmp.Compare(p.Ledger, q.Ledger), cmp.Compare(p.Offset, q.Offset))
}

func (p Position) String() string {
	switch {
	case p.Opaque():
		return p.text.Value()
	case p.Incarnation != 0:
		return fmt.Sprintf("i%d:g%d:%d", p.Incarnation, p.Generation, p.Offset)
	case p.Entry():
		return fmt.Sprintf("%d:%d", p.Ledger, p.Offset)
	}
	return strconv.FormatInt(p.Offset, 10)
}

// ParsePosition parses a position: an offset (5), a ledger and an entry (12:5), or an incarnation, a
// generation and an offset (i1:g0:5). It does not accept opaque positions.
func ParsePosition(s string) (Position, error) {
	p, ok := TryPosition(s)
	if !ok {
		return Position{}, fmt.Errorf("position %q: expected a number, <ledger>:<entry> or i<incarnation>:g<generation>:<offset>", excerpt.Value(s))
	}
	return p, nil
}

// TryPosition parses a position as ParsePosition does, but returns false instead of allocating an error.
func TryPosition(s string) (Position, bool) {
	colon := strings.LastIndexByte(s, ':')
	offset, err := strconv.ParseInt(s[colon+1:], 10, 64)
	p := Position{Ledger: NoLedger, Offset: offset}
	if err != nil || colon < 0 {
		return p, err == nil
	}
	prefix, tagged := strings.CutPrefix(s[:colon], "i")
	if !tagged {
		p.Ledger, err = strconv.ParseInt(prefix, 10, 64)
		return p, err == nil && p.Ledger >= 0
	}
	first, second, _ := strings.Cut(prefix, ":g")
	incarnation, err := strconv.ParseUint(first, 10, 32)
	if err != nil {
		return p, false
	}
	generation, err := strconv.ParseUint(second, 10, 32)
	p.Incarnation, p.Generation = op.Incarnation(incarnation), op.Generation(generation)
	return p, err == nil
}

// Separators are the characters that may separate the fields of a text position, such as Redis's
// 1798262467174-0.
const Separators = "-_./:+"

// OpaqueAt returns a position that only its text identifies, such as Redis's 1798262467174-0. Such
// positions can be compared, but not added or subtracted.
func OpaqueAt(text string) *Position { return &Position{Ledger: NoLedger, text: unique.Make(text)} }

// Opaque reports whether the position is an uninterpreted string, such as a Redis stream ID, rather
// than a numeric offset.
func (p Position) Opaque() bool { return p.text != unique.Handle[string]{} }

// compareOpaque orders positions field by field, where punctuation separates the fields. A
// field with more digits or letters is greater, leading zeros aside, and equally long ones
// compare as bytes. That is the order of decimal and hexadecimal numbers and of ULIDs.
func compareOpaque(a, b string) int {
	restA, restB := a, b
	for restA != "" && restB != "" {
		var x, y string
		x, restA = cutField(restA)
		y, restB = cutField(restB)
		if c := cmp.Or(len(x)-len(y), strings.Compare(x, y)); c != 0 {
			return cmp.Compare(c, 0)
		}
	}
	return cmp.Or(cmp.Compare(len(restA), len(restB)), strings.Compare(a, b))
}

func cutField(s string) (field, rest string) {
	if n := strings.IndexAny(s, Separators); n >= 0 {
		s, rest = s[:n], s[n+1:]
	}
	return strings.TrimLeft(s, "0"), rest
}
