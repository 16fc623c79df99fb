package traffic

import (
	"math"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/workload"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// mixLength is the number of requests after which the workload chooses new proportions for the
// kinds of request.
const mixLength = 300

// generator translates the simulator's workload into the requests that a broker supports.
// It is safe for concurrent use.
type generator struct {
	profile *adapter.Profile
	variation

	mu sync.Mutex
	lifecycle
	rand     *rand.Rand
	workload *workload.Workload
	// The numbers of payloads, requests, purges and calls of settlingPurge so far.
	payloads, requests, purges, settles int
	// look, if not nil, is the read to send next, after a purge. If atEdge is set, an edgePurge
	// follows.
	look   *operation.Op
	atEdge bool
	// edgeKind is the index of the latest edgePurge among purgeKinds.
	edgeKind int
	// purged is when the latest purge was acknowledged.
	purged time.Time
	// only, if not empty, is the subject that all purges of the current request mix select. Messages
	// of the other subject then live long enough for a faulty purge to remove them.
	only string
	// start and end are the bounds last seen. The generation counts the purges that
	// restarted the offsets, which tells the workload to forget its positions.
	start, end int64
	generation op.Generation
	// stored holds the consumers whose bookmark probably exists.
	stored map[string]bool
	// returned holds the opaque positions of the acknowledged appends.
	returned []*operation.Position
	// times holds the timestamp that a reply has shown of each message. It is nil unless a script runs.
	times map[op.Payload]op.Timestamp
}

func newGenerator(p *adapter.Profile, r *rand.Rand, v variation) *generator {
	g := &generator{profile: p, variation: v, rand: r, stored: map[string]bool{}}
	g.drawMix()
	return g
}

func (g *generator) drawMix() {
	g.workload = workload.New(workload.Options{Clients: 1, Partitions: 1, Ops: math.MaxInt, Bare: true}, g.rand)
	g.teachBounds()
	if g.only = ""; g.profile.Has(operation.FeaturePurgeSubject) && g.rand.IntN(g.oneSubjectShare) == 0 {
		g.only = g.subject()
	}
}

// next returns the next request of the workload for a client to send.
func (g *generator) next() operation.Op {
	g.mu.Lock()
	defer g.mu.Unlock()
	if look := g.look; look != nil {
		g.look = nil
		return *look
	}
	if o, ok := g.lifecycleRequest(); ok {
		return o
	}
	g.atEdge = g.atEdge || g.edges && g.rand.IntN(2*g.purgeShare) == 0
	for {
		o, ok := g.draw()
		if !ok {
			continue
		}
		if at := o.Ask.At; o.F == operation.DeleteRecords && g.profile.KeepsNewest && (at.Offset < 0 || at.Offset >= g.end) {
			at.Offset = max(g.end-1, 0)
		}
		if !g.name(&o.Ask) {
			continue
		}
		g.requests++
		if o.Removes() {
			g.purges++
			g.planFollowUps()
		}
		return o
	}
}

// draw returns a random request. It returns false if the request should be skipped, for example
// because the broker does not support it or the workload has had its share of purges.
func (g *generator) draw() (operation.Op, bool) {
	if g.atEdge {
		g.atEdge = false
		return g.edgePurge()
	}
	if g.workload.Issued() >= mixLength {
		g.drawMix()
	}
	choice, _ := g.workload.Next(0)
	o, ok := g.translate(choice.Request)
	crowded := o.Removes() && g.purges*g.purgeShare > g.requests
	return o, ok && !crowded && !g.wasted(&o)
}

// single returns an append of one message. The subject applies if the broker has subjects.
func (g *generator) single(subject string) operation.Op {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.profile.Has(operation.FeatureSubjects) {
		subject = ""
	}
	o := operation.Op{F: operation.Append, Ask: operation.Ask{Payloads: []op.Payload{g.payload()}, Subject: subject}}
	g.label(&o.Ask)
	return o
}

func (g *generator) payload() op.Payload {
	g.payloads++
	return op.Payload("m" + strconv.Itoa(g.payloads))
}

// appended returns an upper bound on the number of messages that the clients have sent.
func (g *generator) appended() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.payloads
}

// bounds returns the log's start and end offsets as the clients last saw them. The start is at
// index op.EarliestOffset, and the end at op.LatestOffset.
func (g *generator) bounds() [2]int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return [...]int64{op.EarliestOffset: g.start, op.LatestOffset: g.end}
}

// lastPurge returns when the latest purge was acknowledged, or the zero time.
func (g *generator) lastPurge() time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.purged
}

// chance returns true with probability 1/n.
func (g *generator) chance(n int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.rand.IntN(n) == 0
}

// translate converts a request of the simulator's workload into one for the broker. It returns
// false if the broker does not support the request.
func (g *generator) translate(r *op.Request) (operation.Op, bool) {
	has := g.profile.Has
	o := operation.Op{F: r.Kind.String()}
	at := operation.At(max(int64(r.At.Offset), 0))
	key := adapter.Keys[(int(r.Key.ID)+len(adapter.Keys)-1)%len(adapter.Keys)]
	switch r.Kind {
	case op.Append:
		for range bounded(len(r.Payloads), g.profile.MaxAppend) {
			o.Ask.Payloads = append(o.Ask.Payloads, g.payload())
		}
		if has(operation.FeatureSubjects) {
			o.Ask.Subject = g.subject()
		}
		if has(operation.FeatureRollup) && g.rand.IntN(g.purgeShare) == 0 {
			o.Ask.Rollup = operation.Rollup(1 + g.rand.IntN(2))
		}
		g.label(&o.Ask)
		return o, true
	case op.Poll:
		return g.poll(r, key, at)
	case op.StoreBookmark:
		o.Ask = operation.Ask{Key: key, At: at}
		return o, has(operation.FeatureBookmarks)
	case op.GetBookmark:
		o.Ask.Key = key
		return o, has(operation.FeatureBookmarks)
	case op.DeleteBookmark:
		o.Ask.Key = key
		return o, has(operation.FeatureDeleteBookmark)
	case op.ListOffsets:
		o.Ask.Which = r.Which
		if r.Which == op.OffsetForTimestamp {
			o.Ask.Timestamp = new(max(r.Timestamp, 0))
			return o, has(operation.FeatureTimestamps)
		}
		return o, has(operation.FeatureListOffsets)
	case op.DeleteRecords:
		if r.At.Offset < 0 {
			at.Offset = -1
		}
		return g.partialPurge(at)
	}
	if has(operation.FeaturePurge) {
		o.Ask.Subject = g.only
		return o, true
	}
	return g.partialPurge(operation.At(-1))
}

func (g *generator) poll(r *op.Request, key string, at *operation.Position) (operation.Op, bool) {
	p, strategy := g.profile, r.Strategy
	// The client of a broker without consumer positions reads by offset.
	if strategy == op.Next && !p.Has(operation.FeaturePollNext) {
		strategy = op.AtOffset
		at.Offset = g.start + g.rand.Int64N(max(g.end-g.start, 0)+1)
	}
	o := pollRequest(p, strategy, key, at, int(r.Max))
	o.Ask.AutoCommit = strategy == op.Next && r.AutoCommit && p.Has(operation.FeatureAutoCommit)
	if strategy != op.Next && p.Has(operation.FeatureSubjects) && g.rand.IntN(2) == 0 {
		o.Ask.Subject = g.subject()
	}
	return o, p.Has(o.Kind().Feature)
}

// pollRequest builds a poll. key names the consumer for the strategy op.Next or is operation.NewConsumer, and at is the start
// position for op.AtOffset.
func pollRequest(p *adapter.Profile, strategy op.Strategy, key string, at *operation.Position, limit int) operation.Op {
	ask := operation.Ask{Strategy: strategy, Max: new(uint32(bounded(limit, p.MaxRead)))}
	if key == operation.NewConsumer {
		ask.Key, ask.Max = key, new(uint32(bounded(limit, p.MaxPull)))
	}
	switch strategy {
	case op.AtTimestamp:
		ask.Timestamp = new(op.Timestamp(0))
	case op.Next:
		ask.Key, ask.Max = key, new(uint32(bounded(limit, p.MaxPull)))
		if p.Has(operation.FeatureSubjects) {
			ask.Subject = p.Subjects().Filters[key]
		}
	case op.AtOffset:
		if ask.At = at; p.Has(operation.FeatureSubjects) && at.Offset < 1 {
			ask.At = operation.At(1) // sequence 0 means not set
		}
	}
	return operation.Op{F: operation.Poll, Ask: ask}
}

func (g *generator) subject() string {
	names := g.profile.Subjects().Names
	return names[g.rand.IntN(len(names))]
}

func bounded(n, limit int) int {
	if limit == 0 {
		return n
	}
	return min(n, limit)
}

// learn updates the generator's estimate of the log's start and end offsets from the completed
// operation o, so that later requests use realistic offsets.
func (g *generator) learn(o *operation.Op) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.learnTimes(o)
	if o.Answer.Code != op.OK || o.F == operation.Poll {
		return
	}
	if o.Removes() {
		g.purged = time.Now()
	}
	at := o.Answer.Position
	switch {
	case o.F == operation.StoreBookmark || o.F == operation.DeleteBookmark:
		g.stored[o.Ask.Key] = o.F == operation.StoreBookmark
		return
	case o.F == operation.Purge && g.profile.Contract().RestartsOffsets():
		g.forget()
	case o.F == operation.Purge && o.Ask.Subject == "" && o.Ask.At == nil && o.Ask.Keep == nil && o.Ask.Key == "":
		g.start = g.end
	case at == nil:
		return
	case o.F == operation.Append:
		g.end = max(g.end, g.number(at)+int64(len(o.Ask.Payloads)))
		if t := o.Answer.Timestamp; t != nil {
			g.workload.Learn(&op.Request{Kind: op.Append}, &op.Reply{Timestamp: *t}, true, 0)
		}
	case o.F == operation.DeleteRecords, o.F == operation.ListOffsets && o.Ask.Which == op.EarliestOffset:
		g.start = at.Offset
	}
	g.teachBounds()
}

// learnTimes records the timestamps in a reply. That of an append is the first message's.
func (g *generator) learnTimes(o *operation.Op) {
	if g.times == nil {
		return
	}
	if t := o.Answer.Timestamp; o.F == operation.Append && t != nil {
		g.times[o.Ask.Payloads[0]] = *t
	}
	for _, r := range o.Answer.Records {
		if r.Timestamp != nil {
			g.times[r.Payload] = *r.Timestamp
		}
	}
}

// timeOf returns the timestamp that a reply has shown of a message, or nil.
func (g *generator) timeOf(m op.Payload) *op.Timestamp {
	g.mu.Lock()
	defer g.mu.Unlock()
	if t, ok := g.times[m]; ok {
		return &t
	}
	return nil
}

// restart tells the generator that the topic has been deleted and created again.
func (g *generator) restart() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.forget()
	g.deleted = nil
	g.teachBounds()
}

func (g *generator) forget() {
	g.generation, g.start, g.end = g.generation+1, 0, 0
	g.returned = nil
	clear(g.stored)
}

// replaces reports whether a request to store a consumer offset probably overwrites an earlier one.
func (g *generator) replaces(store *operation.Ask) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.stored[store.Key] && store.At.Offset < g.end
}

func (g *generator) teachBounds() {
	for which, offset := range [...]int64{op.EarliestOffset: g.start, op.LatestOffset: g.end} {
		at := op.Position{Generation: g.generation, Offset: op.Offset(offset)}
		g.workload.Learn(&op.Request{Kind: op.ListOffsets, Which: op.Which(which)}, &op.Reply{Found: true, Position: at}, true, 0)
	}
}
