package httpapi

import (
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math"

	"purgelab/model/op"
)

// Offsets are reused after a purge, a re-creation of the topic or a loss of data, so a plain offset
// does not say which message a client means. It is therefore taken to be of the first incarnation and
// generation. The replica accepts that position exactly as long as no other message has had its offset.

// ambiguousOffset explains the refusal of a plain offset. It suggests no position, because adding the
// current generation to an old offset would skip or delete new messages.
const ambiguousOffset = "the partition has reused its offsets, so a plain offset is ambiguous; " +
	"send a position from a reply instead, such as a record's position or a poll's next"

// errBoundsPosition refuses a position such as "i1:g3:-1" as a cutoff. The refusal of a stale cutoff
// carries such a position, and a client that retried with it would delete every new message.
var errBoundsPosition = errors.New("a position with the offset -1 comes from a refusal, and names no cutoff; " +
	"to delete every record, send the position of list-offsets latest, or the number -1")

// parsePosition parses a position in a partition, such as "i1:g0:42" (incarnation, purge generation
// and offset). It accepts only the canonical form that Position.String prints.
func parsePosition(s string) (op.Position, error) {
	p, err := op.ParsePosition(s)
	if err != nil || p.String() != s {
		return p, fmt.Errorf("expected a position such as \"i1:g0:42\", got %s", quote(s))
	}
	return p, nil
}

// positionOrOffset returns a decoder for the field at, which it stores in r. The value is a position or
// a plain offset. A negative offset names no message, so it holds in every generation.
func positionOrOffset(r *request) field {
	return func(d *jsontext.Decoder) error {
		if d.PeekKind() != '0' {
			err := text(&r.At, parsePosition)(d)
			if err == nil && r.Kind == op.DeleteRecords && r.At.Offset == -1 {
				return errBoundsPosition
			}
			return err
		}
		err := integer(&r.At.Offset, math.MinInt64, math.MaxInt64)(d)
		if r.At.Offset < 0 {
			r.Bare = true
		} else {
			r.At.Incarnation, r.plainOffset = 1, true
		}
		return err
	}
}

// explainStale rewords the refusal of a plain offset, whose sender named no generation or incarnation.
func (r *request) explainStale(from *op.Reply, o *outcome) {
	addressed := r.Incarnation == 0 || r.Incarnation == from.Position.Incarnation
	if r.plainOffset && addressed && (from.Code == op.StaleGeneration || from.Code == op.StaleIncarnation) {
		o.Message = ambiguousOffset
	}
}
