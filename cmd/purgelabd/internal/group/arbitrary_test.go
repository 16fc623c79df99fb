package group

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// arbitraryRequest returns a random consumer group request that ignores the protocol's order, but
// often names a member and a group generation that exist.
func arbitraryRequest(r *rand.Rand, c *Coordinator) kmsg.Request {
	name, ids, generation := pick(r, "g", "g", "g", "h", ""), []string{"", "", "stranger"}, int32(-1)
	if g := c.groups[name]; g != nil {
		generation = pick(r, g.generation, g.generation, g.generation, -1, 0)
		for _, m := range g.members {
			ids = append(ids, m.id, m.id)
		}
		for _, p := range g.pending {
			ids = append(ids, p.id)
		}
	}
	id, instance := pick(r, ids...), pick(r, nil, nil, nil, new(""), new("one"), new("two"))
	bytes := func() []byte {
		return pick(r, nil, []byte{0, 0, 0xff}, assignment("t", 1), assignment("t", 1)[:12], assignment("u", 0))
	}
	switch r.IntN(12) {
	case 0, 1, 2, 3, 4:
		req := joinRequest(id)
		req.Group, req.InstanceID, req.Version, req.Protocols = name, instance, int16(r.IntN(10)), nil
		req.ProtocolType, req.RebalanceTimeoutMillis = pick(r, consumerProtocol, consumerProtocol, "other", ""), pick[int32](r, -1, 0, 5000)
		for range r.IntN(4) {
			req.Protocols = append(req.Protocols, kmsg.JoinGroupRequestProtocol{Name: pick(r, "a", "a", "b", ""), Metadata: bytes()})
		}
		return req
	case 5, 6, 7:
		return &kmsg.SyncGroupRequest{Group: name, MemberID: id, InstanceID: instance, Generation: generation,
			GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: pick(r, ids...), MemberAssignment: bytes()}}}
	case 8:
		return &kmsg.LeaveGroupRequest{Version: int16(r.IntN(6)), Group: name, MemberID: id,
			Members: []kmsg.LeaveGroupRequestMember{{MemberID: id, InstanceID: instance}, {MemberID: pick(r, ids...)}}}
	case 9:
		return commitRequest(name, id, generation, int32(r.IntN(6)-1), r.Int64(), "")
	}
	return pick[kmsg.Request](r,
		&kmsg.HeartbeatRequest{Group: name, MemberID: id, InstanceID: instance, Generation: generation},
		&kmsg.OffsetDeleteRequest{Group: name, Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "t", Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 2)}}},
		&kmsg.OffsetFetchRequest{Group: name}, &kmsg.ListGroupsRequest{},
		&kmsg.DescribeGroupsRequest{Groups: []string{name, name}}, &kmsg.DeleteGroupsRequest{Groups: []string{name, name}},
	)
}

// Whatever clients send, the coordinator's log can be replayed, every request is answered once, and
// all memory is released in the end.
func TestArbitraryRequests(t *testing.T) {
	for seed := range uint64(100) {
		d, r := newDriver(t), rand.New(rand.NewPCG(seed, 0))
		for range 300 {
			if req := arbitraryRequest(r, d.Coordinator); r.IntN(10) > 0 {
				require.Equal(t, req.Key(), Refuse(req, kerr.NotCoordinator).Key())
				d.step(req)
			} else {
				d.wait(Millis(r.IntN(session)))
			}
		}
		d.flush()
		require.Equal(t, d.commitBytes, d.load().commitBytes, "seed %d", seed)
		d.SetTopics(map[string]Topic{})
		for range 5 {
			d.wait(emptyRetention)
		}
		require.Len(t, d.answers, int(d.ticket), "seed %d", seed)
		require.Equal(t, []int{0, 0, 0, 0}, []int{len(d.groups), len(d.timed), d.memberBytes, d.commitBytes}, "seed %d", seed)
	}
}
