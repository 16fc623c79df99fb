package kafkarecord

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/internal/excerpt"
)

// repeatedFailures is the number of failures in a row from which the checker takes a request to keep failing.
const repeatedFailures = 3

// reader reads back what clients have written, before a removal or at the end. It only sends the requests: the rules
// record them, and the checker judges the replies. It repeats those that a broker may still be catching up with.
type reader struct {
	*Recorder
	// since is the time by which the writes that it must read were sent.
	since int64
	// final is set if no client is left, and none waits for the reader.
	final    bool
	patience time.Duration
	// progressAt is the last time at which a partition, a commit or some records were read.
	progressAt time.Time
	// next holds the offset at which the reading of a partition continues.
	next map[*partition]int64
	// done holds the partitions and the commits that have been read.
	done map[address]bool
}

func (r *Recorder) newReader(since int64, final bool) *reader {
	f := &reader{Recorder: r, since: since, final: final, patience: r.options.Patience, progressAt: time.Now(), next: map[*partition]int64{}, done: map[address]bool{}}
	if !final {
		f.patience /= 2
	}
	return f
}

// finalRead reads every partition and commit that the history has.
func (r *Recorder) finalRead(ctx context.Context) error {
	var targets []target
	now := r.lock()
	for _, t := range r.sortedTopics() {
		for _, p := range t.sortedPartitions() {
			if t.used {
				targets = append(targets, target{p, wholeLog, p.groups()})
			}
		}
	}
	r.mu.Unlock()
	if len(targets) == 0 {
		return nil
	}
	err := r.newReader(now, true).read(ctx, targets)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.brokerErred = r.brokerErred || errors.Is(err, kerr.UnknownTopicOrPartition)
	return err
}

func (f *reader) read(ctx context.Context, targets []target) error {
	var topics []*topic
	for _, t := range targets {
		if t.upTo > 0 {
			topics = append(topics, t.topic)
		}
	}
	slices.SortFunc(topics, func(a, b *topic) int { return cmp.Compare(a.name, b.name) })
	topics = slices.Compact(topics)
	limited, cancel := context.WithTimeout(ctx, f.patience)
	f.describeSettings(limited, topics)
	cancel()
	for attempt := 1; ; attempt++ {
		err := f.attempt(ctx, topics, targets)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return errInterrupted
		case errors.Is(err, errLags):
			f.progressAt = time.Now() // mayLag limits that wait
		case time.Since(f.progressAt) > f.patience && (attempt >= repeatedFailures || errors.Is(err, context.DeadlineExceeded)):
			return err
		}
		if err := pause(ctx, min(watchPause<<min(attempt, 8), retryPause)); err != nil {
			return err
		}
	}
}

var errNoMetadata = errors.New("no broker answers the recorder's own requests, so they are down or require a login (PURGELAB_USER and PURGELAB_PASSWORD)")

// attempt tries once to read everything that is not done, and returns the first error.
func (f *reader) attempt(ctx context.Context, topics []*topic, targets []target) (err error) {
	var listed map[string]kmsg.MetadataResponseTopic
	if len(topics) > 0 {
		limited, cancel := context.WithTimeout(ctx, f.patience)
		defer cancel()
		if listed, err = f.listTopics(limited, topics); err != nil {
			return fmt.Errorf("%w (%w)", errNoMetadata, err)
		}
	}
	for _, t := range targets {
		if failure := f.readTarget(ctx, t, listed[t.topic.name]); failure != nil {
			err = cmp.Or(err, fmt.Errorf("partition %s-%d: %w", excerpt.Name(t.topic.name), t.index, failure))
		}
		if err != nil && time.Since(f.progressAt) > 2*f.patience { // many partitions may each wait for one broker
			break
		}
	}
	return err
}

func (f *reader) readTarget(ctx context.Context, t target, listed kmsg.MetadataResponseTopic) (err error) {
	if t.upTo > 0 {
		err = f.once(address{topic: t.topic.name, index: t.index}, func() error { return f.readLog(ctx, t, listed) })
	}
	for _, group := range t.groups {
		at := address{group: groupKey(group), topic: t.topic.name, index: t.index}
		err = cmp.Or(err, f.once(at, func() error { return f.readCommit(ctx, t.partition, group) }))
	}
	return err
}

// once calls read unless that has succeeded before.
func (f *reader) once(at address, read func() error) error {
	if f.done[at] {
		return nil
	}
	err := read()
	if err == nil {
		f.done[at], f.progressAt = true, time.Now()
	}
	return err
}

// mayLag reports whether the final read must wait for a broker that shows a deleted topic, or one of its commits. If it
// is certain that the topic is the old one, the wait outlasts the longest delay, so that the checker can blame the broker.
func (f *reader) mayLag(t *topic, certain bool) bool {
	now := f.lock()
	defer f.mu.Unlock()
	if certain && t.goneAt > 0 && f.boundsDeletions() {
		return f.final && now <= t.goneAt+f.deletionDelay().Microseconds()
	}
	return f.final && t.deletions > 0 && now < t.deletedAt+f.patience.Microseconds()/2
}

var errLags = errors.New("a broker has not applied the deletion of the topic")

func (f *reader) readLog(ctx context.Context, x target, listed kmsg.MetadataResponseTopic) error {
	f.mu.Lock()
	t := *x.topic
	isOld := !t.exists && t.retired[listed.TopicID]
	mayBeOld := isOld || !t.exists && listed.TopicID == topicID{}
	expected := t.exists && (x.index == 0 || x.end > 0)
	f.mu.Unlock()
	for _, entry := range listed.Partitions {
		switch {
		case entry.Partition != x.index:
		case entry.Leader < 0:
			return kerr.LeaderNotAvailable
		case mayBeOld && f.mayLag(x.topic, isOld):
			return errLags
		default:
			return f.readRecords(ctx, x, f.own.Broker(int(entry.Leader)))
		}
	}
	if !expected && (t.deletions == 0 || !f.final) {
		return nil
	}
	// The reply shows the checker that the topic is gone, rightly or not.
	_, err := f.listOffset(ctx, x.partition, f.anyBroker(), latest)
	if expected {
		return cmp.Or(err, error(kerr.UnknownTopicOrPartition))
	}
	if !errors.Is(err, kerr.UnknownTopicOrPartition) && f.mayLag(x.topic, err == nil) {
		return errLags
	}
	return nil
}

func (f *reader) anyBroker() *kgo.Broker {
	return append(f.own.DiscoveredBrokers(), f.own.SeedBrokers()...)[0]
}

// readRecords reads the bounds of a log, and the records that the recording has added to it.
func (f *reader) readRecords(ctx context.Context, x target, leader *kgo.Broker) error {
	p := x.partition
	end, err := f.listOffset(ctx, p, leader, latest) // a new leader refuses this until it has caught up
	if err != nil {
		return err
	}
	f.mu.Lock()
	isOld := p.topic.goneAt > 0 && !p.topic.allows(holes) && end > p.sent-p.sentToDeleted
	unreplicated := len(p.unreplicated) > 0 && p.unreplicated[0].call < f.since
	f.mu.Unlock()
	if isOld && f.mayLag(p.topic, true) {
		return errLags
	}
	start, err := f.listOffset(ctx, p, leader, earliest)
	if err != nil {
		return err
	}
	if err := f.readRange(ctx, x, leader, start, end); err != nil {
		return err
	}
	if unreplicated {
		return errors.New("a write with acks=1 is still above the high watermark")
	}
	f.repeatStalledFetches(ctx, p, leader, start)
	if f.final {
		return f.readEdges(ctx, p, leader, start, end)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if x.upTo == wholeLog {
		p.readAt = max(p.readAt, f.since)
	}
	return nil
}

// readRange reads the records of a target. While a client waits, it reads again only the first of those that a Fetch has returned.
func (f *reader) readRange(ctx context.Context, x target, leader *kgo.Broker, start, end int64) error {
	p := x.partition
	f.mu.Lock()
	from, returned := max(start, f.next[p]), p.returned
	if p.topic.deletions == 0 {
		from = max(from, min(p.earlier, end))
	}
	f.mu.Unlock()
	if f.final {
		returned = 0
	} else if x.upTo < end { // a client that keeps cutting its log would wait for the same records each time
		from = max(from, returned)
	}
	for from < min(end, x.upTo) {
		next, err := f.fetchAt(ctx, p, leader, from, 0)
		if err != nil {
			return err
		} else if next <= from {
			return fmt.Errorf("the broker returns no record at offset %d, although the log ends at %d", from, end)
		}
		from = max(next, returned)
		f.next[p], f.progressAt = from, time.Now()
	}
	return nil
}

// repeatStalledFetches asks for the records that clients did not get, at their level of isolation.
func (f *reader) repeatStalledFetches(ctx context.Context, p *partition, leader *kgo.Broker, start int64) {
	for level := range int8(len(p.withheld.ofClients)) {
		f.mu.Lock()
		w := p.withheld.ofClients[level]
		stalled := w != nil && w.count >= stalledFetches && w.offset >= start
		f.mu.Unlock()
		if stalled {
			_, _ = f.fetchAt(ctx, p, leader, w.offset, level) // the rules record the reply
		}
	}
}

// readEdges asks for the record before the start of a log, and for that at its end.
func (f *reader) readEdges(ctx context.Context, p *partition, leader *kgo.Broker, start, end int64) error {
	f.mu.Lock()
	unread := len(p.unacknowledged.writes)
	f.mu.Unlock()
	if unread > 0 && time.Since(f.progressAt) < min(lingerTime, f.patience/2) {
		return errors.New("the broker may still be storing writes with acks=0")
	}
	f.repeatFailedCut(ctx, p, leader)
	if start > 0 {
		_, _ = f.fetchAt(ctx, p, leader, start-1, 0) // the checker judges the reply
	}
	_, err := f.fetchAt(ctx, p, leader, end, 0)
	return err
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
		if failed {
			_, _ = f.ask(ctx, leader, req) // the checker judges the reply
		}
	}
}

func (f *reader) ask(ctx context.Context, to kmsg.Requestor, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, f.patience)
	defer cancel()
	return to.Request(ctx, req)
}

func (f *reader) listOffset(ctx context.Context, p *partition, leader *kgo.Broker, timestamp int64) (int64, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{offsetQuery(p, timestamp)}
	resp, err := f.ask(ctx, leader, req)
	if err != nil {
		return 0, err
	}
	for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
		if len(t.Partitions) > 0 {
			return t.Partitions[0].Offset, kerr.ErrorForCode(t.Partitions[0].ErrorCode)
		}
	}
	return 0, errMissing
}

// fetchAt returns the offset after the last batch that it has read, or 0.
func (f *reader) fetchAt(ctx context.Context, p *partition, leader *kgo.Broker, offset int64, isolation int8) (int64, error) {
	req := fetchQuery(p, offset)
	req.IsolationLevel = isolation
	f.mu.Lock()
	if p.start <= offset && offset < p.end { // a broker with slow storage returns only what it has read in this time
		req.MinBytes, req.MaxWaitMillis = 1, int32(f.patience.Milliseconds()/stalledFetches/2)
	}
	f.mu.Unlock()
	resp, err := f.ask(ctx, leader, req)
	if err != nil {
		return 0, err
	}
	reply, err := fetchedPartition(resp.(*kmsg.FetchResponse))
	if err != nil {
		return 0, err
	}
	read, err := f.decodeBatches(reply.RecordBatches)
	return read.next, err
}

func (f *reader) readCommit(ctx context.Context, p *partition, group string) error {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.Topics = group, []kmsg.OffsetFetchRequestTopic{{Topic: p.topic.name, Partitions: []int32{p.index}}}
	f.mu.Lock()
	c, gone, goneAt := *p.commits[group], !p.topic.exists, p.topic.goneAt
	// A transaction that a client has left open keeps the commit unstable until it times out.
	req.RequireStable = c.transactional && !f.isInOpenTransaction(p.commits[group])
	ofOldTopic := gone || c.sentAt < p.topic.deletedAt
	f.mu.Unlock()
	resp, err := f.ask(ctx, f.own, req)
	if err != nil {
		return err
	}
	reply := resp.(*kmsg.OffsetFetchResponse)
	code, offset := reply.ErrorCode, int64(-1)
	for _, t := range reply.Topics {
		if len(t.Partitions) > 0 {
			code, offset = cmp.Or(code, t.Partitions[0].ErrorCode), t.Partitions[0].Offset
		}
	}
	switch {
	case code == kerr.GroupIDNotFound.Code, code == kerr.UnknownTopicOrPartition.Code && ofOldTopic:
		return nil
	case code != 0:
		return fmt.Errorf("the commit of %s: %w", excerpt.Name(group), kerr.ErrorForCode(code))
	case offset >= 0 && ofOldTopic && f.mayLag(p.topic, c.sentAt < goneAt):
		return errLags
	}
	return nil
}
