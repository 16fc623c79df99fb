package engine

import "purgelab/model/op"

// Discarder is an Engine whose start can move ahead of the ops, so that a replica on a full disk can free the messages
// that a later op removes. The caller must remember the start as of the last applied op.
type Discarder interface {
	// CanDiscard reports whether the other methods may be called. It is false if the messages are not in segment
	// files, and while a recovery has yet to apply ops whose messages are on disk.
	CanDiscard() bool
	// Discard moves the start up to the given offset, which is at most the end, without an op. As after a deletion,
	// Reclaim removes the files once a checkpoint has the new start.
	Discard(start op.Offset)
	// Skip is Apply for an append, but stores no messages, and moves the start to the new end. A durable checkpoint
	// must already have discarded every stored message.
	Skip(n op.Number, eff Effect) error
}
