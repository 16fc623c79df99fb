package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/model/op"
)

// A data directory and its store must match: neither may be used with an older, newer or foreign
// copy of the other. Both hold a version stamp. Its counter is incremented at every start, before a
// partition gets its first log, and within stampEvery of any other change of the store:
//
//	directory   records the next stamp beside the current one
//	store       commits the next stamp, if it holds the current one
//	directory   forgets the old stamp
//
// After a crash at any step, the store holds a stamp that the directory has recorded. The store
// keeps the stamp as the state of an empty log, so it needs only the conditional commit that every
// storage engine has.

const (
	pairingFile    = "node-stamp"
	pairingVersion = 1
	stampPrefix    = "node-" // begins the name of the log that holds the stamp
	stampEvery     = time.Second
	// closeTimeout limits the final increment of the stamp, when the node stops.
	closeTimeout = 2 * time.Second
)

// stamp is a version marker that both a data directory and its database hold, so that a stale or
// foreign copy of either is detected. The zero value means that there is no stamp.
type stamp struct {
	Directory int64 `json:"directory"` // the disk ID of the node record
	Counter   int64 `json:"counter"`
	// Nonce tells apart copies of a directory that have reached the same counter.
	Nonce int64 `json:"nonce"`
}

func (s stamp) state() store.State {
	return store.State{Version: s.Counter, Writer: s.Nonce, Timestamp: op.Timestamp(s.Directory)}
}

// pairingRecord is the JSON file in which a data directory remembers its message database. It holds
// a stamp, made of the directory's ID and a change counter, that the database must hold too.
type pairingRecord struct {
	Version int    `json:"version"`
	Kind    string `json:"kind"`
	Current stamp  `json:"current"`
	Next    stamp  `json:"next,omitzero"`
}

func (r *pairingRecord) knows(s stamp) bool { return s == r.Current || s == r.Next && s != stamp{} }

// pairing detects a message database that does not belong to the data directory, for example because
// only one of them was restored from a backup. Both store the same stamp: the directory's ID and a
// counter that rises as the database changes. Different stamps reveal a mismatch. pairing does
// nothing if the messages are in segment files or in memory.
type pairing struct {
	b      *Broker
	record atomic.Pointer[pairingRecord] // nil if there is none; never modified

	verifiedAt atomic.Pointer[time.Time]
	changed    chan struct{} // signals that the store has changed since the stamp was advanced
	broken     atomic.Bool   // the store has failed a check while the node ran

	raising  chan struct{} // a lock, held while raise advances the stamp
	begun    atomic.Uint64 // number of attempts to advance the stamp
	finished uint64        // number of the last successful attempt; guarded by raising
}

func loadPairing(b *Broker) (*pairing, error) {
	p := &pairing{b: b, changed: make(chan struct{}, 1), raising: make(chan struct{}, 1)}
	value, answer, err := record.Read(b.disk, pairingFile, record.Identity{})
	if answer == record.Absent {
		return p, nil
	} else if err != nil {
		return nil, err
	}
	var head struct{ Version int }
	if err := json.Unmarshal(value, &head); err == nil && head.Version != pairingVersion {
		return nil, &framed.VersionError{File: pairingFile, Format: "stamp record", Found: head.Version, Supported: pairingVersion}
	}
	r := new(pairingRecord)
	if err := json.Unmarshal(value, r); err != nil {
		return nil, fmt.Errorf("%s: %w", pairingFile, err)
	}
	p.record.Store(r)
	return p, nil
}

func (p *pairing) durable() bool { return p.b.cfg.Store != nil && !store.Volatile(p.b.cfg.Store) }

func (p *pairing) logName() string {
	return fmt.Sprintf("%sc%x-r%d", stampPrefix, p.b.identity.get().Cluster, p.b.cfg.ID)
}

func (p *pairing) load(ctx context.Context, from store.Reader) (stamp, error) {
	s, err := from.Load(ctx, p.logName())
	return stamp{Directory: int64(s.Timestamp), Counter: s.Version, Nonce: s.Writer}, err
}

func (p *pairing) save(r pairingRecord) error {
	value, err := json.Marshal(&r)
	if err == nil {
		err = record.Write(p.b.disk, "broker.storage", pairingFile, record.Identity{}, value)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errNotRecorded, err)
	}
	p.record.Store(&r)
	return nil
}

// errNotRecorded marks a failure to write the data directory's copy of the change counter that it shares
// with the message database. A full disk must not keep a node from starting or purging, so the error is
// tolerated. Both sides keep the old value, and the next change to the database tries again.
var errNotRecorded = errors.New("record the store's stamp")

// tolerable reports whether the stamp was not raised only because the directory or the database cannot
// take the write.
func tolerable(err error) bool {
	return errors.Is(err, errNotRecorded) && !errors.Is(err, record.ErrNotSynced) || errors.Is(err, store.ErrFull)
}

// adopt accepts the configured database as the one that belongs to this data directory. It copies
// the database's stamp (owner ID and change counter) into the directory, so that later checks find
// them equal.
func (p *pairing) adopt(ctx context.Context) error {
	found, err := p.load(ctx, p.b.cfg.Store)
	if err != nil {
		return err
	}
	return p.save(pairingRecord{Version: pairingVersion, Kind: p.b.cfg.StoreKind, Current: found})
}

// claim takes exclusive ownership of the message database, before any replica runs. It increments a
// counter that is stored both in the database and in the data directory. Any copy of the directory
// still has the old value, and is refused from then on. openStore has already checked that the
// database belongs to this directory.
func (p *pairing) claim() (err error) {
	if !p.durable() {
		return nil
	}
	ctx := p.b.ctx
	if r := p.record.Load(); r == nil {
		err = p.adopt(ctx)
	} else if r.Next != (stamp{}) {
		err = p.raise(ctx) // commit the pending stamp first; a copy of the directory may have it too
	}
	if err == nil {
		err = p.raise(ctx)
	}
	switch {
	case err == nil, tolerable(err) && p.record.Load() != nil:
		return nil
	case ctx.Err() != nil:
		return ErrClosed
	}
	return fmt.Errorf("claim the store: %w", err)
}

// raise increments the counter that is stored both in the data directory and in the message database, so
// that an earlier copy of either no longer matches the other. Concurrent calls are batched: a call
// returns without incrementing if another increment began after the call did, and succeeded.
func (p *pairing) raise(ctx context.Context) error {
	before := p.begun.Load()
	select {
	case p.raising <- struct{}{}:
		defer func() { <-p.raising }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if p.finished > before {
		return nil
	}
	number, r := p.begun.Add(1), *p.record.Load()
	if r.Next == (stamp{}) { // otherwise retry the pending stamp, whose commit has an unknown outcome
		r.Next = stamp{Directory: p.directory(), Counter: r.Current.Counter + 1, Nonce: rand.Int64()}
		if err := p.save(r); err != nil {
			return err
		}
	}
	err := p.b.cfg.Store.Commit(ctx, p.logName(), r.Next.state(), nil)
	if errors.Is(err, store.ErrConflict) {
		if found, failed := p.verify(ctx); failed != nil || found == r.Next {
			err = failed
		}
	}
	if err != nil {
		return err
	}
	p.finished, r.Current, r.Next = number, r.Next, stamp{}
	p.record.Store(&r)
	return p.save(r)
}

func (p *pairing) directory() int64 { return int64(p.b.identity.get().Disk & math.MaxInt64) }

// verify checks that the database still belongs to this data directory. It reads and returns the
// database's stamp (owner ID and change counter). The error is a *MismatchError if the directory
// expects a different stamp.
func (p *pairing) verify(ctx context.Context) (stamp, error) {
	for {
		r, began := p.record.Load(), time.Now()
		found, err := p.load(ctx, p.b.cfg.Store)
		switch {
		case errors.Is(err, store.ErrConflict):
			return found, &MismatchError{Cause: "another process has opened the store"}
		case err != nil:
			return found, err
		case r.knows(found):
			p.verifiedAt.Store(&began)
			return found, nil
		case r == p.record.Load(): // the stamp was not advanced during the load
			return found, &MismatchError{Cause: p.explain(r, found)}
		}
	}
}

// judge handles an error from checking or updating the record that ties the message database to this data
// directory. It ignores a tolerable error, and stops the node on an unrecoverable one. Any error that it
// returns wraps store.ErrNoEffect, so that a replica sees a failed call and not data loss.
func (p *pairing) judge(err error) error {
	if err == nil || tolerable(err) {
		return nil
	}
	if _, mismatch := errors.AsType[*MismatchError](err); mismatch || errors.Is(err, record.ErrNotSynced) {
		if !p.broken.Swap(true) {
			p.b.fail(err)
		}
	}
	return fmt.Errorf("%w: check the store's stamp: %s", store.ErrNoEffect, err.Error())
}

// followChanges runs until the broker stops. After the database changes, it increments a counter
// that is stored both there and in the data directory, so that restoring only one of them from a
// backup is detected.
func (p *pairing) followChanges() {
	for {
		if _, err := await(p.b.ctx, p.b, p.changed); err != nil {
			return
		}
		if err := p.raise(p.b.ctx); err != nil {
			p.b.log.Debug("failed to raise the store's counter, will retry", "error", err)
			_ = p.judge(err)
			signal(p.changed)
		}
		if _, err := await(p.b.ctx, p.b, time.After(stampEvery)); err != nil {
			return
		}
	}
}

// close runs at shutdown. The data directory and the database store the same change counter, and close
// increments it if a database change has not been counted yet. If that fails, the two still match.
func (p *pairing) close() {
	if len(p.changed) > 0 && !p.broken.Load() {
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		_ = p.judge(p.raise(ctx))
	}
}
