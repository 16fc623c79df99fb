package faults

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"purgelab/impl/sim"
)

// Mixed overlays the plans of two other profiles, so that, for example, all machines lose power during a snapshot
// transfer. It also adds crashes at the disk calls that a crash at a random time seldom hits.
const Mixed Class = "mixed"

var mixable = []Class{All, All, Transfer, Transfer, PowerAll, PowerMajority, Memory, Storage, Second, Elections, LeaderChange, DirSync, SyncError, Damaged}

// rareSteps are labels of disk calls that a crash at a random time seldom hits.
var rareSteps = []string{
	"checkpoint.record", "checkpoint.record", "checkpoint.names", "bookmark.rewrite", "bookmark.reclaim", "segment.roll", "segment.reclaim",
	"journal.roll", "journal.compact", "journal.reclaim", "journal.begin", "journal.clear",
	"purge.begin", "purge.switch", "purge.complete", "purge.reclaim",
	"transfer.chunk", "transfer.home", "transfer.reclaim", "replica.member", "replica.base", "replica.seal", "meta.member", "sim.retire",
}

func drawMixed(n int, span int64, r *rand.Rand) (*Plan, error) {
	p := new(Plan)
	for range 2 {
		part, err := Draw(mixable[r.IntN(len(mixable))], n, span, r)
		if err != nil {
			return nil, err
		}
		p.Faults = append(p.Faults, part.Faults...)
		if part.Network != (sim.Network{}) {
			p.Network = part.Network
		}
	}
	for at := r.Int64N(warmUp); at < span; at += 1 + r.Int64N(400) {
		p.Faults = append(p.Faults, Fault{
			At: at, For: 5 + r.Int64N(100), Kind: CrashAt, Replicas: pickReplicas(n, crashCount(n, r), r),
			Label: rareSteps[r.IntN(len(rareSteps))], Call: 1 + r.IntN(2)*r.IntN(6), After: r.IntN(4) > 0,
			Power: r.IntN(4) > 0, Again: r.IntN(2) * r.IntN(40),
		})
	}
	slices.SortStableFunc(p.Faults, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
	return p, nil
}
