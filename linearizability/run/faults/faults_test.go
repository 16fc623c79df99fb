package faults

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func drawn(t *testing.T, class Class, seed uint64) *Plan {
	p, err := Draw(class, 3, 10_000, rand.New(rand.NewPCG(seed, 1)))
	require.NoError(t, err)
	return p
}

func TestPrintedPlanReadsBack(t *testing.T) {
	for _, class := range Classes {
		for seed := uint64(1); seed <= 20; seed++ {
			p := drawn(t, class, seed)
			var b bytes.Buffer
			require.NoError(t, p.Write(&b))
			text := b.String()
			got, err := Parse("plan", &b, 3)
			require.NoError(t, err, text)
			var again bytes.Buffer
			require.NoError(t, got.Write(&again))
			require.Equal(t, text, again.String())
		}
	}
}

func TestClassesUseTheirKinds(t *testing.T) {
	seen := map[Class]map[Kind]int{}
	for _, class := range Classes {
		seen[class] = map[Kind]int{}
		for seed := uint64(1); seed <= 40; seed++ {
			for _, f := range drawn(t, class, seed).Faults {
				require.NoError(t, f.check(3))
				seen[class][f.Kind]++
				if class == Process {
					require.False(t, f.Power)
				}
			}
		}
	}
	require.Empty(t, seen[None])
	require.Zero(t, seen[Network][ProcessCrash]+seen[Network][PowerLoss]+seen[Network][CrashAt])
	require.Zero(t, seen[Process][PowerLoss]+seen[Process][Partition])
	require.Zero(t, seen[PowerOff][ProcessCrash]+seen[PowerOff][Partition])
	require.Zero(t, seen[Process][DiskFault]+seen[PowerOff][DiskFault]+seen[PowerOff][Rot])
	require.Positive(t, seen[Storage][Rot])
	for seed := range uint64(100) {
		for _, f := range DrawRare(Target{Replicas: 3, Compacts: true, Unsynced: true, Stores: true}, 2000, rand.New(rand.NewPCG(seed, 0))).Faults {
			require.NoError(t, f.check(3))
			seen[Rare][f.Kind]++
		}
	}
	for _, k := range Kinds {
		if k.spec().draw.weight > 0 {
			require.Positive(t, seen[Rare][k], k)
		} else if k == Seal || k == StayDown || k == RepeatMessages || k.spec().harmless { // only a branch draws them
			require.Zero(t, seen[All][k]+seen[Rare][k], k)
		} else if k != CrashAmid && !k.Forgets() && k != LoseBase && k != DropProposals && k != SpoilTransfer && k != Elect && k != RotAtRest { // for several partitions only; see LoseMemory, LoseBases, LoseProposals, SpoilTransfers, RotAtRest
			require.Positive(t, seen[All][k], k)
		}
		require.Equal(t, k.Forgets(), seen[Memory][k] > 0 && k != Partition && k != ProcessCrash && k != PowerLoss && k != CrashAt, k)
	}
}

func TestRareDrawsOnlyKindsThatCanAffectTheCluster(t *testing.T) {
	for _, target := range []Target{{Replicas: 3, Compacts: true}, {Replicas: 3, Stores: true, Unsynced: true, Unordered: true}} {
		for seed := range uint64(100) {
			for _, f := range DrawRare(target, 2000, rand.New(rand.NewPCG(seed, 0))).Faults {
				require.NotContains(t, []Kind{RotBase, SlowStore}, f.Kind)
			}
		}
	}
}

func TestDrawingIsDeterministic(t *testing.T) {
	require.Equal(t, drawn(t, All, 3), drawn(t, All, 3))
	require.NotEqual(t, drawn(t, All, 3), drawn(t, All, 4))
	_, err := Draw("rain", 3, 10, rand.New(rand.NewPCG(1, 1)))
	require.EqualError(t, err, fmt.Sprintf(`faults "rain": expected one of %v`, Classes))
}

func TestBadPlans(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"{\n \"faults\": [\n  {\"at\": \"x\"}]}", "faults: plan:3: faults.at: expected a whole number, got string"},
		{"{\n \"faults\": [\n  {\"at\": 1, \"for\": 2,\n   \"at\": 3}]}", `faults: plan:4: field "at" is given twice`},
		{"{\n \"network\": {},\n \"faults\": [],\n \"network\": {}}", `faults: plan:4: field "network" is given twice`},
		{`{"faults": [{"kind": "flood"}]}`, `faults: plan: fault 1: kind "flood": expected one of`},
		{`{"faults": [{"kind": "partition"}]}`, "kind partition: replicas must list at least one replica"},
		{`{"faults": [{"kind": "process-crash", "replicas": [4]}]}`, "replica 4: expected 0 (the leader) to 3"},
		{`{"faults": [{"kind": "partition", "replicas": [1], "oneWay": "up"}]}`, `oneWay "up": expected in or out; omit it to cut both directions`},
		{`{"faults": [{"kind": "seal", "when": "joining", "by": 4}]}`, `by 4: expected a replica from 1 to 3`},
		{`{"faults": [{"kind": "seal", "by": 1}]}`, `by 1: it names the replica that gives a cue, so add when`},
		{`{"faults": [{"kind": "seal", "when": "Joining"}]}`, `when "Joining": expected one of [copying after-copying`},
		{`{"faults": [{"kind": "stop-requests", "for": 5}]}`, "kind stop-requests: it has no duration"},
		{`{"rushOps": -1}`, "rushOps -1: expected 0 to"},
		{`{"faults": [{"kind": "storm"}]}`, "kind storm: the field network is required"},
		{`{"faults": [{"kind": "spoil-transfer"}]}`, "kind spoil-transfer: the field transfers is required"},
		{`{"faults": [{"kind": "crash-at", "replicas": [1]}]}`, "call must be at least 1 and within cannot be negative, got call 0 and within 0"},
		{`{"faults": [{"kind": "foreign-disk", "replicas": [1], "whose": "neighbour"}]}`, `whose "neighbour": expected one of [cluster partition replica]`},
		{`{"faults": [{"kind": "replace-plane-disk", "replicas": [1, 2]}]}`, "replicas must list exactly one replica, not 2"},
		{`{"faults": [{"kind": "power-loss", "replicas": [1], "at": -1}]}`, "at -1, for 0: times cannot be negative"},
		{"{\"network\": {\"loss\": 0.1},\n\"faults\": [\n{\"at\": 1,\n\"loss\": 1}]}", `faults: plan:4: unknown field "loss"`},
		{`{"faults": [{}, this is not read`, `faults: plan: fault 1: kind ""`},
		{`{"faults": [{"kind": "process-crash", "replicas": [` + strings.Repeat("1,", 16) + `1]}]}`, "replicas has 17 entries, and the limit is 16"},
		{"{\n\"fault\": []}", `faults: plan:2: unknown field "fault"`},
	} {
		_, err := Parse("plan", strings.NewReader(c.text), 3)
		require.ErrorContains(t, err, c.want, fmt.Sprint(c.text))
	}
}
