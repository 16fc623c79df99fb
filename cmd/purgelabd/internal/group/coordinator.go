// Package group is the coordinator of Kafka's consumer groups: the classic rebalance protocol,
// and committed offsets.
//
// A Coordinator is a deterministic state machine. Its driver passes in requests, the time and
// the existing topics, and takes out records and answers:
//
//	c := New(nonce)
//	c.Replay(offset, payload)   for each record of the offsets topic
//	c.Start(end, now); c.SetEpochs(epochEnd)
//	for {
//		c.SetTopics(topics); c.Step(request)...; c.Tick(now)
//		out := c.Ready()
//		append out.Records at out.At; without records, check that the log still ends there
//		send out.Answers
//	}
//
// If the append or the check fails, the driver discards the Coordinator and its answers. Every
// answer therefore describes the durable state, and a successor continues with the same
// members and generations.
//
// A group moves between these states:
//
//	Empty ──join──► PreparingRebalance ──all have joined──► CompletingRebalance
//	  ▲               │      ▲     ▲                           │      │ the leader's
//	  └──no members───┘      │     └──────join, leave, expiry──┘      ▼ assignment
//	                         └────────────join, leave, expiry────── Stable
//
// Each exit from PreparingRebalance starts a generation. Only a member of the current
// generation can commit offsets while the group has members.
package group

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/model/op"
)

// Millis is a duration, or a time on a monotonic clock, in milliseconds.
type Millis int64

// Limits of the coordinator. Those on durations and on the size of a commit's metadata are Kafka's
// defaults.
const (
	minSessionTimeout Millis = 6_000
	maxSessionTimeout Millis = 30 * 60_000
	// emptyRetention is how long a group without members or commits is kept.
	emptyRetention Millis = 10 * 60_000

	maxNameBytes     = 1 << 10 // of a group
	maxMetadataBytes = 4096    // of a commit
	maxGroupBytes    = 2 << 20 // of the members of one group
	maxMemberBytes   = 32 << 20
	maxCommitBytes   = 32 << 20
	// entryBytes estimates the memory of a commit, member or group besides its strings.
	entryBytes = 256
)

// Ticket is a non-zero ID that the caller gives to a request to the group coordinator, to match it
// with its answer, which may come later.
type Ticket uint64

// Request is a Kafka request to the group coordinator, such as JoinGroup. Step lists the supported
// APIs.
type Request struct {
	Ticket               Ticket
	Now                  Millis
	ClientID, ClientHost string
	Connection           *Connection // may be nil
	Body                 kmsg.Request
}

// Answer is the response to a Request. The response's Kafka API version is not set.
type Answer struct {
	Ticket Ticket
	Body   kmsg.Response
}

// Output holds the log records to append and the answers to send, which the coordinator has produced
// since the last call of Ready.
type Output struct {
	// At is the offset at which the log must end before Records are appended.
	At      op.Offset
	Records []op.Payload
	Answers []Answer
}

// Topic is an existing topic. A topic that is created again has another ID.
type Topic struct {
	ID         uint32
	Partitions int32
}

// EpochEnd returns the offset up to which a partition still has the records of a leader epoch, or false if
// that is not known yet. The epochs of a deleted topic end at 0.
type EpochEnd func(topic string, index, epoch int32) (int64, bool)

// Coordinator is the state machine of all Kafka consumer groups and their committed offsets.
type Coordinator struct {
	groups map[string]*group
	timed  map[string]*group // the groups that may have a deadline
	dirty  map[string]*group // the groups whose membership the next Ready records
	topics map[string]Topic  // nil before the first SetTopics
	now    Millis

	epochEnd EpochEnd // nil before SetEpochs

	nonce     string
	memberIDs uint64 // number of member IDs issued

	commitBytes, memberBytes int // of all groups
	logBytes                 int // of the records since the last compaction
	out                      Output
}

// New returns a coordinator without groups. The nonce makes its member IDs unique, so no
// other coordinator may have used it.
func New(nonce string) *Coordinator {
	return &Coordinator{groups: map[string]*group{}, timed: map[string]*group{}, dirty: map[string]*group{}, nonce: nonce}
}

// Start ends the replay of the coordinator's log, whose end offset is end. Every group member gets a
// full session timeout to find the new coordinator.
func (c *Coordinator) Start(end op.Offset, now Millis) {
	c.out, c.now = Output{At: end}, now
	for _, g := range sorted(c.groups) {
		g.deadline = now + g.rebalanceTimeout()
		for _, m := range g.members {
			m.synced = g.state == stable
			c.keepAlive(m)
		}
		c.account(g)
	}
}

// Step handles a consumer group request. The answer to JoinGroup or SyncGroup may come only after a
// later Step or Tick.
func (c *Coordinator) Step(r Request) {
	c.now = max(c.now, r.Now)
	switch req := r.Body.(type) {
	case *kmsg.JoinGroupRequest:
		c.join(r, req)
	case *kmsg.SyncGroupRequest:
		c.noteSender(r.Connection, req.Group, req.MemberID)
		c.sync(r.Ticket, req)
	case *kmsg.HeartbeatRequest:
		c.noteSender(r.Connection, req.Group, req.MemberID)
		c.answer(r.Ticket, &kmsg.HeartbeatResponse{ErrorCode: codeOf(c.heartbeat(req))})
	case *kmsg.LeaveGroupRequest:
		c.answer(r.Ticket, c.leave(req))
	case *kmsg.OffsetCommitRequest:
		c.noteSender(r.Connection, req.Group, req.MemberID)
		c.answer(r.Ticket, c.commitOffsets(req, r.Connection))
	case *kmsg.OffsetFetchRequest:
		c.answer(r.Ticket, c.fetchOffsets(req))
	case *kmsg.OffsetDeleteRequest:
		c.answer(r.Ticket, c.deleteOffsets(req))
	case *kmsg.ListGroupsRequest:
		c.answer(r.Ticket, c.list(req))
	case *kmsg.DescribeGroupsRequest:
		c.answer(r.Ticket, c.describe(req))
	case *kmsg.DeleteGroupsRequest:
		c.answer(r.Ticket, c.deleteGroups(req))
	default:
		panic(fmt.Sprintf("group: unexpected request %T", req))
	}
}

// Tick removes the members and groups whose time has run out.
func (c *Coordinator) Tick(now Millis) {
	c.now = max(c.now, now)
	for _, g := range sorted(c.timed) {
		c.expire(g)
	}
}

// SetTopics tells the group coordinator which topics exist. The map must be complete and up to date:
// a missing topic counts as deleted, and its committed offsets are dropped. The coordinator retains
// the map.
//
// If a topic was deleted and created again, a member that was assigned the old one is removed from
// its group at its next heartbeat (see outlived).
func (c *Coordinator) SetTopics(topics map[string]Topic) {
	if c.topics != nil && maps.Equal(c.topics, topics) {
		return
	}
	c.topics = topics
	exists := map[uint32]bool{}
	for _, t := range sorted(topics) {
		exists[t.ID] = true
	}
	for _, g := range sorted(c.groups) {
		for _, p := range g.committed() {
			if !exists[p.topic] {
				c.dropCommit(g, p)
			}
		}
		c.account(g)
	}
}

// SetEpochs tells the coordinator where leader epochs end, so that it can refuse a committed offset
// that would skip records of a later epoch.
func (c *Coordinator) SetEpochs(end EpochEnd) { c.epochEnd = end }

// Ready returns the log records and answers that the coordinator has produced since the last call.
func (c *Coordinator) Ready() Output {
	for _, g := range sorted(c.dirty) {
		c.recordMembership(g)
	}
	clear(c.dirty)
	out := c.out
	c.out = Output{At: out.At + op.Offset(len(out.Records))}
	return out
}

func (c *Coordinator) answer(t Ticket, body kmsg.Response) {
	c.out.Answers = append(c.out.Answers, Answer{t, body})
}

// ensure returns a group, which it creates if necessary.
func (c *Coordinator) ensure(name string) *group {
	if c.groups[name] == nil {
		c.groups[name] = &group{name: name, commits: map[partition]commit{}}
	}
	return c.groups[name]
}

// forget removes a consumer group with its committed offsets.
func (c *Coordinator) forget(g *group) {
	for _, p := range g.committed() {
		c.dropCommit(g, p)
	}
	c.memberBytes -= g.bytes
	delete(c.groups, g.name)
	delete(c.timed, g.name)
	delete(c.dirty, g.name)
}

// account updates a group's memory estimate after a change, and the time at which the group is
// removed if it is unused.
func (c *Coordinator) account(g *group) {
	size := g.size()
	c.memberBytes, g.bytes = c.memberBytes+size-g.bytes, size
	used := len(g.members)+len(g.pending) > 0
	switch {
	case used || len(g.commits) > 0:
		g.removal = 0
	case g.removal == 0:
		g.removal = c.now + emptyRetention
	}
	if used || g.removal != 0 {
		c.timed[g.name] = g
	} else {
		delete(c.timed, g.name)
	}
}

// hasRoom reports whether the membership of a group may grow by n bytes.
func (c *Coordinator) hasRoom(g *group, n int) bool {
	return n <= 0 || g.bytes+n <= maxGroupBytes && c.memberBytes+n <= maxMemberBytes
}

// sorted returns the values of a map in the order of their keys.
func sorted[V any](m map[string]V) []V {
	values := make([]V, 0, len(m))
	for _, key := range slices.Sorted(maps.Keys(m)) {
		values = append(values, m[key])
	}
	return values
}

func codeOf(err *kerr.Error) int16 {
	if err == nil {
		return 0
	}
	return err.Code
}
