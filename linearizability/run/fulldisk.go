package run

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"purgelab/impl/sim"
	"purgelab/model/op"
)

// With the parameter disk-kib, a run ends with a removal on small disks:
//
//  1. The machines restart with the server's settings, on disks of different sizes.
//  2. One client appends, and sometimes polls by time, until it is refused, or has written more than the smallest disk holds. Another program may
//     take the free space of some disks meanwhile, also while their machines are down.
//  3. The client removes so many messages that the others fit on every disk. Machines crash at random disk calls.
//  4. Every replica must catch up, no disk may stay full, and an append must succeed.
//
// Messages fit if the journal and the segments can each hold a copy. If the reference model keeps messages that the removal
// names, it may make too little room. A step that is stuck then gets larger disks; see enlargeIfKept. With the parameter rushes, the disks
// fill during the workload instead; see rush.go.

const (
	// The smallest disk has the size of messagesPerDisk messages, and so holds fewer than half as many.
	messagesPerDisk = 64
	// slackMessages is the room, in messages, for files that are partly deleted, for checkpoints and for the last append.
	slackMessages  = 14
	appendsPerPoll = 5
)

// diskPercents are the sizes of the disks in one run, as percentages of the smallest. Three machines get the first
// three in a random order, and five all of them.
var diskPercents = [][]int64{
	{100, 100, 100, 100, 100},
	{100, 400, 400, 100, 400},
	{100, 400, 400, 400, 400},
	{100, 110, 400, 105, 400},
	{100, 120, 400, 115, 130},
	{100, 125, 400, 400, 100},
}

// filling is the state of that phase.
type filling struct {
	*simulation
	settings     *Settings
	rand         *rand.Rand
	partition    int // the first one
	messageBytes int64
	longJournals bool // the journals keep a copy of every message
	// sent counts the appends so far, and stored those that were acknowledged.
	sent, stored int
	// removals has the purges and deletions that are to make room, until the disks are enlarged.
	removals []op.Request

	// In a run with rushes.
	faulty   bool // the planned faults go on
	lastRush bool
	recalled []int // the machines that the plan had left down when its faults ended
	stopped  minority
}

func (m *simulation) newFilling(s *Settings, smallest int64) *filling {
	return &filling{simulation: m, settings: s, rand: m.cluster.Generator("full-disk"), messageBytes: smallest / messagesPerDisk}
}

// diskSizes draws the room on each machine's disk.
func (f *filling) diskSizes(smallest int64) (sizes []int64) {
	percents := diskPercents[f.rand.IntN(len(diskPercents))]
	for _, i := range f.rand.Perm(f.settings.Replicas) {
		sizes = append(sizes, smallest*percents[i%len(percents)]/100)
	}
	return sizes
}

func (m *simulation) removeOnFullDisks(ctx context.Context, s *Settings) (stuck *sim.Obstacle, err error) {
	c, smallest := m.cluster, int64(s.tuning()["disk-kib"])<<10
	live := c.Live()
	if smallest == 0 || s.rushCount() > 0 || !s.canDiscard(s.tuning()) || len(live) == 0 || !c.Sound() {
		return nil, nil
	}
	f := m.newFilling(s, smallest)
	f.partition, f.longJournals = live[0], s.CompactOps == 0 || f.rand.IntN(3) > 0
	c.Faults.LimitDisks(f.diskSizes(smallest), f.longJournals)
	stuck, err = inTurn(ctx, f.quiesce, f.fill, f.remove, f.appendAgain, m.readAll)
	if stuck == nil && err == nil {
		m.checkAtRest(s)
	}
	return stuck, err
}

// phaseStep is a step of a phase. It returns the obstacle if the cluster is stuck.
type phaseStep func(context.Context) (*sim.Obstacle, error)

// inTurn takes the steps of a phase, until one of them is stuck or fails.
func inTurn(ctx context.Context, steps ...phaseStep) (stuck *sim.Obstacle, err error) {
	for _, step := range steps {
		if stuck, err = step(ctx); stuck != nil || err != nil {
			break
		}
	}
	return stuck, err
}

// canDiscard reports whether every replica uses the storage that can discard messages on a full disk.
func (s *Settings) canDiscard(t tuning) bool {
	return s.rejoins() && !s.inPlace() && t["stores"] == 0
}

// request lets a client make one request, and waits for its outcome.
func (f *filling) request(ctx context.Context, o sim.Order) (stuck *sim.Obstacle, err error) {
	f.script.orders = append(f.script.orders, o)
	f.cluster.Clients.Resume()
	return f.within(ctx, RestTicks, f.cluster.Clients.Idle)
}

// insistTicks bounds all attempts of one removal, some of which the planned faults may defeat.
const insistTicks = 8 * RestTicks

// insist repeats a removal until it is answered. It needs no session, which a full replica could not open.
func (f *filling) insist(ctx context.Context, removal op.Request) (stuck *sim.Obstacle, err error) {
	f.removals = append(f.removals, removal)
	begun := f.cluster.Now()
	for answered := false; !answered; answered = f.script.outcome == sim.Answered {
		if ticksSince(begun, f.cluster) > insistTicks && f.enlargeIfKept() {
			begun = f.cluster.Now()
		}
		if ticksSince(begun, f.cluster) > insistTicks {
			return &sim.Obstacle{Check: "removal-not-answered", Text: fmt.Sprintf("a %v on full disks got no answer in %d ticks", removal.Kind, insistTicks)}, nil
		}
		if stuck, err = f.request(ctx, sim.Order{Request: new(removal), Sessionless: true}); stuck != nil || err != nil {
			return stuck, err
		}
	}
	return nil, nil
}

// enlargeIfKept enlarges the disks, as their operator would have to, if the contract may keep messages that a removal was to free. It
// reports whether it did.
func (f *filling) enlargeIfKept() bool {
	if !slices.ContainsFunc(f.removals, func(r op.Request) bool { return mayKeep(f.cluster, r, f.script.unanswered) }) {
		return false
	}
	f.removals = nil
	f.trace.coverage.KeptFullDisks++
	f.cluster.Faults.EnlargeDisks()
	return true
}

func (f *filling) nextAppend() *op.Request { return f.appendOf(f.messageBytes) }

// appendOf returns an append of one new message of the given size.
func (f *filling) appendOf(bytes int64) *op.Request {
	f.sent++
	name := fmt.Sprintf("fill%d", f.sent)
	payload := op.Payload(name + strings.Repeat(".", int(bytes)-len(name)))
	return &op.Request{Kind: op.Append, Partition: op.Partition(f.partition), Payloads: []op.Payload{payload}}
}

// pollByTime returns a poll that is an op, and whose result depends on the messages' timestamps.
func pollByTime(ts op.Timestamp) *op.Request {
	return &op.Request{Kind: op.Poll, Strategy: op.AtTimestamp, Timestamp: ts, Max: 1, AutoCommit: true, Key: op.Key{Kind: op.Group, ID: 1}}
}

func (f *filling) fill(ctx context.Context) (stuck *sim.Obstacle, err error) {
	limit := messagesPerDisk/2 + f.rand.IntN(messagesPerDisk/2)
	if !f.longJournals {
		limit += messagesPerDisk / 2
	}
	crowdedAfter := 1 + f.rand.IntN(4*limit)
	for f.sent < limit {
		if stuck, err = f.request(ctx, sim.Order{Request: f.nextAppend(), UntilFull: true}); stuck != nil || err != nil {
			return stuck, err
		}
		if f.script.outcome != sim.Answered {
			break
		}
		f.stored++
		if f.stored%appendsPerPoll == 0 {
			poll := pollByTime(0)
			poll.Partition = op.Partition(f.partition)
			if stuck, err = f.request(ctx, sim.Order{Request: poll, UntilFull: true}); stuck != nil || err != nil {
				return stuck, err
			}
		}
		if f.stored == crowdedAfter {
			f.crowd()
		}
	}
	if f.rand.IntN(4) == 0 {
		f.crowd()
	}
	return nil, nil
}

// crowd lets another program take the free space of one disk, or of all. The machines may crash first, which frees
// the space of what they had not made durable.
func (f *filling) crowd() {
	ids := []int{1 + f.rand.IntN(f.settings.Replicas)}
	if f.rand.IntN(2) == 0 {
		ids = f.rand.Perm(f.settings.Replicas)
		for i := range ids {
			ids[i]++
		}
	}
	if f.rand.IntN(2) == 0 {
		f.cluster.Crash(ids, f.persisted(), f.downtime())
	}
	for _, id := range ids {
		f.cluster.Faults.TakeFreeSpace(id)
	}
}

// persisted reports whether a power loss keeps every acknowledged write.
func (f *filling) persisted() bool {
	return f.settings.Messages == "persisted" && f.settings.Bookmarks == "persisted"
}

func (f *filling) downtime() int64 { return (1 + f.rand.Int64N(100)) * sim.Millisecond }

// remove purges the partition or deletes its oldest messages, and requires every replica to catch up.
func (f *filling) remove(ctx context.Context) (stuck *sim.Obstacle, err error) {
	c := f.cluster
	room := c.Faults.Room(f.partition, slackMessages*f.messageBytes)
	request := op.Request{Kind: op.Purge}
	if fits := min((room/f.messageBytes-slackMessages)/2, int64(f.stored)); fits > 0 && f.rand.IntN(3) > 0 {
		request = op.Request{Kind: op.DeleteRecords, At: f.script.appended}
		request.At.Offset -= op.Offset(f.rand.Int64N(fits))
	}
	if c.Faults.FullDisk(f.partition) != nil {
		f.trace.coverage.FullDiskRemovals++
	}
	for id := 1; id <= f.settings.Replicas; id++ {
		if f.rand.IntN(2) == 0 {
			power := f.rand.IntN(2) == 0
			defer c.Faults.AimAt(id, sim.Aim{Nth: 1 + f.rand.IntN(40), After: f.rand.IntN(2) == 0, Power: power, Down: f.downtime()})()
		}
	}
	request.Partition = op.Partition(f.partition)
	if stuck, err = f.insist(ctx, request); stuck != nil || err != nil {
		return stuck, err
	}
	stuck, err = f.within(ctx, RestTicks, func() bool { return c.Obstacle() == nil && c.Faults.FullDisk(f.partition) == nil })
	if stuck != nil && c.Obstacle() == nil {
		stuck = c.Faults.FullDisk(f.partition)
	}
	return stuck, err
}

func (f *filling) appendAgain(ctx context.Context) (stuck *sim.Obstacle, err error) {
	if stuck, err = f.request(ctx, sim.Order{Request: f.nextAppend()}); stuck != nil || err != nil {
		return stuck, err
	}
	return f.within(ctx, RestTicks, f.quiescent)
}
