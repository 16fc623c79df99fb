package traffic

import (
	"fmt"
	"strings"
	"sync"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// A broken broker may return any of its bytes as a message, and the history is shared. This file removes the user's
// secrets from such a message. So that no verdict changes, it leaves those that a client has sent, and keeps different
// messages different.

// aliases holds the texts that stand for messages with a secret.
type aliases struct {
	mu        sync.Mutex
	byMessage map[op.Payload]op.Payload
}

// of returns the alias of a message, which is its quoted text and a number. A hash would let a reader guess the secret.
func (a *aliases) of(message op.Payload, quoted string) op.Payload {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, known := a.byMessage[message]; !known {
		a.byMessage[message] = op.Payload(fmt.Sprintf("%s#%d", quoted, len(a.byMessage)+1))
	}
	return a.byMessage[message]
}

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
	t.aliases = from.aliases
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
	if quoted := t.options.Redact.Text(string(message)); quoted != string(message) {
		return t.aliases.of(message, quoted)
	}
	return message
}
