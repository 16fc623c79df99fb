package contract

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"purgelab/model/broker"
)

// grossFault is the one fault of a mock broker.
type grossFault string

const (
	correct         grossFault = "is correct"
	returnsNothing  grossFault = "returns nothing"
	forgets         grossFault = "forgets everything"
	invents         grossFault = "invents records"
	ignoresRemovals grossFault = "ignores removals"
	ignoresCommits  grossFault = "ignores commits"
	onlyErrors      grossFault = "answers only with errors"
	keepsTopic      grossFault = "keeps a deleted topic"
	deadOffset      grossFault = "has a dead offset"
	deadRequest     grossFault = "has a dead kind of request"
	deadPartition   grossFault = "has a dead partition"
)

var grossFaults = []grossFault{
	correct, returnsNothing, forgets, invents, ignoresRemovals, ignoresCommits, onlyErrors, keepsTopic, deadOffset, deadRequest, deadPartition,
}

// stored is a message of a mock broker. Its batch is the position of the first message of its append.
type stored struct {
	payload   string
	at, batch int
}

// exchange is a request with all that its client saw, or an event of the test.
type exchange struct {
	process, f    string
	call, end     int
	ask, reply    map[string]any
	records       []stored
	refusal, text string // a reply code, or the name of a Kafka error
	timedOut      bool
	partition     int
}

// maxTimeouts limits the appends of unknown outcome in a history. Without positions, each multiplies the cost of a search.
const maxTimeouts = 2

// mockBroker is a broker of any contract, with a client that runs rounds of appends, reads, commits and removals.
type mockBroker struct {
	Contract
	r *rand.Rand
	// extras, if not nil, draws the steps of stylepartial_test.go.
	extras *rand.Rand
	fault  grossFault
	// active is set once the fault has begun, and crashed while an injected crash is not healed.
	active, crashed bool

	log        []stored
	start, end int
	// next is the position at which the consumer continues, or -1. held are its unacknowledged messages.
	next int
	held []stored
	// acked is the end that the client has been told, and sequence its producer's next number.
	acked, sequence int

	strategy string
	timeouts int
	now      int
	history  []exchange
}

func (b *mockBroker) is(f grossFault) bool { return b.active && b.fault == f }

// grossHistory returns what the clients of a broker with a fault saw.
func grossHistory(c Contract, fault grossFault, r, extras *rand.Rand) []exchange {
	b := &mockBroker{Contract: c, r: r, extras: extras, fault: fault, strategy: []string{"first", "offset"}[r.IntN(2)]}
	b.reset()
	if r.IntN(3) == 0 && c.base.Kind != broker.Queue && !c.base.Restarts {
		b.start += 100 // the log has been used before
		b.end, b.acked = b.start, b.start
	}
	rounds := 1 + r.IntN(3)
	onset := 0
	if fault != ignoresRemovals && fault != ignoresCommits {
		onset = r.IntN(rounds)
	}
	b.event("fault-free")
	for round := range rounds {
		b.active = round >= onset
		if r.IntN(3) == 0 {
			b.crash()
		}
		if round > 0 && fault == correct && r.IntN(4) == 0 && c.Name != "pulsar" {
			b.do("recreate-topic", nil, func(*exchange) { b.reset() })
		}
		if extras != nil && round > 0 && c.Name != "pulsar" && fault != keepsTopic && extras.IntN(3) == 0 {
			b.deleteAndCreate()
		}
		if extras != nil && fault == correct && c.Name == "kafka" && extras.IntN(2) == 0 {
			b.elect()
		}
		b.round(round == rounds-1)
	}
	b.showFault()
	return b.history
}

func (b *mockBroker) reset() {
	b.log, b.held, b.start, b.next = nil, nil, 0, -1
	if b.base.Kind == broker.Stream {
		b.start = 1
	}
	b.end, b.acked, b.sequence = b.start, b.start, 0
}

func (b *mockBroker) event(f string) {
	b.now += 20
	b.history = append(b.history, exchange{process: "nemesis", f: f, call: b.now, end: b.now})
}

// do sends a request, which may overlap the next one.
func (b *mockBroker) do(f string, ask map[string]any, serve func(*exchange)) *exchange {
	b.now += 20
	x := exchange{process: fmt.Sprint(f, len(b.history)%2), f: f, call: b.now, end: b.now + 5, ask: ask, reply: map[string]any{}}
	if b.is(onlyErrors) {
		x.text = "UNKNOWN_SERVER_ERROR"
	} else {
		serve(&x)
	}
	b.history = append(b.history, x)
	return &b.history[len(b.history)-1]
}

// crash makes requests fail and time out for a while.
func (b *mockBroker) crash() {
	b.event("kill")
	b.crashed = true
	for range b.r.IntN(5) {
		if b.r.IntN(2) == 0 && b.timeouts < maxTimeouts {
			b.timeouts++
			b.append()
		} else {
			b.read()
		}
	}
	b.crashed = false
	b.event("fence")
	b.event("fault-free")
}

func (b *mockBroker) round(last bool) {
	for n := range 3 + b.r.IntN(2) {
		if x := b.append(); n == 0 && b.r.IntN(2) == 0 {
			x.end += 20
		}
		if b.fault == correct && b.Name == "kafka" && b.r.IntN(2) == 0 {
			b.do("append", map[string]any{"payloads": []string{fmt.Sprint("z", b.now)}}, func(x *exchange) { x.process, x.text = "zombie", "PRODUCER_FENCED" })
		}
	}
	if b.is(forgets) {
		if b.log, b.start = nil, b.end; b.r.IntN(2) == 0 {
			acked := b.acked
			b.reset()
			b.acked = acked
		}
	}
	b.event("settled")
	b.read()
	if b.fault == ignoresCommits || b.base.Kind == broker.Queue || b.r.IntN(2) == 0 {
		b.consume()
	}
	// No client can tell that a message is lost if it asks for its removal before an allowance has ended.
	if b.fault == ignoresRemovals || !last || b.fault != returnsNothing && b.fault != forgets && b.r.IntN(2) == 0 {
		b.remove()
		b.event("settled")
		b.read()
		b.read() // one stale read is also that of a healthy cluster
	}
}

func (b *mockBroker) append() *exchange {
	var payloads []string
	for k := range 1 + b.r.IntN(3) {
		if k == 0 || b.base.Kind == broker.Log {
			payloads = append(payloads, fmt.Sprintf("m%d.%d", b.now, k))
		}
	}
	ask := map[string]any{"payloads": payloads}
	if b.Name == "kafka" && !b.crashed {
		ask["session"], ask["sequence"] = 7, b.sequence
		b.sequence += len(payloads)
	}
	return b.do("append", ask, func(x *exchange) {
		if x.timedOut = b.crashed; b.crashed && b.r.IntN(2) == 0 {
			return
		}
		batch := b.end
		for _, p := range payloads {
			b.log, b.end = append(b.log, stored{p, b.end, batch}), b.end+1
		}
		if !b.crashed && b.base.Kind != broker.Queue {
			x.reply["position"], b.acked = batch, b.end
		}
	})
}

// from returns the stored messages from a position on, as the broker's fault changes them.
func (b *mockBroker) from(at, limit int) []stored {
	records := slices.DeleteFunc(slices.Clone(b.log), func(m stored) bool { return m.at < at || b.is(returnsNothing) })
	if records = records[:min(limit, len(records))]; b.is(invents) && len(records) > 0 {
		records[len(records)-1].payload = "invented"
	}
	return records
}

// read reads the whole log by position. A queue has only consumers.
func (b *mockBroker) read() {
	if b.base.Kind == broker.Queue {
		if b.fault == ignoresRemovals && b.history[len(b.history)-2].f == "purge" {
			b.pull(1)
		}
		return
	}
	const limit = 50
	ask, at := map[string]any{"strategy": b.strategy, "max": limit}, b.start
	if b.strategy == "offset" {
		if len(b.log) > 1 && b.r.IntN(2) == 0 && b.fault == correct {
			at++
		} else if b.is(forgets) {
			at = b.acked - 1
		}
		ask["at"] = at
	}
	b.do("poll", ask, func(x *exchange) {
		switch {
		case b.crashed && b.allows(shortPolls) && b.r.IntN(2) == 0:
			x.records = []stored{}
		case b.crashed:
			x.text = "NOT_LEADER_OR_FOLLOWER"
		case b.base.Kind == broker.Log && (at < b.start || at > b.end && b.Name != "iggy"):
			x.refusal, x.reply["start"], x.reply["end"] = "offset-out-of-range", b.start, b.end
		default:
			x.records = append([]stored{}, b.from(at, limit)...)
		}
	})
}

// consume reads one message as a consumer, commits it, and then shows where the consumer continues.
func (b *mockBroker) consume() {
	got := b.pull(1)
	if len(got) == 0 {
		return
	}
	commit := func(*exchange) {
		if !b.is(ignoresCommits) {
			b.next, b.held = max(b.next, got[0].at+1), nil
		}
	}
	switch {
	case b.base.Kind == broker.Log:
		b.do("store-bookmark", map[string]any{"key": "g", "at": got[0].at}, commit)
	case !b.base.AlwaysAdvances:
		b.do("settle", map[string]any{"key": "g", "payloads": []string{got[0].payload}}, commit)
	default:
		commit(nil)
	}
	if b.base.Kind == broker.Log && b.r.IntN(2) == 0 {
		b.do("get-bookmark", map[string]any{"key": "g"}, func(x *exchange) {
			if x.reply["found"] = b.next >= 0; b.next >= 0 {
				x.reply["position"] = b.next - 1
			}
		})
	} else if got = b.pull(1); len(got) > 0 && b.base.Kind != broker.Log {
		if b.base.AlwaysAdvances {
			commit(nil)
		} else {
			b.do("settle", map[string]any{"key": "g", "payloads": []string{got[0].payload}}, commit)
		}
	}
}

func (b *mockBroker) pull(limit int) []stored {
	return b.do("poll", map[string]any{"strategy": "next", "key": "g", "max": limit}, func(x *exchange) {
		x.records = append([]stored{}, b.from(b.next, limit)...)
		if b.Name == "kafka" && 0 <= b.next && b.next < b.start {
			x.ask["reset"] = "error"
			x.records, x.refusal = nil, "offset-out-of-range"
		}
	}).records
}

// remove removes all messages, or those below the last acknowledged one.
func (b *mockBroker) remove() {
	f, ask, below := "purge", map[string]any{}, b.end
	if b.Name == "pulsar" {
		ask["key"] = "g"
	} else if b.base.Kind != broker.Queue && b.Name != "iggy" && b.r.IntN(2) == 0 {
		if below, ask["at"] = b.acked-1, b.acked-1; b.base.Kind == broker.Log {
			f = "delete-records"
		}
	}
	b.do(f, ask, func(x *exchange) {
		if f == "delete-records" && below > b.end {
			x.refusal = "offset-out-of-range"
			return
		}
		kept := slices.DeleteFunc(slices.Clone(b.log), func(m stored) bool { return m.at < below })
		switch restarts := f == "purge" && b.base.Restarts; {
		case b.base.Kind == broker.Queue:
			x.reply["count"] = len(slices.DeleteFunc(slices.Clone(b.log), func(m stored) bool { return m.at < b.next }))
		case b.base.Kind == broker.Log && !restarts:
			x.reply["position"] = max(below, b.start)
		case b.base.Kind == broker.Stream && !b.base.Cursors:
			x.reply["count"] = len(b.log) - len(kept)
		}
		switch {
		case b.is(ignoresRemovals):
		case b.base.Cursors:
			b.next = b.end
		case f == "purge" && b.base.Restarts:
			b.reset()
		default:
			b.log, b.start = kept, max(b.start, below)
		}
	})
	if b.base.Cursors {
		b.event("settled")
		b.pull(1)
	}
}
