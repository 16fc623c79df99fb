package foreign

import (
	"cmp"
	"slices"
	"strings"
	"unique"

	"purgelab/linearizability/internal/fields"
	"purgelab/model/op"
)

// OpaqueContract is the name of the checking rules for Redis streams, whose message positions are
// arbitrary text rather than offsets. If a history's header selects these rules, a quoted position
// stays text even if it looks like a number, so "007" keeps its zeros.
const OpaqueContract = "redis"

// OpaqueAt returns a position that only its text identifies, such as Redis's 1798262467174-0. Such
// positions can be compared, but not added or subtracted.
func OpaqueAt(text string) *Position { return &Position{Ledger: noLedger, text: unique.Make(text)} }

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
	if n := strings.IndexAny(s, fields.Separators); n >= 0 {
		s, rest = s[:n], s[n+1:]
	}
	return strings.TrimLeft(s, "0"), rest
}

// splitOpaqueRecords resolves an ambiguity in the polled records of a CSV history. The text a=b may
// be a whole payload, or the payload b at position a. If the history uses non-numeric positions
// anywhere, such as Redis stream IDs, splitOpaqueRecords splits such records into those two parts.
func splitOpaqueRecords(ops []Op) {
	opaque := func(p *Position) bool { return p != nil && p.Opaque() }
	if !slices.ContainsFunc(ops, func(o Op) bool { return opaque(o.Answer.Position) || opaque(o.Ask.At) }) {
		return
	}
	for i := range ops {
		for k, r := range ops[i].Answer.Records {
			if at, payload, ok := fields.CutRecord(string(r.Payload)); r.At == nil && ok && fields.IsOpaque(at) {
				ops[i].Answer.Records[k] = Record{At: OpaqueAt(at), Payload: op.Payload(payload)}
			}
		}
	}
}
