package kafkarecord

import (
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// realKafka gets the replies of a script from Apache Kafka. Many share one broker, so each translates the script's topic,
// group and producer into its own. A scriptedKafka follows along, and says which effects to wait for. The test fails
// if the two disagree on whether a write succeeds, or on the end of the log.
type realKafka struct {
	socket
	shadow scriptedKafka
	// name stands for t, g and x, and producer for scriptedProducer.
	name     string
	producer int64
	timeout  time.Duration
	// turns holds a value for each trial that is working.
	turns chan struct{}
	// sent holds the batch that the script has sent for each offset.
	sent                    map[int64]kmsg.RecordBatch
	showsOpen, showsAborted bool
}

// realTimeout is that of a transaction whose fate is to time out. The trial must reach that point sooner.
const realTimeout = 10 * time.Second

var realTrials atomic.Int64

func newRealKafka(t *testing.T, address string, timesOut bool, turns chan struct{}) *realKafka {
	k := &realKafka{
		socket: dial(t, address), shadow: newScriptedKafka(), name: fmt.Sprint("trial", realTrials.Add(1)),
		timeout: either(timesOut, scriptedTimeout, realTimeout), turns: turns, sent: map[int64]kmsg.RecordBatch{},
	}
	for kind := range int8(2) { // this creates the topics of the coordinators
		k.await("a coordinator", func() bool {
			return errorIn(k.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g", CoordinatorType: kind})) == 0
		})
	}
	// The script's first InitProducerId must get the epoch 1, and its other producer has an ID below scriptedProducer.
	k.await("a producer", func() bool {
		return k.ask(&kmsg.InitProducerIDRequest{ProducerID: none, ProducerEpoch: none}).(*kmsg.InitProducerIDResponse).ProducerID > scriptedProducer
	})
	k.producer = k.ask(k.complete(initRequest())).(*kmsg.InitProducerIDResponse).ProducerID
	return k
}

func (k *realKafka) await(what string, holds func() bool) {
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(10 * time.Millisecond) {
		require.True(k.T, time.Now().Before(deadline), "%s has waited too long for %s", k.name, what)
	}
}

// visit calls f for each field of a message that is a string or a number.
func visit(name string, v reflect.Value, f func(name string, v reflect.Value)) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			visit(name, v.Elem(), f)
		}
	case reflect.Slice:
		for i := range v.Len() {
			visit(name, v.Index(i), f)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				visit(field.Name, value, f)
			}
		}
	default:
		f(name, v)
	}
}

// errorIn returns an error code of a reply, or 0.
func errorIn(resp kmsg.Response) (code int16) {
	visit("", reflect.ValueOf(resp), func(name string, v reflect.Value) {
		if name == "ErrorCode" && v.Int() != 0 {
			code = int16(v.Int())
		}
	})
	return code
}

// duplicate returns a deep copy of a request, with a version in which it names its topics and joins its transaction itself.
func duplicate(req kmsg.Request) kmsg.Request {
	version, out := req.GetVersion(), kmsg.RequestForKey(req.Key())
	if last, known := kversion.V2_8_0().LookupMaxKeyVersion(req.Key()); version == 0 && known {
		version = last
	}
	shallow := reflect.New(reflect.TypeOf(req).Elem())
	shallow.Elem().Set(reflect.ValueOf(req).Elem())
	versioned := shallow.Interface().(kmsg.Request)
	versioned.SetVersion(version)
	out.SetVersion(version)
	_ = out.ReadFrom(versioned.AppendTo(nil)) // the test has built it
	return out
}

// ask translates a request and its reply. It repeats the request while a coordinator is busy.
func (k *realKafka) ask(req kmsg.Request) (resp kmsg.Response) {
	req = duplicate(req)
	visit("", reflect.ValueOf(req), func(name string, v reflect.Value) {
		if v.Kind() == reflect.String && slices.Contains([]string{"t", "g", "x"}, v.String()) {
			v.SetString(k.name)
		} else if name == "ProducerID" && v.Int() == scriptedProducer {
			v.SetInt(k.producer)
		}
	})
	busy := []int16{kerr.ConcurrentTransactions.Code, kerr.CoordinatorLoadInProgress.Code, kerr.CoordinatorNotAvailable.Code, kerr.NotCoordinator.Code}
	k.await(kmsg.NameForKey(req.Key()), func() bool {
		require.NoError(k.T, k.SetDeadline(time.Now().Add(time.Minute)))
		resp = k.request(req)
		return !slices.Contains(busy, errorIn(resp))
	})
	visit("", reflect.ValueOf(resp), func(name string, v reflect.Value) {
		if v.Kind() == reflect.String && v.String() == k.name {
			v.SetString(either(name == "Group", "t", "g"))
		} else if name == "ProducerID" && k.producer != 0 && v.Int() == k.producer {
			v.SetInt(scriptedProducer)
		}
	})
	return resp
}

// complete returns a request with the fields that Kafka needs and a script leaves out.
func (k *realKafka) complete(req kmsg.Request) kmsg.Request {
	req = duplicate(req)
	switch req := req.(type) {
	case *kmsg.InitProducerIDRequest:
		req.ProducerID, req.ProducerEpoch, req.TransactionTimeoutMillis = none, none, int32(k.timeout.Milliseconds())
	case *kmsg.TxnOffsetCommitRequest:
		req.Generation = none
	}
	return req
}

// produce dates a batch now, so that it can expire. Unless it is checked, Kafka gets it without a producer.
func (k *realKafka) produce(raw []byte, checked bool) *kmsg.ProduceResponse {
	var sent kmsg.RecordBatch
	require.NoError(k.T, sent.ReadFrom(raw))
	b, now := sent, time.Now().UnixMilli()
	b.FirstOffset, b.FirstTimestamp, b.MaxTimestamp = 0, now, now+int64(b.LastOffsetDelta)
	if !checked {
		b.ProducerID, b.ProducerEpoch, b.FirstSequence, b.Attributes = none, none, none, 0
	} else if b.ProducerID == scriptedProducer {
		b.ProducerID = k.producer
	}
	req := produceRequest("t", 0, -1, encodeBatch(&b))
	req.TransactionID = either(b.Attributes&transactionalBit != 0, nil, new("x"))
	resp := k.ask(req).(*kmsg.ProduceResponse)
	if errorIn(resp) == 0 {
		k.sent[resp.Topics[0].Partitions[0].BaseOffset] = sent
	}
	return resp
}

// restore undoes in the reply to a Fetch what produce has changed.
func (k *realKafka) restore(raw []byte) (restored []byte) {
	for len(raw) > 0 {
		var b kmsg.RecordBatch
		require.NoError(k.T, b.ReadFrom(raw))
		raw = raw[afterLength+b.Length:]
		if sent, found := k.sent[b.FirstOffset]; found {
			b.FirstTimestamp, b.MaxTimestamp, b.Attributes = sent.FirstTimestamp, sent.MaxTimestamp, sent.Attributes
			b.ProducerID, b.ProducerEpoch, b.FirstSequence = sent.ProducerID, sent.ProducerEpoch, sent.FirstSequence
		} else if b.ProducerID == k.producer {
			b.ProducerID = scriptedProducer
		}
		restored = append(restored, encodeBatch(&b)...)
	}
	return restored
}

func (k *realKafka) respond(req kmsg.Request) (resp kmsg.Response) {
	switch req := req.(type) {
	case *kmsg.ProduceRequest:
		resp = k.produce(req.Topics[0].Partitions[0].Records, true)
		if errorIn(resp) == kerr.OutOfOrderSequenceNumber.Code { // the trial has withheld or forced the write before it
			resp = k.produce(req.Topics[0].Partitions[0].Records, false)
		}
	case *kmsg.TxnOffsetCommitRequest:
		k.ask(&kmsg.AddOffsetsToTxnRequest{TransactionalID: "x", Group: "g", ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch})
		resp = k.ask(k.complete(req))
	default:
		resp = k.ask(k.complete(req))
	}
	_, code := k.shadow.apply(req)
	require.Equal(k.T, code == 0, errorIn(resp) == 0, "%T: the script has the error %d, and Kafka %d", req, code, errorIn(resp))
	k.awaitEffects(kmsg.Key(req.Key()))
	return resp
}

// awaitEffects waits for those that may follow the reply to a write.
func (k *realKafka) awaitEffects(key kmsg.Key) {
	switch key {
	case kmsg.EndTxn, kmsg.InitProducerID:
		k.await("the markers", func() bool { return k.shadow.isOpen || !k.hasTransaction() })
	case kmsg.DeleteTopics:
		clear(k.sent)
		k.await("the removal of the commit", func() bool { return k.commit(false).Topics[0].Partitions[0].Offset == none })
	case kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs:
		k.await("the retention", func() bool { return k.expires() == k.shadow.expires })
		time.Sleep(time.Second) // the log gets its settings after DescribeConfigs does
	}
	k.await("the end of the log", func() bool {
		bound := k.bound(latest).Topics[0].Partitions[0]
		if !k.shadow.exists {
			return bound.ErrorCode == kerr.UnknownTopicOrPartition.Code
		}
		return bound.ErrorCode == 0 && bound.Offset == k.shadow.end
	})
}

// hasTransaction reports whether the producer has one whose markers are not all written.
func (k *realKafka) hasTransaction() bool {
	resp := k.ask(&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"x"}}).(*kmsg.DescribeTransactionsResponse)
	return !slices.Contains([]string{"Empty", "CompleteCommit", "CompleteAbort"}, resp.TransactionStates[0].State)
}

func (k *realKafka) expires() bool {
	resp := k.ask(&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", ConfigNames: []string{"retention.ms"}},
	}}).(*kmsg.DescribeConfigsResponse)
	return *resp.Resources[0].Configs[0].Value == "1"
}

func (k *realKafka) bound(which int64) *kmsg.ListOffsetsResponse {
	return k.ask(listOffsetsRequest("t", 0, which)).(*kmsg.ListOffsetsResponse)
}

func (k *realKafka) commit(stable bool) *kmsg.OffsetFetchResponse {
	return k.ask(offsetFetchRequest(stable)).(*kmsg.OffsetFetchResponse)
}

func (k *realKafka) store(batch []byte) int64 {
	require.Zero(k.T, errorIn(k.produce(batch, false)))
	return k.shadow.store(batch)
}

func (k *realKafka) model() *scriptedKafka { return k.shadow.clone() }

func (k *realKafka) timeOut() {
	require.True(k.T, k.hasTransaction(), "the machine is too slow: the transaction has timed out early")
	<-k.turns
	time.Sleep(realTimeout)
	k.turns <- struct{}{}
	k.shadow.timeOut()
	k.awaitEffects(kmsg.EndTxn)
}

func (k *realKafka) expire() {
	k.shadow.expire()
	k.await("the expiry", func() bool { return k.bound(earliest).Topics[0].Partitions[0].Offset == k.shadow.start })
}

func (k *realKafka) revealOpen() { k.showsOpen = true }

func (k *realKafka) revealAborted() { k.showsAborted = true }

func (k *realKafka) show(b scriptedBroker) {
	for range either(k.shadow.exists, repeatedFailures, 1) {
		k.read(b, listOffsetsRequest("t", 0, latest))
	}
	if k.shadow.exists {
		start := k.read(b, listOffsetsRequest("t", 0, earliest)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
		k.showLog(b, start, readUncommitted)
		k.showLog(b, start, readCommitted)
	}
	k.read(b, offsetFetchRequest(k.shadow.exists && !k.shadow.isOpen))
}

func (k *realKafka) read(b scriptedBroker, req kmsg.Request) kmsg.Response {
	complete := b.send(req)
	resp := k.ask(req)
	complete(resp)
	return resp
}

// showLog continues where a reply ends, until it gets nothing.
func (k *realKafka) showLog(b scriptedBroker, start int64, level int8) {
	for offset, next := int64(none), start; offset < next; {
		offset = next
		req := fetchRequest("t", offset)
		req.IsolationLevel = level
		complete := b.send(req)
		asked := *req
		asked.IsolationLevel = either(k.showsOpen && k.shadow.isOpen, level, readUncommitted)
		resp := k.ask(&asked).(*kmsg.FetchResponse)
		reply := &resp.Topics[0].Partitions[0]
		reply.RecordBatches = k.restore(reply.RecordBatches)
		if k.showsAborted {
			reply.AbortedTransactions = nil
		}
		complete(resp)
		next = offsetAfter(reply.RecordBatches)
	}
}
