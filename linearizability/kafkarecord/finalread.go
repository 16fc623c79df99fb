package kafkarecord

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/internal/excerpt"
)

// repeatedFailures is the number of failures in a row from which the checker takes a request to keep failing.
const repeatedFailures = 3

// finalReader reads the topics that the history has. It only sends the requests: the rules record them, and the
// checker judges the replies. It repeats those that a broker may still be catching up with.
type finalReader struct {
	*Recorder
	// progressAt is the last time at which a partition, a commit or some records were read.
	progressAt time.Time
	// next holds the offset at which the reading of a partition continues.
	next map[*partition]int64
	// done holds the partitions and the commits that have been read.
	done map[address]bool
}

func (r *Recorder) finalRead(ctx context.Context) error {
	var names []string
	r.mu.Lock()
	for _, t := range r.sortedTopics() {
		if t.used {
			names = append(names, t.name)
		}
	}
	r.mu.Unlock()
	if len(names) == 0 {
		return nil
	}
	f := &finalReader{Recorder: r, progressAt: time.Now(), next: map[*partition]int64{}, done: map[address]bool{}}
	limited, cancel := context.WithTimeout(ctx, r.options.Patience)
	r.describeConfigs(limited, names)
	cancel()
	for attempt := 1; ; attempt++ {
		err := f.readTopics(ctx, names)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return errInterrupted
		}
		if time.Since(f.progressAt) > r.options.Patience && (attempt >= repeatedFailures || errors.Is(err, context.DeadlineExceeded)) {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.brokerErred = r.brokerErred || errors.Is(err, kerr.UnknownTopicOrPartition)
			return err
		}
		if err := pause(ctx, retryPause); err != nil {
			return err
		}
	}
}

var errNoMetadata = errors.New("no broker answers the recorder's own requests, so they are down or require a login (PURGELAB_USER and PURGELAB_PASSWORD)")

// readTopics makes one attempt at everything that is not done, and returns the first error.
func (f *finalReader) readTopics(ctx context.Context, names []string) error {
	limited, cancel := context.WithTimeout(ctx, f.options.Patience)
	defer cancel()
	listed, err := f.listTopics(limited, names)
	if err != nil {
		return fmt.Errorf("%w (%w)", errNoMetadata, err)
	}
	for _, name := range names {
		f.mu.Lock()
		t := f.topics[name]
		partitions := t.sortedPartitions()
		f.mu.Unlock()
		for _, p := range partitions {
			if failure := f.readPartition(ctx, p, listed[name]); failure != nil {
				err = cmp.Or(err, fmt.Errorf("partition %s-%d: %w", excerpt.Name(name), p.index, failure))
			}
			if err != nil && time.Since(f.progressAt) > 2*f.options.Patience { // many partitions may each wait for one broker
				return err
			}
		}
	}
	return err
}

func (f *finalReader) readPartition(ctx context.Context, p *partition, listed kmsg.MetadataResponseTopic) error {
	f.mu.Lock()
	groups := p.groups()
	f.mu.Unlock()
	err := f.once(address{topic: p.topic.name, index: p.index}, func() error { return f.readLog(ctx, p, listed) })
	for _, group := range groups {
		err = cmp.Or(err, f.once(address{group: group, topic: p.topic.name, index: p.index}, func() error { return f.readCommit(ctx, p, group) }))
	}
	return err
}

// once calls read unless that has succeeded before.
func (f *finalReader) once(at address, read func() error) error {
	if f.done[at] {
		return nil
	}
	err := read()
	if err == nil {
		f.done[at], f.progressAt = true, time.Now()
	}
	return err
}

// mayLag reports whether a broker may still show a deleted topic, or one of its commits. The checker must then see the
// deletion later, or a lag that lasts.
func (f *finalReader) mayLag(t *topic) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return t.deletions > 0 && time.Since(f.began)-time.Duration(t.deletedAt)*time.Microsecond < f.options.Patience/2
}

var errLags = errors.New("a broker has not applied the deletion of the topic")

func (f *finalReader) readLog(ctx context.Context, p *partition, listed kmsg.MetadataResponseTopic) error {
	f.mu.Lock()
	t := *p.topic
	mayBeOld := !t.exists && (t.retired[listed.TopicID] || listed.TopicID == topicID{})
	expected := t.exists && (p.index == 0 || p.end > 0)
	f.mu.Unlock()
	for _, entry := range listed.Partitions {
		switch {
		case entry.Partition != p.index:
		case entry.Leader < 0:
			return kerr.LeaderNotAvailable
		case mayBeOld && f.mayLag(p.topic):
			return errLags
		default:
			return f.readRecords(ctx, p, f.own.Broker(int(entry.Leader)))
		}
	}
	if !expected && t.deletions == 0 {
		return nil
	}
	// The reply shows the checker that the topic is gone, rightly or not.
	_, err := f.listOffset(ctx, p, f.anyBroker(), latest)
	if expected {
		return cmp.Or(err, error(kerr.UnknownTopicOrPartition))
	}
	if !errors.Is(err, kerr.UnknownTopicOrPartition) && f.mayLag(p.topic) {
		return errLags
	}
	return nil
}

func (f *finalReader) anyBroker() *kgo.Broker {
	return append(f.own.DiscoveredBrokers(), f.own.SeedBrokers()...)[0]
}

// readRecords reads the bounds of a log, and the records that the recording has added to it. It also asks for the
// record before the start.
func (f *finalReader) readRecords(ctx context.Context, p *partition, leader *kgo.Broker) error {
	end, err := f.listOffset(ctx, p, leader, latest) // a new leader refuses this until it has caught up
	if err != nil {
		return err
	}
	start, err := f.listOffset(ctx, p, leader, earliest)
	if err != nil {
		return err
	}
	f.mu.Lock()
	from, awaited := max(start, f.next[p]), len(p.unreplicated)
	if p.topic.deletions == 0 {
		from = max(from, min(p.earlier, end))
	}
	f.mu.Unlock()
	for from < end {
		next, err := f.fetchAt(ctx, p, leader, from)
		if err != nil {
			return err
		} else if next <= from {
			return fmt.Errorf("the broker returns no record at offset %d, although the log ends at %d", from, end)
		}
		from, f.next[p], f.progressAt = next, next, time.Now()
	}
	if awaited > 0 {
		return fmt.Errorf("%d writes with acks=1 are still above the high watermark", awaited)
	}
	f.mu.Lock()
	unread := len(p.unacknowledged.writes)
	f.mu.Unlock()
	if unread > 0 && time.Since(f.progressAt) < min(lingerTime, f.options.Patience/2) {
		return errors.New("the broker may still be storing writes with acks=0")
	}
	f.repeatFailedCut(ctx, p, leader)
	if start > 0 {
		_, _ = f.fetchAt(ctx, p, leader, start-1) // the checker judges the reply
	}
	_, err = f.fetchAt(ctx, p, leader, end)
	return err
}

// repeatFailedCut shows whether a broker keeps failing DeleteRecords, if a client has not asked again. The offset 0
// deletes nothing.
func (f *finalReader) repeatFailedCut(ctx context.Context, p *partition, leader *kgo.Broker) {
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

// ask sends a request of the final read.
func (f *finalReader) ask(ctx context.Context, to kmsg.Requestor, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, f.options.Patience)
	defer cancel()
	return to.Request(ctx, req)
}

func (f *finalReader) listOffset(ctx context.Context, p *partition, leader *kgo.Broker, timestamp int64) (int64, error) {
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
func (f *finalReader) fetchAt(ctx context.Context, p *partition, leader *kgo.Broker, offset int64) (int64, error) {
	req := fetchQuery(p, offset)
	f.mu.Lock()
	if p.start <= offset && offset < p.end { // a broker with slow storage returns only what it has read in this time
		req.MinBytes, req.MaxWaitMillis = 1, int32(f.options.Patience.Milliseconds()/stalledFetches/2)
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

func (f *finalReader) readCommit(ctx context.Context, p *partition, group string) error {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.Topics = group, []kmsg.OffsetFetchRequestTopic{{Topic: p.topic.name, Partitions: []int32{p.index}}}
	f.mu.Lock()
	c, gone := p.commits[group], !p.topic.exists
	// A transaction that a client has left open keeps the commit unstable until it times out.
	req.RequireStable = c.transactional && !f.isInOpenTransaction(c)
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
	case offset >= 0 && ofOldTopic && f.mayLag(p.topic):
		return errLags
	}
	return nil
}
