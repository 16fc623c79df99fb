// Package serve turns a Go log with prefix truncation into an adapter for the suite delete-records.
package serve

import (
	"bufio"
	"encoding/json"
	"os"
)

// Log is a log whose offsets start at 0.
type Log interface {
	Append(end int, messages []string) error
	DeleteBefore(offset int) error
	Bounds() (start, end int, err error)
	Read(offset int) (string, error)
	Sync() error
	Close() error
}

// A Confirmer is a Log with work to do for a deletion that has already taken effect.
type Confirmer interface{ ConfirmDeletion() error }

// A RangeReader is a Log that reads several messages in one call, and can return too few.
type RangeReader interface {
	ReadRange(from, to int) ([]string, error)
}

// Features is what the adapter declares.
var Features = []string{"directory", "durable-appends"}

type request struct {
	Do, Dir string
	From    int
	Op      struct {
		Kind     string
		Messages []string
		Offset   int
	}
}

type object = map[string]any

// Requests answers requests until the input ends.
func Requests(open func(dir string) (Log, error)) {
	var l Log
	input := bufio.NewScanner(os.Stdin)
	input.Buffer(nil, 64<<20) // for padded messages
	for input.Scan() {
		var q request
		reply, err := object{"result": "ok"}, json.Unmarshal(input.Bytes(), &q)
		switch {
		case err != nil:
		case q.Do == "hello":
			reply["suites"], reply["features"] = []string{"delete-records"}, Features
		case q.Do == "open":
			l, err = open(q.Dir)
		case q.Do == "close" && l != nil:
			l, err = nil, l.Close()
		case l != nil:
			err = answer(l, q, reply)
		}
		if err != nil {
			reply = object{"result": "error", "why": err.Error()}
		}
		_ = json.NewEncoder(os.Stdout).Encode(reply)
	}
}

func answer(l Log, q request, reply object) error {
	start, end, err := l.Bounds()
	if q.Op.Offset == -1 {
		q.Op.Offset = end
	}
	switch {
	case err != nil:
	case q.Do == "checkpoint":
		err = l.Sync()
	case q.Do == "view" || q.Do == "read":
		var messages []string
		messages, err = read(l, max(q.From, start), end)
		reply["messages"], reply["view"] = messages, object{"start": start, "end": end, "messages": messages}
	case q.Op.Kind == "append":
		err = l.Append(end, q.Op.Messages)
	case q.Op.Kind != "deleteRecords":
	case q.Op.Offset < 0 || q.Op.Offset > end:
		reply["result"] = "invalid"
	default:
		if q.Op.Offset > start {
			err = l.DeleteBefore(q.Op.Offset)
		} else if c, ok := l.(Confirmer); ok {
			err = c.ConfirmDeletion()
		}
		if err == nil {
			reply["start"], _, err = l.Bounds()
		}
	}
	return err
}

func read(l Log, from, to int) (messages []string, err error) {
	if r, ok := l.(RangeReader); ok && from < to {
		return r.ReadRange(from, to)
	}
	messages = make([]string, max(to-from, 0))
	for i := 0; i < len(messages) && err == nil; i++ {
		messages[i], err = l.Read(from + i)
	}
	return messages, err
}
