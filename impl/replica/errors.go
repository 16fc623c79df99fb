package replica

import (
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"

	"purgelab/impl/consensus"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine/tagged"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// A replica responds to a disk error according to what failed:
//
//	applying an op, or a step of a purge,   It retries after a delay, writing to a new
//	a checkpoint or a removal               file. Consensus continues meanwhile.
//	a read for a client                     It tells the client to retry.
//	a journal write, or any fsync that      It stops with a *DiskError. The machine must
//	leaves durability unknown               reboot to drop its page cache.
//	a checksum or consistency check         It stops with a *corrupt.Error and sets a flag
//	                                        that forces a full scan at the next startup.
//
// store.go describes the response to the errors of a store.

// DiskError is the error with which a replica stops when a disk failure leaves it unknown which
// data is durable. The machine must reboot before the replica is opened again. After a mere process
// restart, the page cache could still show data that a failed fsync lost, and the replica would
// acknowledge that data (Rebello et al., "Can Applications Recover from fsync Failures?", ATC 2020).
type DiskError struct{ Err error }

func (e *DiskError) Error() string { return fmt.Sprintf("disk failed: %v", e.Err) }

func (e *DiskError) Unwrap() error { return e.Err }

// asDiskError wraps err in a *DiskError if it is an I/O error.
func asDiskError(err error) error {
	if vfs.Failed(err) && !errors.Is(err, corrupt.ErrCorrupt) {
		return &DiskError{err}
	}
	return err
}

// fatal returns the error with which the replica stops.
func (c *Config) fatal(err error) error { return fmt.Errorf("replica %d: %w", c.ID, asDiskError(err)) }

// flagCorruption writes a flag file that makes the next startup verify every message, if err
// reports corruption. A failure to write the flag is harmless, because the background scan will
// find the corruption again.
func (m *member) flagCorruption(err error) {
	if !errors.Is(err, corrupt.ErrCorrupt) {
		return
	}
	if err := m.dir.FlagCorruption(); err != nil {
		m.log.failure(hclog.Warn, "failed to write the corruption flag", err)
	}
}

// The following errors, like UnmatchedError, make a member suspect: it may have lost writes
// that it acknowledged.

// UncleanError means that the machine may have lost power while the member was running under
// a policy that acknowledges writes before it fsyncs them. Boot and Was are the IDs of the
// current and the earlier boot.
type UncleanError struct{ Boot, Was uint64 }

func (e *UncleanError) Error() string { return (*datadir.UncleanError)(e).Error() }

// LostError means that the disk of a machine was replaced or wiped.
type LostError struct{ Machine int }

func (e *LostError) Error() string { return (*datadir.LostError)(e).Error() }

// publicError converts errors of the internal package datadir to this package's types, so that
// callers can match them.
func publicError(err error) error {
	switch e := err.(type) {
	case *datadir.UncleanError:
		return (*UncleanError)(e)
	case *datadir.LostError:
		return (*LostError)(e)
	}
	return err
}

// ForgottenError means that the journal has lost ops that were already applied: the storage engine
// holds the effect of op Front, but the journal ends at op Last.
type ForgottenError struct{ Front, Last op.Number }

func (e *ForgottenError) Error() string {
	return fmt.Sprintf("suspect: op %d was applied, but the journal ends at op %d", e.Front, e.Last)
}

// RemovedError means that a member was removed from the group before it became a voter.
type RemovedError struct{ Member uint64 }

func (e *RemovedError) Error() string {
	return fmt.Sprintf("suspect: member %x was removed from the group while it was joining", e.Member)
}

// StatelessError means that a replica cannot rebuild its state, because a snapshot is missing from
// its data directory. The replica started from the previous incarnation's log, whose first ops
// exist only in that snapshot.
//
// The field Used is true if the replica has written to its journal under its current Raft ID.
type StatelessError struct {
	Used          bool
	Applied, Base op.Number
}

func (e *StatelessError) Error() string {
	return fmt.Sprintf("suspect: the inherited log needs a checkpoint of op %d, but the local checkpoint is of op %d", e.Base, e.Applied)
}

// suspicious reports whether a startup error means that the member may have lost data and must
// rejoin under a new ID. It returns false for another replica's disk and for an unsupported format,
// which the replica refuses, and for an I/O error, after which startup is retried.
func suspicious(err error) bool {
	if is[*record.ForeignError](err) || is[*framed.VersionError](err) {
		return false
	}
	return errors.Is(err, corrupt.ErrCorrupt) ||
		is[*UncleanError](err) || is[*LostError](err) || is[*ForgottenError](err) || is[*RemovedError](err) ||
		is[*StatelessError](err) || is[*UnmatchedError](err) || is[*tagged.MarkerMismatchError](err) || is[*consensus.ErrSuspect](err)
}

func is[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}
