package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

const (
	// transactionTimeout outlasts any script, and is below Kafka's default limit of 15 minutes.
	transactionTimeout = 10 * time.Minute
	// transactionalBatch is a bit of a batch's attributes.
	transactionalBatch = 0x10
	// ofTransaction is the type of a transactional ID in FindCoordinator.
	ofTransaction = 1
)

var errUnsure = errors.New("the outcome of an earlier request of this producer is unknown")

// firstProtocol holds the highest versions of the requests before KIP-890. Later ones add a partition implicitly, and
// give each transaction a new epoch. Like the stock client, the adapter uses them only if the cluster has enabled them.
var firstProtocol = map[kmsg.Key]int16{kmsg.Produce: 11, kmsg.AddPartitionsToTxn: 3, kmsg.EndTxn: 4}

func hasSecondProtocol(apis *kmsg.ApiVersionsResponse) bool {
	return slices.ContainsFunc(apis.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == "transaction.version" && f.MaxVersionLevel >= 2
	})
}

// capped is a request with a lower highest version.
type capped struct {
	kmsg.Request
	version int16
}

func (c capped) MaxVersion() int16 { return c.version }

// transactor is the producer with one transactional ID. Its lock is held during each of its requests.
type transactor struct {
	sync.Mutex
	name        string
	initialized bool
	id          int64
	epoch       int16
	sequence    int32
	// open is set once the partition has joined the current transaction. unsure is set once the broker's state of
	// the producer is unknown, after which it sends nothing.
	open, unsure bool
}

// transactor returns the locked producer that a history names.
func (b *broker) transactor(name string) *transactor {
	stored, _ := b.transactors.LoadOrStore(name, &transactor{name: b.Topic + "-" + name})
	t := stored.(*transactor)
	t.Lock()
	return t
}

func (b *broker) hasTransactors() bool {
	for range b.transactors.Range {
		return true
	}
	return false
}

// produceInTransaction sends a batch, and begins a transaction unless one is open. The batch has a sequence number,
// so it can be sent again.
func (c *client) produceInTransaction(ctx context.Context, name string, batch kmsg.RecordBatch, records []kmsg.Record) (resp *kmsg.ProduceResponse, err error) {
	t := c.broker.transactor(name)
	defer t.Unlock()
	if err := c.beginTransaction(ctx, t); err != nil {
		return nil, adapter.NoEffect(err)
	}
	batch.Attributes |= transactionalBatch
	batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence = t.id, t.epoch, t.sequence
	err = c.persist(ctx, func() (int16, error) {
		req := c.produceRequest(ctx, batch, records)
		req.TransactionID = &t.name
		answer, err := c.leader.Request(ctx, c.inProtocol(req))
		if err != nil {
			return 0, err
		}
		resp = answer.(*kmsg.ProduceResponse)
		if !hasOnePartition(resp) {
			return 0, errMalformed
		}
		return resp.Topics[0].Partitions[0].ErrorCode, nil
	})
	t.sequence += int32(len(records))
	t.unsure = err != nil
	return resp, err
}

func (c *client) beginTransaction(ctx context.Context, t *transactor) (err error) {
	if t.unsure {
		return errUnsure
	}
	if !t.initialized {
		err = c.initTransactor(ctx, t)
	}
	if err == nil && !t.open && !c.broker.secondProtocol {
		err = c.addPartition(ctx, t)
	}
	t.open = err == nil
	return err
}

func (c *client) initTransactor(ctx context.Context, t *transactor) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &t.name, int32(transactionTimeout.Milliseconds())
	return c.askCoordinator(ctx, t, req, func(answer kmsg.Response) int16 {
		resp := answer.(*kmsg.InitProducerIDResponse)
		t.id, t.epoch, t.initialized = resp.ProducerID, resp.ProducerEpoch, resp.ErrorCode == 0
		return resp.ErrorCode
	})
}

func (c *client) addPartition(ctx context.Context, t *transactor) error {
	req := &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: t.name, ProducerID: t.id, ProducerEpoch: t.epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: c.topic, Partitions: []int32{c.partition}}},
	}
	return c.askCoordinator(ctx, t, req, func(answer kmsg.Response) (code int16) {
		for _, topic := range answer.(*kmsg.AddPartitionsToTxnResponse).Topics {
			for _, p := range topic.Partitions {
				code = p.ErrorCode
			}
		}
		return code
	})
}

// endTransaction commits or aborts. The coordinator recognizes a repeated request, and writes the marker after its reply.
func (c *client) endTransaction(ctx context.Context, ask *operation.Ask) error {
	t := c.broker.transactor(ask.Transaction)
	defer t.Unlock()
	if !t.open {
		return adapter.NoEffect(errors.New("no transaction is open"))
	}
	if t.unsure && *ask.Committed {
		return adapter.NoEffect(errUnsure)
	}
	req := &kmsg.EndTxnRequest{TransactionalID: t.name, ProducerID: t.id, ProducerEpoch: t.epoch, Commit: *ask.Committed}
	err := c.askCoordinator(ctx, t, req, func(answer kmsg.Response) int16 {
		resp := answer.(*kmsg.EndTxnResponse)
		if resp.ErrorCode == 0 && resp.Version > firstProtocol[kmsg.EndTxn] {
			t.id, t.epoch, t.sequence = resp.ProducerID, resp.ProducerEpoch, 0
		}
		return resp.ErrorCode
	})
	t.open, t.unsure = false, t.unsure || err != nil
	return err
}

// askCoordinator sends a request to the producer's coordinator, wherever that is by now. read returns the error code of a response.
func (c *client) askCoordinator(ctx context.Context, t *transactor, req kmsg.Request, read func(kmsg.Response) int16) error {
	err := c.persist(ctx, func() (int16, error) {
		coordinator, err := c.findCoordinator(ctx, ofTransaction, t.name)
		if err != nil {
			return 0, err
		}
		resp, err := coordinator.Request(ctx, c.inProtocol(req))
		if err != nil {
			return 0, err
		}
		return read(resp), nil
	})
	if err != nil {
		return fmt.Errorf("%s: %w", kmsg.NameForKey(req.Key()), err)
	}
	return nil
}

// persist repeats an idempotent request, as the stock client does, while its errors may pass and ctx lasts.
func (c *client) persist(ctx context.Context, send func() (code int16, _ error)) error {
	for pause := retryPause; ; pause = min(2*pause, 16*retryPause) {
		code, err := send()
		if err == nil && code != kerr.ConcurrentTransactions.Code {
			err = errorOf(code)
		} else if err == nil {
			err = kerr.ConcurrentTransactions // the markers of the previous transaction are still being written
		}
		if err == nil || errors.Is(err, adapter.ErrReply) || errors.Is(err, adapter.ErrLimit) || unparsable(err) != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(pause):
		}
		if err != kerr.ConcurrentTransactions {
			_, _ = c.findLeader(ctx) // the next attempt meets any lasting error
		}
	}
}

// inProtocol limits a request of a transaction to the versions that the cluster has enabled.
func (c *client) inProtocol(req kmsg.Request) kmsg.Request {
	if version, differs := firstProtocol[kmsg.Key(req.Key())]; differs && !c.broker.secondProtocol {
		return capped{req, version}
	}
	return req
}
