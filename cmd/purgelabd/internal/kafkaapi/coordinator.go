package kafkaapi

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/group"
	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// OffsetsTopic is the internal topic that holds groups and their committed offsets. Its
// leader coordinates all groups.
const OffsetsTopic = "__consumer_offsets"

const (
	// groupTick is the precision of session and rebalance timeouts.
	groupTick = 200 * time.Millisecond
	// maxRoundCalls bounds the requests that share one append.
	maxRoundCalls = 256
	// maxCountedWait is how much of a round's wait for storage counts against session and rebalance
	// timeouts. Heartbeats queue behind that wait, so a stall must not expire their members. It is
	// not 0, because a busy coordinator nearly always waits, and dead members must still expire.
	maxCountedWait = 500 * time.Millisecond
)

// errDeposed means that the offsets topic has records that this coordinator did not write.
var errDeposed = refuse(kerr.NotLeaderForPartition, "another coordinator has written to %s", OffsetsTopic)

// groupCall is a consumer group request that waits for the group coordinator's answer.
type groupCall struct {
	group.Request
	// done receives the response. If the request is still pending after its round, done first
	// receives nil, after group.Trim has shrunk Body. The channel has capacity for both.
	done chan kmsg.Response
}

// coordinator runs the consumer group state machine (group.Coordinator) on one goroutine. In each
// round, it passes the waiting requests to the state machine, appends the resulting records to the
// offsets topic, and only then sends the responses.
type coordinator struct {
	*Server
	began   time.Time          // the origin of the machine's clock; stalls move it forward
	machine *group.Coordinator // nil until a request needs it, and after a failure
	store   target             // the partition that the machine was loaded from
	epoch   int32              // the leader epoch at that time
	ticket  group.Ticket       // the latest ticket issued
	waiting map[group.Ticket]groupCall
}

// coordinate runs the group coordinator, which serves consumer group requests until ctx ends.
func (s *Server) coordinate(ctx context.Context) {
	c := &coordinator{Server: s, began: s.clock(), waiting: map[group.Ticket]groupCall{}}
	defer c.refuseWaiting(kerr.CoordinatorNotAvailable)
	ticks := time.NewTicker(groupTick)
	defer ticks.Stop()
	for {
		var calls []groupCall
		var tick bool
		select {
		case <-ctx.Done():
			return
		case <-ticks.C:
			tick = true
		case call := <-s.groupCalls:
			calls = append(calls, c.admit(call))
		}
		for more := true; more && len(calls) < maxRoundCalls; {
			select {
			case call := <-s.groupCalls:
				calls = append(calls, c.admit(call))
			default:
				more = false
			}
		}
		if err := c.round(ctx, calls, tick); err != nil && ctx.Err() == nil {
			c.resign(err)
		}
	}
}

func (c *coordinator) admit(call groupCall) groupCall {
	c.ticket++
	call.Ticket = c.ticket
	c.waiting[call.Ticket] = groupCall{group.Request{Body: call.Body}, call.done}
	return call
}

func (c *coordinator) now() group.Millis {
	return group.Millis(c.clock().Sub(c.began).Milliseconds())
}

// discountStall keeps slow storage from expiring the sessions of consumer group members. It is called
// after a wait for storage that began at the given time. It sets back the clock that measures session
// and rebalance timeouts, so that at most maxCountedWait of the wait counts.
func (c *coordinator) discountStall(since time.Time) {
	c.began = c.began.Add(max(c.clock().Sub(since)-maxCountedWait, 0))
}

func (c *coordinator) round(ctx context.Context, calls []groupCall, tick bool) error {
	if c.machine == nil && len(calls) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, maxTimeout)
	defer cancel()
	if c.machine == nil {
		if err := c.load(ctx); err != nil {
			return err
		}
	}
	topics := map[string]group.Topic{}
	for _, t := range c.broker.Topics() {
		if t.Design == replica.Advance {
			topics[t.Name] = group.Topic{ID: t.ID, Partitions: int32(len(t.Partitions))}
		}
		// After a leader change, the members may have sent their heartbeats to another node.
		if t.Name == OffsetsTopic && (t.Partitions[0].Epoch != c.epoch || t.Partitions[0].Leader == 0) {
			return kerr.NotLeaderForPartition
		}
	}
	c.machine.SetTopics(topics)
	for _, call := range calls {
		call.Now = c.now()
		c.machine.Step(call.Request)
	}
	if tick {
		c.machine.Tick(c.now())
	}
	out := c.machine.Ready()
	defer c.discountStall(c.clock())
	if err := c.persist(ctx, out); err != nil {
		return err
	}
	for _, a := range out.Answers {
		c.waiting[a.Ticket].done <- a.Body
		delete(c.waiting, a.Ticket)
	}
	for _, call := range calls {
		if _, waits := c.waiting[call.Ticket]; waits {
			group.Trim(call.Body)
			call.done <- nil
		}
	}
	// Free the requests now: their memory leases are released, and compaction can take long.
	clear(calls)
	if len(out.Records) > 0 && c.machine.Compact() {
		return c.compact(ctx, c.machine.Ready())
	}
	return nil
}

// load rebuilds the consumer groups from the offsets topic, which only that topic's leader can read.
func (c *coordinator) load(ctx context.Context) error {
	t, ok := c.broker.Topic(OffsetsTopic)
	if !ok {
		return kerr.UnknownTopicOrPartition
	}
	c.store, c.epoch = targetOf(t, 0), t.Partitions[0].Epoch
	bounds, err := c.bounds(ctx, c.store)
	if err != nil {
		return err
	}
	machine := group.New(rand.Text())
	err = c.scan(ctx, c.store, bounds.Start, bounds.End, 64<<10, func(at op.Offset, r op.Record) (bool, error) {
		if err := machine.Replay(at, r.Payload); err != nil {
			return false, fmt.Errorf("offset %d of %s: %w", at, OffsetsTopic, err)
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	// After Sync, any topic that a record mentions and this node does not know has been deleted.
	if err := c.broker.Sync(ctx); err != nil {
		return refuse(kerr.CoordinatorNotAvailable, "%v", err)
	}
	machine.Start(bounds.End, c.now())
	machine.SetEpochs(c.epochEnd)
	c.machine = machine
	c.log.Info("coordinating groups", "records", bounds.End-bounds.Start)
	return nil
}

// persist appends the group coordinator's new records to the offsets topic. If out has responses to
// send but no records to write, persist instead checks that this coordinator is still current: no
// other coordinator may have written to that topic.
func (c *coordinator) persist(ctx context.Context, out group.Output) error {
	if len(out.Records) == 0 && len(out.Answers) > 0 {
		bounds, err := c.bounds(ctx, c.store)
		if err == nil && bounds.End != out.At {
			err = errDeposed
		}
		return err
	}
	for at, rest := out.At, out.Records; len(rest) > 0; {
		n := 0
		for size := 0; n < len(rest) && size < pollBytes; n++ {
			size += len(rest[n])
		}
		reply, err := outcome(c.submit(c.store, &op.Request{Kind: op.Append, Payloads: rest[:n]}).Wait(ctx))
		if err != nil {
			return err
		}
		if reply.Position.Offset != at {
			return errDeposed
		}
		at, rest = at+op.Offset(n), rest[n:]
	}
	return nil
}

// compact appends a snapshot of all consumer groups to the offsets topic, and deletes the records
// before it.
func (c *coordinator) compact(ctx context.Context, state group.Output) error {
	if err := c.persist(ctx, state); err != nil {
		return err
	}
	_, err := outcome(c.submit(c.store, &op.Request{Kind: op.DeleteRecords, At: op.Position{Offset: state.At}, Bare: true}).Wait(ctx))
	return err
}

// resign discards the in-memory group state, and makes the waiting clients look for the coordinator
// again.
func (c *coordinator) resign(err error) {
	refusal := kerr.CoordinatorNotAvailable
	switch codeOf(err) {
	case kerr.NotLeaderForPartition.Code, kerr.UnknownTopicOrPartition.Code:
		refusal = kerr.NotCoordinator
	case kerr.UnknownServerError.Code:
		c.log.Error("failed to load groups", "error", err)
		refusal = kerr.UnknownServerError
	}
	if c.machine != nil {
		c.log.Info("stopped coordinating groups", "reason", err)
	}
	c.refuseWaiting(refusal)
	c.machine = nil
}

func (c *coordinator) refuseWaiting(refusal *kerr.Error) {
	for _, call := range c.waiting {
		call.done <- group.Refuse(call.Body, refusal)
	}
	clear(c.waiting)
}

// createOffsetsTopic creates the internal topic that stores consumer groups. It runs when a client
// first looks for a group coordinator.
func (s *Server) createOffsetsTopic(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	config := server.TopicConfig{Name: OffsetsTopic, Internal: true, Design: new(replica.Advance), Policy: &replica.Policy{Messages: replica.Persisted}}
	if _, err := s.broker.CreateTopic(ctx, config); err != nil && !errors.Is(err, server.ErrTopicExists) {
		s.log.Warn("failed to create the offsets topic; consumer groups are unavailable", "error", err)
		return refuse(kerr.CoordinatorNotAvailable, "cannot create %s: %v", OffsetsTopic, err)
	}
	s.awaitLeaders(ctx, OffsetsTopic)
	return nil
}
