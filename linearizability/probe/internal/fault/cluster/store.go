package cluster

import (
	"errors"
	"slices"

	"purgelab/impl/vfs/powerfs"
)

// Store is the proxy through which a node reaches an external store; see package storeproxy.
type Store interface {
	Addr() string
	Watch(powerfs.Trap) *powerfs.Watch
	Used() bool
	Err() error
}

// UnusedStore returns an error if the nodes have proxies for a store, and none has seen a call. c may be nil.
func (c *Cluster) UnusedStore() error {
	if c == nil || slices.ContainsFunc(c.Nodes, func(n *Node) bool { return n.Store == nil || n.Store.Used() }) {
		return nil
	}
	return errors.New("the broker never used the proxy of --store; it must reach its store at {store}")
}

// HasStore reports whether the nodes have proxies for a store.
func (c *Cluster) HasStore() bool { return c.Nodes[0].Store != nil }
