package nats

import (
	"cmp"
	"context"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// longAckWait is the ack wait of a consumer that is to redeliver only after a nak.
const longAckWait = 24 * time.Hour

// window returns the number of unacknowledged messages that a consumer may have, or 0 for any.
func (b *broker) window() int { return b.Settings.Int("max-ack-pending") }

// manage creates, deletes or seeks a consumer. Creating one that exists and deleting one that
// does not are successes that change nothing.
func (c *client) manage(ctx context.Context, o *operation.Op) (operation.Answer, error) {
	r := c.broker.consumerRequest(o)
	_, err := c.api(ctx, r.api, r.config)
	switch {
	case o.F == operation.CreateConsumer && hasCode(err, consumerExists), o.F == operation.DeleteConsumer && hasCode(err, consumerNotFound):
		err = nil
	case o.F == operation.CreateConsumer && hasCode(err, consumerNotCreated):
		// The server rewrites the files of a consumer that exists, and refuses if it cannot.
		if _, missing := c.api(ctx, "CONSUMER.INFO."+c.stream+"."+o.Ask.Key, nil); missing == nil {
			c.broker.Warn("the server could not store %s, which exists (error %d)", o.Ask.Key, consumerNotCreated)
			err = nil
		}
	case hasCode(err, consumerNotFound), hasCode(err, invalidReset):
		err = adapter.NoEffect(err)
	}
	return operation.Answer{}, err
}

func (b *broker) consumerRequest(o *operation.Op) streamRequest {
	name := b.Topic + "." + o.Ask.Key
	switch o.F {
	case operation.DeleteConsumer:
		return streamRequest{"CONSUMER.DELETE." + name, nil}
	case operation.SeekConsumer: // sequence 0 would mean the ack floor
		return streamRequest{"CONSUMER.RESET." + name, map[string]any{"seq": max(o.Ask.At.Offset, 1)}}
	}
	request := map[string]any{"stream_name": b.Topic, "config": b.consumerConfig(&o.Ask)}
	if b.Settings["consumers"] != "" { // servers before 2.10 have no action
		request["action"] = "create"
	}
	return streamRequest{"CONSUMER.DURABLE.CREATE." + name, request}
}

// filtersOf returns the filters that together select what a consumer reads. The server has separate code for
// none, one and several.
func (b *broker) filtersOf(key string) []string {
	filter, lists := b.subjects().Filters[key], b.Settings["subjects"] == "lists"
	switch {
	case filter == "" && lists:
		return []string{"a.*", "b.>"}
	case filter == "" && slices.Index(adapter.Keys, key) <= 0:
		return nil
	case filter == "" || lists:
		return b.subjects().Selected(filter)
	}
	return []string{filter}
}

// consumerConfig returns the configuration of a pull consumer.
func (b *broker) consumerConfig(ask *operation.Ask) map[string]any {
	config := map[string]any{
		"durable_name": ask.Key, "ack_policy": cmp.Or(b.Settings["ack-policy"], "explicit"), "max_ack_pending": cmp.Or(b.window(), -1),
		"ack_wait": cmp.Or(b.Settings.Millis("ack-wait-ms"), longAckWait),
	}
	filters := b.filtersOf(ask.Key)
	for i := range filters {
		filters[i] = b.Topic + "." + filters[i]
	}
	if len(filters) == 1 {
		config["filter_subject"] = filters[0]
	} else if filters != nil {
		config["filter_subjects"] = filters
	}
	if ask.At != nil {
		config["deliver_policy"], config["opt_start_seq"] = "by_start_sequence", max(ask.At.Offset, 1)
	} else if ask.Which == op.LatestOffset {
		config["deliver_policy"] = "new"
	}
	return config
}
