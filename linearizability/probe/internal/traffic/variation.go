package traffic

import (
	"context"
	"math/rand/v2"
	"time"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// raceWait bounds how long a purge waits for the append that it is to race.
const raceWait = 20 * time.Millisecond

// variation holds the workload parameters that the seed chooses under --vary.
type variation struct {
	// At most one in purgeShare requests is a purge. Without this bound, purges would crowd
	// out the appends on a broker that supports few other requests. A high share lets the
	// log grow over many segments.
	purgeShare int
	// maxHeld bounds the deliveries that a client leaves unsettled across its requests. It settles
	// all of them after one in flushShare requests.
	maxHeld, flushShare int
	// In one of oneSubjectShare mixes, all purges select the same subject.
	oneSubjectShare int
	// edges adds purges with a cutoff at an edge of the log, half as many as purgeShare allows. It
	// also follows half of all purges with such a purge.
	edges bool
	// races sends half of the purges while another client's append is in flight.
	races bool
	// looks follows each purge with a read of the log's start, before an append can mask a faulty
	// purge.
	looks bool
	// shuffledAcks acknowledges deliveries in a random order.
	shuffledAcks bool
	// promptPulls follows each nak with a pull, so that no purge comes before the redelivery.
	promptPulls bool
	// maxParked bounds the deliveries that each consumer holds until the purge of a settle.
	maxParked int
	// firstSettle selects the kind of purge of the first settle.
	firstSettle int
}

var plainVariation = variation{purgeShare: 6, maxHeld: 2, flushShare: 2, maxParked: 2, oneSubjectShare: 2}

func drawVariation(r *rand.Rand) variation {
	return variation{
		purgeShare: []int{3, 4, 6, 10, 40}[r.IntN(5)], oneSubjectShare: 4,
		maxHeld: []int{0, 2, 8, 8}[r.IntN(4)], flushShare: []int{2, 10, 10}[r.IntN(3)],
		edges: r.IntN(8) > 0, races: r.IntN(2) == 0, shuffledAcks: r.IntN(2) == 0,
		looks: r.IntN(8) > 0, promptPulls: r.IntN(4) > 0,
		maxParked: []int{2, 40, 40}[r.IntN(3)], firstSettle: r.IntN(60),
	}
}

// planFollowUps plans the requests that may directly follow a purge: a read of the log's start, and
// another purge.
func (g *generator) planFollowUps() {
	switch {
	case !g.looks:
	case g.profile.Has(operation.FeatureListOffsets):
		g.look = &operation.Op{F: operation.ListOffsets, Ask: operation.Ask{Which: op.EarliestOffset}}
	case g.profile.Has(operation.FeaturePollFirst):
		g.look = new(pollRequest(g.profile, op.First, "", nil, 1))
	}
	g.atEdge = g.edges && g.rand.IntN(2) == 0
}

// awaitAppend returns when another client sends an append, or after raceWait.
func (c *client) awaitAppend(ctx context.Context) {
	select {
	case <-c.appending:
	case <-time.After(raceWait):
	case <-ctx.Done():
	}
}

// announceAppend signals that this client is sending an append. Another client may be holding back a
// purge until then (see awaitAppend), so that the two requests race.
func (c *client) announceAppend() {
	select {
	case c.appending <- struct{}{}:
	default:
	}
}

// shuffle randomly reorders unacknowledged deliveries, so that the client acknowledges them out of
// order. It does nothing unless this run's workload uses shuffled acks.
func (g *generator) shuffle(held []delivery) {
	if !g.shuffledAcks {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.rand.Shuffle(len(held), func(i, k int) { held[i], held[k] = held[k], held[i] })
}
