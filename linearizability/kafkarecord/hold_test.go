package kafkarecord

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/internal/suite"
	"purgelab/linearizability/foreign/contract"
)

// In these tests, a request that bypasses the recorder stands for a fault of the broker.

func alterRequest(topic, name, value string) *kmsg.IncrementalAlterConfigsRequest {
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}
}

// denialRequest forbids everyone to read a topic.
func denialRequest(topic string) kmsg.Request {
	return &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:*", Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeDeny,
	}}}
}

// removalOfEvidence is a request that would hide the loss of the records of a topic, or of the commit of its group.
type removalOfEvidence struct {
	name string
	// request is nil for another commit.
	request  func(topic string) kmsg.Request
	ofCommit bool
	// onlyKafka is set if the mock lacks the request.
	onlyKafka bool
}

var removalsOfEvidence = []removalOfEvidence{
	{name: "topic", request: func(topic string) kmsg.Request { return deleteRequest(topic) }},
	{name: "records", request: func(topic string) kmsg.Request { return deleteRecordsRequest(topic, -1) }},
	{name: "some-records", request: func(topic string) kmsg.Request { return deleteRecordsRequest(topic, 2) }},
	{name: "limit", request: func(topic string) kmsg.Request { return alterRequest(topic, "retention.bytes", "0") }},
	{name: "permission", request: denialRequest, onlyKafka: true},
	{name: "topic-of-commit", request: func(topic string) kmsg.Request { return deleteRequest(topic) }, ofCommit: true},
	{name: "next-commit", ofCommit: true},
	{name: "group", request: func(topic string) kmsg.Request { return &kmsg.DeleteGroupsRequest{Groups: []string{topic}} }, ofCommit: true, onlyKafka: true},
	{name: "commit", ofCommit: true, onlyKafka: true, request: func(topic string) kmsg.Request {
		return &kmsg.OffsetDeleteRequest{Group: topic, Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: topic, Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)}}}
	}},
}

// record writes three records and a commit, lets the broker lose one kind, and sends the removal.
func (c removalOfEvidence) record(t *testing.T, broker string, loses bool) outcome {
	topic, r := c.name+either(loses, "-kept", "-lost"), start(t, realPatience, broker)
	recorded := newClient(t, r.Address(), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	behind := newClient(t, broker)
	send := func(client *kgo.Client, req kmsg.Request) {
		_, err := client.Request(t.Context(), req)
		require.NoError(t, err)
	}
	commit := func(client *kgo.Client, offset int64) {
		req := commitRequest(topic, 0, offset)
		req.Group, req.Topics[0].TopicID = topic, must(kadm.NewClient(client).ListTopics(t.Context(), topic))[topic].ID
		send(client, req)
	}
	send(recorded, createRequest(topic, 1))
	require.NoError(t, recorded.ProduceSync(t.Context(), kgo.StringRecord("a"), kgo.StringRecord("b"), kgo.StringRecord("c")).FirstErr())
	commit(recorded, 2)
	if loses && c.ofCommit {
		commit(behind, 1)
	} else if loses {
		send(behind, deleteRecordsRequest(topic, 1))
	}
	if c.request == nil {
		commit(recorded, 3)
	} else {
		send(recorded, c.request(topic))
	}
	recorded.Close()
	return finish(t, r)
}

func recordRemovalsOfEvidence(t *testing.T, broker func(*testing.T) string, isKafka bool) {
	for _, c := range removalsOfEvidence {
		if c.onlyKafka && !isKafka {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			c.record(t, broker(t), true).requireFail(t, either(c.ofCommit, "lost append", "bookmark rewound"))
			o := c.record(t, broker(t), false)
			o.requirePass(t)
			commits := either(c.request == nil, 1, 2)
			require.Equal(t, contract.Tally{Acknowledged: 3, ReadBack: 3}, o.Account.Records)
			require.Equal(t, contract.Tally{Acknowledged: commits, ReadBack: commits}, o.Account.Commits)
		})
	}
}

func TestRemovalHidesNoLoss(t *testing.T) {
	suite.Integration(t)
	recordRemovalsOfEvidence(t, func(t *testing.T) string { return startMock(t, "correct").address }, false)
}

func TestChangeOfAccessWaitsOnlyForUnreadWrites(t *testing.T) {
	suite.Integration(t)
	for key, waits := range map[kmsg.Key]bool{
		kmsg.CreateACLs: true, kmsg.DeleteACLs: true, kmsg.AlterUserSCRAMCredentials: true, kmsg.ExpireDelegationToken: true,
		kmsg.AlterClientQuotas: true, kmsg.UnregisterBroker: true, kmsg.ControlledShutdown: true, kmsg.StopReplica: true,
		kmsg.ElectLeaders: true, kmsg.AlterPartitionAssignments: true, kmsg.AlterReplicaLogDirs: true,
		kmsg.DescribeACLs: false, kmsg.DescribeLogDirs: false,
	} {
		t.Run(key.Name(), func(t *testing.T) {
			r := start(t, realPatience, startMock(t, "correct").address)
			c := newRawClient(t, r)
			c.send(createRequest("t", 1), produceRequest("t", 0, -1, batchAt(0, "ab")), commitRequest("t", 0, 1))
			admin := &connection{Recorder: r}
			require.Equal(t, waits, admin.hold(t.Context(), key, key.Request()) != 0)
			require.Zero(t, admin.hold(t.Context(), key, key.Request()))

			o := stop(t, r) // without a final read
			if waits {
				o.requirePass(t)
			} else {
				o.requireUndecided(t, "records: 2 acknowledged, 0 read back")
			}
		})
	}
}

func TestUnreadWritesPreventAPass(t *testing.T) {
	for name, remove := range map[string]func(scriptedBroker){
		"topic":   scriptedBroker.delete,
		"records": func(b scriptedBroker) { b.exchange(deleteRecordsRequest("t", -1), cutTo(2)) },
	} {
		for _, overlapsHold := range []bool{false, true} {
			s := newScript(t, 1)
			s.a.write(-1, 0, "a")
			s.a.read(0, holding(1, batchAt(0, "a")))
			before := s.now
			s.a2.write(-1, 1, "b")
			s.a.held = either(overlapsHold, s.now+1, before)
			s.wait(time.Millisecond)
			remove(s.a)
			if o := s.end(); overlapsHold {
				o.requirePass(t)
				require.Equal(t, contract.Tally{Acknowledged: 2, ReadBack: 1, Removed: 1}, o.Account.Records, name)
			} else {
				o.requireUndecided(t, "records: 2 acknowledged, 1 read back, 0 removed")
			}
		}
	}
	s := newScript(t, 1)
	s.a.commit(1)
	s.a.readCommit(false, 1)
	s.a.commit(2)
	s.end().requireUndecided(t, "commits: 2 acknowledged, 1 read back, 0 removed")
	s = newScript(t, 1)
	s.a.read(0, holding(0))
	s.end().requireUndecided(t, "no record and no commit")
}

// The broker acknowledges deletions and creations of the topic without passing them on.
func TestDeletionWithoutEffectFails(t *testing.T) {
	suite.Integration(t)
	for _, recreates := range []bool{false, true} {
		mock := startMock(t, "correct")
		_, err := newClient(t, mock.address).Request(t.Context(), createRequest("t", 1))
		require.NoError(t, err)
		r := startWith(t, Options{Bootstrap: []string{mock.address}, Patience: mockPatience, MaxDeletionDelay: 700 * time.Millisecond})
		client := newClient(t, r.Address())
		rawClient{t, client.SeedBrokers()[0]}.send(produceRequest("t", 0, -1, batchAt(0, "ab")), fetchRequest("t", 0))
		client.Close()
		controller := scriptedBroker{t, &connection{Recorder: r, lanes: map[*partition][]lane{}}}
		controller.delete()
		if recreates {
			controller.create()
		}
		finish(t, r).requireFail(t, "")
	}
}
