package kafkarecord

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// The recorder's own requests pass through the proxy like any client's, so the same rules record them.

const clientID = "purgelab-record"

// retryPause separates the recorder's attempts.
const retryPause = 100 * time.Millisecond

// connect creates the recorder's own client, and returns an error unless a broker answers it.
func (r *Recorder) connect(ctx context.Context) error {
	options := []kgo.Opt{
		kgo.SeedBrokers(r.addresses...), kgo.Dialer(r.dialOwn), kgo.ClientID(clientID), kgo.DisableClientMetrics(),
		kgo.MaxVersions(kversion.V2_8_0()), // the last versions in which every request has the names of its topics
		kgo.MaxDecompressBatchBytes(MaxFrame), kgo.BrokerMaxReadBytes(MaxFrame), kgo.RequestRetries(1), kgo.MetadataMinAge(retryPause),
	}
	if r.options.SASL != nil {
		options = append(options, kgo.SASL(r.options.SASL))
	}
	var err error
	if r.own, err = kgo.NewClient(options...); err != nil {
		return err
	}
	r.decompressor = r.own.OptValue(kgo.WithDecompressor).(kgo.Decompressor)
	for _, address := range r.addresses {
		err = r.greet(ctx, address)
		if err == nil {
			return nil
		}
	}
	r.disconnect() // the connections have then noted why they ended
	return fmt.Errorf("no broker answers without TLS: %w", cmp.Or(r.firstError(), r.lastLoss, err))
}

// greet sends the only request that a broker answers without a login, and only as the first of a connection.
func (r *Recorder) greet(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := r.dialOwn(ctx, "", address)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	_, err = conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 0))
	if err == nil {
		_, err = newFrameReader(conn).next()
	}
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("no reply within %s", dialTimeout)
	}
	return err
}

// survey learns the topics that exist before the recording, and reports whether the brokers answer the recorder's own
// client. If not, the rules infer what they can from the other clients' requests.
func (r *Recorder) survey(ctx context.Context) (answered bool) {
	ctx, cancel := context.WithTimeout(ctx, r.options.Patience)
	defer cancel()
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.lastLoss, r.disturbedAt = nil, 0
	}()
	listed, err := r.listTopics(ctx, nil)
	if err != nil {
		return false
	}
	var topics []*topic
	var partitions []*partition
	r.mu.Lock()
	for name := range listed {
		if t := r.topics[name]; t != nil && !t.internal {
			topics, partitions = append(topics, t), append(partitions, t.sortedPartitions()...)
		}
	}
	r.mu.Unlock()
	r.describeSettings(ctx, topics)
	r.describeBroker(ctx)
	ends := r.listOffsetsOf(ctx, partitions, latest)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range partitions {
		p.earlier = max(ends[p], 0)
	}
	return true
}

// listTopics returns the metadata of some topics, or with nil of all. It creates none.
func (r *Recorder) listTopics(ctx context.Context, topics []*topic) (map[string]kmsg.MetadataResponseTopic, error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, t := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &t.name})
	}
	resp, err := req.RequestWith(ctx, r.own)
	if err != nil {
		return nil, err
	}
	listed := map[string]kmsg.MetadataResponseTopic{}
	for _, t := range resp.Topics {
		listed[orEmpty(t.Topic)] = t
	}
	return listed, nil
}

// listOffsetsOf asks the leaders of some partitions for a timestamp, and returns the offsets in the successful replies.
func (r *Recorder) listOffsetsOf(ctx context.Context, partitions []*partition, timestamp int64) map[*partition]int64 {
	var queries []*query
	for _, p := range partitions {
		queries = append(queries, &query{partition: p, asked: timestamp})
	}
	found := map[*partition]int64{}
	if len(queries) > 0 {
		r.askOffsets(ctx, leaders{r.own}, queries)
	}
	for _, q := range queries {
		if q.err == nil {
			found[q.partition] = q.offset
		}
	}
	return found
}

// leaders sends each part of a ListOffsets to its leader, and merges the replies of those that answer.
type leaders struct{ *kgo.Client }

func (l leaders) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	merged := kmsg.NewPtrListOffsetsResponse()
	for _, shard := range l.RequestSharded(ctx, req) {
		if resp, _ := shard.Resp.(*kmsg.ListOffsetsResponse); resp != nil {
			merged.Topics = append(merged.Topics, resp.Topics...)
		}
	}
	return merged, nil
}

var errInterrupted = errors.New("it was interrupted")

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return errInterrupted
	case <-time.After(d):
		return nil
	}
}
