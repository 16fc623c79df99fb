package bugreport

import (
	"fmt"
	"reflect"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// A step that appends many messages has a request for each, or for each batch. The table gives them one row.

// rowsOf divides the requests of a step into rows. The decisive request has its own, and so has one to which the
// baseline's reply is irregular. counterparts is nil without a baseline.
func rowsOf(requests []adapter.Request, decisive *operation.Op, counterparts map[int]*operation.Op) (rows [][]adapter.Request) {
	for i, q := range requests {
		joins := false
		if i > 0 {
			before := requests[i-1]
			joins = q.Op != decisive && before.Op != decisive && continuesAppend(before.Op, q.Op) &&
				(counterparts == nil || continuesAppend(counterparts[before.Line], counterparts[q.Line]))
		}
		if joins {
			rows[len(rows)-1] = append(rows[len(rows)-1], q)
		} else {
			rows = append(rows, []adapter.Request{q})
		}
	}
	return rows
}

// continuesAppend reports whether two acknowledged appends differ only in their messages, and b has stored its own
// right after those of a.
func continuesAppend(a, b *operation.Op) bool {
	isStored := func(o *operation.Op) bool {
		return o != nil && o.F == operation.Append && o.HasAnswer() && o.Answer.Code == op.OK
	}
	if !isStored(a) || !isStored(b) {
		return false
	}
	next := *a
	next.Ask.Payloads = b.Ask.Payloads
	if at := a.Answer.Position; at != nil {
		next.Answer.Position = new(*at)
		next.Answer.Position.Offset += int64(len(a.Ask.Payloads))
	}
	return reflect.DeepEqual(next.Ask, b.Ask) && next.DescribeAnswer() == b.DescribeAnswer()
}

// describeMessages completes the description of a row's first request with the number of the row's messages, and with their
// size if they are padded.
func describeMessages(row []adapter.Request, payloadBytes int) (text string) {
	var messages []op.Payload
	for _, q := range row {
		messages = append(messages, q.Ask.Payloads...)
	}
	if row[0].F != operation.Append || len(messages) == 0 || len(row) == 1 && payloadBytes == 0 {
		return ""
	}
	count := "1 message"
	if len(messages) > 1 {
		count = fmt.Sprint(len(messages), " messages")
	}
	if payloadBytes > 0 {
		count += fmt.Sprintf(" of %d bytes", payloadBytes)
	}
	if len(row) > 1 {
		text = ". Repeat that up to " + code(string(messages[len(messages)-1]))
	}
	return text + " (" + count + ")"
}

// describeReplies returns the first and the last reply of a row.
func (p probe) describeReplies(first, last *operation.Op) string {
	from, to := p.describeReply(first), p.describeReply(last)
	if from == to {
		return from
	}
	return from + " to " + to
}
