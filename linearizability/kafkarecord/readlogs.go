package kafkarecord

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// logRead is the progress of a reader in one partition. Its query has the error of the current attempt.
type logRead struct {
	query
	// upTo is that of its target, and next holds the offset at which each pass continues.
	upTo       int64
	next       [passes]int64
	start, end int64
	// unreplicated is set if a write that the reader must read is above the end.
	unreplicated bool
}

// noLeader stands for the leader of a partition that the brokers do not list.
const noLeader = -1

// readLogs makes one attempt at the logs that are not done.
func (f *reader) readLogs(ctx context.Context, listed map[string]kmsg.MetadataResponseTopic) {
	byLeader := map[int32][]*logRead{}
	for _, l := range f.logs {
		leader, err := f.leaderOf(l.partition, listed[l.topic.name])
		if l.err = err; err == nil {
			byLeader[leader] = append(byLeader[leader], l)
		}
	}
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		for logs := range slices.Chunk(byLeader[leader], partitionsPerQuery) {
			switch {
			case f.hasStalled():
				for _, l := range logs {
					l.err = context.DeadlineExceeded
				}
			case leader == noLeader:
				f.readAbsent(ctx, logs)
			default:
				f.readPresent(ctx, f.own.Broker(int(leader)), logs)
			}
			if len(going(logs)) > 0 {
				f.progressAt = time.Now()
			}
		}
	}
	f.logs = slices.DeleteFunc(f.logs, func(l *logRead) bool { return l.isDone() })
}

func (f *reader) leaderOf(p *partition, listed kmsg.MetadataResponseTopic) (int32, error) {
	f.mu.Lock()
	isOld := !p.topic.exists && p.topic.retired[listed.TopicID]
	mayBeOld := isOld || !p.topic.exists && listed.TopicID == topicID{}
	f.mu.Unlock()
	i := int(p.index)
	if i >= len(listed.Partitions) || listed.Partitions[i].Partition != p.index { // a broker need not sort them
		i = slices.IndexFunc(listed.Partitions, func(entry kmsg.MetadataResponseTopicPartition) bool { return entry.Partition == p.index })
	}
	switch {
	case i < 0:
		return noLeader, nil
	case listed.Partitions[i].Leader < 0:
		return noLeader, kerr.LeaderNotAvailable
	case mayBeOld && f.mayLag(p.topic, isOld):
		return noLeader, errLags
	}
	return listed.Partitions[i].Leader, nil
}

// going returns the logs that have no error.
func going(logs []*logRead) []*logRead {
	return selected(logs, func(l *logRead) bool { return l.err == nil })
}

func selected(logs []*logRead, selects func(*logRead) bool) []*logRead {
	return slices.DeleteFunc(slices.Clone(logs), func(l *logRead) bool { return !selects(l) })
}

func queriesOf(logs []*logRead, asked func(*logRead) int64) (queries []*query) {
	for _, l := range logs {
		l.asked, queries = asked(l), append(queries, &l.query)
	}
	return queries
}

func (f *reader) listOffsets(ctx context.Context, to *kgo.Broker, logs []*logRead, timestamp int64) {
	if len(logs) > 0 {
		ctx, cancel := context.WithTimeout(ctx, f.patience)
		defer cancel()
		f.askOffsets(ctx, to, queriesOf(logs, func(*logRead) int64 { return timestamp }))
	}
}

func (f *reader) fetch(ctx context.Context, to *kgo.Broker, logs []*logRead, isolation int8, offset func(*logRead) int64) {
	if len(logs) == 0 {
		return
	}
	queries, wait := queriesOf(logs, offset), int32(0)
	f.mu.Lock()
	// A broker with slow storage returns only what it has read in this time.
	if slices.ContainsFunc(queries, func(q *query) bool { return q.start <= q.asked && q.asked < q.end }) {
		wait = int32(f.patience.Milliseconds() / stalledFetches / 2)
	}
	f.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, f.patience)
	defer cancel()
	f.askRecords(ctx, to, queries, isolation, wait)
}

// readAbsent asks for partitions that the brokers do not list. The reply shows the checker that each is gone, rightly or not.
func (f *reader) readAbsent(ctx context.Context, logs []*logRead) {
	expected := map[*logRead]bool{}
	f.mu.Lock()
	logs = selected(logs, func(l *logRead) bool {
		expected[l] = l.topic.exists && (l.index == 0 || l.partition.end > 0)
		return expected[l] || l.topic.deletions > 0 && f.final
	})
	f.mu.Unlock()
	f.listOffsets(ctx, append(f.own.DiscoveredBrokers(), f.own.SeedBrokers()...)[0], logs, latest)
	for _, l := range logs {
		switch {
		case expected[l] && l.err == nil:
			l.err = kerr.UnknownTopicOrPartition
		case expected[l]:
		case !errors.Is(l.err, kerr.UnknownTopicOrPartition) && f.mayLag(l.topic, l.err == nil):
			l.err = errLags
		default:
			l.err = nil
		}
	}
}

// readPresent reads the bounds of some logs, and the records that the recording has added to them.
func (f *reader) readPresent(ctx context.Context, leader *kgo.Broker, logs []*logRead) {
	f.listOffsets(ctx, leader, logs, latest) // a new leader refuses this until it has caught up
	for _, l := range going(logs) {
		f.mu.Lock()
		p := l.partition
		l.end, l.unreplicated = l.offset, len(p.unreplicated) > 0 && p.unreplicated[0].call < f.since
		isOld := p.topic.goneAt > 0 && !p.topic.allows(holes) && l.end > p.sent-p.sentToDeleted
		f.mu.Unlock()
		if isOld && f.mayLag(p.topic, true) {
			l.err = errLags
		}
	}
	f.listOffsets(ctx, leader, going(logs), earliest)
	for _, l := range going(logs) {
		l.start = l.offset
	}
	f.readRecords(ctx, leader, going(logs))
	for _, l := range going(logs) {
		if l.unreplicated {
			l.err = errors.New("a write with acks=1 is still above the high watermark")
		}
	}
	f.repeatStalledFetches(ctx, leader, going(logs))
	if f.final {
		f.readEdges(ctx, leader, going(logs))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, l := range going(logs) {
		if l.upTo == wholeLog {
			l.readAt = max(l.readAt, f.since)
		}
	}
}

// ignoringErrors sends requests whose replies only the rules and the checker need.
func ignoringErrors(logs []*logRead, send func([]*logRead)) {
	send(logs)
	for _, l := range logs {
		l.err = nil
	}
}

// repeatStalledFetches asks for the records that clients did not get, at their level of isolation. Each gets a request of
// its own, so that no other partition can explain an empty reply.
func (f *reader) repeatStalledFetches(ctx context.Context, leader *kgo.Broker, logs []*logRead) {
	for i, l := range logs {
		for level := range int8(len(l.withheld.ofClients)) {
			f.mu.Lock()
			w := l.withheld.ofClients[level]
			f.mu.Unlock()
			if w != nil && w.count >= stalledFetches && w.offset >= l.start {
				ignoringErrors(logs[i:i+1], func(one []*logRead) { f.fetch(ctx, leader, one, level, func(*logRead) int64 { return w.offset }) })
			}
		}
	}
}

// readEdges asks for the record before the start of each log, and for that at its end.
func (f *reader) readEdges(ctx context.Context, leader *kgo.Broker, logs []*logRead) {
	for _, l := range logs {
		f.mu.Lock()
		unread := len(l.unacknowledged.writes)
		f.mu.Unlock()
		if unread > 0 && time.Since(f.progressAt) < min(lingerTime, f.patience/2) {
			l.err = errors.New("the broker may still be storing writes with acks=0")
		} else {
			f.repeatFailedCut(ctx, l.partition, leader)
		}
	}
	logs = going(logs)
	ignoringErrors(selected(logs, func(l *logRead) bool { return l.start > 0 }), func(cut []*logRead) {
		f.fetch(ctx, leader, cut, 0, func(l *logRead) int64 { return l.start - 1 })
	})
	f.fetch(ctx, leader, logs, 0, func(l *logRead) int64 { return l.end })
}

// repeatFailedCut shows whether a broker keeps failing DeleteRecords, if a client has not asked again. The offset 0
// deletes nothing.
func (f *reader) repeatFailedCut(ctx context.Context, p *partition, leader *kgo.Broker) {
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: p.topic.name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: p.index}}}}
	for range repeatedFailures {
		f.mu.Lock()
		failed := p.cutFailed
		f.mu.Unlock()
		if !failed {
			return
		}
		limited, cancel := context.WithTimeout(ctx, f.patience)
		_, _ = leader.Request(limited, req) // the checker judges the reply
		cancel()
	}
}
