package fields

import (
	"regexp"
	"strings"

	"purgelab/linearizability/internal/form"
	"purgelab/model/operation"
)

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
		if !alphanumeric && (!inField || strings.IndexByte(operation.Separators, c) < 0) {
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

func (d *Decoder) position(v *form.Value, to **operation.Position) error {
	if v.Kind != form.Number && v.Kind != form.String {
		return v.Errorf("expected a position, got %s", v.Kind)
	}
	at, numeric := operation.TryPosition(Integral(v.Text))
	if *to = d.positions.New(at); numeric && (!d.Verbatim || v.Kind == form.Number) {
		return nil
	}
	// A number that is too large for an offset is an opaque position. A fraction is not, and
	// neither is a word such as NaN, which marks a missing value.
	opaque := d.Opaque && (d.Verbatim || strings.ContainsAny(v.Text, "0123456789") && !tagPattern.MatchString(v.Text))
	if opaque && IsOpaque(v.Text) && (v.Kind == form.String || !strings.ContainsAny(v.Text, ".eE")) {
		**to = *operation.OpaqueAt(v.Text)
		return nil
	}
	if _, err := operation.ParsePosition(Integral(v.Text)); err != nil && opaque {
		return v.Errorf("%w, or at most %d letters and digits with one of %s between their groups", err, maxOpaque, operation.Separators)
	} else if err != nil {
		return v.Errorf("%w", err)
	}
	return nil
}
