package crashpoints

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"purgelab/impl/replica"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/internal/shortscript"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// setup is a test case without its faults.
type setup struct {
	design    replica.Design
	replicas  int
	profile   *profile
	script    []shortscript.Step
	situation *situation
	// eventAt is the number of script steps before the situation's event.
	eventAt int
	rare    bool    // see Options.Rare
	rank    float64 // see shuffle
	// transfers is true in the search of snapshot transfers. ended is the number of incarnations that end
	// before the script.
	transfers bool
	ended     int
	// interruption selects the faults of some setups of that search; see interruptions.go.
	interruption interruption
}

func (s *setup) String() string {
	var steps []string
	for _, step := range s.script {
		steps = append(steps, (&operation.Op{F: step.F, Ask: step.Ask}).DescribeRequest())
	}
	if s.situation.event != nil {
		steps = slices.Insert(steps, s.eventAt, "["+s.situation.name+"]")
	}
	if s.interruption != 0 {
		steps = slices.Insert(steps, 0, "["+s.interruption.String()+"]")
	} else if s.transfers {
		steps = slices.Insert(steps, 0, fmt.Sprintf("[incarnation %d]", s.ended+1))
	}
	return fmt.Sprintf("%v, %d replicas, %s: %s", s.design, s.replicas, s.profile.name, strings.Join(steps, "; "))
}

// appends returns the number of appends before the event.
func (s *setup) appends() (n int) {
	for _, step := range s.script[:s.eventAt] {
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
	workPerTick     int  // limits a replica's steps of disk work per tick; 0 is no limit
	padding         int  // bytes added to each message
	unbuffered      bool // appends to files are written at once
}

// slow reports whether background work takes simulated time. The client then does not wait for the cluster
// to become idle, so that its requests race with checkpoints, removals and store commits.
func (p *profile) slow() bool { return p.storeTicks > 0 || p.workPerTick > 0 }

// slowTransfer sends one batch per tick, so that requests race with a snapshot transfer.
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

// scripts returns the generated scripts of up to the given length, shortest first. A script that deletes
// a bookmark may have one more step, because storing the bookmark takes two.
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

// setups returns every combination of a script with a profile, a situation and the position of its event.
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
					for s.eventAt = len(script); s.supported() && s.eventAt > 0; s.eventAt-- {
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

// shuffle puts setups in a weighted random order. Recovery has more to do if there are messages and
// bookmarks, so setups that write them before the event tend to come first. The order is also stratified:
// every combination of profile, situation and class of next request appears once before any repeats.
func shuffle(all []*setup, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 1))
	for _, s := range all {
		s.rank = random.ExpFloat64()
		for _, step := range s.script[:s.eventAt] {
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
		x := class{s.replicas, s.profile, s.situation, classifySteps(s.script[s.eventAt:])}
		s.rank = float64(earlier[x]*len(all) + i)
		earlier[x]++
	}
	slices.SortFunc(all, byRank)
}

// supported reports whether the design claims to tolerate the setup.
func (s *setup) supported() bool {
	switch x := s.situation; {
	case s.replicas == 1 && x.needsPeers:
		return false
	case x.resetRecordOnly:
		return !s.design.Agrees() && s.replicas == 1 && !s.profile.store
	case s.profile.volatile: // it sends no snapshots, and the invariants forbid replaying a purge
		return s.replicas == 1 && !x.losesData && !s.design.Intents()
	case !s.design.Agrees(): // its replicas diverge, and it has no stores, rejoins or incarnations
		return s.replicas == 1 && !s.profile.store && !x.losesData
	}
	return true
}
