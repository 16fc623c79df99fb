package kafkarecord

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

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
		x.serve(x.a, deleteRequest("t"))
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
				x.serve(x.a, request("1"))
			}
		},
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

// requireVerdicts plays a cell and its twin, each on a new subject.
func (c cell) requireVerdicts(t *testing.T, newSubject func() subject) {
	play := func(falsifies bool) outcome {
		return (&trial{kafka: newSubject(), script: newScript(t, 1), cell: c, falsifies: falsifies}).play()
	}
	twin := play(false)
	require.Equal(t, verdict.Pass, twin.Total.Verdict, "the twin: %s", twin)
	o := play(true)
	want, reason := expected(c)
	require.Equal(t, want, o.Total.Verdict, "%s %s", o, reason)
}

func TestFalseReplies(t *testing.T) {
	suite.Integration(t)
	for _, c := range cells() {
		t.Run(c.String(), func(t *testing.T) {
			c.requireVerdicts(t, func() subject { return new(newScriptedKafka()) })
		})
	}
}

func TestFalseRepliesOfKafka(t *testing.T) {
	suite.E2E(t, "kafka-clients")
	suite.Nightly(t)
	address := startKafka(t, 1)[0].address
	// Many cells wait for a timeout at once, but only a few may work, so that no timeout comes early.
	turns := make(chan struct{}, 4)
	var running sync.WaitGroup
	for _, c := range cells() {
		turns <- struct{}{}
		running.Go(func() {
			defer func() { <-turns }()
			t.Run(c.String(), func(t *testing.T) {
				c.requireVerdicts(t, func() subject { return newRealKafka(t, address, c.fate == timesOut, turns) })
			})
		})
	}
	running.Wait()
}
