package foreign

import (
	"cmp"
	"maps"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// A broker stores the producer of each record. A stray (see otherwriters.go) with that of a recorded client is never
// another writer's. One that equals a recorded write is another writer's only if its producer shows that.

// The reasons for which a stray may be the broker's fault as well as another writer's record.
const (
	doubtOfUndated = "a record equals a recorded write that has no timestamp of its own, so it may be the broker's copy or another writer's record"
	doubtOfForward = "a record equals a recorded write to another topic, so it may be the broker's copy or that of a service that forwards records"
	doubtOfUnread  = "some offsets were gone before any read, so the broker may have skipped them or another writer may have filled them"
	doubtOfChange  = "a write without a reply is missing, and an unknown record may be that write with other contents or another writer's record"
)

// recordedClients holds what the whole recording shows of its own writers.
type recordedClients struct {
	// sessions holds the producers that have sent a write.
	sessions map[int64]bool
	// kept holds the producers with which a read has returned one of their writes. altered is set if one has another.
	kept    map[int64]bool
	altered bool
	// sends holds the writes that equal a stray.
	sends map[op.Payload]*sends
}

// sends describes the writes of one payload.
type sends struct {
	firstCall int64
	undated   bool
	producers map[int64]bool
	topics    map[string]bool
}

func newRecordedClients() *recordedClients {
	return &recordedClients{sessions: map[int64]bool{}, kept: map[int64]bool{}, sends: map[op.Payload]*sends{}}
}

func producerOf(o *operation.Op) int64 {
	if o.Ask.Sequence == nil {
		return operation.NoProducer
	}
	return int64(o.Ask.Session)
}

// noteStored records the producer with which a read has returned an acknowledged write.
func (c *recordedClients) noteStored(sent, stored int64) {
	c.kept[sent] = true
	c.altered = c.altered || sent != stored
}

func (c *recordedClients) findSends(logs []*recordedLog) {
	names := map[op.Payload]bool{}
	for _, l := range logs {
		for s := range l.strays {
			names[s.name] = true
		}
	}
	for _, l := range logs {
		for _, o := range l.ops {
			if producer := producerOf(o); producer != operation.NoProducer {
				c.sessions[producer] = true
			}
			for _, name := range o.Ask.Payloads {
				if names[name] {
					c.addSend(name, o, l.topic)
				}
			}
		}
	}
}

func (c *recordedClients) addSend(name op.Payload, o *operation.Op, topic string) {
	if c.sends[name] == nil {
		c.sends[name] = &sends{firstCall: o.Call, producers: map[int64]bool{}, topics: map[string]bool{}}
	}
	s := c.sends[name]
	s.firstCall, s.undated = min(s.firstCall, o.Call), s.undated || o.Wire().Undated
	s.producers[producerOf(o)], s.topics[topic] = true, true
}

// rulesOut reports whether the producer of a stray shows that none of some senders has written it. That needs a broker
// that has been seen to keep their producers.
func (c *recordedClients) rulesOut(senders map[int64]bool, s storedRecord) bool {
	for sender := range senders {
		if c.altered || !c.kept[sender] || sender == s.producer {
			return false
		}
	}
	return true
}

// explain returns the strays of a log that may be another writer's, and the reason if that is not certain, or "".
func (c *recordedClients) explain(l *recordedLog) (outside map[storedRecord]bool, doubt string) {
	// unanswered counts the writes of unknown outcome. copies counts the strays with a name, and readAt has their first read.
	unanswered, copies, readAt := map[op.Payload]int{}, map[op.Payload]int{}, map[op.Payload]int64{}
	for _, o := range l.ops {
		for k := 0; k < len(o.Ask.Payloads) && o.Outcome == operation.Unknown; k++ {
			unanswered[o.Ask.Payloads[k]]++
		}
	}
	for s, read := range l.strays {
		copies[s.name]++
		readAt[s.name] = min(cmp.Or(readAt[s.name], operation.Never), read)
	}
	outside = map[storedRecord]bool{}
	for s := range l.strays {
		switch sent := c.sends[s.name]; {
		case c.sessions[s.producer]:
		case sent == nil, c.rulesOut(sent.producers, s):
			outside[s] = true
		case copies[s.name] <= unanswered[s.name]: // it is such a write, even if it was read too early
		case readAt[s.name] < sent.firstCall: // a client has sent a copy of a record that it had read
			outside[s] = true
		case sent.undated:
			outside[s], doubt = true, max(doubt, doubtOfUndated)
		case !sent.topics[l.topic]:
			outside[s], doubt = true, max(doubt, doubtOfForward)
		}
	}
	if doubt == "" && len(outside) > 0 && c.mayBeChangedWrites(l, slices.Collect(maps.Keys(outside))) {
		doubt = doubtOfChange
	}
	return outside, doubt
}

// mayBeChangedWrites reports whether all of some strays may be writes of unknown outcome, which the broker has changed.
func (c *recordedClients) mayBeChangedWrites(l *recordedLog, strays []storedRecord) bool {
	missing := map[op.Payload]int64{} // with its producer
	for _, o := range l.ops {
		for k := 0; k < len(o.Ask.Payloads) && o.Outcome == operation.Unknown; k++ {
			missing[o.Ask.Payloads[k]] = producerOf(o)
		}
	}
	for _, o := range l.ops {
		for k := range o.Answer.Records {
			delete(missing, o.Answer.Records[k].Payload)
		}
	}
	senders := map[int64]bool{}
	for _, producer := range missing {
		senders[producer] = true
	}
	return len(strays) <= len(missing) && !slices.ContainsFunc(strays, func(s storedRecord) bool { return c.rulesOut(senders, s) })
}
