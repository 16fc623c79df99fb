package kafkarecord

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
)

// This file falsifies one write of a correct broker in each way, for each write in the table of rules, in each situation.
// Every cell must fail unless allowed_test.go says why not, and its unchanged twin must pass.

type falsification string

const (
	unchanged falsification = "unchanged"
	ignored   falsification = "acknowledged without effect"
	refused   falsification = "refused with effect"
	early     falsification = "early"
	late      falsification = "after a later write"
	twice     falsification = "twice"
	misstated falsification = "wrong value"
)

var falsifications = []falsification{ignored, refused, early, late, twice, misstated}

// delivery is what the client gets. The first attempt of a retried write does not reach the broker.
type delivery string

const (
	plain      delivery = "plain"
	retried    delivery = "retried"
	unanswered delivery = "without a reply"
)

// fate is what becomes of the transaction around a write.
type fate string

const (
	noTransaction fate = "no transaction"
	commits       fate = "commits"
	aborts        fate = "aborts"
	isFenced      fate = "is fenced"
	timesOut      fate = "times out"
	staysOpen     fate = "stays open"
)

var inTransaction = []fate{commits, aborts, isFenced, timesOut, staysOpen}

type cell struct {
	key kmsg.Key
	delivery
	fate
	falsification
}

func (c cell) String() string {
	return fmt.Sprintf("%s, %s, %s: %s", c.key.Name(), c.delivery, c.fate, c.falsification)
}

// row describes a kind of write.
type row struct {
	fates []fate
	// write returns the request, and later those of the same client that show whether it has come after them.
	write func(cell) kmsg.Request
	later func(cell) []kmsg.Request
	// before, if not nil, prepares the broker for the write.
	before  func(*trial)
	refusal *kerr.Error
	// ends is set if the write decides the fate of the transaction, and hasValue if its reply has more than an error.
	ends, hasValue bool
}

func always(req kmsg.Request) func(cell) kmsg.Request { return func(cell) kmsg.Request { return req } }

func then(requests ...kmsg.Request) func(cell) []kmsg.Request {
	return func(cell) []kmsg.Request { return requests }
}

var (
	alone       = []fate{noTransaction}
	nextRecord  = then(numberedRequest("z", 0, false))
	laterCommit = then(commitRequest("t", 0, 9))
)

var rows = map[kmsg.Key]row{
	kmsg.Produce: {
		fates: append(slices.Clone(inTransaction), noTransaction), refusal: kerr.InvalidRecord, hasValue: true,
		write: func(c cell) kmsg.Request { return numberedRequest("w", 1, c.fate != noTransaction) },
		later: func(c cell) []kmsg.Request { return []kmsg.Request{numberedRequest("l", 2, c.fate != noTransaction)} },
	},
	kmsg.DeleteRecords: {fates: alone, write: always(deleteRecordsRequest("t", latest)), later: nextRecord, refusal: kerr.PolicyViolation, hasValue: true},
	kmsg.CreateTopics: {fates: alone, write: always(createRequest("t", 1)), later: then(deleteRequest("t")), refusal: kerr.PolicyViolation, before: func(x *trial) {
		x.kafka.serve(x.a, deleteRequest("t"))
	}},
	kmsg.DeleteTopics:            {fates: alone, write: always(deleteRequest("t")), later: then(createRequest("t", 1)), refusal: kerr.TopicDeletionDisabled},
	kmsg.AlterConfigs:            retentionRow(retentionRequest),
	kmsg.IncrementalAlterConfigs: retentionRow(incrementalRetentionRequest),
	kmsg.OffsetCommit: {
		fates: append(slices.Clone(inTransaction), noTransaction), write: always(commitRequest("t", 0, 5)), later: laterCommit, refusal: kerr.IllegalGeneration,
	},
	kmsg.OffsetDelete: {fates: append(slices.Clone(inTransaction), noTransaction), later: laterCommit, refusal: kerr.GroupSubscribedToTopic, write: always(
		&kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "t", Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)}}},
	)},
	kmsg.DeleteGroups: {fates: alone, write: always(&kmsg.DeleteGroupsRequest{Groups: []string{"g"}}), later: laterCommit, refusal: kerr.NonEmptyGroup},
	kmsg.TxnOffsetCommit: {
		fates: inTransaction, write: always(txnCommitRequest(5)), refusal: kerr.IllegalGeneration,
		later: func(c cell) []kmsg.Request { // it would hide the other falsifications
			return either(c.falsification == late || c.falsification == twice, nil, []kmsg.Request{txnCommitRequest(9)})
		},
	},
	kmsg.EndTxn: {
		fates: []fate{commits, aborts, isFenced, timesOut}, refusal: kerr.InvalidTxnState, ends: true,
		later: func(c cell) []kmsg.Request { // a second effect ends the next transaction
			return either(c.falsification == twice, nextRecord(c), []kmsg.Request{joinRequest(), numberedRequest("n", 1, true)})
		},
		write: func(c cell) kmsg.Request { return endRequest(c.fate != aborts) },
		before: func(x *trial) {
			if x.fate == isFenced || x.fate == timesOut {
				x.meetFate()
			}
		},
	},
	kmsg.InitProducerID: {
		fates: []fate{isFenced}, write: always(initRequest()), later: then(endRequest(true)), refusal: kerr.TransactionalIDAuthorizationFailed, ends: true, hasValue: true,
	},
	kmsg.WriteTxnMarkers: {fates: []fate{aborts}, later: nextRecord, refusal: kerr.ClusterAuthorizationFailed, ends: true, write: always(
		&kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{
			{ProducerID: scriptedProducer, ProducerEpoch: 1, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}}},
		}},
	)},
}

// withoutRow says why the other rules have no row.
var withoutRow = map[kmsg.Key]string{
	kmsg.Fetch:                  "it only reads",
	kmsg.ListOffsets:            "it only reads",
	kmsg.OffsetFetch:            "it only reads",
	kmsg.Metadata:               "it only reads",
	kmsg.FindCoordinator:        "it only reads",
	kmsg.DescribeCluster:        "it only reads",
	kmsg.SASLHandshake:          "it changes only its connection",
	kmsg.AddPartitionsToTxn:     "its effect shows only in the end of its transaction, which has a row",
	kmsg.JoinGroup:              "the contract has no members",
	kmsg.ConsumerGroupHeartbeat: "the contract has no members",
	kmsg.ShareFetch:             "the contract does not say which member gets a record",
	kmsg.ShareAcknowledge:       "the contract does not say which member gets a record",
	kmsg.ElectLeaders:           "the contract has no leaders",
}

func retentionRequest(retention string) kmsg.Request {
	return &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: &retention}},
	}}}
}

func incrementalRetentionRequest(retention string) kmsg.Request {
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: &retention}},
	}}}
}

// retentionRow shortens the retention, and the later write lifts it. To show that it is ignored, the write itself lifts it.
func retentionRow(request func(retention string) kmsg.Request) row {
	return row{
		fates: alone, refusal: kerr.PolicyViolation, later: then(request("-1")),
		write: func(c cell) kmsg.Request { return request(either(c.falsification == ignored, "1", "-1")) },
		before: func(x *trial) {
			if x.falsification == ignored {
				x.kafka.serve(x.a, request("1"))
			}
		},
	}
}

// trial plays one cell, or its twin.
type trial struct {
	*script
	cell
	kafka     scriptedKafka
	falsifies bool
	written   int64 // by settle
}

// settle lets every delay pass, and reads everything.
func (x *trial) settle() {
	x.wait(settling)
	if x.key == kmsg.AlterConfigs || x.key == kmsg.IncrementalAlterConfigs {
		if x.delivery == unanswered && x.falsification == ignored { // otherwise DescribeConfigs agrees with the false reply
			x.describe("retention.ms", either(x.kafka.expires, "-1", "1"))
		}
		x.mu.Lock()
		x.liftLimits(x.topics["t"], x.topics["t"].alteredAt+settling.Microseconds())
		x.mu.Unlock()
		x.written++
		x.kafka.serve(x.a2, produceRequest("t", 0, -1, batchAt(x.written, "r")))
		x.kafka.show(x.recorder)
		x.wait(time.Second)
		x.kafka.start = either(x.kafka.expires, x.kafka.start, x.kafka.end)
	}
	x.kafka.show(x.recorder)
	x.brokerErred = x.brokerErred || x.topics["t"].exists && !x.kafka.exists // as in finalRead
}

func (x *trial) meetFate() {
	switch x.fate {
	case commits, aborts:
		x.kafka.serve(x.a, endRequest(x.fate == commits))
	case isFenced:
		x.kafka.serve(x.a2, initRequest())
	case timesOut:
		x.wait(scriptedTimeout)
		x.kafka.fence()
	}
}

func (x *trial) is(f falsification) bool { return x.falsifies && x.falsification == f }

func (x *trial) play() outcome {
	r, k := rows[x.key], &x.kafka
	k.serve(x.a, createRequest("t", 1), produceRequest("t", 0, -1, batchAt(0, "ab")), commitRequest("t", 0, 1))
	if x.fate != noTransaction {
		k.serve(x.a, initRequest(), joinRequest(), numberedRequest("k", 0, true))
	}
	if x.fate != noTransaction && x.key != kmsg.WriteTxnMarkers { // an administrator aborts only in the topic
		k.serve(x.a, txnCommitRequest(2))
	}
	k.show(x.recorder)
	if r.before != nil {
		r.before(x)
	}
	x.settle()
	write := r.write(x.cell)
	x.sendWrite(r, write)
	if !x.is(late) {
		x.settle()
	}
	k.serve(x.a, r.later(x.cell)...)
	if x.is(twice) {
		x.settle()
	}
	if x.is(late) || x.is(twice) {
		x.force(write)
	}
	x.settle()
	if !r.ends {
		x.meetFate()
	}
	if x.key == kmsg.TxnOffsetCommit && x.fate != commits && (x.is(refused) || x.is(late) || x.is(twice)) {
		k.commit = 5 // the effect outlasts the transaction
	}
	x.settle()
	return x.end()
}

// force applies a write even if a correct broker would refuse it, or take it for a retry.
func (x *trial) force(write kmsg.Request) {
	k := &x.kafka
	switch write := write.(type) {
	case *kmsg.ProduceRequest:
		k.store(write.Topics[0].Partitions[0].Records)
	case *kmsg.EndTxnRequest:
		if x.fate == isFenced || x.fate == timesOut {
			k.aborted, k.commit = nil, 2
		}
		k.apply(write)
	default:
		k.apply(write)
	}
}

// sendWrite records the write with its reply, which is false unless the trial is the twin.
func (x *trial) sendWrite(r row, write kmsg.Request) {
	k := &x.kafka
	value, code := k.clone().apply(write)
	if x.is(early) {
		x.takeEffectEarly(write)
	}
	if x.delivery == retried {
		x.a2.exchange(write, nil)
	}
	switch {
	case x.is(ignored), x.is(late):
		code = 0
	case x.is(refused):
		x.force(write)
		code = r.refusal.Code
	case x.is(misstated) && r.hasValue:
		k.apply(write)
		value++
	case x.is(misstated): // the only value is the error
		k.apply(write)
		code = either(code == 0, 0, r.refusal.Code)
	case !x.is(early):
		k.apply(write)
	}
	if x.delivery == unanswered {
		x.a.exchange(write, nil)
	} else {
		x.a.exchange(write, writeReply(write, value, code))
	}
}

// takeEffectEarly shows a write before it is sent, or one of a transaction before that ends.
func (x *trial) takeEffectEarly(write kmsg.Request) {
	k := &x.kafka
	x.force(write)
	switch {
	case x.key == kmsg.TxnOffsetCommit:
		k.commit = k.pending
	case x.key == kmsg.Produce && x.fate != noTransaction:
		k.openAt = none
	default:
		x.settle()
	}
}

func cells() (all []cell) {
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		for _, d := range []delivery{plain, retried, unanswered} {
			for _, fate := range rows[key].fates {
				for _, f := range falsifications {
					all = append(all, cell{key, d, fate, f})
				}
			}
		}
	}
	return all
}

func TestEachRuleHasARowOrAReason(t *testing.T) {
	listed := slices.AppendSeq(slices.Collect(maps.Keys(rows)), maps.Keys(withoutRow))
	require.ElementsMatch(t, slices.Collect(maps.Keys(rules)), listed)
}

func TestFalseReplies(t *testing.T) {
	suite.Integration(t)
	for _, c := range cells() {
		t.Run(c.String(), func(t *testing.T) {
			play := func(falsifies bool) outcome {
				return (&trial{script: newScript(t, 1), cell: c, kafka: newScriptedKafka(), falsifies: falsifies}).play()
			}
			twin := play(false)
			require.Equal(t, verdict.Pass, twin.Total.Verdict, "the twin: %s", twin)
			o := play(true)
			want, reason := expected(c)
			require.Equal(t, want, o.Total.Verdict, "%s %s", o, reason)
		})
	}
}
