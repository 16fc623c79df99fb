// Package workload generates client requests. It pools the replies of all clients, so that
// it can make their operations conflict. All choices come from the caller's random
// generator.
//
// Each family of operations has a file, with one function that samples a request and one
// that learns from the reply. Uniform random choice finds few bugs, so the generator is
// biased:
//
//   - After a purge, the next operations on that partition are sent without a pause,
//     so that they race with it.
//   - After a fault every client first reads from the start.
//   - Positions of earlier generations and incarnations are reused.
//   - Offsets are often at the start or end of the log, adjacent, or out of range.
//   - There are few keys, so that clients share bookmarks.
//   - Purges and deletions may expect a position: the current one or an old one.
//   - The weight of each operation differs between runs, so a generation lasts from a
//     few operations to the whole run.
//
// Payloads are unique, so each record identifies its append.
package workload

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"

	"purgelab/model/op"
)

// Options describe a workload.
type Options struct {
	Clients    int
	Partitions int
	// Ops is the total number of operations of all clients.
	Ops int
	// Bare sends every position as an offset only.
	Bare bool
	// Unknown limits the mutations whose outcome may stay unknown. Further mutations have
	// no timeout.
	Unknown int
	// MaxThink is the longest pause between two operations of a client, in
	// microseconds; 0 means no pause.
	MaxThink int64
	// Accepted is the percentage of purges that are acknowledged when their intent is
	// committed, before they are applied. Of those without a condition, one in four purges
	// the whole topic, or one in two if there are several partitions.
	Accepted int
	// Recreate is how many times a partition is re-created. Clients also send the old
	// partition's positions to the new one.
	Recreate int
	// Swarm, if not nil, chooses random kinds of operations to omit from the run. Appends and one
	// kind of deletion always remain.
	Swarm *rand.Rand
	// Padding bounds the bytes that a payload has beyond its name; 0 means 40.
	Padding int
	// Keys is the number of consumers and groups that have bookmarks; 0 means 5.
	Keys int
	// StoreWeight multiplies the frequency of StoreBookmark; 0 means 1.
	StoreWeight int
	// PurgeWeight multiplies the frequency of purges; 0 means 1.
	PurgeWeight int
	// ReadBack makes the clients share one read of all messages and bookmarks after a fault, in addition
	// to Ops. Without it, each client reads only the messages.
	ReadBack bool
	// FillFirst postpones most purges until the partition has messages and a bookmark to remove.
	FillFirst bool
}

// Workload generates the client requests of one run, and learns from their replies.
type Workload struct {
	o           Options
	rand        *rand.Rand
	partitions  []partition
	mix         []family // families with this run's weights
	calm, race  int      // total weights of mix: normally, and right after a purge
	issued      int
	recreations int
	unknown     int // mutations that timed out or still may
	payloads    int
	duePurges   int // see PurgeNext
	// unconditional turns off expected positions in purges.
	unconditional bool
	reread        []int         // per client: partitions still to be read after a fault
	readBack      []*op.Request // the reads that Options.ReadBack still asks for
}

// partition is the generator's knowledge of one partition.
type partition struct {
	id         op.Partition
	latest     op.Position // incarnation and generation; Offset is unused
	start, end op.Offset
	old        []op.Position // a bounded sample of the positions seen
	times      []op.Timestamp
	race       int  // operations still to be sent without a pause
	settled    int  // operations since the last purge
	marked     bool // a bookmark was sent since the last purge, for Options.FillFirst
	purgeDue   bool // Options.FillFirst has postponed a purge
}

const maxOld = 24

// New returns a workload that draws its random choices from r.
func New(o Options, r *rand.Rand) *Workload {
	o.Padding, o.Keys = cmp.Or(o.Padding, 40), cmp.Or(o.Keys, 5)
	w := &Workload{o: o, rand: r, reread: make([]int, o.Clients)}
	w.partitions = make([]partition, o.Partitions)
	for i := range w.partitions {
		w.partitions[i] = partition{id: op.Partition(i), latest: op.Position{Incarnation: 1}}
	}
	w.drawMix()
	return w
}

// Choice is a generated client request, together with how to send it. The Think field is the pause
// before the request, and the Patience field is its timeout (0 for none). Both are in microseconds.
type Choice struct {
	Request         *op.Request
	Think, Patience int64
	// Accepted acknowledges a purge when its intent is committed. Topic does the same for
	// a purge of every partition.
	Accepted, Topic bool
	// Recreate re-creates the request's partition instead of sending the request. InTwo
	// deletes and creates it in separate steps.
	Recreate, InTwo bool
	// NoAck sends the request without waiting for a reply (ack=none).
	NoAck bool
}

// WithoutConditions turns off conditional purges, for a system that lacks them.
func (w *Workload) WithoutConditions() { w.unconditional = true }

// PurgeNext makes the next operation a purge.
func (w *Workload) PurgeNext() { w.duePurges++ }

// Issued returns the number of operations generated.
func (w *Workload) Issued() int { return w.issued }

// Fault tells the workload that a fault began or ended. The clients then reread every partition.
func (w *Workload) Fault() {
	if w.o.ReadBack {
		w.readBack = slices.DeleteFunc(w.Quiet(), func(r *op.Request) bool { return r.Kind == op.ListOffsets })
		return
	}
	for i := range w.reread {
		w.reread[i] = w.o.Partitions
	}
}

// family is one kind of operation. Its weights say how often it is chosen, normally and just after a
// purge.
type family struct {
	calm, race int
	sample     func(*Workload, *partition) *op.Request
}

// stores and purges are the indexes of the consumer offset commit and of the purge in families.
const stores, purges = 2, 7

var families = []family{
	{26, 24, sampleAppend},
	{24, 24, samplePoll},
	{12, 16, sampleStore},
	{4, 5, sampleDeleteBookmark},
	{8, 8, sampleGetBookmark},
	{9, 8, sampleListOffsets},
	{9, 9, sampleDeleteRecords},
	{6, 4, samplePurge},
}

// drawMix chooses how often this run issues each kind of operation: with a third of its default
// weight, the default, or double. Appends and polls never get less than the default.
func (w *Workload) drawMix() {
	for i, f := range families {
		third := 1 + w.rand.IntN(6) // 1: a third of the weight; 2-4: the default; 5-6: double
		switch {
		case third == 1 && i > 1:
			f.calm, f.race = max(1, f.calm/3), f.race/3
		case third > 4:
			f.calm, f.race = 2*f.calm, 2*f.race
		}
		if i == stores && w.o.StoreWeight > 0 {
			f.calm *= w.o.StoreWeight
		}
		if i == purges && w.o.PurgeWeight > 0 {
			f.calm *= w.o.PurgeWeight
		}
		w.mix = append(w.mix, f)
	}
	if w.o.Swarm != nil {
		w.leaveOut(w.o.Swarm)
	}
	for _, f := range w.mix {
		w.calm, w.race = w.calm+f.calm, w.race+f.race
	}
}

// leaveOut omits each kind of operation from the run with probability one half. Appends always
// remain, and so does at least one of purges and deletions.
func (w *Workload) leaveOut(r *rand.Rand) {
	all := w.mix
	for left := false; !left; {
		w.mix = nil
		for i := range all {
			f := all[i]
			switch {
			case i == 0: // appends
			case r.IntN(2) == 0:
				continue
			case i >= len(all)-2: // deletions and purges, the last two
				left = true
				f.race = max(1, f.race)
			}
			w.mix = append(w.mix, f)
		}
	}
}

// Next returns the client's next operation, or false when all are issued.
func (w *Workload) Next(client int) (Choice, bool) {
	if w.issued >= w.o.Ops {
		return Choice{}, false
	}
	if w.duePurges > 0 {
		w.duePurges--
		w.issued++
		p := &w.partitions[w.rand.IntN(len(w.partitions))]
		return w.complete(p, Choice{Request: samplePurge(w, p)}), true
	}
	if len(w.readBack) > 0 {
		r := w.readBack[0]
		w.readBack = w.readBack[1:]
		return Choice{Request: r, Patience: w.timeout(false)}, true
	}
	w.issued++
	if n := w.reread[client]; n > 0 {
		w.reread[client] = n - 1
		return Choice{Request: &op.Request{Kind: op.Poll, Partition: w.partitions[n-1].id, Strategy: op.First, Max: 100}, Patience: w.timeout(false)}, true
	}
	p := &w.partitions[w.rand.IntN(len(w.partitions))]
	var c Choice
	if w.recreations < w.o.Recreate && w.rand.IntN(max(1, w.o.Ops/(2*w.o.Recreate))) == 0 {
		w.recreations++
		return Choice{Request: &op.Request{Partition: p.id}, Recreate: true, InTwo: w.rand.IntN(2) == 0}, true
	}
	if p.race > 0 {
		p.race--
		c.Request = w.pick(p, w.race, func(f *family) int { return f.race })
	} else {
		c.Request = w.pick(p, w.calm, func(f *family) int { return f.calm })
		if w.o.MaxThink > 0 {
			c.Think = w.rand.Int64N(w.o.MaxThink)
		}
	}
	if w.o.FillFirst {
		c.Request = w.fillFirst(p, c.Request)
	}
	return w.complete(p, c), true
}

// complete chooses how to send a request to partition p.
func (w *Workload) complete(p *partition, c Choice) Choice {
	p.settled++
	if c.Request.Kind == op.Purge {
		p.race, p.settled = 4*w.o.Clients, 0
	}
	if w.noAck(c.Request) {
		c.NoAck = true
		return c
	}
	c.Patience = w.timeout(c.Request.Mutates())
	if c.Request.Kind == op.Purge && w.o.Accepted > 0 {
		w.acknowledge(&c)
	}
	return c
}

func (w *Workload) pick(p *partition, total int, weight func(*family) int) *op.Request {
	n := w.rand.IntN(total)
	for i := range w.mix {
		f := &w.mix[i]
		n -= weight(f)
		if n < 0 {
			return f.sample(w, p)
		}
	}
	panic("workload: weights do not add up")
}

// timeout returns a request's timeout in microseconds, or 0 for none. Reads always have one. One
// write in six gets a short timeout, which may leave its outcome unknown; Options.Unknown limits
// the number of such writes.
func (w *Workload) timeout(mutates bool) int64 {
	const ms = 1000
	if !mutates {
		return 200*ms + w.rand.Int64N(1500*ms)
	}
	if w.rand.IntN(6) != 0 || w.unknown >= w.o.Unknown {
		return 0
	}
	w.unknown++
	return 5*ms + w.rand.Int64N(400*ms)
}

// noAck randomly decides whether to send r without waiting for a reply. It picks one in 24 of the
// requests that append or change a consumer offset. The outcome of such a request is unknown, so
// Options.Unknown limits their number.
func (w *Workload) noAck(r *op.Request) bool {
	switch r.Kind {
	case op.Append, op.StoreBookmark, op.DeleteBookmark:
		if w.unknown < w.o.Unknown && w.rand.IntN(24) == 0 {
			w.unknown++
			return true
		}
	}
	return false
}

// acknowledge randomly decides whether purge c is acknowledged early, when its intent is committed,
// instead of when the partition has applied it.
//
// An early reply to a conditional purge does not say whether the condition held, so the outcome is
// unknown. Options.Unknown limits such outcomes. A conditional purge is therefore acknowledged early
// only if it has a timeout, because it then counts towards that limit already.
func (w *Workload) acknowledge(c *Choice) {
	if w.rand.IntN(100) >= w.o.Accepted {
		return
	}
	conditional := c.Request.Expected != nil
	c.Accepted = !conditional || c.Patience > 0
	often := 4 // one purge in this many is a topic purge
	if len(w.partitions) > 1 {
		often = 2
	}
	c.Topic = !conditional && w.rand.IntN(often) == 0
}

// Learn updates the generator with the reply to a request. known is false if the outcome
// is unknown, and patience is the request's timeout.
func (w *Workload) Learn(r *op.Request, reply *op.Reply, known bool, patience int64) {
	if known && patience > 0 && r.Mutates() {
		w.unknown-- // the reply came before the timeout
	}
	if !known || r.Kind == op.Register {
		return
	}
	p := w.partition(r.Partition)
	if p == nil {
		return // the partition was re-created under another number
	}
	switch r.Kind {
	case op.Append:
		learnAppend(p, r, reply)
	case op.Poll:
		learnPoll(w, p, r, reply)
	case op.GetBookmark:
		if reply.Found {
			w.keep(p, reply.Position)
		}
	case op.ListOffsets:
		learnListOffsets(p, r, reply)
	case op.DeleteRecords:
		learnDeleteRecords(p, reply)
	case op.Purge:
		learnPurge(w, p, reply)
	}
	if reply.Code.HasBounds() {
		p.see(reply.Position, reply.Start, reply.End)
	}
}

func (w *Workload) partition(id op.Partition) *partition {
	for i := range w.partitions {
		if p := &w.partitions[i]; p.id == id {
			return p
		}
	}
	return nil
}

// Moved tells the workload that a partition was re-created under a new number. The workload
// remembers positions in the old partition, so that later requests can name stale positions.
func (w *Workload) Moved(from, to op.Partition, incarnation op.Incarnation) {
	p := w.partition(from)
	if p == nil {
		return // already reported
	}
	last := p.latest
	last.Offset = max(0, p.end-1)
	w.keep(p, last)
	w.readBack = nil // it names the old partition
	p.id, p.latest, p.start, p.end = to, op.Position{Incarnation: incarnation}, 0, 0
	p.race = 4 * w.o.Clients
}

// see updates the partition's known start and end offsets, unless they date from before the latest
// known purge.
func (p *partition) see(at op.Position, start, end op.Offset) {
	if !p.current(at) {
		return
	}
	p.start, p.end = max(p.start, start), max(p.end, end)
}

// current reports whether position at is in the latest known purge generation. If at is in a newer
// generation, that becomes the latest.
func (p *partition) current(at op.Position) bool {
	if at.Generation > p.latest.Generation {
		p.latest.Generation, p.start, p.end = at.Generation, 0, 0
	}
	return at.Generation == p.latest.Generation
}

// keep remembers a position for use in a later request. By then a purge may have made the position
// stale, which tests how the broker handles stale positions.
func (w *Workload) keep(p *partition, at op.Position) {
	if len(p.old) < maxOld {
		p.old = append(p.old, at)
		return
	}
	p.old[w.rand.IntN(maxOld)] = at
}

func (w *Workload) key() op.Key { return w.nthKey(w.rand.IntN(w.o.Keys)) }

// nthKey returns the n-th bookmark key. The first half of the keys name consumers, the rest groups.
func (w *Workload) nthKey(n int) op.Key {
	consumers := (w.o.Keys + 1) / 2
	if n < consumers {
		return op.Key{Kind: op.Consumer, ID: uint32(n + 1)}
	}
	return op.Key{Kind: op.Group, ID: uint32(n - consumers + 1)}
}

// position returns a position inside the log, at an edge or outside it, or one seen
// earlier, possibly in an older generation.
func (w *Workload) position(p *partition) op.Position {
	at := p.latest
	span := int64(p.end - p.start)
	switch n := w.rand.IntN(20); {
	case n < 8 && span > 0:
		at.Offset = p.start + op.Offset(w.rand.Int64N(span))
	case n < 10:
		at.Offset = p.end
	case n < 12:
		at.Offset = p.end - 1
	case n < 13:
		at.Offset = p.end + 1 + op.Offset(w.rand.IntN(20))
	case n < 14:
		at.Offset = p.start - 1
	case n < 15:
		at.Offset = p.start
	case n < 16:
		at.Offset = 0
	case len(p.old) > 0:
		return p.old[w.rand.IntN(len(p.old))]
	}
	return at
}

// expected chooses the precondition for a conditional purge or deletion, which takes effect only if
// the log ends at the returned position. It is usually the last known end of the log.
func (w *Workload) expected(p *partition) *op.Position {
	at := p.latest
	at.Offset = p.end
	if w.rand.IntN(4) == 0 {
		at = w.position(p)
	}
	return &at
}

// payload returns a new unique payload of random length.
func (w *Workload) payload() op.Payload {
	w.payloads++
	b := make([]byte, 0, 48)
	b = strconv.AppendInt(append(b, 'm'), int64(w.payloads), 10)
	for n := w.rand.IntN(w.o.Padding); n > 0; n-- {
		b = append(b, '.')
	}
	return op.Payload(b)
}
