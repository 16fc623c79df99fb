package nats

import (
	"encoding/json"
	"fmt"
	"strings"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// Setup lists, for a bug report, the JetStream API calls that create the stream and its consumers.
func (b *broker) Setup() (lines []string) {
	for _, r := range b.streamRequests() {
		lines = append(lines, explainAPI(r.api, r.config))
	}
	for _, key := range b.consumers() {
		lines = append(lines, b.Explain(&operation.Op{F: operation.CreateConsumer, Ask: operation.Ask{Key: key}}))
	}
	return lines
}

// Explain describes request o as NATS publishes and JetStream API calls, for a bug report.
func (b *broker) Explain(o *operation.Op) string {
	c := &client{stream: b.Topic}
	switch ask := &o.Ask; {
	case o.F == operation.Append:
		return fmt.Sprintf("Publish `%s` on `%s`, and take the sequence of the PubAck", ask.Payloads[0], c.subject(ask.Subject))
	case o.Repositions():
		r := b.consumerRequest(o)
		return explainAPI(r.api, r.config)
	case o.F == operation.RecreateTopic:
		return explainAPI("STREAM.DELETE."+b.Topic, nil) + ", and repeat the setup"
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
	default:
		return explainAPI("STREAM.MSG.GET."+b.Topic, c.getRequest(ask))
	}
}

func explainAPI(path string, request map[string]any) string {
	text := "Request `$JS.API." + path + "`"
	if len(request) == 0 {
		return text
	}
	var body strings.Builder
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(request) // cannot fail: the client has already encoded it
	return text + " with `" + strings.TrimSpace(body.String()) + "`"
}
