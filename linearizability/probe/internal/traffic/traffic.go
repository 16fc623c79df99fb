// Package traffic runs concurrent clients against a broker and records their history.
//
// After an error a client reconnects, and reads the broker's state before it writes again.
// The reads show what the fault did before the next purge removes the evidence, and they
// keep the number of unknown outcomes near one per client and fault.
package traffic

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/probe/internal/target"
)

// Options describe the traffic.
type Options struct {
	Clients int
	// Rate bounds the requests of all clients per second. 0 means no bound.
	Rate int
	// Timeout is how long a client waits for one answer.
	Timeout time.Duration
	Seed    uint64
}

// Traffic is a set of clients.
type Traffic struct {
	options   Options
	broker    target.Broker
	profile   *target.Profile
	recorder  *Recorder
	generator *generator
	pacer     pacer
	clients   []*client

	protocolError atomic.Pointer[error]

	waiter  atomic.Pointer[waiter]
	written atomic.Int64 // acknowledged appends
	// latency is that of the latest successful write of each Aim, in nanoseconds.
	latency [AtBookmark + 1]atomic.Int64
}

// New prepares the clients. The caller must Close the traffic.
func New(b target.Broker, p *target.Profile, r *Recorder, o Options) *Traffic {
	t := &Traffic{options: o, broker: b, profile: p, recorder: r, pacer: newPacer(o.Rate)}
	t.generator = newGenerator(p, rand.New(rand.NewPCG(o.Seed, 0)))
	for id := range o.Clients {
		t.clients = append(t.clients, &client{Traffic: t, id: id})
	}
	return t
}

// Run sends requests until stop is done, and waits for their answers unless ctx is done.
func (t *Traffic) Run(ctx, stop context.Context) {
	var group sync.WaitGroup
	for _, c := range t.clients {
		group.Go(func() { c.run(ctx, stop) })
	}
	group.Wait()
}

// ReadAll reads everything that the broker holds. It tries again after an error until ctx
// is done, and then returns the last error. It must not be called during Run.
func (t *Traffic) ReadAll(ctx context.Context) error {
	return t.clients[0].reconnect(ctx, ctx, true)
}

// Close closes all connections.
func (t *Traffic) Close() {
	for _, c := range t.clients {
		c.disconnect()
	}
}

// Err returns the first target.ErrProtocol, after which the clients stop.
func (t *Traffic) Err() error {
	if err := t.protocolError.Load(); err != nil {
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

// Aim selects the calls that a fault is aimed at.
type Aim uint8

const (
	AnyWrite Aim = iota // any request that changes the broker's state
	AtPurge
	AtBookmark // a request that replaces a bookmark, so that the broker has one to lose
)

// aimOf returns the narrowest Aim that selects a write.
func (t *Traffic) aimOf(o *foreign.Op) Aim {
	switch {
	case IsPurge(o):
		return AtPurge
	case o.F == foreign.StoreBookmark && t.generator.replaces(&o.Ask):
		return AtBookmark
	}
	return AnyWrite
}

type waiter struct {
	aim Aim
	hit chan Call
}

// AwaitCall returns when a client sends a request that the aim selects. The result ok is
// false if ctx was done first.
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

// announce wakes AwaitCall if it waits for this request.
func (t *Traffic) announce(o *foreign.Op, now time.Time) {
	a := t.waiter.Load()
	if a == nil || !mutates(o) {
		return
	}
	if aim := t.aimOf(o); (a.aim == AnyWrite || a.aim == aim) && t.waiter.CompareAndSwap(a, nil) {
		a.hit <- Call{o.F, now, time.Duration(t.latency[aim].Load())}
	}
}
