// Package host runs replicas on simulated machines. Its Cluster is used by the simulator, the
// scripted scenarios, the crash-point tests and the drivers that replay steps of the specification.
// Its Supervisor is also used by the real server.
//
//	cluster.go     machines and groups: crashes, message delivery, draining
//	node.go        one replica: boot, step, and following the metadata plane
//	supervisor.go  when to replace or seal a replica, pass intents to it, or rejoin
//	config.go      the identity, directory and default timeouts of a replica
//	server.go      the configuration with which the server runs a replica
//	idle.go        what an idle replica must have finished
//	machine.go     a simulated machine: format, crash, power loss
//	status.go      what a driver reads from running replicas and their messages
//	plane.go       a fault-free metadata plane with in-order message delivery
//
// The package schedules nothing. Each driver decides when a replica boots, ticks,
// receives a message or does disk work.
package host

import (
	"cmp"
	"fmt"
	"math/rand/v2"

	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/impl/storage/record"
	"purgelab/model/op"
)

// ClusterID is the cluster ID that all simulated clusters use.
const ClusterID = 1

// Default raft timeouts, in ticks.
const (
	HeartbeatTicks = 5
	ElectionTicks  = 30
)

// SetTimeouts replaces unset raft timeouts with the defaults.
func SetTimeouts(c *replica.Config) {
	c.HeartbeatTicks = cmp.Or(c.HeartbeatTicks, HeartbeatTicks)
	c.ElectionTicks = cmp.Or(c.ElectionTicks, ElectionTicks)
}

// Members returns the replica IDs 1 to n.
func Members(n int) []int {
	ids := make([]int, n)
	for i := range ids {
		ids[i] = i + 1
	}
	return ids
}

// Dir names the data directory of one incarnation of a partition: p0, p0-i2, p0-i3.
// Incarnations never share a directory, so one cannot read another's files.
func Dir(p op.Partition, i op.Incarnation) string {
	if i == 1 {
		return fmt.Sprintf("p%d", p)
	}
	return fmt.Sprintf("p%d-i%d", p, i)
}

// Identity returns the identity that replica id stamps on its files.
func Identity(id int, p op.Partition, i op.Incarnation) record.Identity {
	return record.Identity{Cluster: ClusterID, Partition: p, Replica: uint32(id), Incarnation: i}
}

// Base returns the source of the initial log of p's current incarnation. After possible data loss,
// the metadata plane picks one replica's surviving log, and the new incarnation starts from a copy
// of it. Base returns nil for a first incarnation, which starts empty.
func Base(p *meta.Partition) *replica.Base {
	if p.Incarnation == p.First {
		return nil
	}
	s := p.Source
	b := &replica.Base{From: s.From, Machine: s.Machine, Term: s.Term, Last: s.Last, Forced: s.Forced}
	for i := range p.Earlier() {
		b.Past = append(b.Past, replica.Past{Incarnation: i, Dir: Dir(p.ID, i)})
	}
	return b
}

// Volatile reports whether a partition with purge design d and durability policy p loses its Raft
// log, so that op numbers restart, when all machines lose power.
func Volatile(d replica.Design, p replica.Policy) bool {
	return (&replica.Config{Design: d, Policy: p}).Volatile()
}

// MayLose returns the kinds of acknowledged writes that policy p allows a partition to lose when it
// restarts as a new incarnation.
func MayLose(p replica.Policy) (losses op.Losses) {
	if p.Messages == replica.Replicated {
		losses |= op.LosesMessages
	}
	if p.Bookmarks == replica.Replicated {
		losses |= op.LosesBookmarks
	}
	return losses
}

// FixedTimer returns a rigged random source for a replica, which makes its randomized election timeout
// constant. The caller can then decide which replica campaigns by choosing which one to tick.
//
// Both arguments have 12 bits. The first selects the timeout, from the shortest (0) to the longest
// (0xfff). The second must differ for each restart of the replica, to keep its proposal IDs unique.
func FixedTimer(fraction, boot uint64) *rand.Rand {
	return rand.New(&counter{fraction<<52 | boot&0xfff<<40})
}

type counter struct{ last uint64 }

func (c *counter) Uint64() uint64 {
	c.last++
	return c.last
}
