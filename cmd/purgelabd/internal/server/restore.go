package server

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"purgelab/impl/meta"
	"purgelab/impl/node"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// A restored data directory looks like one that was only stopped or moved, so the operator marks it. At its next
// start, the node uses no metadata and runs no replica until the metadata plane has committed meta.Restore. Each
// node commits its own. A partition resumes only when every node has reported its log, and thus after the last.
//
// Nothing in a backup says which incarnations came after it, for example in an earlier restore of the same
// backup. The new incarnation is therefore taken from the clock: it is the number of seconds since restoreEra.

// restoreEra is late enough for incarnations to fit Kafka's leader epochs until 2093.
var restoreEra = time.Date(2025, time.January, 1, 0, 0, 0, 0, time.UTC)

// MarkRestored records that the data directory of a stopped node was restored from a backup at the time now.
func MarkRestored(dir string, now time.Time) (err error) {
	seconds := now.Unix() - restoreEra.Unix()
	if seconds < 1 || seconds > math.MaxInt32 {
		return fmt.Errorf("the clock shows %s; a restore needs the right time", now.Format(time.DateOnly))
	}
	if _, err := os.Stat(filepath.Join(dir, nodeFile)); err != nil {
		return fmt.Errorf("%s is not the data directory of a node: %w", dir, err)
	}
	disk, err := node.OpenDisk(dir, node.BootID(), nil)
	if err != nil {
		return err
	}
	defer func() { err = disk.Close(err) }()
	r, err := readNodeRecord(disk)
	if r == nil {
		return cmp.Or(err, os.ErrNotExist)
	}
	n := &identity{fs: disk}
	n.current.Store(r)
	return n.update(func(r *nodeRecord) {
		r.Restored = &meta.Restoration{
			Incarnation: op.Incarnation(seconds), SessionShift: minSessionShift + rand.N(minSessionShift), Unsealable: uint8(replica.ResetRecord),
		}
	})
}

// announceRestore commits the restore that the node record has, if any, and then removes it from the record.
// A crash in between repeats it, which costs another incarnation.
func (b *Broker) announceRestore() error {
	restored := b.identity.get().Restored
	if restored == nil {
		return nil
	}
	b.log.Warn("the data directory was restored from a backup; the partitions resume in a new incarnation once all nodes run")
	res, err := result{}, errUnknownOutcome
	for errors.Is(err, errUnknownOutcome) {
		res, err = b.executeOnce(b.ctx, meta.Request{Kind: meta.Restore, Restoration: restored})
	}
	if err != nil {
		return err
	}
	if code := res.Command.Code; code != op.OK {
		return fmt.Errorf("the metadata plane answered %v to the restore; all nodes must run this release", code)
	}
	b.plane.restoredAt.Store(uint64(res.Op))
	if err := b.awaitCatalog(b.ctx, res.Op); err != nil {
		return err
	}
	return b.identity.update(func(r *nodeRecord) { r.Restored, r.Applied = nil, max(r.Applied, res.Op) })
}
