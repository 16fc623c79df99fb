package broker

import (
	"cmp"
	"fmt"
	"strings"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/internal/excerpt"
	"purgelab/model/op"
)

// shownMessages bounds the messages in the description of an operation.
const shownMessages = 6

// DescribeRequest prints a request with the names and positions of its file.
func DescribeRequest(o *foreign.Op) string {
	a := &o.Ask
	words := []string{o.F}
	add := func(present bool, format string, args ...any) {
		if present {
			words = append(words, fmt.Sprintf(format, args...))
		}
	}
	add(a.Key != "", "%s", excerpt.Name(a.Key))
	add(len(a.Payloads) > 0, "%s", list(len(a.Payloads), func(k int) string { return excerpt.Name(string(a.Payloads[k])) }))
	add(o.F == foreign.Poll && a.Strategy != op.AtOffset, "%s", a.Strategy)
	add(o.F == foreign.ListOffsets, "%s", a.Which)
	if a.Timestamp != nil {
		add(true, "%d", *a.Timestamp)
	}
	add(a.At != nil, "at %s", a.At)
	add(a.Subject != "", "subject %s", excerpt.Name(a.Subject))
	add(a.Max != nil, "max %d", limit(o))
	add(keep(o) > 0, "keep %d", keep(o))
	add(a.Reset != op.Earliest, "reset %s", a.Reset)
	add(a.AutoCommit, "auto-commit")
	add(a.Expected != nil, "if at %s", a.Expected)
	return strings.Join(words, " ")
}

// DescribeAnswer prints the outcome of an operation.
func DescribeAnswer(o *foreign.Op) string {
	switch a := &o.Answer; {
	case !answered(o):
		return o.Outcome.String()
	case a.Code != op.OK && a.Start != nil && a.End != nil:
		return fmt.Sprintf("%s [%d, %d)", a.Code, *a.Start, *a.End)
	case a.Code != op.OK:
		return a.Code.String()
	case len(a.Records) > 0:
		return list(len(a.Records), func(k int) string {
			at, payload := a.Records[k].At, excerpt.Name(string(a.Records[k].Payload))
			if k == 0 {
				at = cmp.Or(at, a.Position)
			}
			if at == nil {
				return payload
			}
			return at.String() + "=" + payload
		})
	case o.F == foreign.Poll && a.Records != nil:
		return "nothing"
	case a.Count != nil:
		return fmt.Sprintf("%d removed", *a.Count)
	case notFound(o):
		return "none"
	case a.Position != nil:
		return a.Position.String()
	}
	return "ok"
}

func notFound(o *foreign.Op) bool { return o.Answer.Found != nil && !*o.Answer.Found }

func list(n int, element func(k int) string) string {
	var words []string
	for k := range min(n, shownMessages) {
		words = append(words, element(k))
	}
	if n > shownMessages {
		words = append(words, fmt.Sprintf("… (%d in all)", n))
	}
	return strings.Join(words, " ")
}
