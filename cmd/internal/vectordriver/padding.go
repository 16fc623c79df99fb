package vectordriver

import (
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"purgelab/linearizability/powerfs"
	"purgelab/traces/vectors/adapter"
)

// The messages of a case are too short to reach the end of a page, where ext4 tears a write, or the end of a large
// segment. This file makes them longer. Only the adapter sees the long text.

const (
	// pagePadding makes a message longer than a page, even after compression.
	pagePadding = powerfs.PageSize * 3 / 2
	// maxPadding keeps a message below the 1 MB that brokers accept by default.
	maxPadding = 512 << 10
)

// randomText is what messages are padded with. It lacks the letter with which they begin.
var randomText = sync.OnceValue(func() string {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklnopqrstuvwxyz0123456789"
	random, text := rand.New(rand.NewPCG(1, 1)), make([]byte, 2*maxPadding)
	for i := range text {
		text[i] = letters[random.IntN(len(letters))]
	}
	return string(text)
})

// A padding adds text to one message, or to every message. The zero value adds none.
type padding struct {
	bytes int
	only  string // the one message, or ""
}

// of returns the text that follows a message. It differs between messages, so that a batch does not compress.
func (p padding) of(message string) string {
	if p.only != "" && message != p.only {
		return ""
	}
	return randomText()[crc32.ChecksumIEEE([]byte(message))%maxPadding:][:p.bytes]
}

// lengthen returns the request with its messages padded.
func (p padding) lengthen(q adapter.Request) adapter.Request {
	if p.bytes == 0 {
		return q
	}
	pad := func(m string) string { return m + p.of(m) }
	if q.Op != nil {
		q.Op = new(*q.Op)
		q.Op.Messages = mapped(q.Op.Messages, pad)
	}
	q.Journal = slices.Clone(q.Journal)
	for i, o := range q.Journal {
		q.Journal[i].Messages = mapped(o.Messages, pad)
	}
	return q
}

// shorten undoes lengthen in a reply. A message that has lost any of its padding stays different from the original.
func (p padding) shorten(reply adapter.Reply) adapter.Reply {
	if p.bytes == 0 {
		return reply
	}
	restore := func(m string) string {
		if short := m[:max(len(m)-p.bytes, 0)]; short != "" && m[len(short):] == p.of(short) {
			return strings.Clone(short) // frees the long text
		}
		if m != "" && len(m) < p.bytes && p.of(m) != "" {
			return m + "(truncated)"
		}
		return m
	}
	if reply.View != nil {
		reply.View = new(*reply.View)
		reply.View.Messages = mapped(reply.View.Messages, restore)
	}
	reply.Messages = mapped(reply.Messages, restore)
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
