package kafkaapi

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/impl/replica"
)

var (
	errInternalTopic  = refuse(kerr.InvalidTopicException, "the topic %s is internal", OffsetsTopic)
	errRepeatedName   = refuse(kerr.InvalidRequest, "the request names the topic twice")
	errPartitionLimit = refuse(kerr.InvalidPartitions, "the cluster would have more than %d partitions", server.MaxPartitions)
)

func (r *request) createTopics(req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse) {
	ctx, cancel := withTimeout(r.ctx, req.TimeoutMillis)
	defer cancel()
	nodes := len(r.broker.Nodes())
	var created []string
	validated := 0 // partitions that the earlier topics of the request would take
	for t, repeated := range firstOfEach(req.Topics, func(t kmsg.CreateTopicsRequestTopic) string { return t.Topic }) {
		config, err := topicConfig(t, nodes)
		switch {
		case repeated:
			err = errRepeatedName
		case err != nil:
		case req.ValidateOnly:
			if err = r.validateTopic(t.Topic, validated+config.Partitions); err == nil {
				validated += config.Partitions
			}
		default:
			if _, err = r.broker.CreateTopic(ctx, config); err == nil {
				created = append(created, t.Topic)
			}
		}
		answer := kmsg.NewCreateTopicsResponseTopic()
		if answer.Topic = t.Topic; err == nil {
			answer.NumPartitions, answer.ReplicationFactor = int32(config.Partitions), int16(nodes)
			for _, s := range topicSettings(config.CompactOnly, nodes) {
				answer.Configs = append(answer.Configs, kmsg.CreateTopicsResponseTopicConfig{Name: s.name, Value: &s.value, ReadOnly: true, Source: int8(s.source)})
			}
		}
		err = topicError(err)
		answer.ErrorCode, answer.ErrorMessage = codeOf(err), messageOf(err)
		resp.Topics = append(resp.Topics, answer)
	}
	r.awaitLeaders(ctx, created...)
}

// validateTopic returns the error that the metadata plane would give a new topic.
func (r *request) validateTopic(name string, partitions int) error {
	if err := r.sync(); err != nil {
		return err
	}
	if _, exists := r.broker.Topic(name); exists {
		return server.ErrTopicExists
	}
	if partitions > r.broker.Room() {
		return errPartitionLimit
	}
	return nil
}

// firstOfEach yields the first item of each name, and whether the name occurs again.
func firstOfEach[T any](items []T, name func(T) string) iter.Seq2[T, bool] {
	return func(yield func(T, bool) bool) {
		count := map[string]int{}
		for _, item := range items {
			count[name(item)]++
		}
		for _, item := range items {
			n := count[name(item)]
			delete(count, name(item))
			if n > 0 && !yield(item, n > 1) {
				return
			}
		}
	}
}

// awaitLeaders gives new partitions time to elect leaders. A client that finds none backs
// off for much longer than an election takes.
func (s *Server) awaitLeaders(ctx context.Context, topics ...string) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	for len(topics) > 0 && ctx.Err() == nil {
		t, _ := s.broker.Topic(topics[0])
		if slices.ContainsFunc(t.Partitions, func(p server.Partition) bool { return p.Leader == 0 || p.State != server.Serving }) {
			time.Sleep(5 * time.Millisecond)
		} else {
			topics = topics[1:]
		}
	}
}

// topicConfig converts one topic of a CreateTopics request to the broker's configuration. It refuses
// every setting that the server would not honour. It accepts a replication factor below the number
// of nodes, although every node will still hold every partition.
func topicConfig(t kmsg.CreateTopicsRequestTopic, nodes int) (server.TopicConfig, error) {
	c := server.TopicConfig{Name: t.Topic, Partitions: max(int(t.NumPartitions), 1), Design: new(replica.Advance)}
	switch {
	case t.Topic == OffsetsTopic:
		return c, errInternalTopic
	case len(t.ReplicaAssignment) > 0:
		return c, refuse(kerr.InvalidReplicaAssignment, "replicas cannot be assigned: every node holds every partition")
	case t.NumPartitions < 1 && t.NumPartitions != -1:
		return c, refuse(kerr.InvalidPartitions, "the number of partitions must be positive or -1")
	case t.ReplicationFactor < 1 && t.ReplicationFactor != -1 || int(t.ReplicationFactor) > nodes:
		return c, refuse(kerr.InvalidReplicationFactor, "the replication factor must be -1 or from 1 to %d, the number of nodes", nodes)
	}
	for _, setting := range t.Configs {
		if setting.Value == nil {
			return c, refuse(kerr.InvalidConfig, "%.64q has no value", setting.Name)
		}
		var ok bool
		switch value := strings.ReplaceAll(*setting.Value, " ", ""); setting.Name {
		case "cleanup.policy":
			c.CompactOnly = value == "compact"
			ok = slices.Contains([]string{"delete", "compact", "compact,delete", "delete,compact"}, value)
		case "min.insync.replicas":
			n, err := strconv.Atoi(value)
			ok = err == nil && n >= 1 && n <= nodes/2+1
		case "retention.ms", "retention.bytes":
			ok = value == "-1"
		case "message.timestamp.type":
			ok = value == "CreateTime"
		}
		if !ok {
			return c, refuse(kerr.InvalidConfig, "the setting %.64q = %.64q is not supported", setting.Name, *setting.Value)
		}
	}
	return c, c.Validate()
}

func (r *request) deleteTopics(req *kmsg.DeleteTopicsRequest, resp *kmsg.DeleteTopicsResponse) {
	ctx, cancel := withTimeout(r.ctx, req.TimeoutMillis)
	defer cancel()
	for name, repeated := range firstOfEach(req.TopicNames, func(name string) string { return name }) {
		_, err := r.topic(name)
		switch {
		case repeated:
			err = errRepeatedName
		case name == OffsetsTopic:
			err = errInternalTopic
		case err == nil:
			err = r.broker.DeleteTopic(ctx, name)
		}
		err = topicError(err)
		resp.Topics = append(resp.Topics, kmsg.DeleteTopicsResponseTopic{Topic: &name, ErrorCode: codeOf(err), ErrorMessage: messageOf(err)})
	}
}

// topicError translates an error of the metadata plane into one that admin clients expect.
func topicError(err error) error {
	if err == errUndecided {
		return refuse(kerr.RequestTimedOut, "%s", *messageOf(err))
	}
	if _, ok := errors.AsType[*kerr.Error](err); ok || err == nil {
		return err
	}
	code := kerr.RequestTimedOut
	switch {
	case errors.Is(err, server.ErrTopicExists):
		code = kerr.TopicAlreadyExists
	case errors.Is(err, server.ErrUnknownTopic):
		code = kerr.UnknownTopicOrPartition
	case errors.Is(err, server.ErrInvalidName):
		code = kerr.InvalidTopicException
	case errors.Is(err, server.ErrInvalid):
		code = kerr.InvalidPartitions
	}
	return refuse(code, "%v", err)
}
