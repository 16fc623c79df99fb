package fields

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unique"

	"purgelab/linearizability/foreign/form"
	"purgelab/linearizability/internal/excerpt"
	"purgelab/model/op"
)

// Place is a message's position in the log, as parsed from a history file. Depending on the broker,
// it is an offset, possibly qualified by a generation or a Pulsar ledger, or an opaque text ID. Its
// fields match those of foreign.Position.
type Place struct {
	Incarnation op.Incarnation
	Generation  op.Generation
	Ledger      int64
	Offset      int64
	Text        unique.Handle[string] // of an opaque position
}

// NoLedger is the value of Place.Ledger for a position that is not of Pulsar's form ledger:entry.
const NoLedger = -1

// ParsePlace parses a position: an offset (5), a ledger and an entry (12:5), or an incarnation, a
// generation and an offset (i1:g0:5).
func ParsePlace(s string) (Place, error) {
	p, ok := TryPlace(s)
	if !ok {
		return Place{}, fmt.Errorf("position %q: expected a number, <ledger>:<entry> or i<incarnation>:g<generation>:<offset>", excerpt.Value(s))
	}
	return p, nil
}

// TryPlace parses a position as ParsePlace does, but returns false instead of allocating an error.
func TryPlace(s string) (Place, bool) {
	colon := strings.LastIndexByte(s, ':')
	offset, err := strconv.ParseInt(s[colon+1:], 10, 64)
	p := Place{Ledger: NoLedger, Offset: offset}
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

// maxOpaque limits the length of a text (opaque) position, in bytes.
const maxOpaque = 256

// tagPattern matches the start of a position such as i1:g0:5. If text with that start does not
// parse, it is a typing error and not a free-form (opaque) position.
var tagPattern = regexp.MustCompile(`^i\d+:`)

// IsOpaque reports whether s is valid as an opaque message ID, which is a position given as text,
// such as Redis's 1798262467174-0. It must consist of groups of letters and digits, each joined to
// the next by one of the characters "-_./:+".
func IsOpaque(s string) bool {
	inField := false
	for _, c := range []byte(s) {
		alphanumeric := '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
		if !alphanumeric && (!inField || strings.IndexByte(Separators, c) < 0) {
			return false
		}
		inField = alphanumeric
	}
	return inField && len(s) <= maxOpaque
}

// CutRecord splits a CSV record of the form position=payload. The = signs that pad base64 do not
// count as separators.
func CutRecord(s string) (position, payload string, ok bool) {
	position, payload, ok = strings.Cut(s, "=")
	padding := len(s)%4 == 0 && (payload == "" || payload == "=")
	return strings.TrimSpace(position), strings.TrimSpace(payload), ok && !padding
}

func (d *Decoder) place(v *form.Value, to *Place) error {
	if v.Kind != form.Number && v.Kind != form.String {
		return v.Errorf("expected a position, got %s", v.Kind)
	}
	var ok bool
	if *to, ok = TryPlace(Integral(v.Text)); ok && (!d.Verbatim || v.Kind == form.Number) {
		return nil
	}
	// A number that is too large for an offset is an opaque position. A fraction is not, and
	// neither is a word such as NaN, which marks a missing value.
	opaque := d.Opaque && (d.Verbatim || strings.ContainsAny(v.Text, "0123456789") && !tagPattern.MatchString(v.Text))
	if opaque && IsOpaque(v.Text) && (v.Kind == form.String || !strings.ContainsAny(v.Text, ".eE")) {
		*to = Place{Ledger: NoLedger, Text: unique.Make(v.Text)}
		return nil
	}
	if _, err := ParsePlace(Integral(v.Text)); err != nil && opaque {
		return v.Errorf("%w, or at most %d letters and digits with one of %s between their groups", err, maxOpaque, Separators)
	} else if err != nil {
		return v.Errorf("%w", err)
	}
	return nil
}

// Native converts a position from a history file to the type that purgelab's own replica uses. It
// drops the ledger ID, which only brokers such as Pulsar have.
func (p Place) Native() op.Position {
	return op.Position{Incarnation: p.Incarnation, Generation: p.Generation, Offset: op.Offset(p.Offset)}
}

// ParseKey parses the name under which a replica stores a consumer offset: consumer-<number> or
// group-<number>.
func ParseKey(name string) (key op.Key, ok bool) {
	kind, digits, _ := strings.Cut(name, "-")
	if kind == op.Group.String() {
		key.Kind = op.Group
	} else if kind != op.Consumer.String() {
		return key, false
	}
	id, err := strconv.ParseUint(digits, 10, 32)
	key.ID = uint32(id)
	return key, err == nil
}
