package httpapi

import (
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/model/op"
)

// Offsets are reused after a purge, a re-creation of the topic or a loss of data, so a plain offset
// does not say which message a client means. It is therefore taken to be of the first incarnation and
// generation. The replica accepts that position exactly as long as no other message has had its offset.

// A bookmark names the last message read, whereas a poll and a cutoff name the first message to read or to
// keep. A reply therefore says what its position is: "i1:g0:3" is message 3, and "i1:g0:+3" is the place
// before it. As a bookmark, that place means message 2. Every other request treats the two alike.

// placeMark precedes the offset of a place. A parser of integers takes it for a sign.
const placeMark = "+"

// formatPlace prints the place before the message at p.
func formatPlace(p op.Position) string {
	return fmt.Sprintf("i%d:g%d:%s%d", p.Incarnation, p.Generation, placeMark, p.Offset)
}

// place prints the place before the message at p for a reply. A client may send it to any node, so it has
// no mark during an upgrade, while a node would refuse that.
func (s *Server) place(p op.Position) string {
	if slices.ContainsFunc(s.config.Broker.Nodes(), func(n server.Node) bool { return n.RefusesPlaces }) {
		return p.String()
	}
	return formatPlace(p)
}

// nothingRead explains the refusal of a bookmark at the place before offset 0.
const nothingRead = "no message precedes this place; to read from the start, use delete-bookmark"

// ambiguousOffset explains the refusal of a plain offset. It suggests no position, because adding the
// current generation to an old offset would skip or delete new messages.
const ambiguousOffset = "the partition has reused its offsets, so a plain offset is ambiguous; " +
	"send a position from a reply instead, such as a record's position or a poll's next"

// errBoundsPosition refuses a position such as "i1:g3:-1" as a cutoff. The refusal of a stale cutoff
// carries such a position, and a client that retried with it would delete every new message.
var errBoundsPosition = errors.New("a position with the offset -1 comes from a refusal, and names no cutoff; " +
	"to delete every record, send the position of list-offsets latest, or the number -1")

// parsePosition parses a position in a partition, such as "i1:g0:42" (incarnation, purge generation
// and offset). It accepts only the canonical forms that Position.String and formatPlace print.
func parsePosition(s string) (op.Position, error) {
	p, err := op.ParsePosition(s)
	if err != nil || s != p.String() && s != formatPlace(p) {
		return p, fmt.Errorf("expected a position such as \"i1:g0:42\", got %s", quote(s))
	}
	return p, nil
}

// positionOrOffset returns a decoder for the field at, which it stores in r. The value is a position or
// a plain offset. A negative offset names no message, so it holds in every generation.
func positionOrOffset(r *request) field {
	return func(d *jsontext.Decoder) error {
		if d.PeekKind() != '0' {
			return text(&r.At, r.parseAt)(d)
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

// parseAt parses the field at, and converts it to the position that the replica expects for r's kind.
func (r *request) parseAt(s string) (op.Position, error) {
	p, err := parsePosition(s)
	switch {
	case err != nil:
	case r.Kind == op.DeleteRecords && p.Offset == -1:
		err = errBoundsPosition
	case r.Kind == op.StoreBookmark && strings.Contains(s, placeMark):
		p.Offset--
		r.beforeFirst = p.Offset < 0
	}
	return p, err
}

// explain rewords the refusal of a position that the server has converted: a place, or a plain offset, whose
// sender named no generation or incarnation.
func (r *request) explain(from *op.Reply, o *outcome) {
	addressed := r.Incarnation == 0 || r.Incarnation == from.Position.Incarnation
	if r.plainOffset && addressed && (from.Code == op.StaleGeneration || from.Code == op.StaleIncarnation) {
		o.Message = ambiguousOffset
	}
	if r.beforeFirst && from.Code == op.InvalidOffset {
		o.Message = nothingRead
	}
}
