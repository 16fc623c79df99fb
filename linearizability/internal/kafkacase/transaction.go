package kafkacase

import (
	"cmp"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// deadlockTimeouts is the multiple of Server.Timeout after which two concurrent requests count as deadlocked.
const deadlockTimeouts = 4

// producer is the identity of a session's batches.
type producer struct {
	id    int64
	epoch int16
	// transaction is nil unless the producer is transactional. partitions are those of its latest transaction.
	transaction *string
	coordinator int32
	partitions  []partition
}

// initProducer gives the session a producer ID, and with the argument "transactional" a transactional ID.
func (c *command) initProducer() {
	by, req := producer{coordinator: anyNode}, kmsg.NewPtrInitProducerIDRequest()
	if c.has("transactional") {
		by.transaction = new(c.Prefix + "producer")
	}
	req.TransactionalID, req.TransactionTimeoutMillis = by.transaction, 10*timeoutMillis
	must(kmsg.InitProducerID, c.retry(func() int16 {
		if by.transaction != nil {
			by.coordinator = c.coordinator(ofTransaction, *by.transaction)
		}
		resp := send[*kmsg.InitProducerIDResponse](c, by.coordinator, req)
		by.id, by.epoch = resp.ProducerID, resp.ProducerEpoch
		return resp.ErrorCode
	}))
	c.producer = by
	c.printf(success)
}

// beginTxn begins a transaction on the partitions of a topic that the input lists.
func (c *command) beginTxn() {
	by, topic := &c.producer, kmsg.AddPartitionsToTxnRequestTopic{Topic: c.partition().topic}
	by.partitions = nil
	for word := range strings.FieldsSeq(c.input) {
		index := int32(parse(word))
		topic.Partitions, by.partitions = append(topic.Partitions, index), append(by.partitions, partition{topic.Topic, index})
		c.offsetsOf(partition{topic.Topic, index}).gaps = true
	}
	req := &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: *by.transaction, ProducerID: by.id, ProducerEpoch: by.epoch, Topics: []kmsg.AddPartitionsToTxnRequestTopic{topic},
	}
	must(kmsg.AddPartitionsToTxn, c.retry(func() (code int16) {
		for _, t := range send[*kmsg.AddPartitionsToTxnResponse](c, by.coordinator, req).Topics {
			for _, p := range t.Partitions {
				code = cmp.Or(code, p.ErrorCode)
			}
		}
		return code
	}))
	c.printf(success)
}

// endTxn commits the transaction, or with the argument "abort" aborts it.
func (c *command) endTxn() {
	c.sendEndTxn()
	c.awaitMarkers()
}

func (c *command) sendEndTxn() {
	by := &c.producer
	req := &kmsg.EndTxnRequest{TransactionalID: *by.transaction, ProducerID: by.id, ProducerEpoch: by.epoch, Commit: !c.has("abort")}
	must(kmsg.EndTxn, c.retry(func() int16 { return send[*kmsg.EndTxnResponse](c, by.coordinator, req).ErrorCode }))
	c.printf(success)
}

// awaitMarkers waits until each partition of the transaction is stable up to its end, because Kafka writes the
// markers after its response.
func (c *command) awaitMarkers() {
	for _, p := range c.producer.partitions {
		var stable int64
		complete := func() bool {
			stable = c.end(p, readCommitted)
			return stable >= c.end(p, readUncommitted)
		}
		if !c.eventually(complete) {
			c.stopAfterElection(p.topic) // a marker can stay unwritten if Kafka fences a starved node
			stop(lastAnswer("the last stable offset stays below the high watermark"))
		}
		c.offsetsOf(p).ended(stable)
	}
}

func (c *command) end(p partition, isolation int8) (offset int64) {
	must(kmsg.ListOffsets, c.retry(func() int16 {
		answer := c.listOffset(p, latest, isolation)
		offset = answer.Offset
		return answer.ErrorCode
	}))
	return offset
}

// endTxnBesideDeleteRecords runs both commands at the same time, on two connections.
func (c *command) endTxnBesideDeleteRecords() {
	deleting := c.onNewConnection()
	defer deleting.conn.Close()
	for _, p := range c.producer.partitions { // connecting would delay the deletion
		deleting.listOffset(p, latest, readUncommitted)
	}
	c.patience, deleting.patience = deadlockTimeouts*c.Timeout, deadlockTimeouts*c.Timeout
	deleted := make(chan error, 1)
	go func() { deleted <- deleting.run((*command).deleteRecords) }()
	endErr, deleteErr := c.run((*command).sendEndTxn), <-deleted
	if errors.Is(endErr, errNoResponse) && errors.Is(deleteErr, errNoResponse) {
		stop(lastAnswer(endErr.Error() + " to either request, while others are served"))
	}
	stop(cmp.Or(deleteErr, endErr))
	c.awaitMarkers()
	c.out = append(c.out, deleting.out...)
}
