package crashpoints

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/fxamacker/cbor/v2"

	"purgelab/impl/consensus"
	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/segment"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// The search for rare faults (Options.Rare) adds the situations and profiles of this file, and the kinds
// of fault from Truncation to LastingRot. Its machines also do the rest of the server's work on their disks
// and stores: they format the metadata plane, check format versions, and sweep the store.

var rareSituations = []situation{
	{name: "a crash with a long log", begin: (*cluster).writeLongLog, event: (*cluster).crashAndSearch},
	{
		name: "a follower returns to a restarted leader", needsPeers: true,
		begin: func(c *cluster) { c.isolateFollower(); c.writeLongLog() }, event: func(c *cluster) { c.crashAll(); c.reconnect() },
	},
	{name: "stray files", event: (*cluster).leaveStrayFiles},
	{name: "full stores", event: (*cluster).fillStores},
	{name: "a lost member record", needsPeers: true, losesData: true, event: (*cluster).loseMemberRecord},
	{name: "seal without fsyncs", policy: replicated, losesData: true, event: (*cluster).seal},
	{name: "seal during a rejoin", needsPeers: true, losesData: true, begin: (*cluster).writeLongLog, event: (*cluster).sealRejoining},
	{name: "invalid offers", needsPeers: true, begin: (*cluster).isolateFollower, event: func(c *cluster) { c.injectInvalidOffers(); c.reconnect() }},
	{name: "invalid offers of a base", needsPeers: true, losesData: true, event: func(c *cluster) { c.injectInvalidOffers(); c.seal() }},
	{name: "op numbers restart", policy: replicated, losesData: true, resetRecordOnly: true, event: (*cluster).cutPower},
	{name: "fsyncs are retried", resetRecordOnly: true, retrySync: true},
}

var rareProfiles = []profile{
	{name: "unbuffered files", fileBytes: 128, compact: replica.Compaction{Ops: 2}, transfer: slowTransfer, unbuffered: true},
	{name: "very slow disk", fileBytes: 128, compact: replica.Compaction{Ops: 2}, workPerTick: 1},
	// Such a message is written past the buffer of a segment.
	{name: "huge messages", fileBytes: 96 << 10, compact: replica.Compaction{Ops: 4}, padding: 64 << 10},
}

var rarePasses = []pass{{replicas: 1, features: rareFeatures}, {replicas: 3, features: rareFeatures}}

// rareFeatures injects a fault again at a call site that is already covered, if the replica's state
// decides how it is handled.
func rareFeatures(s *setup, p *recordedCall, k Kind) (features []feature) {
	switch {
	case k == StoreRot:
		return []feature{{kind: k, label: p.Label, callContext: callContext{leading: p.leading, empty: p.empty, next: p.next}}}
	case k == FailBefore && p.starting && p.duringEvent && p.Op == "read" && p.file == "member":
		return []feature{{kind: k, file: p.Path, situation: s.situation}}
	case k == FailBefore && p.Op == storeOp && p.overflowing:
		for _, line := range p.stack {
			features = append(features, feature{kind: k, line: line, callContext: callContext{overflowing: true}})
		}
	}
	return features
}

// canInjectRare reports whether the search for rare faults injects kind k at a call. It uses only a few of
// the common kinds, enough to reach the recovery code for its own.
func (s *setup) canInjectRare(k Kind, c *crashfs.Call) bool {
	if s.situation.retrySync {
		return k == FailBefore // the variant does not survive a failed fsync that drops dirty pages
	}
	if k.corrupts() && !s.toleratesCorruption(k, c) {
		return false
	}
	switch k {
	case FailBefore, ProcessAfter:
		return s.canInjectCommon(k, c)
	case LastingError:
		return c.Op == storeOp || c.Op == "read"
	case Truncation:
		return c.Op == "open" && strings.HasPrefix(path.Base(c.Path), "seg-")
	case StoreRot:
		return c.Op == storeOp && (c.Label == "Read" || c.Label == "Commit")
	case StoreFence:
		return c.Op == storeOp && (c.Label == "Load" || c.Label == "Commit") && !s.profile.volatile
	}
	return k.editsFile() && c.Op == "read" && c.Bytes > 0 && s.canEdit(k, c)
}

// toleratesCorruption reports whether the cluster must keep all its data if a fault of kind k corrupts the
// file of call c.
func (s *setup) toleratesCorruption(k Kind, c *crashfs.Call) bool {
	if s.replicas == 1 { // it stays down until the file is restored
		return k.editsFile() && !s.situation.losesData
	}
	return s.canRebuildReplica() || s.situation.keepsLogs && strings.Contains(c.Path, "/base-log/")
}

// writeLongLog writes more segments than a startup reads, and leaves one bookmark and a deleted one.
func (c *cluster) writeLongLog() {
	const messages = 24
	if c.profile.padding > 0 {
		return // it would only take longer
	}
	var end op.Position
	for i := range messages {
		if reply := c.client.do(op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(fmt.Sprint("early", i, payloadMark))}}); reply != nil {
			end = reply.Position
		}
		switch key := (op.Key{Kind: op.Group, ID: uint32(min(i, 2))}); i {
		case 1, 2:
			c.client.do(op.Request{Kind: op.StoreBookmark, Key: key, At: end})
		case 3:
			c.client.do(op.Request{Kind: op.DeleteBookmark, Key: key})
		}
	}
	c.client.do(op.Request{Kind: op.DeleteRecords, At: op.Position{Incarnation: end.Incarnation, Generation: end.Generation, Offset: 1}})
	c.checkpointDueAt = c.ticks + removalTicks
	c.awaitIdle(true)
}

// crashAndSearch restarts all machines, and looks up an offset by timestamp before the leader has read the
// segments that hold it.
func (c *cluster) crashAndSearch() {
	c.crashAll()
	c.client.do(op.Request{Kind: op.ListOffsets, Which: op.OffsetForTimestamp, Timestamp: op.Timestamp(c.now())})
	c.client.readAll()
}

// leaveStrayFiles restarts the machines with unknown entries, such as lost+found, in the directories whose
// entry names a replica parses. Startup must ignore them.
func (c *cluster) leaveStrayFiles() {
	if c.profile.volatile {
		return // its startup removes all generations
	}
	strays := make([][]string, len(c.machines))
	c.crashAll()
	for i, m := range c.machines {
		fs := m.Disk.FS()
		c.fail(host.MakeDir(fs, "mkdir", overflowDir))
		for _, stray := range []string{overflowDir + "/lost+found", "p0/bookmarks/consumer/07", "p0/gen-old"} {
			if _, err := fs.List(path.Dir(stray)); err == nil {
				c.fail(errors.Join(fs.Mkdir("mkdir", stray), fs.SyncDir("mkdir", path.Dir(stray))))
				strays[i] = append(strays[i], stray)
			}
		}
	}
	c.tick()
	for i, m := range c.machines {
		for _, stray := range strays[i] {
			c.fail(errors.Join(m.Disk.FS().Remove("remove", stray), m.Disk.FS().SyncDir("remove", path.Dir(stray))))
		}
	}
}

// fillStores makes the next commits overflow into files, from which the client then reads.
func (c *cluster) fillStores() {
	if !c.profile.store || c.profile.volatile {
		return
	}
	for _, m := range c.machines {
		m.store.Capacity = max(m.store.Bytes(), 1)
	}
	c.client.do(op.Request{Kind: op.Append, Payloads: []op.Payload{"overflowing" + payloadMark}})
	c.client.readAll()
	c.client.do(op.Request{Kind: op.DeleteBookmark, Key: consumer})
	c.awaitIdle(true)
	c.crashAll()
	c.client.readAll()
}

// loseMemberRecord deletes a follower's member record. The follower must then check that the remaining
// journal is its own.
func (c *cluster) loseMemberRecord() {
	c.healAndAwaitIdle()
	m := c.follower()
	m.stop(host.ProcessCrash())
	m.wiped = true
	c.fail(m.Disk.FS().Remove("lose", host.Dir(0, 1)+"/member"))
	c.fail(m.Disk.FS().SyncDir("lose", host.Dir(0, 1)))
}

// sealRejoining seals the partition while a machine is rejoining after a transient read error. Its old log
// is intact, so it must report that log to the metadata plane.
func (c *cluster) sealRejoining() {
	c.healAndAwaitIdle()
	m := c.leader()
	if m == nil {
		return
	}
	c.filter = func(p packet) bool { return p.replica == nil || p.replica.Join == 0 }
	m.flipNextRead, m.corrupted = true, true
	c.client.readAll()
	m.flipNextRead = false
	c.await(func() string {
		c.heal()
		if !m.Up() {
			return "the replica has not restarted"
		}
		return ""
	})
	c.seal()
	c.filter = nil
}

// injectInvalidOffers replaces the first snapshot offers to each machine with ones that it must refuse, as
// if the sender had a bug or ran a later release.
func (c *cluster) injectInvalidOffers() {
	withMembers := func(m consensus.Membership) []byte {
		b, err := cbor.Marshal([]any{nil, m, nil, nil})
		c.fail(err)
		return append([]byte{0xf7}, b...)
	}
	edits := []func(*engine.Point){
		func(p *engine.Point) { p.Pieces = append(slices.Clip(p.Pieces), segment.Piece{}) },
		func(p *engine.Point) { *p = engine.Point{Incarnation: p.Incarnation, Applied: engine.Bootstrap} },
		func(p *engine.Point) { p.Extra = []byte(laterValue) },
		func(p *engine.Point) { p.Extra = []byte{0x81, 0x82, 0, 0} }, // a Kafka producer that is a number
		func(p *engine.Point) { p.Extra = withMembers(consensus.Membership{Learners: []uint64{1}}) },
		func(p *engine.Point) {
			p.Extra = withMembers(consensus.Membership{Voters: []uint64{1, 2}, Learners: []uint64{1}})
		},
	}
	sent := make([]int, len(c.machines)+1)
	c.filter = func(p packet) bool {
		if p.replica == nil || p.replica.Transfer == nil || p.replica.Transfer.Offer == nil || sent[p.to] == len(edits) {
			return true
		}
		offer := *p.replica.Transfer.Offer
		edits[sent[p.to]](&offer.Point)
		sent[p.to]++
		p.replica.Transfer = &transfer.Message{Offer: &offer, ID: offer.ID()}
		return true
	}
}

// sweep drops the logs of earlier incarnations.
func (m *machine) sweep() error {
	keep := func(_ op.Partition, i op.Incarnation) bool { return i >= m.Incarnation }
	var left int64
	err := store.SweepWatched(context.Background(), m.overflow, host.ClusterID, m.ID, keep, func(bytes int64) { left = bytes })
	if err != nil {
		return err
	}
	m.needsSweep = false
	m.cluster.inspect(func() {
		logs, err := m.overflow.Logs(context.Background(), "")
		m.cluster.fail(err)
		for _, log := range logs {
			if name, _ := store.ParseName(log); left != 0 || !keep(0, name.Incarnation) {
				m.cluster.failf("machine %d has swept its store, but has log %s and %d bytes to remove", m.ID, log, left)
			}
		}
	})
	return nil
}
