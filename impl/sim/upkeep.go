package sim

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"purgelab/impl/replica"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/engine/tagged"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// Unfinished describes background work, such as cleanup, that some replica has not completed, or
// returns "". Replicas reply without waiting for that work, and new requests often add to it, so
// some remains until the cluster has converged and receives no requests.
func (c *Cluster) Unfinished() string {
	for id := 1; id <= c.o.Replicas; id++ {
		dirs := slices.DeleteFunc(c.machines[id].List(metaDir, ""), func(name string) bool { return !strings.HasSuffix(name, "/") })
		if len(dirs) > 1 {
			return fmt.Sprintf("replica %d of the metadata plane has not removed the files of an earlier member", id)
		}
	}
	for _, h := range c.Live() {
		for _, x := range c.shards.planned(c.Plane(), c.shards.list[h].partition).Standings {
			if x.Suspect && !c.Lost(h) && !c.Missing(x.Machine, h) {
				return fmt.Sprintf("the metadata plane has not learned that replica %d of partition %d has rejoined", x.Machine, h)
			}
		}
		for id := 1; id <= c.o.Replicas; id++ {
			if m := &c.machines[id]; m.members[h].Replica != nil && !c.Lost(h) {
				v := m.members[h].Replica.View()
				if why := cmp.Or(m.Unfinished(c.runningShard(m, h).dir(), &v, c.o.PromptRemoval), c.inspector.overdue(m, h, &v)); why != "" {
					return fmt.Sprintf("replica %d of partition %d %s", id, h, why)
				}
			}
		}
	}
	return ""
}

// checkStaging returns an error if cleanup has removed a snapshot that the replica is receiving.
func (k *inspector) checkStaging(m *machine, h int, v *replica.View) error {
	if v.Staging != "" && !slices.Contains(m.List(path.Join(k.runningShard(m, h).dir(), v.Staging), "offer"), "offer") {
		return errors.New("the snapshot that it is receiving was removed from " + v.Staging)
	}
	return nil
}

// checkDrop fails the run if a running replica drops a log from its store that holds the snapshot it is receiving.
func (k *inspector) checkDrop(m *machine, h int, log string) {
	staging := m.members[h].Replica.View().Staging
	name, ok := store.ParseName(log)
	if ok && staging != "" && tagged.OwnsLog(m.Disk.FS(), path.Join(k.runningShard(m, h).dir(), staging), name) {
		err := fmt.Errorf("its cleanup dropped the store's log %s, which holds the snapshot that it is receiving in %s", log, staging)
		k.report(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: err, check: stagedLogDropped})
	}
}

// checkVerified checks that a replica's startup scan detects corruption. It returns an error if messages
// were corrupted before the replica booted, and the replica has become idle without noticing.
func (k *inspector) checkVerified(m *machine, h int, v *replica.View) error {
	s := &m.members[h]
	if s.verified || !v.Idle || v.Fencing {
		return nil
	}
	if s.verified = true; k.Unreadable(m.ID, h) && m.rottenAt < s.bootedAt {
		return errors.New("it is idle, but has not found the corrupt messages that it started with")
	}
	return nil
}

// checkReadable returns an error if a replica cannot read its messages between the steps of a purge,
// for a reason other than an injected fault. The simulator checks this directly because clients
// would rarely notice: they seldom poll at that moment, and poll only the leader. A
// replica that purges in place reads nothing meanwhile.
func (k *inspector) checkReadable(m *machine, h int, v *replica.View) error {
	if !v.Purging || v.Discarded || k.o.Variants.InPlace || m.store != nil || m.mayBeCorrupt() {
		return nil
	}
	_, err := m.members[h].Replica.Records(v.Facts.Start, 1)
	if err == nil || vfs.Failed(err) || m.Disk.Crashed() {
		return nil
	}
	return fmt.Errorf("it cannot read its messages during a purge: %w", err)
}
