package nats

import (
	"context"
	"maps"
	"slices"
	"time"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// countRequest returns the request whose response has the count.
func (c *client) countRequest(ask *operation.Ask) streamRequest {
	switch {
	case ask.Key != "":
		return streamRequest{"CONSUMER.INFO." + c.stream + "." + ask.Key, nil}
	case ask.Subject != "":
		return streamRequest{"STREAM.INFO." + c.stream, map[string]any{"subjects_filter": c.subject(ask.Subject)}}
	}
	// Without the details, the server derives the number of holes from the count.
	return streamRequest{"STREAM.INFO." + c.stream, map[string]any{"deleted_details": true}}
}

func (c *client) count(ctx context.Context, ask *operation.Ask) (operation.Answer, error) {
	request := c.countRequest(ask)
	r, err := c.info(ctx, request.api, request.config)
	switch {
	case ask.Key != "":
		return operation.Answer{Count: new(uint32(r.Pending)), Position: operation.At(r.Delivered.Seq), Gauges: map[operation.Gauge]int64{
			operation.AckFloor: r.AckFloor.Seq, operation.UnackedCount: r.Unacked, operation.RedeliveredCount: r.Redelivered,
			operation.DeliveryCount: r.Delivered.Delivery, operation.DeliveryFloor: r.AckFloor.Delivery,
		}}, err
	case ask.Subject != "":
		var total uint32
		for _, n := range r.State.Subjects {
			total += n
		}
		return operation.Answer{Count: &total}, err
	}
	s := &r.State
	gauges := map[operation.Gauge]int64{
		operation.StoredBytes: s.Bytes, operation.HoleCount: s.Holes, operation.SubjectCount: s.SubjectCount,
		operation.OldestTime: nanos(s.FirstTime), operation.NewestTime: nanos(s.LastTime),
	}
	// A replica that catches up by snapshot never sees a message that is removed by then. It keeps an earlier
	// time on purpose (SkipMsgs, and TestStoreSkipMsgsCarryForwardLastTime).
	if c.broker.Replicas > 1 && c.broker.Faults && (s.Messages == 0 || slices.Contains(s.Deleted, s.Last)) {
		delete(gauges, operation.NewestTime)
	}
	return operation.Answer{Count: &s.Messages, Gauges: gauges}, err
}

// nanos returns a timestamp of the API, or 0 if it is unset. The server writes an unset time in several
// ways, all of which lie before 1971.
func nanos(t time.Time) int64 {
	if t.Year() <= 1970 {
		return 0
	}
	return t.UnixNano()
}

func startTime(ask *operation.Ask) string {
	return time.Unix(0, int64(*ask.Timestamp)).UTC().Format(time.RFC3339Nano)
}

// needsConsumer reports whether a poll that says where it begins is served by a new consumer.
func (b *broker) needsConsumer(ask *operation.Ask) bool {
	return ask.Key == operation.NewConsumer || ask.Strategy == op.AtTimestamp && !b.getsByTime.Load()
}

// newConsumerConfig returns the configuration of an ephemeral consumer that begins where a poll does. The
// server has two policies for the last message of a subject, so each subject gets another.
func (c *client) newConsumerConfig(ask *operation.Ask) map[string]any {
	config := map[string]any{"ack_policy": "explicit", "mem_storage": true, "inactive_threshold": time.Minute, "deliver_policy": "all"}
	if ask.Subject != "" {
		config["filter_subject"] = c.subject(ask.Subject)
	}
	switch {
	case ask.Strategy == op.AtOffset:
		config["deliver_policy"], config["opt_start_seq"] = "by_start_sequence", max(ask.At.Offset, 1)
	case ask.Strategy == op.AtTimestamp:
		config["deliver_policy"], config["opt_start_time"] = "by_start_time", startTime(ask)
	case ask.Strategy == op.Last && ask.Subject == c.broker.subjects().Names[1]:
		config["deliver_policy"] = "last_per_subject"
	case ask.Strategy == op.Last:
		config["deliver_policy"] = "last"
	}
	return config
}

// readAsNewConsumer creates a consumer, pulls from it once, and deletes it.
func (c *client) readAsNewConsumer(ctx context.Context, ask *operation.Ask) (operation.Answer, error) {
	created, err := c.api(ctx, "CONSUMER.CREATE."+c.stream, map[string]any{"stream_name": c.stream, "config": c.newConsumerConfig(ask)})
	if err != nil {
		return operation.Answer{}, err
	}
	answer, err := c.pull(ctx, &operation.Ask{Key: created.Name, Max: ask.Max}, 0)
	maps.DeleteFunc(c.acks, func(d delivery, _ string) bool { return d.key == created.Name })
	if err == nil {
		_, err = c.api(ctx, "CONSUMER.DELETE."+c.stream+"."+created.Name, nil)
	}
	return answer, err
}
