package group

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Refuse returns the response that fails a whole request with err. The response's Kafka API version
// is not set.
func Refuse(req kmsg.Request, err *kerr.Error) kmsg.Response {
	switch req := req.(type) {
	case *kmsg.JoinGroupRequest:
		return joinRefusal(req.MemberID, err)
	case *kmsg.SyncGroupRequest:
		return syncRefusal(err)
	case *kmsg.HeartbeatRequest:
		return &kmsg.HeartbeatResponse{ErrorCode: err.Code}
	case *kmsg.LeaveGroupRequest:
		return &kmsg.LeaveGroupResponse{ErrorCode: err.Code}
	case *kmsg.OffsetCommitRequest:
		return commitResponse(req, func(string, kmsg.OffsetCommitRequestTopicPartition) *kerr.Error { return err })
	case *kmsg.OffsetFetchRequest:
		return fetchResponse(req.Topics, err, func(string, int32) (commit, bool) { return commit{}, false })
	case *kmsg.OffsetDeleteRequest:
		return &kmsg.OffsetDeleteResponse{ErrorCode: err.Code}
	case *kmsg.ListGroupsRequest:
		return &kmsg.ListGroupsResponse{ErrorCode: err.Code}
	case *kmsg.DescribeGroupsRequest:
		resp := &kmsg.DescribeGroupsResponse{}
		for _, name := range distinct(req.Groups) {
			resp.Groups = append(resp.Groups, kmsg.DescribeGroupsResponseGroup{Group: name, ErrorCode: err.Code})
		}
		return resp
	case *kmsg.DeleteGroupsRequest:
		resp := &kmsg.DeleteGroupsResponse{}
		for _, name := range distinct(req.Groups) {
			resp.Groups = append(resp.Groups, kmsg.DeleteGroupsResponseGroup{Group: name, ErrorCode: err.Code})
		}
		return resp
	}
	panic(fmt.Sprintf("group: unexpected request %T", req))
}

// Trim shrinks a JoinGroup or SyncGroup request whose response is delayed until a rebalance
// proceeds. Call it once the coordinator has processed the request, and so has copied the data that
// it needs. Trim clears every field that an error response does not need, because the coordinator's
// memory limits count only its own copies.
func Trim(req kmsg.Request) {
	switch req := req.(type) {
	case *kmsg.JoinGroupRequest:
		*req = kmsg.JoinGroupRequest{MemberID: req.MemberID}
	case *kmsg.SyncGroupRequest:
		*req = kmsg.SyncGroupRequest{}
	}
}

// Size estimates the extra memory, in bytes, that serving a Kafka group request takes; the encoded
// request itself is not counted. For an OffsetCommit request, that is the log records it produces.
// For a response, it is the group data that the response carries.
func Size(message any) (n int) {
	switch m := message.(type) {
	case *kmsg.OffsetCommitRequest:
		for _, t := range m.Topics {
			n += len(t.Partitions) * min(len(m.Group), maxNameBytes)
		}
	case *kmsg.JoinGroupResponse:
		for _, member := range m.Members {
			n += entryBytes + len(member.ProtocolMetadata)
		}
	case *kmsg.SyncGroupResponse:
		n = len(m.MemberAssignment)
	case *kmsg.OffsetFetchResponse:
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				n += len(*p.Metadata)
			}
		}
	case *kmsg.ListGroupsResponse:
		for _, g := range m.Groups {
			n += entryBytes + len(g.Group) + len(g.ProtocolType)
		}
	case *kmsg.DescribeGroupsResponse:
		for _, g := range m.Groups {
			for _, member := range g.Members {
				n += entryBytes + len(member.ClientID) + len(member.ProtocolMetadata) + len(member.MemberAssignment)
			}
		}
	}
	return n
}

func joinRefusal(memberID string, err *kerr.Error) *kmsg.JoinGroupResponse {
	return &kmsg.JoinGroupResponse{ErrorCode: err.Code, Generation: -1, MemberID: memberID}
}

func syncRefusal(err *kerr.Error) *kmsg.SyncGroupResponse {
	return &kmsg.SyncGroupResponse{ErrorCode: err.Code}
}

func commitResponse(req *kmsg.OffsetCommitRequest, result func(string, kmsg.OffsetCommitRequestTopicPartition) *kerr.Error) *kmsg.OffsetCommitResponse {
	resp := &kmsg.OffsetCommitResponse{}
	for _, t := range req.Topics {
		answers := kmsg.OffsetCommitResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			answers.Partitions = append(answers.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: codeOf(result(t.Topic, p))})
		}
		resp.Topics = append(resp.Topics, answers)
	}
	return resp
}

// fetchResponse builds an OffsetFetch response. It repeats err in each partition, because version 1
// of the response has no top-level error code.
func fetchResponse(topics []kmsg.OffsetFetchRequestTopic, err *kerr.Error, find func(string, int32) (commit, bool)) *kmsg.OffsetFetchResponse {
	resp := &kmsg.OffsetFetchResponse{ErrorCode: codeOf(err)}
	for _, t := range topics {
		answers := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		for _, index := range t.Partitions {
			found, ok := find(t.Topic, index)
			if !ok {
				found = commit{offset: -1, leaderEpoch: -1}
			}
			answers.Partitions = append(answers.Partitions, kmsg.OffsetFetchResponseTopicPartition{
				Partition: index, Offset: found.offset, LeaderEpoch: found.leaderEpoch, Metadata: &found.metadata, ErrorCode: resp.ErrorCode,
			})
		}
		resp.Topics = append(resp.Topics, answers)
	}
	return resp
}
