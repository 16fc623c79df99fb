package contract

import (
	"fmt"

	"purgelab/model/broker"
)

// This file gives the mock broker a deletion of its topic, elections, and the faults that affect only some requests.

// supports reports whether the clients of a contract can see a fault.
func (f grossFault) supports(c Contract) bool {
	return !(f == keepsTopic && c.Name == "pulsar") && !(f == deadOffset && c.base.Kind == broker.Queue)
}

// isPartial reports whether a broker with the fault serves most requests, and fails some for good.
func (f grossFault) isPartial() bool {
	return f == deadOffset || f == deadRequest || f == deadPartition
}

// refuse records a request that gets an error.
func (b *mockBroker) refuse(f string, ask map[string]any, text string) *exchange {
	return b.do(f, ask, func(x *exchange) { x.text = text })
}

// deleteAndCreate sends requests while the topic is absent, and under kafka also during the delay.
func (b *mockBroker) deleteAndCreate() {
	b.do("delete-topic", nil, func(*exchange) {})
	if b.Name == "kafka" && b.extras.IntN(2) == 0 {
		b.read()
	}
	b.event("settled")
	if !b.is(keepsTopic) {
		b.reset()
		for range b.extras.IntN(repeatedFailures + 2) {
			b.refuse("poll", map[string]any{"strategy": "next", "key": "g"}, "UNKNOWN_TOPIC_OR_PARTITION")
		}
	}
	if !b.deletion.AutoCreates || b.extras.IntN(2) == 0 {
		b.do("create-topic", nil, func(*exchange) {})
	}
}

// elect makes a removal that has worked before fail between acknowledged appends, with no fault active. A correct broker
// does that to a client with an outdated leader, so this error must not count against it.
func (b *mockBroker) elect() {
	purge := func() {
		b.do("purge", map[string]any{}, func(*exchange) { b.log, b.start = nil, b.end })
	}
	purge()
	for range repeatedFailures {
		b.refuse("purge", map[string]any{}, "NOT_LEADER_OR_FOLLOWER")
		b.append()
	}
	purge()
}

// showFault ends a history with the requests that show a fault which the rounds do not.
func (b *mockBroker) showFault() {
	if b.fault == keepsTopic {
		b.append()
		b.deleteAndCreate()
		b.event("settled")
		b.read()
		if b.base.Kind == broker.Queue {
			b.pull(1)
		}
	}
	if !b.fault.isPartial() {
		return
	}
	dead, text := b.end, "UNKNOWN_SERVER_ERROR"
	if b.extras.IntN(2) == 0 {
		text = "NOT_LEADER_OR_FOLLOWER"
	}
	f := "purge"
	if b.Name != "pulsar" && b.extras.IntN(2) == 0 {
		f = "delete-topic"
	}
	b.append()
	for n := range repeatedFailures + b.extras.IntN(2) {
		next := b.end
		b.append()
		switch b.fault {
		case deadOffset:
			b.refuse("poll", map[string]any{"strategy": "offset", "at": dead, "max": 1}, text).process = "reader"
			b.do("poll", map[string]any{"strategy": "offset", "at": next, "max": 1}, func(x *exchange) { x.records = b.from(next, 1) }).process = "reader"
		case deadRequest:
			b.refuse(f, map[string]any{}, text)
		case deadPartition:
			if n == 0 {
				b.do("append", map[string]any{"payloads": []string{"alive"}}, func(*exchange) {}).partition = 1
			}
			b.refuse("append", map[string]any{"payloads": []string{fmt.Sprint("dead", n)}}, text).partition = 1
		}
	}
}
