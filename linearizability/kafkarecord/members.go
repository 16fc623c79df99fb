package kafkarecord

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A broker may keep refusing the commits of a member that was assigned a deleted topic, until it joins as a new one. A
// member may join on one connection and commit on another.

type member struct{ group, id string }

// joinGroup notes a new member. One that joins again under its ID may keep its positions, and so is not new.
func (c *connection) joinGroup(req *kmsg.JoinGroupRequest) (func(*kmsg.JoinGroupResponse) error, error) {
	if req.MemberID != "" {
		return nil, nil
	}
	return func(resp *kmsg.JoinGroupResponse) error {
		if resp != nil {
			c.join(member{req.Group, resp.MemberID})
		}
		return nil
	}, nil
}

// consumerGroupHeartbeat notes a new member of KIP-848. One that joins again at epoch 0 has given up its partitions.
func (c *connection) consumerGroupHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) (func(*kmsg.ConsumerGroupHeartbeatResponse) error, error) {
	if req.MemberEpoch != 0 {
		return nil, nil
	}
	return func(resp *kmsg.ConsumerGroupHeartbeatResponse) error {
		if resp != nil && resp.ErrorCode == 0 {
			c.join(member{req.Group, cmp.Or(orEmpty(resp.MemberID), req.MemberID)})
		}
		return nil
	}, nil
}

func (r *Recorder) join(m member) {
	now := r.lock()
	defer r.mu.Unlock()
	if r.deletedTopic && m.id != "" { // an earlier member is older than every deletion, like an unknown one
		r.joined[m] = now
	}
}
