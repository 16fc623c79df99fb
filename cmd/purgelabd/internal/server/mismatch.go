package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"

	"purgelab/impl/storage/engine/store"
	"purgelab/model/op"
)

// MismatchError means that a node's data directory and the database that holds its messages do not
// belong together. Neither was changed because of it.
type MismatchError struct {
	Cause string
	// Token, as Config.AcceptStore, overrides this mismatch and no other. It is empty if the
	// mismatch arose while the node ran.
	Token string
}

func (e *MismatchError) Error() string {
	text := "the data directory and the storage do not match: " + e.Cause
	if e.Token == "" {
		return text
	}
	return text + ". Nothing was changed. Start with the directory and the storage that belong together;" +
		" if they are lost, see \"Backup and restore\" in docs/operations.md before you use --accept-storage " + e.Token
}

const segmentFiles = "segment files"

// openStore opens the database that holds the messages, and checks that it belongs to this node's
// data directory.
func (b *Broker) openStore() (err error) {
	if b.pairing, err = loadPairing(b); err != nil {
		return err
	}
	p, c := b.pairing, &b.cfg
	overridden := false
	allow := func(err error) error {
		if m, ok := errors.AsType[*MismatchError](err); ok && m.Token == c.AcceptStore {
			b.log.Warn("accepting storage that does not match the data directory", "cause", m.Cause)
			overridden = true
			return nil
		}
		return err
	}
	if c.OpenStore != nil {
		err := c.OpenStore(func(ctx context.Context, from store.Reader) error {
			return allow(cmp.Or(p.check(ctx, from), p.checkVacant(ctx, from)))
		})
		if err != nil {
			return err
		}
	}
	var from store.Reader
	if p.durable() {
		from = c.Store
	}
	switch err := allow(p.check(b.ctx, from)); {
	case err != nil || !overridden || b.identity.get().Cluster == 0:
		return err
	case p.durable():
		return p.adopt(b.ctx)
	}
	p.record.Store(nil)
	return b.disk.Remove("broker.storage.remove", pairingFile)
}

// check returns a *MismatchError if the node was started with a message database that does not
// belong to its data directory. The store.Reader gives access to the database. It is nil if the node
// has no durable database.
func (p *pairing) check(ctx context.Context, from store.Reader) (err error) {
	node, r, kind := p.b.identity.get(), p.record.Load(), cmp.Or(p.b.cfg.StoreKind, segmentFiles)
	if r == nil && (from == nil || node.Cluster == 0 || node.Replacement) {
		return nil
	}
	var found stamp
	if from != nil {
		if found, err = p.load(ctx, from); err != nil {
			return err
		}
	}
	var cause string
	switch {
	case r != nil && (r.Kind != kind || from == nil):
		cause = fmt.Sprintf("the directory's messages are in %s, not in %s", r.Kind, kind)
	case r != nil && !r.knows(found):
		cause = p.explain(r, found)
	case r == nil && found != stamp{}:
		cause = p.explain(&pairingRecord{}, found)
	case r == nil:
		cause, err = p.compareLogs(ctx, from)
	}
	if cause == "" {
		return err
	}
	return p.refusal(cause, found)
}

// refusal returns the error for a data directory and a database that do not belong together. The
// error has a token that an operator can pass in a flag to start the node anyway. The token is a
// hash of the state of both, so a flag that is left in a script does not override a later mismatch.
func (p *pairing) refusal(cause string, found stamp) error {
	token := crc32.ChecksumIEEE(fmt.Append(nil, cause, found, p.directory(), p.record.Load()))
	return &MismatchError{Cause: cause, Token: fmt.Sprintf("%08x", token)}
}

// explain returns, for an error message, the likely reason why the database does not belong to this
// data directory. Each keeps a copy of a stamp: the directory's ID and a change counter. The cause
// is inferred from how the database's copy (found) differs from the directory's (r).
func (p *pairing) explain(r *pairingRecord, found stamp) string {
	counters := fmt.Sprintf("(the directory's counter is %d, the store's %d)", r.Current.Counter, found.Counter)
	switch {
	case found == stamp{}:
		return "the store has no stamp of this node, so it was emptied or is the wrong one"
	case found.Directory != p.directory():
		return "the store belongs to another data directory of this node"
	case found.Counter > r.Current.Counter:
		return "the directory is older than the store, or a copy of it has been started " + counters
	case found.Counter < r.Current.Counter:
		return "the store is older than the directory " + counters
	}
	return "a copy of the directory has used the store " + counters
}

// checkVacant keeps a new data directory from taking over a message database that is already in use:
// opening a single-writer database would lock its owner out. It returns an error if another
// directory owns the database. The exception is a previous directory of the same node in a
// multi-node cluster, because the node's disk may have been replaced.
func (p *pairing) checkVacant(ctx context.Context, from store.Reader) error {
	node := p.b.identity.get()
	if node.Cluster != 0 {
		return nil
	}
	stamps, err := from.Logs(ctx, stampPrefix)
	for _, name := range stamps {
		// In a cluster, a new directory may be the replacement of the one that wrote this node's stamp.
		replaces, _ := path.Match(fmt.Sprintf("%sc*-r%d", stampPrefix, node.ID), name)
		if node.Nodes == 1 || !replaces {
			return p.refusal("the directory is new, but the store belongs to "+name, stamp{})
		}
	}
	return err
}

// compareLogs checks that the message database is the one that this data directory was used with, by
// comparing the partitions that each holds. It is the fallback when neither stores a stamp that
// identifies the pair, because they are new or from an earlier release. It returns the cause of a
// mismatch, or "".
func (p *pairing) compareLogs(ctx context.Context, from store.Reader) (string, error) {
	logs, err := p.b.ownLogs(ctx, from)
	if err != nil {
		return "", err
	}
	stored, known := map[op.Partition]bool{}, slices.Sorted(maps.Keys(p.b.identity.get().Formatted))
	for _, n := range logs {
		if len(known) == 0 || n.Partition > known[len(known)-1] {
			return fmt.Sprintf("the store has the log %s of a partition that the directory does not know; the directory may be older", n), nil
		}
		stored[n.Partition] = true
	}
	for _, id := range known {
		if stored[id] {
			continue
		}
		bound, segments := false, false
		// Ignore errors: the replica reports an unreadable directory.
		_ = fs.WalkDir(os.DirFS(p.b.partitionRoot(id)), ".", func(file string, _ fs.DirEntry, _ error) error {
			isSegment, _ := path.Match("seg-*", path.Base(file))
			bound, segments = bound || path.Base(file) == "store", segments || isSegment
			return nil
		})
		if bound {
			return fmt.Sprintf("the store has no log of partition %d, so it was emptied, is older or is the wrong one", id), nil
		} else if segments {
			return fmt.Sprintf("the directory's messages are in %s, not in %s", segmentFiles, p.b.cfg.StoreKind), nil
		}
	}
	return "", nil
}
