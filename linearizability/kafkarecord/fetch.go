package kafkarecord

import (
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// To the checker, an empty Fetch claims that the log has no record at or after its offset. A reply makes that claim only
// if its high watermark agrees. The protocol has these reasons for an empty reply below the high watermark:
//
//   - Other partitions have used up the request's byte limit, so that at most a part of a batch fits (ReplicaManager.readFromLog).
//   - A transaction is open. The history has that reply, because the checker knows the transactions.
//   - The batches hold only markers, or records that are aborted or compacted. The history has the offset after them.
//   - The reply names another replica, or a diverging epoch, in place of records (Partition.readRecords).
//
// Any other such reply is withheld from the history until it is clear whether the record ever comes; see stalled.go.

const (
	// maxSessions limits the fetch sessions that the recorder remembers. A broker keeps 1,000 by default.
	maxSessions = 16_000
	// recordsPerLine keeps a line within the limits of a history. A longer reply becomes several operations.
	recordsPerLine = 50_000
	// These are the isolation levels.
	readUncommitted, readCommitted = 0, 1
)

// fetchSession holds the partitions of a fetch session (KIP-227). A request names only those whose offset has changed,
// and a reply only those that have records or new bounds.
type fetchSession struct {
	positions map[address]fetchPosition
	usedAt    int64
}

// sessionID identifies a fetch session, which a client may continue on another connection.
type sessionID struct {
	broker string
	number int32
}

// fetchPosition holds the offset that a session reads, and the bounds in the last reply that named its partition.
type fetchPosition struct{ offset, highWatermark, stable int64 }

// fetchReply is the part of a reply for one partition.
type fetchReply struct {
	*kmsg.FetchResponseTopicPartition
	batches
	// implied is set if the reply does not name the partition, and the bounds are those of an earlier one.
	implied bool
	// crowded is set if the reply has a whole batch of some partition.
	crowded bool
}

func (c *connection) fetch(req *kmsg.FetchRequest) (func(*kmsg.FetchResponse) error, error) {
	call := c.lock()
	defer c.mu.Unlock()
	if req.ReplicaID != -1 || req.ReplicaState.ID != -1 {
		c.omit(replicaRequests)
		return nil, nil
	}
	return func(resp *kmsg.FetchResponse) error {
		replies, err := c.decodeFetch(resp, req.IsolationLevel == readCommitted)
		if err != nil {
			resp = nil
		}
		now := c.lock()
		defer c.mu.Unlock()
		c.completeFetch(req, resp, replies, call, now)
		return err
	}, nil
}

func (c *connection) decodeFetch(resp *kmsg.FetchResponse, committed bool) (map[address]*fetchReply, error) {
	replies := map[address]*fetchReply{}
	for i := 0; resp != nil && i < len(resp.Topics); i++ {
		t := &resp.Topics[i]
		for k := range t.Partitions {
			p := &t.Partitions[k]
			var aborted abortFilter
			if committed {
				aborted = newAbortFilter(p.AbortedTransactions)
			}
			b, err := c.decodeBatches(p.RecordBatches, aborted)
			if err != nil {
				return nil, err
			}
			replies[address{topic: t.Topic, id: t.TopicID, index: p.Partition}] = &fetchReply{FetchResponseTopicPartition: p, batches: b}
		}
	}
	return replies, nil
}

// completeFetch also keeps the sessions, because it sees the requests of one in their order.
func (c *connection) completeFetch(req *kmsg.FetchRequest, resp *kmsg.FetchResponse, replies map[address]*fetchReply, call, now int64) {
	session, named := c.sessionOf(req)
	reads := newRequest[address](c, kmsg.Fetch, call)
	read := func(at address) *part[address] {
		return reads.add(at, isolated(req.IsolationLevel).number("at", session[at].offset), at)
	}
	if resp == nil || resp.ErrorCode != 0 {
		for _, at := range named {
			read(at)
		}
		if resp == nil {
			reads.fail(now, 0)
		} else {
			reads.fail(now, resp.ErrorCode)
		}
		return
	}
	c.keepSession(req.SessionID, resp.SessionID, session, now)
	for at, reply := range replies {
		if _, known := session[at]; !known && len(reply.records) > 0 && req.SessionEpoch > 0 { // the session began before the recording
			session[at] = fetchPosition{offset: max(reply.records[0].offset, reply.LogStartOffset)}
			defer delete(session, at)
		}
	}
	crowded := slices.ContainsFunc(slices.Collect(maps.Values(replies)), func(r *fetchReply) bool { return r.next > 0 })
	for at, position := range session {
		reply := replies[at]
		switch {
		case reply != nil:
			session[at] = fetchPosition{position.offset, reply.HighWatermark, reply.LastStableOffset}
		case req.SessionEpoch <= 0 || crowded || resp.ThrottleMillis > 0:
			continue
		default:
			p := kmsg.NewFetchResponseTopicPartition()
			p.HighWatermark, p.LastStableOffset = position.highWatermark, position.stable
			reply = &fetchReply{FetchResponseTopicPartition: &p, implied: true}
		}
		reply.crowded = crowded
		if o := read(at); o != nil {
			c.completeRead(o, position.offset, reply, req.IsolationLevel, now)
		} else if len(reply.records) > 0 {
			reads.checkRecorded(at, reply.ErrorCode)
		}
	}
}

// isolated returns the field for an isolation level, unless that is the default.
func isolated(level int8) fields {
	if level != readCommitted {
		return nil
	}
	return fields(nil).number("isolation_level", readCommitted)
}

// keepSession replaces the session that a request has named by the one in its reply. Either number may be 0 for none.
func (c *connection) keepSession(asked, answered int32, positions map[address]fetchPosition, now int64) {
	delete(c.sessions, sessionID{c.broker, asked})
	if answered == 0 {
		return
	}
	if len(c.sessions) >= maxSessions {
		used := make([]int64, 0, len(c.sessions))
		for _, s := range c.sessions {
			used = append(used, s.usedAt)
		}
		slices.Sort(used)
		maps.DeleteFunc(c.sessions, func(_ sessionID, s *fetchSession) bool { return s.usedAt < used[len(used)/2] })
	}
	c.sessions[sessionID{c.broker, answered}] = &fetchSession{positions, now}
}

// sessionOf returns all partitions that a request reads, and those that it names.
func (c *connection) sessionOf(req *kmsg.FetchRequest) (session map[address]fetchPosition, named []address) {
	if s := c.sessions[sessionID{c.broker, req.SessionID}]; s != nil && req.SessionEpoch > 0 {
		session = s.positions
	} else {
		session = map[address]fetchPosition{}
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			at := address{topic: t.Topic, id: t.TopicID, index: p.Partition}
			position, known := session[at]
			if !known {
				position = fetchPosition{highWatermark: -1, stable: -1}
			}
			position.offset = p.FetchOffset
			session[at], named = position, append(named, at)
		}
	}
	for _, t := range req.ForgottenTopics {
		for _, index := range t.Partitions {
			delete(session, address{topic: t.Topic, id: t.TopicID, index: index})
		}
	}
	return session, named
}

func (c *connection) completeRead(o *part[address], offset int64, reply *fetchReply, level int8, now int64) {
	p, committed := o.partition, level == readCommitted
	switch {
	case reply.ErrorCode != 0:
		c.refuseRead(o, offset, reply, now)
		return
	case reply.DivergingEpoch.EndOffset >= 0, reply.PreferredReadReplica >= 0:
		c.omit(redirectedFetches)
		return
	}
	start, end := reply.LogStartOffset, reply.HighWatermark
	if !reply.implied {
		c.served(&o.operation, start, end)
		c.confirmReplication(p, end, now)
		c.noteRecords(p, reply)
		p.withheld.serve(c.own, committed, offset, reply.next)
	}
	p.unacknowledged.find(&o.operation, offset, reply, now)
	// A follower moves its start after the leader, but before a DeleteRecords is acknowledged (DelayedDeleteRecords).
	if p.moved && start < p.start && (p.cuts > 0 || p.cutAt > o.call) {
		c.omit(laggingFetches)
		return
	}
	// The high watermark of a follower or a new leader may be below that of the previous leader (LocalLog.read).
	lags := p.moved && end < p.end
	var bounds fields
	if !reply.implied {
		bounds = bounds.bound("start", start)
	}
	if !reply.implied && !lags {
		bounds = bounds.bound("end", end)
	}
	// A reply begins with the whole batch that holds its offset, and every client skips what precedes that.
	records := reply.records
	for len(records) > 0 && records[0].offset < offset {
		records = records[1:]
	}
	if p.topic.compacted || c.replicated {
		o.wire = o.wire.number("replica", int64(c.replicaNumber()))
	}
	var resumeAt fields
	if p.topic.compacted || p.topic.marked {
		resumeAt = resumeAt.number("resume_at", reply.next)
	}
	held := committed && 0 <= reply.LastStableOffset && reply.LastStableOffset <= offset && offset < end
	switch {
	case len(records) > 0:
		if p.isRenewed(records, end) {
			o.wire = o.wire.flag("renewed")
		}
		c.noteReturned(&o.operation, offset, reply.next)
		o.writeRecords(records, level, bounds, resumeAt, now)
	case resumeAt != nil && reply.next > offset:
		c.noteReturned(&o.operation, offset, reply.next)
		o.complete(now, answered, append(bounds.with(resumeAt).key("records"), "[]"...))
	case lags:
		c.omit(laggingFetches)
	case held && c.excusesHold(p, reply.LastStableOffset):
		c.omit(heldReads)
	case held, end >= 0 && offset >= end:
		o.complete(now, answered, append(bounds.key("records"), "[]"...))
	case reply.crowded && (reply.truncated || len(reply.RecordBatches) == 0):
		c.omit(shortFetches)
	default:
		c.withhold(&o.operation, offset, committed, now)
	}
}

func (c *connection) refuseRead(o *part[address], offset int64, reply *fetchReply, now int64) {
	p := o.partition
	c.learnLeader(p, reply.CurrentLeader.LeaderID, reply.CurrentLeader.LeaderEpoch)
	switch {
	case p.topic.retired[o.detail.id] && reply.ErrorCode != kerr.OffsetOutOfRange.Code: // the client has not found the new topic
	case reply.ErrorCode == kerr.OffsetOutOfRange.Code && p.moved && !c.own && p.start <= offset && offset <= p.end:
		c.omit(laggingFetches) // a follower does not have the offset yet (Partition.readRecords)
	default:
		o.refuse(now, reply.ErrorCode)
	}
}

// noteRecords records what a reply shows of a partition's contents.
func (c *connection) noteRecords(p *partition, reply *fetchReply) {
	if reply.transactional {
		c.noteMarker(p.topic)
	}
	if !p.written && p.topic.deletions == 0 {
		p.earlier = max(p.earlier, reply.HighWatermark, reply.next) // a ShareFetch has no high watermark
	}
	if len(reply.records) > 0 {
		p.soleWriter = nil
	}
}

// replicaNumber identifies the connection's broker in the history.
func (c *connection) replicaNumber() int {
	if c.replicas[c.broker] == 0 {
		c.replicas[c.broker] = len(c.replicas) + 1
	}
	return c.replicas[c.broker]
}

// noteReturned records that the history has a read of some offsets, unless that may be from a deleted topic.
func (c *connection) noteReturned(o *operation, from, to int64) {
	p := o.partition
	ofThisLife := p.topic.deletions == 0 || p.writtenBy == c.broker && p.firstWrittenAt < o.call && p.topic.deletedAt < p.firstWrittenAt
	if ofThisLife && from <= max(p.returned, p.start, p.earlier) {
		p.returned = max(p.returned, to)
	}
}

// writeRecords completes a Fetch that has returned records.
func (o *operation) writeRecords(records []record, level int8, bounds, resumeAt fields, now int64) {
	wire := slices.Clip(o.wire)
	for line := range slices.Chunk(records, recordsPerLine) {
		o.wire = appendProducers(wire, line)
		if o.partition.topic.compacted { // a record of another writer may replace one of the recording
			o.wire = o.wire.keys("read_keys", line)
		}
		answer := append(append(o.from.scratch[:0], bounds...).key("records"), '[')
		for i := range line {
			r := &line[i]
			answer = append(answer, `{"p":"`...)
			if r.offset < o.partition.earlier {
				answer = r.appendEarlierName(answer)
			} else {
				answer = r.appendName(answer)
			}
			answer = strconv.AppendInt(append(answer, `","at":`...), r.offset, 10)
			answer = strconv.AppendInt(append(answer, `,"t":`...), r.timestamp, 10)
			answer = append(answer, "},"...)
		}
		answer[len(answer)-1] = ']'
		if line[len(line)-1] == records[len(records)-1] {
			answer = answer.with(resumeAt)
		}
		o.complete(now, answered, answer)
		o.from.scratch, o.ask = answer, isolated(level).number("at", line[len(line)-1].offset+1)
	}
}
