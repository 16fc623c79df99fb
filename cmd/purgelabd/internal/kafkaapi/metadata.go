package kafkaapi

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/impl/replica"
)

// metadata handles a Metadata request.
func (r *request) metadata(req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) {
	all := req.Topics == nil || req.Version == 0 && len(req.Topics) == 0
	if all && !r.broker.Status().CaughtUp && r.sync() != nil {
		// The response has no field for this error, and a partial list would imply that the other
		// topics do not exist.
		r.unanswerable = errors.New("cannot list the topics before this node has reached a majority")
		return
	}
	status := r.broker.Status()
	resp.Brokers, resp.ClusterID = reachable(status), clusterID(status)
	resp.ControllerID = int32(status.ID) // every node can create and delete topics
	for _, t := range status.Topics {
		if all && t.Design == replica.Advance {
			resp.Topics = append(resp.Topics, describeTopic(t, resp.Brokers))
		}
	}
	ctx, cancel := context.WithTimeout(r.ctx, readTimeout)
	defer cancel()
	seen := map[string]bool{}
	for _, asked := range req.Topics {
		if asked.Topic == nil || seen[*asked.Topic] {
			continue
		}
		seen[*asked.Topic] = true
		t, err := r.topic(*asked.Topic)
		if err == kerr.UnknownTopicOrPartition && r.autoCreate && (req.AllowAutoTopicCreation || req.Version < 4) {
			t, err = r.createOnFirstUse(ctx, *asked.Topic)
		}
		if err == errUndecided {
			err = kerr.LeaderNotAvailable
		}
		if err != nil {
			t = server.Topic{Name: *asked.Topic}
		}
		topic := describeTopic(t, resp.Brokers)
		topic.ErrorCode = codeOf(err)
		resp.Topics = append(resp.Topics, topic)
	}
}

// createOnFirstUse auto-creates a topic, with one partition, when a Metadata request names one that
// does not exist.
func (r *request) createOnFirstUse(ctx context.Context, name string) (server.Topic, error) {
	config := server.TopicConfig{Name: name, Design: new(replica.Advance)}
	if err := config.Validate(); err != nil {
		return server.Topic{}, topicError(err)
	}
	if name == OffsetsTopic {
		return server.Topic{}, kerr.UnknownTopicOrPartition
	}
	if r.broker.Room() == 0 { // clients ask again and again, and each attempt would be journaled
		r.log.Warn("cannot create a topic on first use", "topic", name, "error", errPartitionLimit)
		return server.Topic{}, kerr.UnknownTopicOrPartition
	}
	if _, err := r.broker.CreateTopic(ctx, config); err != nil && !errors.Is(err, server.ErrTopicExists) {
		return server.Topic{}, errUndecided
	}
	r.awaitLeaders(ctx, name)
	return r.topic(name)
}

// describeCluster handles DescribeCluster. It lists only brokers, because this server has no separate
// controller nodes.
func (r *request) describeCluster(req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	const brokerEndpoints = 1
	status := r.broker.Status()
	var err error
	switch id := clusterID(status); {
	case req.Version >= 1 && req.EndpointType != brokerEndpoints:
		err = refuse(kerr.MismatchedEndpointType, "this is the endpoint of a broker")
	case id == nil:
		err = refuse(kerr.RequestTimedOut, "the cluster has not formed yet")
	default:
		resp.ClusterID, resp.ControllerID = *id, int32(status.ID)
		for _, b := range reachable(status) {
			resp.Brokers = append(resp.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: b.NodeID, Host: b.Host, Port: b.Port})
		}
	}
	resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err)
}

func clusterID(status server.Status) *string {
	if status.Cluster == 0 {
		return nil
	}
	return new(fmt.Sprintf("%016x", status.Cluster))
}

// reachable lists this node and the nodes connected to it.
func reachable(status server.Status) (brokers []kmsg.MetadataResponseBroker) {
	for _, n := range status.Nodes {
		if host, port, err := listen.Split(n.KafkaAddr); err == nil && (n.Connected || n.ID == status.ID) {
			brokers = append(brokers, kmsg.MetadataResponseBroker{NodeID: int32(n.ID), Host: host, Port: int32(port)})
		}
	}
	return brokers
}

func describeTopic(t server.Topic, brokers []kmsg.MetadataResponseBroker) kmsg.MetadataResponseTopic {
	topic := kmsg.NewMetadataResponseTopic()
	topic.Topic, topic.IsInternal = &t.Name, t.Name == OffsetsTopic
	for _, p := range t.Partitions {
		d := kmsg.MetadataResponseTopicPartition{Partition: int32(p.Index), Leader: int32(p.Leader), LeaderEpoch: epochOf(p.Incarnation)}
		for _, id := range p.Replicas {
			d.Replicas = append(d.Replicas, int32(id))
			if slices.ContainsFunc(brokers, func(b kmsg.MetadataResponseBroker) bool { return int(b.NodeID) == id }) {
				d.ISR = append(d.ISR, int32(id))
			} else {
				d.OfflineReplicas = append(d.OfflineReplicas, int32(id))
			}
		}
		switch {
		case slices.Contains(d.ISR, d.Leader):
		case len(d.Replicas) == 1 && len(d.ISR) == 1:
			// No other node can lead. Report this one as the leader, so that clients get its
			// specific error, such as a storage failure.
			d.Leader = d.ISR[0]
		default:
			d.Leader, d.ErrorCode = -1, kerr.LeaderNotAvailable.Code
		}
		topic.Partitions = append(topic.Partitions, d)
	}
	return topic
}
