package kafkaapi

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

const (
	// readTimeout bounds one read of a partition or of the metadata plane.
	readTimeout = 5 * time.Second
	// One poll of a replica returns at most this much.
	pollBytes, pollRecords = 1 << 20, 1 << 14
	// A scan begins with firstPollRecords, and asks for more only while a poll takes less
	// than fastPoll: an object store may need one request for each record.
	firstPollRecords, fastPoll = 1 << 9, 100 * time.Millisecond
)

// partition names a partition as Kafka requests do.
type partition struct {
	topic string
	index int32
}

// target is a partition together with the incarnation (lifetime of its Raft log) that a request
// looked up. A re-created topic starts in a later incarnation, so a delayed request cannot reach
// it.
type target struct {
	partition
	incarnation op.Incarnation
	compactOnly bool
}

func targetOf(t server.Topic, index int32) target {
	return target{partition{t.Name, index}, t.Partitions[index].Incarnation, t.CompactOnly}
}

// errUndecided is returned by a node that cannot tell yet whether a topic exists. It reports a
// missing leader, because producers retry after that error but give up on an unknown topic.
var errUndecided = refuse(kerr.NotLeaderForPartition, "this node cannot reach a majority, and does not know whether the topic exists")

// topic looks up the named topic. It fails if the topic is unknown, or if Kafka clients may not use
// it.
func (r *request) topic(name string) (server.Topic, error) { return r.topicOf(partition{name, 0}) }

// topicOf returns the topic of a partition, if Kafka clients may use it. Before it reports an
// unknown topic, the node refreshes its metadata, because another node may have just created it.
func (r *request) topicOf(p partition) (server.Topic, error) {
	t, _ := r.broker.Topic(p.topic)
	if p.index >= int32(len(t.Partitions)) {
		if r.sync() != nil {
			return t, errUndecided
		}
		t, _ = r.broker.Topic(p.topic)
	}
	switch {
	case len(t.Partitions) > 0 && t.Design != replica.Advance:
		return t, refuse(kerr.InvalidTopicException, "the topic has the design %s; the Kafka protocol serves only advance topics", t.Design)
	case p.index < 0 || p.index >= int32(len(t.Partitions)):
		return t, kerr.UnknownTopicOrPartition
	}
	return t, nil
}

// resolve looks up the partition that a request names. It loads the description of the whole topic
// only if the fast look-up fails.
func (r *request) resolve(p partition) (target, error) {
	if route, ok := r.broker.Route(p.topic, int(p.index)); ok && route.Design == replica.Advance {
		return target{p, route.Incarnation, route.CompactOnly}, nil
	}
	t, err := r.topicOf(p)
	if err != nil {
		return target{partition: p}, err
	}
	return targetOf(t, p.index), nil
}

func (c *conn) catchUp() error {
	ctx, cancel := context.WithTimeout(c.ctx, readTimeout)
	defer cancel()
	return c.broker.Sync(ctx)
}

// submit starts a request on the local replica.
func (s *Server) submit(to target, req *op.Request) *server.Call {
	req.Incarnation = to.incarnation
	return s.broker.Submit(to.topic, int(to.index), req)
}

// read runs a read-only request on a partition. It returns only errors that Kafka consumers handle.
func (s *Server) read(ctx context.Context, p target, req *op.Request) (op.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	a, err := s.submit(p, req).Wait(ctx)
	if err != nil || a.Reply.Code == op.Transient {
		return op.Reply{}, kerr.ReplicaNotAvailable
	}
	return a.Reply, errorOf(a.Reply.Code)
}

// bounds returns a partition's start offset, end offset and incarnation, all as of one instant. It
// gets them by polling out of range, because the error reply carries all three.
func (s *Server) bounds(ctx context.Context, p target) (op.Reply, error) {
	reply, err := s.read(ctx, p, &op.Request{Kind: op.Poll, Strategy: op.AtOffset, At: op.Position{Offset: -1}, Bare: true, Max: 1})
	if err == nil { // a poll at offset -1 succeeds only with an injected defect
		return reply, kerr.UnknownServerError
	}
	if errors.Is(err, kerr.OffsetOutOfRange) {
		err = nil
	}
	return reply, err
}

// scan visits the records in [from, to) until visit returns false or an error. It reads
// about chunk bytes at a time.
func (s *Server) scan(ctx context.Context, p target, from, to op.Offset, chunk int, visit func(op.Offset, op.Record) (bool, error)) error {
	chunk = min(max(chunk, 1), pollBytes)
	lease := s.budget.Lease()
	defer lease.Release()
	if from < to && lease.Grow(chunk) != nil {
		return kerr.ReplicaNotAvailable
	}
	for records := op.Offset(firstPollRecords); from < to; {
		began := time.Now()
		reply, err := s.read(ctx, p, &op.Request{
			Kind: op.Poll, Strategy: op.AtOffset, At: op.Position{Offset: from}, Bare: true,
			Max: uint32(min(to-from, records)), MaxBytes: uint32(chunk),
		})
		if err != nil {
			return err
		}
		if time.Since(began) < fastPoll {
			records = min(8*records, pollRecords)
		}
		if len(reply.Records) == 0 || reply.Position.Offset != from {
			return kerr.OffsetOutOfRange // only a defect loses records within an incarnation
		}
		for _, record := range reply.Records {
			if more, err := visit(from, record); !more || err != nil {
				return err
			}
			from++
		}
	}
	return nil
}

// concurrently calls f for all items at once, so that a slow partition delays no other.
func concurrently[T any](items []T, f func(T)) {
	if len(items) == 1 {
		f(items[0])
		return
	}
	var wg sync.WaitGroup
	for _, item := range items {
		wg.Go(func() { f(item) })
	}
	wg.Wait()
}

// outcome converts a replica's answer to a write into a reply and a Kafka error. Its second argument
// is the error, if any, from waiting for that answer. After such an error the write may or may not
// have happened, so outcome returns RequestTimedOut.
func outcome(a replica.Answer, unknown error) (op.Reply, error) {
	if unknown != nil {
		return op.Reply{}, kerr.RequestTimedOut
	}
	return a.Reply, errorOf(a.Reply.Code)
}

func errorOf(code op.Code) error {
	switch code {
	case op.OK:
		return nil
	case op.OffsetOutOfRange:
		return kerr.OffsetOutOfRange
	case op.UnknownPartition:
		return kerr.UnknownTopicOrPartition
	case op.PolicyViolation:
		return kerr.PolicyViolation
	case op.NotLeader, op.NotReady, op.StaleIncarnation:
		return kerr.NotLeaderForPartition
	case op.Transient:
		return kerr.NotEnoughReplicas // retriable, and promises that nothing was written
	case op.StorageError:
		return kerr.KafkaStorageError
	case op.BadRequest:
		return kerr.MessageTooLarge
	case op.Mismatch, op.SessionExpired: // these and StaleSequence come from the check of op.Batch
		return kerr.OutOfOrderSequenceNumber
	case op.StaleSequence:
		return kerr.InvalidProducerEpoch
	}
	return fmt.Errorf("unexpected reply %s", code)
}

// refuse returns a Kafka error with a more specific description.
func refuse(code *kerr.Error, format string, args ...any) error {
	e := *code
	e.Description = fmt.Sprintf(format, args...)
	return &e
}

func codeOf(err error) int16 {
	if err == nil {
		return 0
	}
	if e, ok := errors.AsType[*kerr.Error](err); ok {
		return e.Code
	}
	return kerr.UnknownServerError.Code
}

// messageOf returns the text of an error, short enough for any response.
func messageOf(err error) *string {
	if err == nil {
		return nil
	}
	text := err.Error()
	if e, ok := errors.AsType[*kerr.Error](err); ok {
		text = e.Description
	}
	return new(strings.ToValidUTF8(text[:min(len(text), 256)], ""))
}
