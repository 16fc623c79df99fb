package kafkaapi

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/broker"
	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/impl/replica"
)

// metadata never creates a topic. It reports no leader epochs, which serve to detect
// truncation: a consumer only ever sees committed records.
func (r *request) metadata(req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) {
	status := r.broker.Status()
	resp.Brokers = reachable(status)
	resp.ControllerID = int32(status.ID) // every node can create and delete topics
	if status.Cluster != 0 {
		resp.ClusterID = new(fmt.Sprintf("%016x", status.Cluster))
	}
	if req.Topics == nil || req.Version == 0 && len(req.Topics) == 0 {
		for _, t := range status.Topics {
			if t.Design == replica.Advance {
				resp.Topics = append(resp.Topics, describeTopic(t, resp.Brokers))
			}
		}
	}
	seen := map[string]bool{}
	for _, asked := range req.Topics {
		if asked.Topic == nil || seen[*asked.Topic] {
			continue
		}
		seen[*asked.Topic] = true
		t, err := r.topic(*asked.Topic)
		if err != nil {
			t = broker.Topic{Name: *asked.Topic}
		}
		topic := describeTopic(t, resp.Brokers)
		topic.ErrorCode = codeOf(err)
		resp.Topics = append(resp.Topics, topic)
	}
}

// reachable lists this node and the nodes connected to it.
func reachable(status broker.Status) (brokers []kmsg.MetadataResponseBroker) {
	for _, n := range status.Nodes {
		if host, port, err := listen.Split(n.KafkaAddr); err == nil && (n.Connected || n.ID == status.ID) {
			brokers = append(brokers, kmsg.MetadataResponseBroker{NodeID: int32(n.ID), Host: host, Port: int32(port)})
		}
	}
	return brokers
}

func describeTopic(t broker.Topic, brokers []kmsg.MetadataResponseBroker) kmsg.MetadataResponseTopic {
	topic := kmsg.NewMetadataResponseTopic()
	topic.Topic, topic.IsInternal = &t.Name, t.Name == OffsetsTopic
	for _, p := range t.Partitions {
		d := kmsg.MetadataResponseTopicPartition{Partition: int32(p.Index), Leader: int32(p.Leader), LeaderEpoch: -1}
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
			// No other node can lead. Its answers name the cause, such as a storage failure.
			d.Leader = d.ISR[0]
		default:
			d.Leader, d.ErrorCode = -1, kerr.LeaderNotAvailable.Code
		}
		topic.Partitions = append(topic.Partitions, d)
	}
	return topic
}
