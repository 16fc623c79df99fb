package driver

import (
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"sync"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors/adapter"
)

// The messages of a case are too short to reach the end of a page, where ext4 tears a write. This file makes one longer.
// Only the adapter sees the long text.

// pagePadding makes a message longer than a page, even after compression.
const pagePadding = powerfs.PageSize * 3 / 2

// randomText lacks the letter with which the messages of a case begin.
var randomText = sync.OnceValue(func() string {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklnopqrstuvwxyz0123456789"
	random, text := rand.New(rand.NewPCG(1, 1)), make([]byte, 2*maxMessageBytes+shortestMessage)
	for i := range text {
		text[i] = letters[random.IntN(len(letters))]
	}
	return string(text)
})

// randomPiece returns the part of randomText that a hash selects.
func randomPiece(hash uint32, length int) string { return randomText()[hash%maxMessageBytes:][:length] }

// A padding names the message that gets pagePadding more bytes. The zero value names none.
type padding string

func (p padding) long() string {
	return string(p) + randomPiece(crc32.ChecksumIEEE([]byte(p)), pagePadding)
}

// lengthen returns the request with the message padded.
func (p padding) lengthen(q adapter.Request) adapter.Request {
	if p == "" {
		return q
	}
	pad := func(m string) string {
		if m == string(p) {
			return p.long()
		}
		return m
	}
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
	if p == "" {
		return reply
	}
	long := p.long()
	restore := func(m string) string {
		switch m {
		case long:
			return string(p)
		case string(p):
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
