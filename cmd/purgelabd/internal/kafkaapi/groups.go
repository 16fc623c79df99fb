package kafkaapi

import (
	"errors"
	"net"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/group"
)

// findCoordinator handles FindCoordinator. The leader of the offsets topic coordinates every group.
func (r *request) findCoordinator(req *kmsg.FindCoordinatorRequest, resp *kmsg.FindCoordinatorResponse) {
	var node kmsg.MetadataResponseBroker
	var err error
	if req.CoordinatorType != 0 {
		err = errNoTransactions
	} else if _, ok := r.broker.Topic(OffsetsTopic); !ok {
		err = r.createOffsetsTopic(r.ctx)
	}
	if err == nil {
		node, err = r.coordinatorNode()
	}
	if err != nil {
		node.NodeID, node.Port = -1, -1
	}
	resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err)
	resp.NodeID, resp.Host, resp.Port = node.NodeID, node.Host, node.Port
}

func (s *Server) coordinatorNode() (kmsg.MetadataResponseBroker, error) {
	if t, ok := s.broker.Topic(OffsetsTopic); ok {
		for _, node := range reachable(s.broker.Status()) {
			if int(node.NodeID) == t.Partitions[0].Leader {
				return node, nil
			}
		}
	}
	return kmsg.MetadataResponseBroker{}, kerr.CoordinatorNotAvailable
}

// groupRequest passes a consumer group request to the group coordinator, and returns the response.
func (r *request) groupRequest(req kmsg.Request) kmsg.Response {
	resp, err := r.askCoordinator(req)
	if err == nil && r.lease.Grow(group.Size(resp)) != nil {
		err = kerr.CoordinatorLoadInProgress
	}
	if err != nil {
		resp = group.Refuse(req, err)
	}
	resp.SetVersion(r.version)
	return resp
}

func (r *request) askCoordinator(req kmsg.Request) (kmsg.Response, *kerr.Error) {
	// Commits and assignments are tied to topic IDs, so the node must first catch up with all topic
	// deletions and creations.
	switch r.key {
	case kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.OffsetDelete, kmsg.SyncGroup:
		if r.sync() != nil {
			return nil, kerr.CoordinatorNotAvailable
		}
	}
	if r.lease.Grow(group.Size(req)) != nil {
		return nil, kerr.CoordinatorLoadInProgress
	}
	host, _, _ := net.SplitHostPort(r.socket.RemoteAddr().String())
	done := make(chan kmsg.Response, 2)
	select {
	case r.groupCalls <- groupCall{group.Request{ClientID: r.clientID, ClientHost: "/" + host, Connection: &r.membership, Body: req}, done}:
	case <-r.ctx.Done():
		return nil, kerr.CoordinatorNotAvailable
	}
	// The lease covers the request until its round ends, even if the client disconnects.
	if resp := <-done; resp != nil {
		return resp, nil
	}
	// The wait for other members can take minutes, so release the memory lease. The coordinator has
	// trimmed the request, and counts the remainder against its own limits.
	r.clientID = ""
	r.lease.Release()
	select {
	case resp := <-done:
		return resp, nil
	case <-r.reading.Done():
		return nil, kerr.CoordinatorNotAvailable
	}
}

// listGroups handles ListGroups, which a client sends to every node. A node returns an empty list
// only if another node coordinates the groups, or if no group exists.
func (r *request) listGroups(req *kmsg.ListGroupsRequest, resp *kmsg.ListGroupsResponse) {
	if _, err := r.topic(OffsetsTopic); errors.Is(err, kerr.UnknownTopicOrPartition) {
		return
	}
	if node, err := r.coordinatorNode(); err == nil && int(node.NodeID) != r.broker.Status().ID {
		return
	}
	if *resp = *r.groupRequest(req).(*kmsg.ListGroupsResponse); resp.ErrorCode == kerr.NotCoordinator.Code {
		resp.ErrorCode = kerr.CoordinatorNotAvailable.Code
	}
}
