package crashpoints

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/internal/shortscript"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// setup is a case without its faults.
type setup struct {
	design    replica.Design
	replicas  int
	profile   *profile
	script    []shortscript.Step
	situation *situation
	// at is the number of steps before the situation's event.
	at   int
	rare bool    // see Options.Rare
	rank float64 // see shuffle
}

func (s *setup) String() string {
	var steps []string
	for _, step := range s.script {
		steps = append(steps, (&operation.Op{F: step.F, Ask: step.Ask}).DescribeRequest())
	}
	if s.situation.event != nil {
		steps = slices.Insert(steps, s.at, "["+s.situation.name+"]")
	}
	return fmt.Sprintf("%v, %d replicas, %s: %s", s.design, s.replicas, s.profile.name, strings.Join(steps, "; "))
}

// appends returns the number of appends before the event.
func (s *setup) appends() (n int) {
	for _, step := range s.script[:s.at] {
		if step.F == operation.Append {
			n++
		}
	}
	return n
}

// profile holds the sizes and the storage of a server. Its other options are those of host.InServer.
type profile struct {
	name      string
	fileBytes int // of a segment; a journal file has twice as many
	compact   replica.Compaction
	transfer  replica.TransferOptions
	// store keeps the messages in a database, whose calls take storeTicks.
	store, volatile bool
	storeTicks      int
	workPerTick     int  // the most steps of disk work that a replica takes in a tick; 0 is no limit
	padding         int  // bytes added to each message
	unbuffered      bool // appends to files are written at once
}

// slow reports whether work takes time. The client then does not wait for the cluster to rest, so that
// its requests overtake checkpoints, removals and the commits of a store.
func (p *profile) slow() bool { return p.storeTicks > 0 || p.workPerTick > 0 }

// slowTransfer sends one batch per tick, so that requests can overtake a transfer.
var slowTransfer = replica.TransferOptions{ChunkBytes: 1, Budget: 1}

var profiles = []profile{
	{name: "small files", fileBytes: 128, compact: replica.Compaction{Ops: 2}, transfer: slowTransfer},
	{name: "large files", fileBytes: 1024}, // only a deletion causes a checkpoint
	{name: "large files, frequent checkpoints", fileBytes: 1024, compact: replica.Compaction{Ops: 1}, transfer: slowTransfer},
	{name: "store", fileBytes: 128, compact: replica.Compaction{Ops: 2}, transfer: slowTransfer, store: true},
	{name: "store with a backlog", fileBytes: 128, compact: replica.Compaction{Ops: 4}, store: true, storeTicks: 2},
	{name: "volatile store", fileBytes: 128, compact: replica.Compaction{Ops: 2}, store: true, volatile: true},
	{name: "slow disk", fileBytes: 128, compact: replica.Compaction{Ops: 2}, workPerTick: 3},
	// The journal reads such entries one by one, and two of them overflow the buffer of a segment.
	{name: "large messages", fileBytes: 96 << 10, compact: replica.Compaction{Ops: 4}, padding: 33 << 10},
}

var consumer, _ = op.ParseKey(shortscript.Consumer)

// scripts returns the generated scripts of up to that many steps, shortest first. A script that deletes a
// stored bookmark has one more, because it needs two steps to store one.
func scripts(d replica.Design, steps int) (all [][]shortscript.Step, _ error) {
	name := "continue"
	if d.Intents() {
		name = "restart"
	}
	c, err := contract.Find(name)
	if err != nil {
		return nil, err
	}
	b := shortscript.Broker{Contract: c, Batches: true, Features: []operation.Feature{
		operation.FeaturePurge, operation.FeatureDeleteRecords, operation.FeaturePollNext, operation.FeatureAutoCommit,
		operation.FeatureBookmarks, operation.FeatureDeleteBookmark,
	}}
	spaces := []*shortscript.Space{shortscript.New(shortscript.Storage, b), shortscript.New(shortscript.Consumers, b)}
	seen := map[string]bool{}
	for n := 1; n <= steps; n++ {
		for _, space := range spaces {
			for _, script := range slices.Concat(space.Scripts(n), space.BookmarkDeletions(n+1)) {
				s := setup{profile: &profile{}, situation: &situation{}, script: script.Steps()}
				if text := s.String(); !seen[text] {
					seen[text], all = true, append(all, s.script)
				}
			}
		}
	}
	return all, nil
}

// setups returns every combination of a script with a profile, a situation and the place of its event.
func setups(d replica.Design, scripts [][]shortscript.Step, rare bool, replicas ...int) (all []*setup) {
	situations, profiles := situations, profiles
	if rare {
		situations, profiles = slices.Concat(situations, rareSituations), slices.Concat(profiles, rareProfiles)
	}
	for _, script := range scripts {
		for i := range situations {
			for j := range profiles {
				for _, n := range replicas {
					s := setup{design: d, replicas: n, profile: &profiles[j], script: script, situation: &situations[i], rare: rare}
					for s.at = len(script); s.possible() && s.at > 0; s.at-- {
						if all = append(all, new(s)); s.situation.event == nil {
							break
						}
					}
				}
			}
		}
	}
	return all
}

// shuffle puts setups in a random order. Most short scripts append little, but a recovery has more to do
// if there are messages and bookmarks, so each that precedes the event makes a setup likelier to come early.
// Each combination of a profile, a situation and a class of next request comes once before any comes again.
func shuffle(all []*setup, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 1))
	for _, s := range all {
		s.rank = random.ExpFloat64()
		for _, step := range s.script[:s.at] {
			switch step.F {
			case operation.Append:
				s.rank /= 8
			case operation.StoreBookmark:
				s.rank /= 2
			}
		}
	}
	byRank := func(a, b *setup) int { return cmp.Compare(a.rank, b.rank) }
	slices.SortFunc(all, byRank)
	type class struct {
		replicas  int
		profile   *profile
		situation *situation
		next      string
	}
	earlier := map[class]int{}
	for i, s := range all {
		x := class{s.replicas, s.profile, s.situation, classOf(s.script[s.at:])}
		s.rank = float64(earlier[x]*len(all) + i)
		earlier[x]++
	}
	slices.SortFunc(all, byRank)
}

// possible reports whether the design claims to survive the setup.
func (s *setup) possible() bool {
	switch x := s.situation; {
	case s.replicas == 1 && x.group:
		return false
	case x.resets:
		return !s.design.Agrees() && s.replicas == 1 && !s.profile.store
	case s.profile.volatile: // it sends no snapshots, and the invariants forbid replaying a purge
		return s.replicas == 1 && !x.damages && !s.design.Intents()
	case !s.design.Agrees(): // its replicas diverge, and it has no stores, rejoins or incarnations
		return s.replicas == 1 && !s.profile.store && !x.damages
	}
	return true
}

// run runs the case. After the script the client appends once more, so that a request follows every
// fault. The case ends with a crash of the last faulty process, and a power loss of all machines.
func (c *cluster) run() {
	c.rest(true)
	if begin := c.situation.begin; begin != nil && c.broken == nil {
		begin(c)
	}
	last := shortscript.Step{F: operation.Append, Ask: operation.Ask{Payloads: []op.Payload{"last"}}}
	for i, step := range append(slices.Clip(c.script), last) {
		if event := c.situation.event; event != nil && i == c.at && c.broken == nil {
			c.event, c.next = true, classOf(c.script[i:])
			event(c)
			c.rest(true)
			c.event = false
		}
		req := (&operation.Op{F: step.F, Ask: step.Ask}).ReplicaRequest()
		req.Payloads = nil
		for _, p := range step.Ask.Payloads {
			req.Payloads = append(req.Payloads, p+payloadMark+op.Payload(strings.Repeat(".", c.profile.padding)))
		}
		switch {
		case i == len(c.script):
			c.next = "none"
		case i+1 == c.at && c.situation.event != nil:
			c.next = "event"
		default:
			c.next = classOf(c.script[i+1:])
		}
		if c.client.do(req); req.Kind == op.Purge || req.Kind == op.DeleteRecords {
			c.busyUntil = c.ticks + removalTicks
		}
		if !c.profile.slow() {
			c.rest(true)
		}
	}
	c.rest(false)
	c.client.readAll()
	c.finish()
}

// classOf tells apart the rests of a script by their first step, and by whether they remove its messages.
func classOf(rest []shortscript.Step) string {
	removes := func(step shortscript.Step) bool { return (&operation.Op{F: step.F}).Removes() }
	switch {
	case len(rest) > 0 && removes(rest[0]):
		if rest[0].F == operation.Purge || rest[0].Place == shortscript.End || rest[0].Place == shortscript.Latest {
			return "removal of all"
		}
		return "removal"
	case len(rest) > 0 && rest[0].F != operation.Append:
		return "bookmark"
	case slices.ContainsFunc(rest, removes):
		return "append and removal"
	}
	return "append"
}

func (c *cluster) finish() {
	for c.free(); ; {
		if c.calm(); !c.free() {
			break
		}
	}
	c.recording = false
	c.compareReplicas()
	if c.broken != nil {
		return
	}
	if n := len(c.points); n > 0 {
		c.machine(c.points[n-1].Machine).stop(host.ProcessCrash())
		c.tick()
	}
	failure := host.PowerLoss(nil)
	if c.situation.policy != (replica.Policy{}) {
		failure = host.ProcessCrash() // a power loss could take acknowledged requests, and hide other losses
	}
	for _, m := range c.machines {
		m.stop(failure)
	}
	c.client.readAll()
	c.rest(false)
	c.compareReplicas()
}
