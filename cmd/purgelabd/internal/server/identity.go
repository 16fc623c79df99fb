package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"purgelab/impl/meta"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

const (
	nodeFile    = "node"
	nodeVersion = 1
)

// nodeRecord is the JSON content of the file "node" in the data directory. It identifies the node and
// its cluster, and lists the partition replicas whose storage the node has initialized.
type nodeRecord struct {
	Version int `json:"version"`
	ID      int `json:"id"`
	Nodes   int `json:"nodes"`
	// Disk is a random ID, chosen when the data directory is created.
	Disk uint64 `json:"disk"`
	// Cluster and Founders are set once; see bootstrap.go.
	Cluster  uint64   `json:"cluster,omitempty"`
	Founders []uint64 `json:"founders,omitempty"`
	// Replacement is true from the moment that this directory learns that it replaces a lost
	// one, until Formatted lists every replica that the lost one may have held.
	Replacement bool `json:"replacement,omitempty"`
	// Formatted is, for each partition, the latest incarnation that this node may have run. That
	// replica is never formatted again, so that missing files are detected as data loss.
	Formatted map[op.Partition]op.Incarnation `json:"formatted"`
	// Applied is an op of the metadata log that this node has applied. It is updated before replica
	// directories are created or removed, and otherwise within recordEvery. After a restart, an older
	// metadata state is not used.
	Applied op.Number `json:"applied,omitempty"`
	// Restored is set from MarkRestored until the metadata plane has learned of that restore.
	Restored *meta.Restoration `json:"restored,omitempty"`
}

// identity manages the file that stores this node's ID, its cluster and its list of replicas. It
// caches the file's content in memory.
type identity struct {
	fs      vfs.FS
	writing sync.Mutex
	current atomic.Pointer[nodeRecord] // durable, and never modified
}

// loadIdentity reads the node's identity file, or creates it in an unused data directory.
func loadIdentity(fs vfs.FS, id, nodes int) (*identity, error) {
	n := &identity{fs: fs}
	r, err := readNodeRecord(fs)
	switch {
	case err != nil:
		return nil, err
	case r == nil:
		return n, n.create(id, nodes)
	case r.ID != id || r.Nodes != nodes:
		return nil, fmt.Errorf("the directory belongs to node %d of %d, but this is node %d of %d", r.ID, r.Nodes, id, nodes)
	}
	n.current.Store(r)
	// A crash may have come between the rename of the record and the fsync of its directory.
	return n, fs.SyncDir("broker.node.dirsync", ".")
}

// readNodeRecord returns nil if the data directory has no node record.
func readNodeRecord(fs vfs.FS) (*nodeRecord, error) {
	r := &nodeRecord{}
	b, answer, err := record.Read(fs, nodeFile, record.Identity{})
	if answer == record.Absent {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var head struct{ Version int }
	if err := json.Unmarshal(b, &head); err == nil && head.Version != nodeVersion {
		return nil, &framed.VersionError{File: nodeFile, Format: "node record", Found: head.Version, Supported: nodeVersion}
	}
	if err := json.Unmarshal(b, r); err != nil {
		return nil, fmt.Errorf("%s: %w", nodeFile, err)
	}
	return r, nil
}

func (n *identity) create(id, nodes int) error {
	for _, dir := range []string{metaDir, partitionsDir} {
		names, err := n.fs.List(dir)
		if len(names) > 0 {
			return fmt.Errorf("the file %s is missing although %s/ holds data; restore it, or empty the directory to rejoin the cluster", nodeFile, dir)
		}
		if err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
	}
	n.current.Store(&nodeRecord{Version: nodeVersion, ID: id, Nodes: nodes, Disk: rand.Uint64() | 1})
	return n.update(func(*nodeRecord) {})
}

func (n *identity) get() *nodeRecord { return n.current.Load() }

// update changes the node's identity file durably. After record.ErrNotSynced the node must stop.
func (n *identity) update(change func(*nodeRecord)) error {
	n.writing.Lock()
	defer n.writing.Unlock()
	next := *n.get()
	next.Formatted = map[op.Partition]op.Incarnation{}
	maps.Copy(next.Formatted, n.get().Formatted)
	change(&next)
	b, err := json.Marshal(&next)
	if err != nil {
		return err
	}
	if err := record.Write(n.fs, "broker.node", nodeFile, record.Identity{}, b); err != nil {
		return err
	}
	n.current.Store(&next)
	return nil
}
