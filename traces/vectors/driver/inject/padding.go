package inject

import (
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors/adapter"
)

// The messages of a case are too short to reach the end of a page, where ext4 tears a write. This file makes them longer.
// Only the adapter sees the long text.

// PagePadding makes a message longer than a page, even after compression.
const PagePadding = powerfs.PageSize * 3 / 2

// MaxMessageBytes keeps a message below the 1 MB that brokers accept by default.
const MaxMessageBytes = 512 << 10

// randomText lacks the letter with which the messages of a case begin.
var randomText = sync.OnceValue(func() string {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklnopqrstuvwxyz0123456789"
	random, text := rand.New(rand.NewPCG(1, 1)), make([]byte, 2*MaxMessageBytes+2)
	for i := range text {
		text[i] = letters[random.IntN(len(letters))]
	}
	return string(text)
})

// RandomPiece returns the part of randomText that a hash selects.
func RandomPiece(hash uint32, length int) string { return randomText()[hash%MaxMessageBytes:][:length] }

// A Padding makes messages longer. The zero value changes none.
type Padding struct {
	// Message gets PagePadding more bytes.
	Message string
	// Length, unless it is 0, is the length to which each message of a case is padded. Those must end with "x".
	Length int
}

// pad returns a message as the log gets it.
func (p Padding) pad(m string) string {
	hash := crc32.ChecksumIEEE([]byte(m))
	switch {
	case p.Length > len(m) && IsOfCase(m):
		return m + RandomPiece(hash, p.Length-len(m))
	case p.Message != "" && m == p.Message:
		return m + RandomPiece(hash, PagePadding)
	}
	return m
}

// unpad undoes pad. A message that has lost any of its padding stays different from the original.
func (p Padding) unpad(m string) string {
	original := p.Message
	if p.Length > 0 {
		original = m[:strings.IndexByte(m, 'x')+1]
	}
	switch {
	case original == "" || !strings.HasPrefix(m, original):
	case m == p.pad(original):
		return original
	case m == original:
		return m + "(truncated)"
	}
	return m
}

// IsOfCase reports whether a message begins as those of a case do, and as no random text does.
func IsOfCase(message string) bool { return strings.HasPrefix(message, "m") }

// Lengthen returns the request with its messages padded.
func (p Padding) Lengthen(q adapter.Request) adapter.Request {
	if p == (Padding{}) {
		return q
	}
	if q.Op != nil {
		q.Op = new(*q.Op)
		q.Op.Messages = mapped(q.Op.Messages, p.pad)
	}
	q.Journal = slices.Clone(q.Journal)
	for i, o := range q.Journal {
		q.Journal[i].Messages = mapped(o.Messages, p.pad)
	}
	return q
}

// shorten undoes lengthen in a reply.
func (p Padding) shorten(reply adapter.Reply) adapter.Reply {
	if p == (Padding{}) {
		return reply
	}
	if reply.View != nil {
		reply.View = new(*reply.View)
		reply.View.Messages = mapped(reply.View.Messages, p.unpad)
	}
	reply.Messages = mapped(reply.Messages, p.unpad)
	return reply
}

// mapped returns a copy in which change has replaced each message.
func mapped(messages []string, change func(string) string) []string {
	messages = slices.Clone(messages)
	for i, m := range messages {
		messages[i] = change(m)
	}
	return messages
}
