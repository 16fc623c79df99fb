package history

import (
	"bufio"
	"fmt"
	"io"

	"purgelab/linearizability/internal/jsonl"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Write writes events as JSON lines. The output is deterministic.
func Write(w io.Writer, events []Event) error {
	b := bufio.NewWriter(w)
	for i := range events {
		b.Write(events[i].appendLine(b.AvailableBuffer()))
	}
	if err := b.Flush(); err != nil {
		return fmt.Errorf("history: write: %w", err)
	}
	return nil
}

// appendLine appends the line of the event to b.
func (e *Event) appendLine(b []byte) []byte {
	o, time := e.Operation(), jsonl.Time{Number: e.Time}
	if e.Type == Invoke {
		return jsonl.AppendInvocation(b, &o, time)
	}
	end := jsonl.Completion{Type: jsonl.Type(e.Type), Answer: &o.Answer, Accepted: e.Accepted, Again: e.Again, Intent: e.Intent, Note: e.Note}
	return jsonl.AppendCompletion(b, &o, end, time)
}

// EncodeRequest returns the JSON value of an invoke event. The error is always nil.
func EncodeRequest(r *op.Request) ([]byte, error) {
	var o operation.Op
	o.SetRequest(r)
	return jsonl.AppendRequest(nil, &o), nil
}
