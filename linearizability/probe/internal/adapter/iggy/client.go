package iggy

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// client sends requests to partition 0 of the probe's topic over Iggy's HTTP API.
type client struct {
	*broker
	nodes  []*adapter.HTTP
	topic  string // the path of the topic
	bearer string // the access token
}

func (c *client) Close() {
	for _, node := range c.nodes {
		node.Close()
	}
}

// limitCodes are the errors of limits. Iggy sends them with the status 400, like those of invalid requests.
var limitCodes = []string{
	"topic_full", "too_big_message_payload", "too_big_user_headers", "too_many_messages",
	"too_many_streams", "too_many_topics", "too_many_partitions", "invalid_topic_size", "feature_unavailable",
}

// call sends a request that every node serves or forwards. It prefers the partition's primary.
func (c *client) call(ctx context.Context, method, path string, in, out any) error {
	return c.callNode(ctx, int(c.primary.Load()), method, path, in, out)
}

func (c *client) callNode(ctx context.Context, node int, method, path string, in, out any) error {
	err := c.nodes[node].Call(ctx, method, path, c.bearer, in, out)
	for begin := time.Now(); errorCode(err) == lifecycleBusy && hasTime(ctx, begin); {
		time.Sleep(lookAgainPause)
		err = c.nodes[node].Call(ctx, method, path, c.bearer, in, out)
	}
	status, answered := errors.AsType[*adapter.StatusError](err)
	switch code := errorCode(err); {
	case slices.Contains(limitCodes, code):
		return adapter.Limit(err)
	case code == lifecycleBusy: // the status 400 would make these two count as lasting errors
		return adapter.NoEffect(errors.New(err.Error()))
	case code == historyUnavailable:
		return errors.New(err.Error())
	case slices.Contains(unacceptedCodes, code):
		return adapter.NoEffect(err)
	case answered && status.Status == http.StatusGatewayTimeout: // the HTTP handler has waited in vain, which is no refusal
		return fmt.Errorf("%w: %w", os.ErrDeadlineExceeded, err)
	case answered && status.Status == http.StatusUnauthorized && len(c.nodes) > 1 && c.bearer != "":
		c.refused.Store(true)
		return status // a cluster also answers so if it evicts a session whose write may still commit
	case err != nil && !answered && c.Faults && len(c.nodes) > 1 && node == int(c.primary.Load()):
		c.guessed.Store(true)
		c.primary.CompareAndSwap(int32(node), int32((node+1)%len(c.nodes)))
	}
	return err
}

// hasTime reports whether less than half of the time from begin to the deadline has passed.
func hasTime(ctx context.Context, begin time.Time) bool {
	deadline, _ := ctx.Deadline()
	return time.Since(begin) < time.Until(deadline)
}

// create posts a request that creates a stream or a topic. It also succeeds if that stream or topic
// already exists.
func (c *client) create(ctx context.Context, path string, request map[string]any) error {
	err := c.call(ctx, http.MethodPost, path, request, nil)
	if strings.HasSuffix(errorCode(err), "already_exists") {
		return nil
	}
	return err
}

func topicPath(stream, topic string) string { return "/streams/" + stream + "/topics/" + topic }

func (c *client) createTopic(ctx context.Context) error {
	return c.createNamed(ctx, c.Topic, c.options)
}

func (c *client) createNamed(ctx context.Context, name string, options map[string]string) error {
	return c.create(ctx, "/streams/"+c.Topic+"/topics", map[string]any{
		"name": name, "partitions_count": 1, "compression_algorithm": "none", "message_expiry": 0, "max_topic_size": 0, "options": options,
	})
}

// errorCode is the code in the body of an error response, or "".
func errorCode(err error) string {
	var body struct{ Code string }
	if e, ok := errors.AsType[*adapter.StatusError](err); ok {
		_ = json.Unmarshal(e.Body, &body) // any other body has no code
	}
	return body.Code
}

// Do sends operation o to Iggy.
func (c *client) Do(ctx context.Context, o *operation.Op) (answer operation.Answer, err error) {
	consumer := slices.Index(adapter.Keys, o.Ask.Key) + 1
	offsets := c.topic + "/consumer-offsets"
	if o.F == operation.Poll || o.F == operation.GetBookmark || o.F == operation.Count {
		if err := c.avoidBackups(ctx); err != nil {
			return answer, err
		}
	}
	switch o.F {
	case operation.RecreateTopic:
		return answer, c.recreate(ctx)
	case operation.Append:
		if c.segments != nil {
			c.segments.topic.RLock()
			defer c.segments.topic.RUnlock()
		}
		return c.send(ctx, o.Ask.Payloads)
	case operation.Poll:
		if c.segments != nil {
			c.segments.mu.RLock()
			defer c.segments.mu.RUnlock()
		}
		return c.poll(ctx, consumer, &o.Ask)
	case operation.Count:
		var topic struct {
			Messages *uint64 `json:"messages_count"`
		}
		if err = c.call(ctx, http.MethodGet, c.topic, nil, &topic); topic.Messages != nil {
			answer.Count = new(uint32(min(*topic.Messages, math.MaxUint32)))
		}
		return answer, err
	case operation.DeleteRecords:
		return answer, c.deleteSegments(ctx, o.Ask.At.Offset)
	case operation.Purge:
		c.renewSession(ctx)
		c.filled.Store(false)
		return answer, c.call(ctx, http.MethodDelete, c.topic+"/purge", nil, nil)
	case operation.StoreBookmark:
		if c.segments != nil {
			c.segments.mu.RLock()
			defer c.segments.mu.RUnlock()
		}
		if err = c.write(ctx, http.MethodPut, offsets, storeRequest(consumer, o.Ask.At.Offset), nil); errorCode(err) == "invalid_offset" {
			return operation.Answer{Code: op.InvalidOffset}, nil
		}
		return answer, err
	case operation.DeleteBookmark:
		err = c.write(ctx, http.MethodDelete, fmt.Sprintf("%s/%d?partition_id=0", offsets, consumer), nil, nil)
		if errorCode(err) == "consumer_offset_not_found" {
			return operation.Answer{Code: op.NotFound}, nil
		}
		return answer, err
	}
	return c.getBookmark(ctx, consumer)
}

func (c *client) getBookmark(ctx context.Context, consumer int) (operation.Answer, error) {
	return c.getBookmarkOn(ctx, int(c.primary.Load()), consumer)
}

func (c *client) getBookmarkOn(ctx context.Context, node, consumer int) (operation.Answer, error) {
	var stored struct {
		Offset *int64 `json:"stored_offset"`
	}
	err := c.callNode(ctx, node, http.MethodGet, fmt.Sprintf("%s/consumer-offsets?consumer_id=%d&partition_id=0", c.topic, consumer), nil, &stored)
	if adapter.Status(err) == http.StatusNotFound { // this is also the answer for a missing topic
		err = c.call(ctx, http.MethodGet, c.topic, nil, nil)
	}
	if stored.Offset == nil {
		return operation.Answer{Found: new(false)}, err
	}
	return operation.Answer{Position: operation.At(*stored.Offset)}, err
}

func storeRequest(consumer int, offset int64) map[string]any {
	return map[string]any{"consumer_id": fmt.Sprint(consumer), "partition_id": 0, "offset": offset}
}

func (c *client) send(ctx context.Context, payloads []op.Payload) (answer operation.Answer, err error) {
	var messages []map[string]any
	for _, p := range payloads {
		payload := []byte(p)
		if c.segments != nil {
			payload = append(payload, make([]byte, max(segmentSize-len(p), 0))...)
		}
		messages = append(messages, map[string]any{"id": 0, "payload": payload})
	}
	partition := map[string]any{"kind": "partition_id", "value": make([]byte, 4)}
	var response struct {
		Confirmations []struct {
			Base int64 `json:"base_offset"`
		}
	}
	err = c.write(ctx, http.MethodPost, c.topic+"/messages", map[string]any{"partitioning": partition, "messages": messages}, &response)
	if err == nil {
		c.filled.Store(true)
	}
	if len(response.Confirmations) == 1 { // older servers report no offset
		answer.Position = operation.At(response.Confirmations[0].Base)
		if c.segments != nil {
			c.segments.acknowledged(answer.Position.Offset)
		}
	}
	return answer, err
}

func (c *client) poll(ctx context.Context, consumer int, ask *operation.Ask) (operation.Answer, error) {
	node := int(c.primary.Load())
	answer, err := c.pollNode(ctx, node, consumer, ask)
	if err == nil && ask.AutoCommit && len(answer.Records) > 0 && c.Faults {
		err = c.confirmAutoCommit(ctx, node)
	}
	return answer, err
}

func (c *client) pollNode(ctx context.Context, node, consumer int, ask *operation.Ask) (operation.Answer, error) {
	var at int64
	if ask.At != nil {
		at = ask.At.Offset
	} else if ask.Timestamp != nil {
		at = int64(*ask.Timestamp)
	}
	var response struct {
		Messages []struct {
			Header struct {
				Offset    int64
				Timestamp *op.Timestamp
			}
			Payload []byte
		}
	}
	path := fmt.Sprintf("%s/messages?consumer_id=%d&partition_id=0&kind=%s&value=%d&count=%d&auto_commit=%t",
		c.topic, consumer, ask.Strategy, at, *ask.Max, ask.AutoCommit)
	err := c.callNode(ctx, node, http.MethodGet, path, nil, &response)
	answer := operation.Answer{Records: []operation.Record{}}
	for _, m := range response.Messages {
		if c.segments != nil {
			m.Payload = bytes.TrimRight(m.Payload, "\x00")
		}
		answer.Records = append(answer.Records, operation.Record{At: operation.At(m.Header.Offset), Payload: op.Payload(m.Payload), Timestamp: m.Header.Timestamp})
	}
	return answer, err
}
