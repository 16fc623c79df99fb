package traffic

import (
	"strings"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// A broken broker may return any of its bytes as a message, and the history is shared. This file removes the user's
// secrets from such a message. It leaves those that a client has sent, so that no verdict changes.

func isNumbered(name op.Payload) bool {
	number, found := strings.CutPrefix(string(name), "m")
	return found && strings.Trim(number, "0123456789") == ""
}

// noteNames precedes an append.
func (t *Traffic) noteNames(names []op.Payload) {
	for _, name := range names {
		if !isNumbered(name) {
			t.chosenNames.Store(name, nil)
		}
	}
}

// inheritNames is for clients that continue the history of others.
func (t *Traffic) inheritNames(from *Traffic) {
	for name := range from.chosenNames.Range {
		t.chosenNames.Store(name, nil)
	}
}

func (t *Traffic) redactUnsent(records []operation.Record) {
	for i, r := range records {
		records[i].Payload = t.quoteUnsent(r.Payload)
	}
}

func (t *Traffic) quoteUnsent(message op.Payload) op.Payload {
	if isNumbered(message) {
		return message
	}
	if _, sent := t.chosenNames.Load(message); sent {
		return message
	}
	return op.Payload(t.options.Redact.Text(string(message)))
}
