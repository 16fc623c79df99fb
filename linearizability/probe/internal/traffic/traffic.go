// Package traffic runs concurrent clients against a broker and records their history.
//
// After an error a client reconnects, and reads the broker's state before it writes again. These
// reads show what the fault did before the next purge removes the evidence. They also keep the
// client from sending more writes to a broker that is down, so a fault leaves only about one unknown
// outcome per client.
package traffic

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/internal/secrets"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Options configure the clients of a probe: their number, request rate, timeouts and workload.
type Options struct {
	Clients int
	// Rate bounds the requests of all clients per second. 0 means no bound.
	Rate int
	// Timeout is how long a client waits for one answer.
	Timeout time.Duration
	// MaxTimeout, if longer, is what Timeout grows to while the attempts to settle time out.
	MaxTimeout time.Duration
	Seed       uint64
	// Varied lets the seed also choose the frequency, cutoffs and timing of purges, and the order of
	// acknowledgements.
	Varied bool
	// PayloadBytes is the size to which payloads are padded, or 0.
	PayloadBytes int
	// Replicas is the number of the topic's copies. With several, an outage may end with a new leader.
	Replicas int
	// SettleTimeout bounds the wait before each settled period.
	SettleTimeout time.Duration
	// MaxPurgeDelay is the stated delay of a late purge, or 0.
	MaxPurgeDelay time.Duration
	// Contract, if not nil, tells whether the broker's counters have caught up.
	Contract *contract.Contract
	// Neighbours is nil unless other scripts share the broker.
	Neighbours Neighbours
	// Stuck, if not nil, lets a script record a wrong counter early, rather than keep those scripts waiting.
	Stuck *StuckCounters
	// Redact, if not nil, removes secrets from the broker's errors, and from the messages that no client has sent.
	Redact *secrets.Quoter
	// Replied, if not nil, takes the latency of each request in a fault-free period.
	Replied func(time.Duration)
}

// Traffic is the set of clients that send a probe's workload to the broker and record the history.
type Traffic struct {
	options   Options
	broker    adapter.Broker
	profile   *adapter.Profile
	recorder  *Recorder
	generator *generator
	pacer     pacer
	clients   []*client
	// scripted is set if a Player sends the requests.
	scripted    bool
	recreations recreations
	// chosenNames holds the names of the appended messages that are not numbered, as a script may choose them.
	chosenNames sync.Map
	aliases     *aliases

	// Only Settle uses these: the delays of purges so far, round-robin counters that select
	// the consumer to drain during a wait and directly after a purge, and the number of waits that
	// timed out.
	purgeDelays                  purgeDelays
	canary, firstReader, overdue int
	// purgesRecorded is the argument of the latest call of recordApplied.
	purgesRecorded time.Time
	// countDelay is the longest time that the counters have lagged.
	countDelay time.Duration
	counted    counted
	// violated is set once a wait has found a violation in the history so far.
	violated bool
	// down lists the nodes that a script has stopped while others keep running.
	down []int
	// unacked holds the deliveries of each consumer that a cumulative ack would cover.
	unacked map[string][]operation.Record

	ledger ledger
	// latePurges is nil unless the contract allows them.
	latePurges *latePurges

	// checksums holds, by name, the hash of each padded payload that a read has returned intact.
	checksums sync.Map

	fatal    atomic.Pointer[error]
	healthMu sync.Mutex
	health   Health
	// requestFailed is set if a request has failed since the latest attempt ended.
	requestFailed bool

	appending chan struct{} // see announceAppend
	waiter    atomic.Pointer[waiter]
	written   atomic.Int64 // acknowledged appends
	// latency holds, by Aim, the duration of the latest successful write, in nanoseconds.
	latency [AtBookmark + 1]atomic.Int64
}

// New prepares the clients. The caller must Close the traffic.
func New(b adapter.Broker, p *adapter.Profile, r *Recorder, o Options) *Traffic {
	t := &Traffic{options: o, broker: b, profile: p, recorder: r, pacer: newPacer(o.Rate), appending: make(chan struct{})}
	random := rand.New(rand.NewPCG(o.Seed, 0))
	t.aliases = &aliases{byMessage: map[op.Payload]op.Payload{}}
	t.unacked = map[string][]operation.Record{}
	v := plainVariation
	if o.Varied {
		v = drawVariation(random)
	}
	if p.Expires() {
		v.firstSettle = 0 // retention may leave nothing for a partial purge to remove
	}
	t.generator = newGenerator(p, random, v)
	if p.Contract().AllowsLatePurges() {
		t.latePurges = &latePurges{}
	}
	for id := range o.Clients {
		t.clients = append(t.clients, &client{Traffic: t, id: id})
	}
	return t
}

// Run sends requests until stop is done, and waits for their answers unless ctx is done.
func (t *Traffic) Run(ctx, stop context.Context) {
	var group sync.WaitGroup
	for _, c := range t.clients {
		group.Go(func() { t.Guard(func() { c.run(ctx, stop) }) })
	}
	group.Wait()
}

// Inspect reads the log and the consumer offsets, and polls no consumer. It tries again after an error
// until ctx is done, and then returns the last error. It must not be called during Run.
func (t *Traffic) Inspect(ctx context.Context) error {
	c := t.clients[0]
	return c.retry(ctx, ctx, false, func() error {
		err := c.inspect(ctx, true)
		// A truncation moves only the subscriptions that exist, and a count shows that they do.
		for _, key := range adapter.Keys {
			if err == nil && t.profile.Has(operation.FeatureCountPending) && t.profile.Contract().SequentialRules().Cursors {
				err = c.do(ctx, &operation.Op{F: operation.Count, Ask: operation.Ask{Key: key}})
			}
		}
		return err
	})
}

// Overdue returns the number of timeouts while waiting for the broker to catch up. After each one, a
// client went on to read the log and the consumer offsets from a broker that was still lagging.
func (t *Traffic) Overdue() int { return t.overdue }

// Timeout returns Options.Timeout.
func (t *Traffic) Timeout() time.Duration { return t.options.Timeout }

// Close closes all connections.
func (t *Traffic) Close() {
	for _, c := range t.clients {
		c.disconnect()
	}
}

// Err returns the error after which the clients have stopped, or nil. Such errors are
// adapter.ErrProtocol, adapter.Violation, adapter.InternalError, adapter.ErrLimit, repeated crashes of
// an adapter, and a failed re-creation of the topic.
func (t *Traffic) Err() error {
	if err := t.fatal.Load(); err != nil {
		return *err
	}
	return nil
}

// Written is the number of acknowledged appends. It rises while the broker is available.
func (t *Traffic) Written() int64 { return t.written.Load() }

// Call is a request that a client is about to send.
type Call struct {
	F    string
	Time time.Time
	// Latency is how long the previous request of its kind took.
	Latency time.Duration
}

// Aim selects the kind of request during which a fault is injected.
type Aim uint8

const (
	AnyWrite Aim = iota // any request that changes the broker's state
	AtPurge
	AtBookmark // a request that replaces a bookmark, so that the broker has one to lose
)

// aimOf classifies a write, for the timing of faults, as a purge, an overwrite of a consumer
// offset, or any other write.
func (t *Traffic) aimOf(o *operation.Op) Aim {
	switch {
	case o.Removes():
		return AtPurge
	case o.F == operation.StoreBookmark && t.generator.replaces(&o.Ask):
		return AtBookmark
	}
	return AnyWrite
}

type waiter struct {
	aim Aim
	hit chan Call
}

// AwaitCall blocks until a client sends a request of the kind that aim names, so that a fault can
// be injected during that request. It returns false if ctx is done first.
func (t *Traffic) AwaitCall(ctx context.Context, aim Aim) (call Call, ok bool) {
	a := &waiter{aim, make(chan Call, 1)}
	t.waiter.Store(a)
	defer t.waiter.Store(nil)
	select {
	case call = <-a.hit:
		return call, true
	case <-ctx.Done():
		return call, false
	}
}

// announce signals that a client is sending write o, so that a fault can be injected during that
// write. It wakes the fault injector if that is blocked in AwaitCall for this kind of write.
func (t *Traffic) announce(o *operation.Op, now time.Time) {
	a := t.waiter.Load()
	if a == nil || !o.Writes() {
		return
	}
	if aim := t.aimOf(o); (a.aim == AnyWrite || a.aim == aim) && t.waiter.CompareAndSwap(a, nil) {
		a.hit <- Call{o.F, now, time.Duration(t.latency[aim].Load())}
	}
}
