package runner

import (
	"context"
	"fmt"
	"io"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/model/broker"
)

// TopicNotServed is the class of a broker that has recovered, but keeps refusing a topic with acknowledged messages. Only
// a topic that has its broker to itself can show it, because a batch does not wait as long as a recovery may take.
const TopicNotServed broker.Class = "topic not served"

func topicNotServed(waited string, last error) error {
	return &adapter.Violation{
		Class: TopicNotServed, Promise: "a broker that has recovered serves each topic whose messages it has acknowledged",
		Reason: fmt.Sprintf("%s: the broker serves a new topic, but on this one %s; the last error: %s", TopicNotServed, waited, excerpt.Message(last.Error())),
	}
}

// refusesOnlyThisTopic reports whether the broker serves a new topic, and then still fails to read the session's. It
// returns false if a fault is active, or may have damaged the topic's data.
func (s *Session) refusesOnlyThisTopic(ctx context.Context) bool {
	if s.target.ServesNewTopic == nil || s.member != nil || s.Nemesis.Active() || s.Clients.Written() == 0 || s.Clients.Err() != nil {
		return false
	}
	_ = s.Recorder.Flush() // Finish reports the error
	soFar, topic := Recording{History: s.history.Bytes()}, &s.recording.Topic
	if fault.Excused(s.recording.Events, soFar.Operations(), topic.Replicas) || !s.target.ServesNewTopic(ctx) {
		return false
	}
	limited, cancel := context.WithTimeout(ctx, topic.Timeout)
	defer cancel()
	// Any other error may come from an election, or from a busy machine.
	return adapter.IsReply(s.Clients.Inspect(limited)) && ctx.Err() == nil
}

// Works reports whether a new topic takes messages and can be read before ctx ends. No history records that.
func (t Topic) Works(ctx context.Context) bool {
	clients := traffic.New(t.Broker, t.Profile, traffic.NewRecorder(io.Discard, strings.NewReplacer()), t.Options)
	defer clients.Close()
	return clients.Populate(ctx) == nil && clients.Inspect(ctx) == nil
}
