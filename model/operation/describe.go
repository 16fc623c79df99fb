package operation

import (
	"cmp"
	"fmt"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/model/op"
)

// Printable shortens and escapes a name or a payload of a history for use in a message.
func Printable[T ~string](name T) string { return excerpt.Name(string(name)) }

// DescribeRequest describes the request, using the names and positions of the history file.
func (o *Op) DescribeRequest() string {
	a := &o.Ask
	if a.OfPoll && a.Which == op.LatestOffset {
		return "poll, reported end"
	} else if a.OfPoll {
		return "poll, reported start"
	}
	words := []string{o.Name()}
	add := func(present bool, format string, args ...any) {
		if present {
			words = append(words, fmt.Sprintf(format, args...))
		}
	}
	add(a.Key != "", "%s", Printable(a.Key))
	add(len(a.Payloads) > 0, "%s", DescribeList(len(a.Payloads), func(k int) string { return Printable(a.Payloads[k]) }))
	add(o.F == Poll && a.Strategy != op.AtOffset, "%s", a.Strategy)
	add(o.F == ListOffsets || o.F == CreateConsumer && a.At == nil, "%s", a.Which)
	add(a.Timestamp != nil, "%d", orZero(a.Timestamp))
	add(a.At != nil, "at %s", a.At)
	add(a.Subject != "", "subject %s", Printable(a.Subject))
	add(a.Max != nil, "max %d", orZero(a.Max))
	add(orZero(a.Keep) > 0, "keep %d", orZero(a.Keep))
	add(a.Reset != op.Earliest, "reset %s", a.Reset)
	add(a.Rollup != NoRollup, "rollup %s", a.Rollup)
	add(a.DedupID != "", "id %s", Printable(a.DedupID))
	add(len(o.Wire().Keys) > 0, "keys %s", DescribeList(len(o.Wire().Keys), o.describeKey))
	add(a.Tombstone, "tombstone")
	add(o.F == EndTransaction && orZero(a.Committed), "commit")
	add(o.F == EndTransaction && !orZero(a.Committed), "abort")
	add(a.Transaction != "", "in transaction %s", Printable(a.Transaction))
	add(a.ReadCommitted, "read_committed")
	add(a.AutoCommit, "auto-commit")
	add(a.Intent != 0, "of intent %d", a.Intent)
	add(a.Incarnation != 0, "in i%d", a.Incarnation)
	add(a.MayLose != 0, "that may lose %s", strings.Join(a.MayLose.Names(), ", "))
	add(a.Expected != nil, "if at %s", a.Expected)
	add(a.Sequence != nil, "(session %d, sequence %d)", a.Session, orZero(a.Sequence))
	return strings.Join(words, " ")
}

// describeKey shortens the key of message k, which a recorder has replaced by a digest.
func (o *Op) describeKey(k int) string {
	const digits = 6
	key := Printable(cmp.Or(fmt.Sprintf("%.*s", digits, o.SubjectOf(k)), "none"))
	if o.IsTombstone(k) {
		return key + " (tombstone)"
	}
	return key
}

// DescribeAnswer prints the outcome of the operation.
func (o *Op) DescribeAnswer() string {
	switch a := &o.Answer; {
	case o.Outcome != Answered:
		return o.Outcome.String()
	case a.Agreed != nil && a.Position != nil:
		return fmt.Sprintf("i%d:g%d [%d, %d), agreed %s", a.Position.Incarnation, a.Position.Generation, orZero(a.Start), orZero(a.End), a.Agreed)
	case a.Code == op.Gone && a.Position != nil:
		return fmt.Sprintf("gone, %d records at %s", orZero(a.Count), a.Position)
	case a.Code.HasBounds() && a.Position != nil && !a.Position.Bare() && !a.Position.Opaque():
		return fmt.Sprintf("%s, i%d:g%d [%d, %d)", a.Code, a.Position.Incarnation, a.Position.Generation, orZero(a.Start), orZero(a.End))
	case a.Code != op.OK && a.Start != nil && a.End != nil:
		return fmt.Sprintf("%s [%d, %d)", a.Code, *a.Start, *a.End)
	case a.Code != op.OK:
		return a.Code.String()
	case len(a.Records) > 0:
		return DescribeList(len(a.Records), func(k int) string {
			at, payload := a.Records[k].At, Printable(a.Records[k].Payload)
			if k == 0 {
				at = cmp.Or(at, a.Position)
			}
			if at == nil {
				return payload
			}
			return at.String() + "=" + payload
		})
	case o.F == Poll && a.Position != nil && a.Position.Incarnation != 0:
		return "nothing at " + a.Position.String()
	case o.F == Poll && a.Records != nil && a.ResumeAt != nil:
		return fmt.Sprintf("nothing before %d", *a.ResumeAt)
	case o.F == Poll && a.Records != nil:
		return "nothing"
	case o.F == Count && a.Count != nil && a.Position != nil:
		return fmt.Sprintf("%d after %s", *a.Count, a.Position) + a.describeGauges()
	case o.F == Count && a.Count != nil:
		return fmt.Sprint(*a.Count) + a.describeGauges()
	case a.Count != nil:
		return fmt.Sprintf("%d removed", *a.Count)
	case a.Found != nil && !*a.Found:
		return "none"
	case o.F == Register && a.Session != 0:
		return fmt.Sprintf("session %d", a.Session)
	case a.Position != nil && a.Timestamp != nil:
		return fmt.Sprintf("%s at time %d", a.Position, *a.Timestamp)
	case a.Position != nil:
		return a.Position.String()
	}
	return "ok"
}

// shownMessages bounds the messages in the description of an operation.
const shownMessages = 6

// DescribeList prints the first few of n elements.
func DescribeList(n int, element func(k int) string) string {
	var words []string
	for k := range min(n, shownMessages) {
		words = append(words, element(k))
	}
	if n > shownMessages {
		words = append(words, fmt.Sprintf("… (%d in all)", n))
	}
	return strings.Join(words, " ")
}
