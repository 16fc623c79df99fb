package sim

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"purgelab/impl/replica"
	"purgelab/impl/vfs"
)

// Unfinished describes background work, such as cleanup, that some replica has not completed, or
// returns "". Replicas reply without waiting for that work, and new requests often add to it, so
// call Unfinished only on a cluster that has converged and receives no requests.
func (c *Cluster) Unfinished() string {
	for id := 1; id <= c.o.Replicas; id++ {
		dirs := slices.DeleteFunc(c.machines[id].list(metaDir, ""), func(name string) bool { return !strings.HasSuffix(name, "/") })
		if len(dirs) > 1 {
			return fmt.Sprintf("replica %d of the metadata plane has not removed the files of an earlier member", id)
		}
	}
	for _, h := range c.Live() {
		for _, x := range c.planned(c.Plane(), c.shards[h].partition).Standings {
			if x.Suspect && !c.Lost(h) && !c.Missing(x.Machine, h) {
				return fmt.Sprintf("the metadata plane has not learned that replica %d of partition %d has rejoined", x.Machine, h)
			}
		}
		for id := 1; id <= c.o.Replicas; id++ {
			if m := &c.machines[id]; m.members[h].Replica != nil && !c.Lost(h) {
				if why := c.unfinishedBy(m, h); why != "" {
					return fmt.Sprintf("replica %d of partition %d %s", id, h, why)
				}
			}
		}
	}
	return ""
}

func (c *Cluster) unfinishedBy(m *machine, h int) string {
	s := &m.members[h]
	switch v := s.Replica.View(); {
	case !v.Idle:
		return "does not become idle"
	case v.Offers != 0:
		return fmt.Sprintf("still offers the snapshot of op %d", v.Offers)
	case v.Staging != "":
		return "keeps a snapshot that it no longer needs"
	case c.o.PromptRemoval && v.Removal.Bytes > 0:
		return fmt.Sprintf("has not freed %d bytes of deleted messages", v.Removal.Bytes)
	default:
		if name := c.leftover(m, c.runningShard(m, h).dir(), &v); name != "" {
			return "has not removed " + name
		}
		return ""
	}
}

// leftover returns a file or directory that a replica no longer needs, or "".
func (c *Cluster) leftover(m *machine, dir string, v *replica.View) string {
	for _, name := range slices.Concat(m.list(dir, "h"), m.list(dir, "m"), m.list(dir, "journal")) {
		if isDir := strings.HasSuffix(name, "/"); isDir && name != v.Home+"/" && (name != "journal/" || v.Home != ".") {
			return path.Join(dir, name)
		}
	}
	dataDir, current := path.Join(dir, v.Home), fmt.Sprintf("gen-%d/", v.Facts.Generation)
	for _, name := range m.list(dataDir, "gen-") {
		if name != current {
			return path.Join(dataDir, name)
		}
	}
	if files := m.list(path.Join(dataDir, "journal"), "0"); len(files) > 0 && files[0] < fmt.Sprintf("%08d.log", v.JournalFile) {
		return path.Join(dataDir, "journal", files[0])
	}
	generation := path.Join(dataDir, current)
	if logs := m.list(generation, "bookmarks-"); len(logs) > 1 {
		return path.Join(generation, logs[0])
	}
	// A segment ends where the next one begins.
	segments, start := m.list(generation, "seg-"), fmt.Sprintf("seg-%020d.log", v.Facts.Start)
	if c.o.PromptRemoval && (len(segments) > 1 && segments[1] <= start || len(segments) == 1 && v.Facts.Start == v.Facts.End) {
		return path.Join(generation, segments[0])
	}
	return ""
}

// checkStaging returns an error if cleanup has removed a snapshot that the replica is receiving.
func (c *Cluster) checkStaging(m *machine, h int, v *replica.View) error {
	if v.Staging != "" && !slices.Contains(m.list(path.Join(c.runningShard(m, h).dir(), v.Staging), "offer"), "offer") {
		return errors.New("the snapshot that it is receiving was removed from " + v.Staging)
	}
	return nil
}

// checkVerified checks that a replica's startup scan detects corruption. It returns an error if messages
// were corrupted before the replica booted, and the replica has become idle without noticing.
func (c *Cluster) checkVerified(m *machine, h int, v *replica.View) error {
	s := &m.members[h]
	if s.verified || !v.Idle {
		return nil
	}
	if s.verified = true; c.Unreadable(m.ID, h) && m.rottenAt < s.bootedAt {
		return errors.New("it is idle, but has not found the corrupt messages that it started with")
	}
	return nil
}

// checkReadable returns an error if a replica cannot read its messages between the steps of a purge,
// for a reason other than an injected fault. The simulator checks this directly because clients
// would rarely notice: they seldom poll at that moment, and poll only the leader.
func (c *Cluster) checkReadable(m *machine, h int, v *replica.View) error {
	if !v.Purging || m.store != nil || m.mayBeCorrupt() {
		return nil
	}
	_, err := m.members[h].Replica.Records(v.Facts.Start, 1)
	if err == nil || vfs.Failed(err) || m.Disk.Crashed() {
		return nil
	}
	return fmt.Errorf("it cannot read its messages during a purge: %w", err)
}

// list returns the entries of a directory that have a prefix, bypassing injected faults.
func (m *machine) list(dir, prefix string) []string {
	names, _ := m.Disk.FS().List(dir) // a missing directory counts as empty
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
}
