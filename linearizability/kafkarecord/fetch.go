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
//   - Other partitions have used up the request's byte limit, or only a part of a batch fits (ReplicaManager.readFromLog).
//   - A transaction is open, or the batches hold only its markers.
//   - The reply names another replica, or a diverging epoch, in place of records (Partition.readRecords).
//
// Any other such reply is withheld from the history until it is clear whether the record ever comes.

const (
	// stalledFetches is the number of empty replies at one offset that show a record to be missing, unless it comes later.
	stalledFetches = 3
	// recordsPerLine keeps a line within the limits of a history. A longer reply becomes several operations.
	recordsPerLine = 50_000
	// readCommitted is an isolation level.
	readCommitted = 1
)

// withheld is the last of some empty replies at an offset below the high watermark.
type withheld struct {
	*operation
	offset, returned int64
	count            int
}

// fetchSession holds the partitions of a fetch session (KIP-227). A request names only those whose offset has changed,
// and a reply only those that have records or new bounds.
type fetchSession map[address]fetchPosition

// fetchPosition holds the offset that a session reads, and the bounds in the last reply that named its partition.
type fetchPosition struct{ offset, highWatermark, stable int64 }

// fetchReply is the part of a reply for one partition.
type fetchReply struct {
	*kmsg.FetchResponseTopicPartition
	batches
	// implied is set if the reply does not name the partition, and the bounds are those of an earlier one.
	implied bool
	// crowded is set if the reply has records of any partition.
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
		replies, err := c.decodeFetch(resp)
		if err != nil {
			resp = nil
		}
		now := c.lock()
		defer c.mu.Unlock()
		c.completeFetch(req, resp, replies, call, now)
		return err
	}, nil
}

func (c *connection) decodeFetch(resp *kmsg.FetchResponse) (map[address]*fetchReply, error) {
	replies := map[address]*fetchReply{}
	for i := 0; resp != nil && i < len(resp.Topics); i++ {
		t := &resp.Topics[i]
		for k := range t.Partitions {
			p := &t.Partitions[k]
			b, err := c.decodeBatches(p.RecordBatches)
			if err != nil {
				return nil, err
			}
			replies[address{topic: t.Topic, id: t.TopicID, index: p.Partition}] = &fetchReply{FetchResponseTopicPartition: p, batches: b}
		}
	}
	return replies, nil
}

// completeFetch also keeps the sessions, because it sees the requests of a connection in their order.
func (c *connection) completeFetch(req *kmsg.FetchRequest, resp *kmsg.FetchResponse, replies map[address]*fetchReply, call, now int64) {
	session, named := c.sessionOf(req)
	delete(c.sessions, req.SessionID)
	reads := newRequest[address](c, kmsg.Fetch, call)
	read := func(at address) *part[address] {
		return reads.add(at, fields(nil).number("at", session[at].offset), at)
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
	if resp.SessionID != 0 {
		c.sessions[resp.SessionID] = session
	}
	crowded := slices.ContainsFunc(slices.Collect(maps.Values(replies)), func(r *fetchReply) bool { return len(r.RecordBatches) > 0 })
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
			c.completeRead(o, position.offset, reply, req.IsolationLevel == readCommitted, now)
		}
	}
}

// sessionOf returns all partitions that a request reads, and those that it names.
func (c *connection) sessionOf(req *kmsg.FetchRequest) (session fetchSession, named []address) {
	session = c.sessions[req.SessionID]
	if session == nil || req.SessionEpoch <= 0 {
		session = fetchSession{}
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

func (c *connection) completeRead(o *part[address], offset int64, reply *fetchReply, committed bool, now int64) {
	p := o.partition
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
		c.noteRecords(p, offset, reply)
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
	switch {
	case p.topic.compacted && (reply.next > offset || offset < end) && !isContiguous(records, offset):
		c.omit(compactedFetches)
	case len(records) > 0:
		o.writeRecords(records, bounds, now)
	case lags:
		c.omit(laggingFetches)
	case end >= 0 && offset >= end:
		o.complete(now, answered, append(bounds.key("records"), "[]"...))
	case c.transactional && (reply.next > offset || committed && offset >= reply.LastStableOffset):
	case reply.crowded && (reply.truncated || len(reply.RecordBatches) == 0):
		c.omit(shortFetches)
	default:
		c.withhold(&o.operation, offset, now)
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
func (c *connection) noteRecords(p *partition, offset int64, reply *fetchReply) {
	c.transactional = c.transactional || reply.transactional || len(reply.AbortedTransactions) > 0
	if !p.written && p.topic.deletions == 0 {
		p.earlier = max(p.earlier, reply.HighWatermark)
	}
	if len(reply.records) > 0 {
		p.soleWriter = nil
		p.topic.noteTimestamp(reply.records[0].timestamp)
	}
	if w := p.withheld; w != nil && offset <= w.offset && w.offset < reply.next {
		p.withheld = nil
	}
}

func isContiguous(records []record, from int64) bool {
	return len(records) > 0 && records[len(records)-1].offset == from+int64(len(records))-1
}

// writeRecords completes a Fetch that has returned records.
func (o *operation) writeRecords(records []record, bounds fields, now int64) {
	for line := range slices.Chunk(records, recordsPerLine) {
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
		o.complete(now, answered, answer)
		o.from.scratch, o.ask = answer, fields(nil).number("at", line[len(line)-1].offset+1)
	}
}

// withhold keeps an empty reply for which the protocol has no reason. A slow broker may give some.
func (r *Recorder) withhold(o *operation, offset, now int64) {
	r.omit(shortFetches)
	p := o.partition
	if p.withheld != nil && p.withheld.offset < p.start {
		r.writeWithheld(p)
	}
	switch w := p.withheld; {
	case w == nil || offset < w.offset:
		p.withheld = &withheld{o, offset, now, 1}
	case offset == w.offset:
		p.withheld = &withheld{o, offset, now, w.count + 1}
	}
}

// writeWithheld writes the last empty reply of a partition if the record has stayed away, and can no longer come.
func (r *Recorder) writeWithheld(p *partition) {
	if w := p.withheld; w != nil && w.count >= stalledFetches {
		r.omitted[shortFetches]--
		w.complete(w.returned, answered, append(fields(nil).key("records"), "[]"...))
	}
	p.withheld = nil
}

func (c *connection) shareFetch(kmsg.Request) (completion, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.omit(shareFetches)
	return nil, nil
}
