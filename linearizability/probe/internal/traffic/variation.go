package traffic

import (
	"context"
	"math/rand/v2"
	"time"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/probe/internal/target"
	"purgelab/model/op"
)

// raceWait bounds how long a purge waits for the append that it is to race.
const raceWait = 20 * time.Millisecond

// variation holds the workload parameters that the seed chooses under --vary.
type variation struct {
	// At most one in purgeShare requests is a purge. Without this bound, purges would crowd
	// out the appends on a broker that supports few other requests. A high share lets the
	// log grow over many segments.
	purgeShare int
	// maxHeld bounds the deliveries that a client leaves unsettled across its requests.
	maxHeld int
	// edges aims half of the partial purges at an edge of the log.
	edges bool
	// races sends half of the purges while another client's append is in flight.
	races bool
	// repeats follows half of the purges with another, and looks follows each with a read of
	// the start, before an append can repair what the purge left.
	repeats, looks bool
	// shuffledAcks acknowledges deliveries in a random order.
	shuffledAcks bool
}

var plainVariation = variation{purgeShare: 6, maxHeld: 2}

func drawVariation(r *rand.Rand) variation {
	return variation{
		purgeShare: []int{4, 6, 20, 60}[r.IntN(4)], maxHeld: []int{0, 2, 8}[r.IntN(3)],
		edges: r.IntN(4) > 0, races: r.IntN(2) == 0, shuffledAcks: r.IntN(2) == 0,
		repeats: r.IntN(2) == 0, looks: r.IntN(2) == 0,
	}
}

// maxRepeatDraws limits how many requests the generator draws while it looks for a second purge to
// send directly after a first.
const maxRepeatDraws = 64

// planFollowUps plans the requests that may directly follow a purge: a read of the log's start, and
// a second purge.
func (g *generator) planFollowUps() {
	switch {
	case !g.looks:
	case g.profile.Has(target.ListOffsets):
		g.look = &foreign.Op{F: foreign.ListOffsets, Ask: foreign.Ask{Which: op.EarliestOffset}}
	case g.profile.Has(target.PollFirst):
		g.look = new(pollRequest(g.profile, op.First, "", nil, 1))
	}
	if g.repeatDraws = 0; g.repeats && g.rand.IntN(2) == 0 {
		g.repeatDraws = maxRepeatDraws
	}
}

// aimAtEdge replaces the arguments of a partial purge: with 0, the start, the end, their
// neighbours, a position beyond the end, or any position, which may lie in a gap.
func (g *generator) aimAtEdge(ask *foreign.Ask) {
	size := max(g.end-g.start, 0)
	if ask.At != nil {
		edges := []int64{0, 1, g.start - 1, g.start, g.start + 1, g.end - 2, g.end - 1, g.end, g.end + 1, g.end + 7, g.start + g.rand.Int64N(size+1)}
		ask.At = foreign.At(max(edges[g.rand.IntN(len(edges))], 0))
	}
	if ask.Keep != nil {
		edges := []int64{1, size / 2, size - 1, size, size + 1}
		ask.Keep = new(uint32(max(edges[g.rand.IntN(len(edges))], 1)))
	}
	// To some brokers a sequence or a keep of 0 means a purge of everything.
	switch whole := g.profile.Has(target.Purge) || ask.Subject != ""; {
	case !g.profile.Has(target.Subjects):
	case !whole && ask.At != nil:
		ask.At.Offset = max(ask.At.Offset, 1)
	case whole && ask.Keep != nil && g.rand.IntN(8) == 0:
		ask.Keep = new(uint32(0))
	}
}

// awaitAppend returns when another client sends an append, or after raceWait.
func (c *client) awaitAppend(ctx context.Context) {
	select {
	case <-c.appending:
	case <-time.After(raceWait):
	case <-ctx.Done():
	}
}

// announceAppend releases a purge that waits in awaitAppend.
func (c *client) announceAppend() {
	select {
	case c.appending <- struct{}{}:
	default:
	}
}

// shuffle puts deliveries in the order in which the client acknowledges them.
func (g *generator) shuffle(held []delivery) {
	if !g.shuffledAcks {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.rand.Shuffle(len(held), func(i, k int) { held[i], held[k] = held[k], held[i] })
}
