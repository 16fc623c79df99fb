package kafkacase

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// timeoutMillis is the default request timeout of Kafka's clients.
	timeoutMillis = 30_000
	// pause separates two attempts, and pingInterval two signs of life of a server that owes a response.
	pause, pingInterval = 20 * time.Millisecond, 250 * time.Millisecond
	// closings is how often a server must close the connection at a request before that counts as its answer.
	closings = 3
	// anyNode selects the node through which the client has found the cluster.
	anyNode = -1
)

// highestVersions limits the APIs whose later versions name a topic by its ID, or batch their arguments.
var highestVersions = map[kmsg.Key]int16{
	kmsg.Produce: 9, kmsg.Fetch: 12, kmsg.ListOffsets: 6, kmsg.Metadata: 9, kmsg.DeleteTopics: 5, kmsg.FindCoordinator: 3,
	kmsg.OffsetCommit: 8, kmsg.OffsetFetch: 7, kmsg.OffsetDelete: 0, kmsg.InitProducerID: 4, kmsg.AddPartitionsToTxn: 3, kmsg.EndTxn: 3,
}

// limited is a request with a lower highest version. It also keeps the client from changing the request's fields.
type limited struct {
	kmsg.Request
	version int16
}

func (l limited) MaxVersion() int16 { return l.version }

// Timeout and SetTimeout implement kmsg.TimeoutRequest, so that only the context ends the wait for the response.
func (limited) Timeout() int32   { return int32(time.Hour.Milliseconds()) }
func (limited) SetTimeout(int32) {}

func (s *Session) requestTimeout() time.Duration {
	return max(s.Timeout, timeoutMillis*time.Millisecond)
}

func (s *Session) connect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.requestTimeout())
	defer cancel()
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, s.client)
	if err != nil {
		return err
	}
	s.offered = map[kmsg.Key]kmsg.ApiVersionsResponseApiKey{}
	for _, api := range resp.ApiKeys {
		s.offered[kmsg.Key(api.ApiKey)] = api
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// send sends a request to a node, in the highest version that the command's argument "version" allows.
func send[R kmsg.Response](c *command, node int32, req kmsg.Request) R {
	key := kmsg.Key(req.Key())
	version, ok := highestVersions[key]
	if !ok {
		version = req.MaxVersion()
	}
	if _, ok := c.offered[key]; !ok {
		stop(lastAnswer(key.Name() + " is not advertised"))
	}
	req = limited{req, int16(c.number("version", int64(version)))}
	resp, err := c.exchange(node, req)
	if IsClosed(err) && c.keepsClosing(node, req) {
		stop(lastAnswer("the connection is closed at each " + key.Name()))
	}
	stop(err) // even if a repetition has succeeded, the effect of the first attempt is unknown
	return resp.(R)
}

// keepsClosing repeats a request at which the server has closed the connection, and reports whether the running
// server does so each time. The client may give a repetition to the old connection, and that one does not count.
func (c *command) keepsClosing(node int32, req kmsg.Request) bool {
	for closed, attempts := 1, 1; attempts <= 3*closings && c.ping(c.ctx, kmsg.NewPtrApiVersionsRequest()) == nil; attempts++ {
		if closed == closings {
			return true
		}
		if _, err := c.exchange(node, req); IsClosed(err) {
			closed++
		} else if err == nil || !kgo.IsRetryableBrokerErr(err) {
			break
		}
	}
	return false
}

// exchange sends a request once. Only the time in which the server looks up topics on another connection counts
// against the request, so a server that is stopped, starved or waiting for its store is not blamed for it.
func (c *command) exchange(node int32, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithCancelCause(c.ctx)
	defer cancel(nil)
	watch := time.AfterFunc(pingInterval, func() {
		for range c.patience / pingInterval {
			if err := c.ping(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(c.Prefix + "log")}}}); err != nil {
				cancel(err)
				return
			}
			time.Sleep(pingInterval)
		}
		cancel(fmt.Errorf("%w within %s", errNoResponse, c.patience))
	})
	defer watch.Stop()
	to := c.conn.SeedBrokers()[0]
	if node != anyNode {
		to = c.conn.Broker(int(node))
	}
	resp, err := to.Request(ctx, req)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return resp, MarkUnparsable(req, err)
}

func (c *command) ping(ctx context.Context, req kmsg.Request) error {
	ctx, cancel := context.WithTimeout(ctx, c.requestTimeout())
	defer cancel()
	_, err := c.client.Request(ctx, req)
	return err
}

// only returns the one topic or partition of a response.
func only[T any](items []T) T {
	if len(items) != 1 {
		stop(lastAnswer(fmt.Sprintf("a response with %d entries for one topic or partition", len(items))))
	}
	return items[0]
}

// eventually calls done until it returns true, and reports whether that happened in time.
func (c *command) eventually(done func() bool) bool {
	for begin, attempts := time.Now(), 0; !done(); time.Sleep(pause) {
		attempts++
		if attempts >= promptReplies && time.Since(begin) > c.requestTimeout() {
			return false
		}
	}
	return true
}

// again is Stall.Again. It stops the command if the server stays too slow for that to decide.
func (c *command) again(stall *Stall, sent time.Time) bool {
	again := stall.Again(sent)
	if again && time.Since(stall.since) > stall.Patience+c.requestTimeout() {
		stop(errSlow)
	}
	return again
}

// retry repeats an attempt while it returns an error code that Kafka marks as retriable. A new topic becomes
// known sooner than a coordinator becomes ready, unless the server has lost it.
func (c *command) retry(attempt func() int16) (code int16) {
	begin := time.Now()
	decided := func() bool {
		late := time.Since(begin) > 2*c.Timeout
		if code = attempt(); late && code == kerr.UnknownTopicOrPartition.Code {
			stop(kerr.UnknownTopicOrPartition)
		}
		return !kerr.IsRetriable(kerr.ErrorForCode(code)) && code != kerr.ConcurrentTransactions.Code
	}
	if !c.eventually(decided) {
		stop(fmt.Errorf("%w: %w", ErrNotReady, kerr.ErrorForCode(code)))
	}
	return code
}

// leader returns the node that leads a partition, or anyNode if there is no such partition.
func (s *Session) leader(p partition) int32 {
	if node, ok := s.leaders[p]; ok {
		return node
	}
	return anyNode
}

// The kinds of coordinator.
const ofGroup, ofTransaction = 0, 1

// coordinator returns the node that coordinates a group or a transaction.
func (c *command) coordinator(kind int8, key string) (node int32) {
	must(kmsg.FindCoordinator, c.retry(func() int16 {
		resp := send[*kmsg.FindCoordinatorResponse](c, anyNode, &kmsg.FindCoordinatorRequest{CoordinatorKey: key, CoordinatorType: kind})
		node = resp.NodeID
		return resp.ErrorCode
	}))
	return node
}
