package nats

import (
	"encoding/json"
	"fmt"
	"strings"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// Setup lists, for a bug report, the JetStream API calls that create the stream and its consumers.
func (b *broker) Setup(consumers []string) (lines []string) {
	if b.Local {
		lines = append(lines, "Start each node with `nats-server -c FILE`.")
	}
	if size, ok := blockSizes[b.Settings["blocks"]]; ok {
		lines = append(lines, "The stream gets storage blocks of "+size.name+" in place of 8 MB: the server derives their size from `max_bytes` when it "+
			"creates the stream, and keeps it after the update that lifts the limit, until it restarts.")
	}
	if b.Settings["message-ttl-s"] != "" {
		lines = append(lines, fmt.Sprintf("Publish every message with the header `%s: %s`.", ttlHeader, b.lifetime()))
	}
	for _, r := range b.setupRequests(consumers) {
		lines = append(lines, explainAPI(r.api, r.config))
	}
	return lines
}

func (b *broker) setupRequests(consumers []string) []streamRequest {
	requests := b.streamRequests()
	for _, key := range consumers {
		requests = append(requests, b.consumerRequest(&operation.Op{F: operation.CreateConsumer, Ask: operation.Ask{Key: key}}))
	}
	return requests
}

// Explain describes request o as NATS publishes and JetStream API calls, for a bug report.
func (b *broker) Explain(o *operation.Op) string {
	c := &client{broker: b, stream: b.Topic}
	switch ask := &o.Ask; {
	case o.F == operation.CreateTopic:
		return explainAPI(b.createAgain().api, b.createAgain().config)
	case o.DeletesMessage():
		return explainAPI("STREAM.MSG.DELETE."+b.Topic, deleteRequest(o))
	case o.F == operation.Count && ask.Key != "":
		return explainAPI(c.countRequest(ask).api, nil) + ", and take `num_pending`, `delivered.stream_seq`, `ack_floor.stream_seq`, `num_ack_pending`, `num_redelivered`, " +
			"`delivered.consumer_seq` and `ack_floor.consumer_seq`"
	case o.F == operation.Count && ask.Subject == "":
		return explainAPI(c.countRequest(ask).api, c.countRequest(ask).config) + ", and take `messages`, `bytes`, `num_deleted`, `num_subjects`, `first_ts` and `last_ts`"
	case o.F == operation.Count:
		return explainAPI(c.countRequest(ask).api, c.countRequest(ask).config) + ", and take the number of messages"
	case o.F == operation.Append:
		return fmt.Sprintf("Publish `%s` on `%s`%s, and take the sequence of the PubAck", ask.Payloads[0], c.subject(ask.Subject), explainHeaders(ask))
	case o.Repositions():
		r := b.consumerRequest(o)
		return explainAPI(r.api, r.config)
	case o.F == operation.RecreateTopic:
		return explainAPI("STREAM.DELETE."+b.Topic, nil) + ", and repeat the setup"
	case b.lowersLimit(o):
		return explainAPI("STREAM.UPDATE."+b.Topic, b.limitedConfig(*ask.Keep)) + ", and then again with the earlier configuration"
	case o.F == operation.Purge:
		return explainAPI("STREAM.PURGE."+b.Topic, c.purgeRequest(ask))
	case o.F == operation.ListOffsets && ask.Which == op.EarliestOffset:
		return explainAPI("STREAM.INFO."+b.Topic, nil) + ", and take `first_seq`"
	case o.F == operation.ListOffsets:
		return explainAPI("STREAM.INFO."+b.Topic, nil) + ", and take `last_seq` + 1"
	case o.F == operation.Settle:
		return fmt.Sprintf("Send `+ACK` for `%s` of `%s`, and wait for the confirmation", ask.Payloads[0], ask.Key)
	case o.F == operation.Return:
		return fmt.Sprintf("Send `-NAK` for `%s` of `%s`, and wait for the confirmation", ask.Payloads[0], ask.Key)
	case o.F != operation.Poll:
		return ""
	case ask.Strategy == op.Next:
		return explainAPI("CONSUMER.MSG.NEXT."+b.Topic+"."+ask.Key, map[string]any{"batch": *ask.Max, "no_wait": true})
	case b.needsConsumer(ask):
		return fmt.Sprintf("Create a consumer with `%s`, and fetch %d messages without waiting", encode(c.newConsumerConfig(ask)), *ask.Max)
	default:
		return explainAPI("STREAM.MSG.GET."+b.Topic, c.getRequest(ask))
	}
}

func explainHeaders(ask *operation.Ask) (text string) {
	if ask.Rollup != operation.NoRollup {
		text += fmt.Sprintf(" with `Nats-Rollup: %s`", rollupValues[ask.Rollup])
	}
	if ask.DedupID != "" {
		text += fmt.Sprintf(" with `Nats-Msg-Id: %s`", ask.DedupID)
	}
	return text
}

func explainAPI(path string, request map[string]any) string {
	text := "Request `$JS.API." + path + "`"
	if len(request) == 0 {
		return text
	}
	return text + " with `" + encode(request) + "`"
}

// encode returns the body of an API request, which is empty if the request has no fields.
func encode(request map[string]any) string {
	if len(request) == 0 {
		return ""
	}
	var body strings.Builder
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(request) // cannot fail: the client has already encoded it
	return strings.TrimSpace(body.String())
}
