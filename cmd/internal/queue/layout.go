package queue

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// The work queue of a distributed sweep is a JetStream stream. These metadata keys, on the stream
// and its consumers, record the queue's format version and the sweep that it belongs to.
const (
	versionKey = "purgelab.version"
	sweepKey   = "purgelab.sweep"
)

// maxIdleJobs limits the JetStream pull requests that can wait on the work queue at once, across all
// workers. An idle worker sends such a request to get its next task.
const maxIdleJobs = 100_000

// layout holds the JetStream resources that a coordinator has created on the NATS server.
type layout struct {
	tasks, results jetstream.Consumer
	store          jetstream.ObjectStore
}

// create replaces the queue on the server by an empty one for the given sweep.
func (q *Queue) create(ctx context.Context, sweep string, job []byte) (*layout, error) {
	owner, err := q.owner(ctx)
	if err != nil {
		return nil, err
	}
	if owner != "" && owner != sweep && q.coordinated(ctx) {
		return nil, refusal("another sweep is using queue %q; wait for it, or choose another name as in nats://HOST/NAME", q.name)
	}
	if owner != "" {
		if err := q.js.DeleteStream(ctx, q.stream()); err != nil {
			return nil, err
		}
	}
	// If two coordinators race here, only one can create the stream.
	metadata := map[string]string{versionKey: strconv.Itoa(version), sweepKey: sweep}
	stream, err := q.js.CreateStream(ctx, jetstream.StreamConfig{
		Name: q.stream(), Subjects: []string{q.subject("tasks"), q.subject("results")}, Retention: jetstream.WorkQueuePolicy, Metadata: metadata,
	})
	if err != nil {
		return nil, err
	}
	if err := q.deleteStore(ctx); err != nil {
		return nil, err
	}
	l := &layout{}
	if l.store, err = q.js.CreateObjectStore(ctx, jetstream.ObjectStoreConfig{Bucket: q.stream()}); err != nil {
		return nil, err
	}
	if err := q.put(ctx, l.store, sweep, bytes.NewReader(job)); err != nil {
		return nil, fmt.Errorf("store the job: %w", err)
	}
	consumer := func(name, kind string) (jetstream.Consumer, error) {
		return stream.CreateConsumer(ctx, jetstream.ConsumerConfig{
			Durable: name, FilterSubject: q.subject(kind), AckWait: ackWait, MaxAckPending: -1, MaxWaiting: maxIdleJobs, Metadata: metadata,
			MaxDeliver: maxDeliveries,
		})
	}
	if l.results, err = consumer(coordinatorConsumer, "results"); err != nil {
		return nil, err
	}
	l.tasks, err = consumer(workersConsumer, "tasks")
	return l, err
}

// owner returns the ID of the sweep for which the queue's JetStream stream was created, or "" if
// there is no stream.
func (q *Queue) owner(ctx context.Context) (string, error) {
	stream, err := q.js.Stream(ctx, q.stream())
	switch {
	case errors.Is(err, jetstream.ErrStreamNotFound):
		return "", nil
	case errors.Is(err, nats.ErrNoResponders):
		return "", fmt.Errorf("JetStream does not answer (nats-server needs -js): %w", err)
	case err != nil:
		return "", err
	}
	metadata := stream.CachedInfo().Config.Metadata
	switch v := metadata[versionKey]; {
	case v != "" && v != strconv.Itoa(version):
		return "", refusal("stream %s has the unsupported version %.20q; this program supports version %d", q.stream(), v, version)
	case v == "" || metadata[sweepKey] == "":
		return "", refusal("stream %s exists and is not a purgelab queue", q.stream())
	}
	return metadata[sweepKey], nil
}

// announce starts answering pings on a NATS subject. A process that is about to coordinate another
// sweep can then see that this work queue is already in use. Any other message on that subject is a
// worker's error, which announce passes to failed.
func (q *Queue) announce(failed func(data []byte)) (*nats.Subscription, error) {
	return q.conn.Subscribe(q.subject("coordinator"), func(m *nats.Msg) {
		if len(m.Data) > 0 {
			failed(m.Data)
		} else {
			_ = m.Respond(nil)
		}
	})
}

// coordinated reports whether another coordinator of the queue is alive.
func (q *Queue) coordinated(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, ackWait)
	defer cancel()
	_, err := q.conn.RequestWithContext(ctx, q.subject("coordinator"), nil)
	return err == nil
}

// remove deletes the queue from the server if it belongs to the given sweep.
func (q *Queue) remove(ctx context.Context, sweep string) error {
	if owner, err := q.owner(ctx); owner != sweep {
		return err
	}
	if err := q.deleteStore(ctx); err != nil {
		return err
	}
	return q.js.DeleteStream(ctx, q.stream())
}

func (q *Queue) deleteStore(ctx context.Context) error {
	if err := q.js.DeleteObjectStore(ctx, q.stream()); !errors.Is(err, jetstream.ErrStreamNotFound) {
		return err
	}
	return nil
}
