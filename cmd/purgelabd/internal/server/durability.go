package server

import (
	"errors"
	"fmt"

	"purgelab/impl/replica"
	"purgelab/impl/storage/record"
)

// A store that never fsyncs cannot keep the promise of the durability persisted, because the journal is
// compacted once the store has committed. Such a node therefore refuses that durability for anything new.

// volatile is the only policy that such a store can keep. A persisted bookmark would also promise the messages before it.
var volatile = replica.Policy{Messages: replica.Replicated, Bookmarks: replica.Replicated}

var errNoFsync = errors.New("SlateDB never fsyncs a local directory, so it cannot keep the durability persisted")

func (c *Config) canKeep(p replica.Policy) bool { return !c.StoreSkipsFsync || p == volatile }

// checkDefaultPolicy refuses to set up a new node whose topics would by default get a policy that it cannot keep.
// An existing node starts, so that its data stays readable.
func (b *Broker) checkDefaultPolicy() error {
	if b.cfg.canKeep(b.cfg.Policy) {
		return nil
	}
	if _, found, _ := record.Read(b.disk, nodeFile, record.Identity{}); found != record.Absent {
		return nil // loadIdentity reports any error
	}
	return fmt.Errorf("%w: use slatedb:s3://… or another engine, or add --messages replicated --bookmarks replicated", errNoFsync)
}

// checkPolicy refuses to create a topic whose policy this node cannot keep. The server's own topics get the best
// policy that it can keep instead.
func (b *Broker) checkPolicy(c *TopicConfig) error {
	switch {
	case b.cfg.canKeep(*c.Policy):
	case c.Internal:
		c.Policy = &volatile
	default:
		return fmt.Errorf("%w: %w; make both messages and bookmarks replicated", ErrInvalid, errNoFsync)
	}
	return nil
}
