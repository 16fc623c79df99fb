package faults

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/faultfs"
)

// Generated plans round-trip and include every kind of storage fault. Silent faults affect
// only files that the journal or a checkpoint can verify, never the journal itself
// (docs/purge.md#disk-assumptions).
func TestDrawnStoragePlans(t *testing.T) {
	actions := map[Kind]map[faultfs.Action]bool{DiskFault: {}, Lie: {}}
	live := map[Kind][2]int{}
	for seed := range uint64(200) {
		p, err := Draw(Storage, 3, 3000, rand.New(rand.NewPCG(seed, 1)))
		require.NoError(t, err)
		var b strings.Builder
		require.NoError(t, p.Write(&b))
		again, err := Parse("plan", strings.NewReader(b.String()), 3)
		require.NoError(t, err, b.String())
		require.Equal(t, p.Faults, again.Faults)
		for _, f := range p.Faults {
			if f.Kind == Rot || f.Kind == Misdirect || f.Kind == FlipRead {
				n := live[f.Kind]
				n[b2i(f.Live)]++
				live[f.Kind] = n
			}
			if f.Kind != DiskFault && f.Kind != Lie {
				continue
			}
			r, err := faultfs.Parse(f.Rule)
			require.NoError(t, err)
			actions[f.Kind][r.Action] = true
			require.Equal(t, f.Kind == Lie, slices.Contains(silent, r.Action))
			if f.Kind == Lie {
				require.NotContains(t, r.Path, "journal")
			}
		}
	}
	require.Len(t, actions[DiskFault], 6)
	require.Len(t, actions[Lie], 4)
	require.Len(t, live, 3)
	for k, n := range live {
		require.Positive(t, min(n[0], n[1]), "%s: at a boot and while the replica is up: %v", k, n)
	}
}

func b2i(b bool) int {
	if b {
		return 1
	}
	return 0
}

func TestStoragePlanErrors(t *testing.T) {
	for fault, want := range map[string]string{
		`{"at":1,"for":1,"kind":"disk-fault","replicas":[1],"rule":"explode"}`:                 `fault 1: rule: faultfs: column 1: action "explode"`,
		`{"at":1,"for":1,"kind":"disk-fault","replicas":[1]}`:                                  "an action",
		`{"at":1,"for":1,"kind":"disk-fault","rule":"fail-before"}`:                            "at least one replica",
		`{"at":1,"for":1,"kind":"rot","replicas":[1,2]}`:                                       "replicas must list exactly one replica, not 2",
		`{"at":1,"for":1,"kind":"misdirect","replicas":[1,2]}`:                                 "replicas must list exactly one replica, not 2",
		`{"at":1,"for":1,"kind":"lie","replicas":[1],"rule":"drop-write"}`:                     `rule "drop-write": expected one of [drop-write misdirect bit-flip stale-read] with a path that begins with p0/`,
		`{"at":1,"for":1,"kind":"lie","replicas":[1],"rule":"no-space path=p0/x"}`:             `rule "no-space path=p0/x": expected one of`,
		`{"at":1,"for":1,"kind":"disk-fault","replicas":[1],"rule":"sync-forget op=write"}`:    `op "write"`,
		`{"at":1,"for":1,"kind":"disk-fault","replicas":[1],"rule":"fail-before label=x nth"}`: "column 21",
	} {
		_, err := Parse("plan", strings.NewReader(`{"network":{},"faults":[`+fault+`]}`), 3)
		require.ErrorContains(t, err, want, fault)
	}
}
