package kafkaapi_test

import (
	"bytes"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/kafkaapi"
	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// A deposed group coordinator's writes have no effect. Two servers on one node play the
// coordinator and its successor.
func TestDeposedCoordinatorIsFenced(t *testing.T) {
	addr, node := serve(t, kafkaapi.Config{Budget: listen.NewBudget(64 << 20)})
	deposed, successor := dial(t, addr), dial(t, node.Kafka)
	deposed.awaitCoordinator()
	member := deposed.joinAlone("g", "t")
	commit := commitRequest("g", "t", 0, 5, "")
	commit.MemberID, commit.Generation = member, 1
	require.Equal(t, "ok", errorName(successor.commit(commit)), "the successor knows the member")
	require.Equal(t, kerr.NotCoordinator.Code, deposed.describeGroup("g").ErrorCode, "a read is confirmed too")
	require.Equal(t, "Stable", deposed.describeGroup("g").State)

	successor.do(&kmsg.LeaveGroupRequest{Group: "g", Members: []kmsg.LeaveGroupRequestMember{{MemberID: member}}})
	commit.Topics[0].Partitions[0].Offset = 99
	require.Equal(t, "NOT_COORDINATOR", errorName(deposed.commit(commit)))
	require.Equal(t, "UNKNOWN_MEMBER_ID", errorName(deposed.commit(commit)))
	require.EqualValues(t, 5, deposed.committed("g", "t"))
}

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// A JoinGroup or SyncGroup that waits has no lease, so the server must not keep the parts of it
// that the limits on members do not count.
func TestWaitingRequestsAreTrimmed(t *testing.T) {
	const followers, padding = 40, 250_000
	budget := listen.NewBudget(1 << 31)
	addr, _ := serve(t, kafkaapi.Config{Budget: budget})
	leader := dial(t, addr)
	leader.awaitCoordinator()
	join := &kmsg.JoinGroupRequest{
		Group: "g", SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 600_000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
	}
	join.MemberID = leader.joinAlone("g", "t")
	var wires []*wire
	for range followers {
		wires = append(wires, dial(t, addr))
	}
	checkTrimmed := func(state string, request func(follower int) kmsg.Request) {
		before := liveHeap()
		for i, w := range wires {
			w.send(request(i))
			require.Zero(t, leader.describeGroup("g").ErrorCode)
		}
		eventually(t, "the requests to wait", func() bool {
			g := leader.describeGroup("g")
			return g.State == state && len(g.Members) == 1+followers && budget.Used() == 0
		})
		assert.Less(t, liveHeap()-before, followers*padding/2, state)
	}

	checkTrimmed("PreparingRebalance", func(i int) kmsg.Request {
		req := *join
		req.MemberID, req.InstanceID = "", new(strconv.Itoa(i))
		req.UnknownTags.Set(0, make([]byte, padding))
		return &req
	})
	leader.do(join)
	var ids []string
	for _, w := range wires {
		ids = append(ids, w.receive(join).(*kmsg.JoinGroupResponse).MemberID)
	}
	checkTrimmed("CompletingRebalance", func(i int) kmsg.Request {
		ignored := []kmsg.SyncGroupRequestGroupAssignment{{MemberAssignment: make([]byte, padding)}}
		return &kmsg.SyncGroupRequest{Group: "g", MemberID: ids[i], Generation: 2, GroupAssignment: ignored}
	})
	sync := &kmsg.SyncGroupRequest{Group: "g", MemberID: join.MemberID, Generation: 2}
	leader.do(sync)
	for _, w := range wires {
		require.Equal(t, "ok", errorName(w.receive(sync).(*kmsg.SyncGroupResponse).ErrorCode))
	}
}

// watchedDisk passes each write to a new journal file to a function.
type watchedDisk struct {
	vfs.FS
	onWrite func([]byte)
}

type watchedFile struct {
	vfs.File
	onWrite func([]byte)
}

func (d watchedDisk) Create(label vfs.Label, path string) (vfs.File, error) {
	f, err := d.FS.Create(label, path)
	if err == nil && strings.Contains(path, "journal/") {
		f = watchedFile{f, d.onWrite}
	}
	return f, err
}

func (f watchedFile) WriteAt(label vfs.Label, p []byte, at int64) (int, error) {
	f.onWrite(p)
	return f.File.WriteAt(label, p, at)
}

// A stalled append does not expire the members whose heartbeats wait behind it. A series of
// ordinary appends still expires a silent member.
func TestStalledAppendSparesSessions(t *testing.T) {
	const session, ordinary = 6 * time.Second, 400 * time.Millisecond
	var elapsed, delay atomic.Int64 // time passes only in the append of a commit to the group "slow"
	node := servertest.Start(t, servertest.Options{Configure: func(c *server.Config) {
		c.WrapDisk = func(fs vfs.FS) vfs.FS {
			return watchedDisk{fs, func(p []byte) {
				if bytes.Contains(p, []byte("slow")) {
					elapsed.Add(delay.Swap(0))
				}
			}}
		}
	}}).Nodes[0]
	addr, _ := serveOn(t, node, kafkaapi.Config{Budget: listen.NewBudget(64 << 20)}, func(s *kafkaapi.Server) {
		s.SetClock(func() time.Time { return time.Unix(0, elapsed.Load()) })
	})
	w := dial(t, addr)
	w.create("t", 1)
	w.awaitCoordinator()
	commitSlowly := func(d time.Duration) {
		delay.Store(int64(d))
		require.Zero(t, w.commit(commitRequest("slow", "t", 0, elapsed.Load(), "")))
		require.Zero(t, delay.Load(), "the append was not delayed")
	}
	joined := w.do(&kmsg.JoinGroupRequest{
		Group: "g", InstanceID: new("i"), SessionTimeoutMillis: int32(session.Milliseconds()), RebalanceTimeoutMillis: 600_000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
	}).(*kmsg.JoinGroupResponse)
	heartbeat := &kmsg.HeartbeatRequest{Group: "g", MemberID: joined.MemberID, Generation: joined.Generation}

	commitSlowly(2 * session)
	time.Sleep(2 * kafkaapi.GroupTick)
	require.Equal(t, "ok", errorName(w.do(heartbeat).(*kmsg.HeartbeatResponse).ErrorCode))

	for range session/ordinary + 1 {
		commitSlowly(ordinary)
	}
	eventually(t, "the member to expire", func() bool { return w.describeGroup("g").State == "Empty" })
}

func TestCommitsOfVersion1AreRead(t *testing.T) {
	n := servertest.Start(t, servertest.Options{}).Nodes[0]
	w := dial(t, n.Kafka)
	w.create("t", 1)
	topic, _ := n.Broker.Topic("t")
	_, err := n.Broker.CreateTopic(t.Context(), server.TopicConfig{Name: kafkaapi.OffsetsTopic, Design: new(replica.Advance)})
	require.NoError(t, err)
	w.awaitTopic(kafkaapi.OffsetsTopic, 1)
	record := kbin.AppendUint32(kbin.AppendString(kbin.AppendInt64([]byte{1}, -1), "g"), topic.ID)
	record = kbin.AppendString(kbin.AppendInt32(kbin.AppendInt64(kbin.AppendInt32(record, 0), 42), -1), "")
	_, err = n.Broker.Do(t.Context(), kafkaapi.OffsetsTopic, 0, &op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(record)}})
	require.NoError(t, err)
	require.EqualValues(t, 42, w.committed("g", "t"))
}

func TestCommitsSurviveCompactionAndFailover(t *testing.T) {
	const partitions, commits = 5, 60
	c := servertest.Start(t, servertest.Options{Nodes: 3})
	ctx, client := newClient(t, c.KafkaAddrs())
	admin := kadm.NewClient(client)
	_, err := admin.CreateTopics(ctx, partitions, 3, nil, "t")
	require.NoError(t, err)
	metadata := strings.Repeat("m", 4000)
	commit := func(group string, at int64) {
		var offsets kadm.Offsets
		for p := range int32(partitions) {
			offsets.Add(kadm.Offset{Topic: "t", Partition: p, At: at, LeaderEpoch: -1, Metadata: metadata + strconv.Itoa(int(p))})
		}
		eventually(t, "a commit", func() bool { return admin.CommitAllOffsets(ctx, group, offsets) == nil })
	}
	commit("idle", 7)
	for i := range int64(commits) {
		commit("busy", i)
	}

	coordinator := leaderOf(t, c, kafkaapi.OffsetsTopic)
	log, _ := coordinator.Broker.Topic(kafkaapi.OffsetsTopic)
	require.Less(t, int(log.Partitions[0].End-log.Partitions[0].Start), 100, "%d commits were appended", partitions*commits)
	follower := dial(t, c.Nodes[coordinator.ID%3].Kafka)
	require.Error(t, kerr.ErrorForCode(follower.do(&kmsg.OffsetFetchRequest{Group: "busy"}).(*kmsg.OffsetFetchResponse).ErrorCode))

	coordinator.Stop()
	for group, want := range map[string]int64{"idle": 7, "busy": commits - 1} {
		var offsets kadm.OffsetResponses
		eventually(t, "a coordinator", func() bool {
			// For this request, franz-go keeps a coordinator that it cannot reach.
			_, client := newClient(t, []string{follower.RemoteAddr().String()})
			defer client.Close()
			offsets, err = kadm.NewClient(client).FetchOffsets(ctx, group)
			return err == nil
		})
		require.Len(t, offsets["t"], partitions)
		for p, got := range offsets["t"] {
			require.Equal(t, want, got.At, group)
			require.Equal(t, metadata+strconv.Itoa(int(p)), got.Metadata)
		}
	}
}
