package traffic

import (
	"context"
	"slices"
	"sync"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

const (
	// liveMessages are appended before each settled period, and backlogMessages, which no
	// consumer gets, before the purge. Both are odd, so that the first and the last message
	// have the subject that every consumer reads.
	liveMessages, backlogMessages = 3, 5
	// purgeAttempts is how often one settle tries its purge before it skips the purge.
	purgeAttempts = 3
)

// settling is the state of one call of Settle, in which a single client lets the broker catch up
// and reads everything back.
type settling struct {
	*client
	purges int // attempted so far
	// settled is set while the history is in a settled period.
	settled bool
	// canaries are the consumers that may be drained to find out whether the broker has caught up.
	canaries []string
	// scripted is set if the reads belong to a script.
	scripted bool
	// holds is set if that script holds a call, and deletedConsumers holds the keys that it has asked to delete.
	holds            bool
	deletedConsumers sync.Map
	// transferred is set if that script has forced a catch-up by snapshot.
	transferred bool
}

// message is an appended message. Its position is nil if the broker did not report it.
type message struct {
	payload op.Payload
	at      *operation.Position
}

// Settle reads the broker's whole state twice, each time after the broker has caught up, so that
// the checker can reject any stale read. One client reads the log and the consumer offsets, and
// drains the consumers. The first read shows the state that the workload left. The second follows a
// purge that is sent while there are undelivered messages, naks, unacknowledged deliveries and
// stored consumer offsets. Between that purge and the next append, the client reads the log and
// drains one consumer.
//
// All faults must be healed, and Run must have returned. After an error Settle starts again until
// ctx is done, and then returns the last error.
func (t *Traffic) Settle(ctx context.Context) error {
	for _, c := range t.clients {
		if c.acknowledge(ctx, 0, false) == nil && len(c.unconfirmed) > 0 {
			o := c.generator.single(t.profile.Subjects().Names[0])
			_ = c.do(ctx, &o) // confirms the acks; the history records any error
		}
	}
	return t.settle(ctx, (*settling).run)
}

// PurgeUnread appends messages, purges them before any consumer has read, and then reads everything
// back. It shows a consumer that starts wrongly, and must precede Run.
func (t *Traffic) PurgeUnread(ctx context.Context) error {
	attempts := 0
	return t.settle(ctx, func(s *settling, ctx context.Context) error {
		// Errors are a violation only if the broker serves other requests between them.
		attempts++
		if attempts > 1 {
			if err := s.inspect(ctx, false); err != nil {
				return err
			}
		}
		if s.profile.Has(adapter.Channels) { // only a poll shows whether a new queue is empty
			if _, err := s.drain(ctx, adapter.Keys[0], 0); err != nil {
				return err
			}
		}
		return s.purgeAndRead(ctx, nil)
	})
}

// settle runs the steps of a settle with one client. After an error it starts them again.
func (t *Traffic) settle(ctx context.Context, steps func(*settling, context.Context) error) error {
	s := &settling{client: t.clients[0], canaries: adapter.Keys}
	attempt := s.orDisagreement(ctx, func() error { return steps(s, ctx) })
	o := &t.options
	defer func(timeout time.Duration) { o.Timeout = timeout }(o.Timeout)
	return s.retry(ctx, ctx, false, func() error {
		err := attempt()
		if IsTimeout(err) {
			o.Timeout = max(o.Timeout, min(2*o.Timeout, o.MaxTimeout))
		}
		if s.settled { // after an error the broker may be changing its leader
			s.settled = false
			s.recorder.Fault(unsettled, "a request failed")
		}
		return err
	})
}

func (s *settling) run(ctx context.Context) error {
	if err := s.inspect(ctx, false); err != nil {
		return err
	}
	last, err := s.catchUp(ctx)
	if err == nil {
		err = s.readEverything(ctx, s.generator.maxParked)
	}
	if err == nil {
		err = s.compareReplicas(ctx) // before the purge removes the evidence
	}
	if err == nil {
		err = s.redeliver(ctx)
	}
	if err == nil {
		err = s.purgeAndRead(ctx, last.at)
	}
	return err
}

// purgeAndRead stores a bookmark for every consumer, unless that is nil, and sends a purge. It then
// reads everything back, both before and after further appends.
func (s *settling) purgeAndRead(ctx context.Context, bookmark *operation.Position) error {
	purged, err := s.purge(ctx, bookmark)
	if err == nil && purged.payload != "" {
		s.firstReader++
		err = s.readUndisturbed(ctx, []op.Payload{purged.payload}, adapter.Keys[s.firstReader%len(adapter.Keys)])
	}
	if err == nil && purged.payload != "" {
		err = s.countBeforeAppend(ctx)
	}
	if err == nil {
		_, err = s.catchUp(ctx)
	}
	if err == nil {
		err = s.nakParked(ctx, 1)
	}
	if err == nil {
		err = s.askAll(ctx, purged.at)
	}
	if err == nil {
		err = s.readEverything(ctx, 0)
	}
	if err == nil {
		err = s.readSurvivors(ctx)
	}
	if err == nil {
		err = s.compareReplicas(ctx)
	}
	if err == nil {
		_, err = s.append(ctx, 1) // ends the settled period before the workload resumes
	}
	return err
}

// append sends n append requests with one message each, and returns the messages. It alternates between
// the first two subjects (NATS-style routing keys).
func (s *settling) append(ctx context.Context, n int) (messages []message, err error) {
	s.settled = false
	for i := range n {
		o := s.generator.single(s.profile.Subjects().Names[i%2])
		if s.scripted && s.profile.RefusesPurges {
			o.Ask.Subject = adapter.SpareKey // a new value for one of the script's keys would hide what became of it
		}
		if err := s.do(ctx, &o); err != nil {
			return nil, err
		}
		messages = append(messages, message{o.Ask.Payloads[0], o.Answer.Position})
	}
	return messages, nil
}

// readEverything reads the log and the consumer offsets, and polls each consumer until no new message
// arrives. The park argument is how many of its newest deliveries each consumer leaves
// unacknowledged. It is ignored if the broker has neither naks nor an ack timeout.
func (s *settling) readEverything(ctx context.Context, park int) error {
	if !s.profile.Has(operation.FeatureNaks) && s.profile.AckWait == 0 {
		park = 0
	}
	if err := s.inspectAndCount(ctx); err != nil {
		return err
	}
	for _, key := range adapter.Keys {
		if _, err := s.drain(ctx, key, park); err != nil {
			return err
		}
		if park > 0 {
			s.parked, s.held = append(s.parked, s.held...), nil
		}
	}
	return s.sendCounts(ctx, s.pendingCounts())
}

// redeliver tests redelivery of the client's unacknowledged messages. It naks them, or waits for the
// ack timeout, and polls for them. It does not acknowledge them, so that they remain pending for
// later steps of the test.
func (s *settling) redeliver(ctx context.Context) error {
	if len(s.parked) == 0 {
		return nil
	}
	if s.profile.AckWait > 0 {
		return s.awaitRedelivery(ctx)
	}
	if err := s.nakParked(ctx, 1); err != nil {
		return err
	}
	for _, key := range adapter.Keys {
		if _, err := s.drain(ctx, key, s.generator.maxParked); err != nil {
			return err
		}
		s.parked, s.held = append(s.parked, s.held...), nil
	}
	return nil
}

// nakParked naks every nth message that the client has left unacknowledged, beginning with the
// first. If the broker has a short ack timeout, it sends no naks and lets them all time out.
func (s *settling) nakParked(ctx context.Context, nth int) error {
	if s.profile.AckWait > 0 {
		s.parked = nil
	}
	for i := 0; i < len(s.parked); i += nth - 1 {
		if err := s.sendAck(ctx, s.parked[i].request(operation.Return)); err != nil {
			return err
		}
		s.parked = slices.Delete(s.parked, i, i+1)
	}
	return nil
}

// purge sets up state that a purge could mishandle, and then sends a purge. The setup appends a
// backlog, commits bookmark as every consumer's offset, and naks some deliveries. The result is a
// message that the purge should remove, or the zero value if no purge succeeded.
func (s *settling) purge(ctx context.Context, bookmark *operation.Position) (message, error) {
	backlog, err := s.append(ctx, backlogMessages)
	if err != nil {
		return message{}, err
	}
	for _, key := range adapter.Keys {
		if err := s.storeBookmark(ctx, key, bookmark); err != nil {
			return message{}, err
		}
	}
	if !s.generator.promptPulls {
		if err := s.nakParked(ctx, 2); err != nil {
			return message{}, err
		}
	}
	var purged message
	const survivors = 2 // of a partial purge
	if o, ok := s.generator.settlingPurge(backlog[len(backlog)-survivors].at, survivors); ok && s.purges < purgeAttempts {
		s.purges++
		if err := s.do(ctx, &o); err != nil {
			return message{}, err
		}
		if o.Answer.Code == op.OK {
			purged = backlog[0]
		}
	}
	return purged, nil
}
