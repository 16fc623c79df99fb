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
	"purgelab/impl/engine"
	"purgelab/impl/engine/store"
	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/impl/segment"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// The search for rare faults (Options.Rare) adds the situations and profiles of this file, and the kinds
// of fault from Truncation on. Its machines also do the rest of the server's work on their disks and
// stores: they format the metadata plane, check format versions, and sweep the store.

var rareSituations = []situation{
	{name: "a crash with a long log", begin: (*cluster).writeLongLog, event: (*cluster).crashAndSearch},
	{
		name: "a follower returns to a restarted leader", group: true,
		begin: func(c *cluster) { c.isolateFollower(); c.writeLongLog() }, event: func(c *cluster) { c.crashAll(); c.reconnect() },
	},
	{name: "stray files", event: (*cluster).leaveStrayFiles},
	{name: "full stores", event: (*cluster).fillStores},
	{name: "a lost member record", group: true, damages: true, event: (*cluster).loseMemberRecord},
	{name: "seal without fsyncs", policy: replicated, damages: true, event: (*cluster).seal},
	{name: "seal during a rejoin", group: true, damages: true, begin: (*cluster).writeLongLog, event: (*cluster).sealRejoining},
	{name: "invalid offers", group: true, begin: (*cluster).isolateFollower, event: func(c *cluster) { c.spoilOffers(); c.reconnect() }},
	{name: "invalid offers of a base", group: true, damages: true, event: func(c *cluster) { c.spoilOffers(); c.seal() }},
	{name: "op numbers restart", policy: replicated, damages: true, resets: true, event: (*cluster).blackOut},
	{name: "fsyncs are retried", resets: true, retrySync: true},
}

var rareProfiles = []profile{
	{name: "unbuffered files", fileBytes: 128, compact: replica.Compaction{Ops: 2}, transfer: slowTransfer, unbuffered: true},
	{name: "very slow disk", fileBytes: 128, compact: replica.Compaction{Ops: 2}, workPerTick: 1},
	// Such a message is written past the buffer of a segment.
	{name: "huge messages", fileBytes: 96 << 10, compact: replica.Compaction{Ops: 4}, padding: 64 << 10},
}

var rareGuides = []guide{{replicas: 1, traits: rareTraits}, {replicas: 3, traits: rareTraits}}

// rareTraits repeats a fault at a known line where the state decides what follows from it.
func rareTraits(s *setup, p *place, k Kind) (traits []trait) {
	switch {
	case k == StoreRot:
		return []trait{{kind: k, label: p.Label, circumstances: circumstances{leading: p.leading, empty: p.empty, next: p.next}}}
	case k == FailBefore && p.starting && p.duringEvent && p.Op == "read" && p.file == "member":
		return []trait{{kind: k, file: p.Path, situation: s.situation}}
	case k == FailBefore && p.Op == storeOp && p.overflowing:
		for _, line := range p.stack {
			traits = append(traits, trait{kind: k, line: line, circumstances: circumstances{overflowing: true}})
		}
	}
	return traits
}

// rareFits reports whether the search for rare faults tries a kind at a call. Of the common kinds it needs
// only enough to reach its own recoveries.
func (s *setup) rareFits(k Kind, c *crashfs.Call) bool {
	if s.situation.retrySync {
		return k == FailBefore // the variant does not survive an fsync that forgets
	}
	if k.damages() && !s.toleratesDamage(k, c) {
		return false
	}
	switch k {
	case FailBefore, ProcessAfter:
		return s.commonFits(k, c)
	case LastingError:
		return c.Op == storeOp || c.Op == "read"
	case Truncation:
		return c.Op == "open" && strings.HasPrefix(path.Base(c.Path), "seg-")
	case StoreRot:
		return c.Op == storeOp && (c.Label == "Read" || c.Label == "Commit")
	case StoreFence:
		return c.Op == storeOp && (c.Label == "Load" || c.Label == "Commit") && !s.profile.volatile
	}
	return k.alters() && c.Op == "read" && c.Bytes > 0 && s.canAlter(k, c)
}

// toleratesDamage reports whether a fault of kind k may corrupt the file of a call without an excuse for data loss.
func (s *setup) toleratesDamage(k Kind, c *crashfs.Call) bool {
	if s.replicas == 1 { // it waits until the file is restored
		return k.alters() && !s.situation.damages
	}
	return s.survivesDamage() || s.situation.intact && strings.Contains(c.Path, "/base-log/")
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
	c.busyUntil = c.ticks + removalTicks
	c.rest(true)
}

// crashAndSearch looks up the time of the last messages before the restarted leader has read their files.
func (c *cluster) crashAndSearch() {
	c.crashAll()
	c.client.do(op.Request{Kind: op.ListOffsets, Which: op.OffsetForTimestamp, Timestamp: op.Timestamp(c.now())})
	c.client.readAll()
}

// leaveStrayFiles restarts the machines with names that no replica writes, in the directories whose names
// are parsed. A startup must ignore them.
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
	c.rest(true)
	c.crashAll()
	c.client.readAll()
}

// loseMemberRecord leaves a follower with a log whose owner it must check.
func (c *cluster) loseMemberRecord() {
	c.calm()
	m := c.follower()
	m.stop(host.ProcessCrash())
	m.lost = true
	c.fail(m.Disk.FS().Remove("lose", host.Dir(0, 1)+"/member"))
	c.fail(m.Disk.FS().SyncDir("lose", host.Dir(0, 1)))
}

// sealRejoining seals the partition while a machine rejoins because of a read that failed only once. The
// log that it has kept is intact, and it must report that log.
func (c *cluster) sealRejoining() {
	c.calm()
	m := c.leader()
	if m == nil {
		return
	}
	c.filter = func(p packet) bool { return p.replica == nil || p.replica.Join == 0 }
	m.misreads, m.damaged = true, true
	c.client.readAll()
	m.misreads = false
	c.await(func() string {
		if c.heal(); !m.Up() {
			return "the replica has not restarted"
		}
		return ""
	})
	c.seal()
	c.filter = nil
}

// spoilOffers replaces the first offers to each machine by ones that it must refuse, as if their sender had
// a bug or were of a later release.
func (c *cluster) spoilOffers() {
	withMembers := func(m consensus.Membership) []byte {
		b, err := cbor.Marshal([]any{nil, m, nil, nil})
		c.fail(err)
		return append([]byte{0xf7}, b...)
	}
	spoils := []func(*engine.Point){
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
		if p.replica == nil || p.replica.Transfer == nil || p.replica.Transfer.Offer == nil || sent[p.to] == len(spoils) {
			return true
		}
		offer := *p.replica.Transfer.Offer
		spoils[sent[p.to]](&offer.Point)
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
	m.unswept = false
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
