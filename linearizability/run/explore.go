package run

import (
	"cmp"
	"slices"

	"purgelab/impl/replica"
	"purgelab/linearizability/run/faults"
)

// This file makes the choices of the default sweep. Each seed chooses every setting that no flag fixes:
//
//   - The design is ordered, with or without in-place, advance or reset-record.
//   - About half of the runs of reset-record have three replicas. In most of them, followers learn of a purge when
//     their journals end at the leader's floor, so the floors agree and no violation is expected. Some have
//     no faults, and fail if the floors differ.
//   - Most runs use the fault profiles aimed and rare, and some leave out half of the kinds of request. A failed fsync
//     usually loses its data.
//   - A trial recovery follows each rare step, such as an install or a failed disk call. Some runs also make trials at
//     random disk calls. Disks with injected corruption and replicas with a message store get none.
//   - In most runs, clients read everything after each fault, and from every replica at the end. Damage on a follower
//     then appears in the history.
//   - A quarter of the runs whose replicas can discard messages have removals on full disks, half of them
//     during the workload. A few have failovers.

// DefaultSeeds is the number of seeds of the default sweep, which runs them with Settings.Explore.
const DefaultSeeds = 3000

// exploredFaults are the fault classes of the explored runs that do not use faults.Aimed.
var exploredFaults = slices.Concat(variedFaults, faults.Matrix[1:])

// exploredTuning replaces the values from which Vary draws these parameters. Fast elections and small
// messages make a run cheap, and frequent purges with few keys make its requests conflict.
var exploredTuning = map[string][]int{
	"election-ticks":    {10, 10, 10, 10, 15, 0},
	"fsync-ms":          {0, 0, 0, 0, 0, 0, 8, 20},
	"disk-work-ms":      {0, 0, 0, 0, 1, 3},
	"power-probes":      {0, 0, 1},
	"payload-bytes":     append(make([]int, 60), 600, 600, 600, 1<<14),
	"bookmark-weight":   {0, 0, 0, 3, 3, 10},
	"keys":              {1, 2, 2, 2, 3, 0},
	"plane-commands":    {0, 0, 0, 0, 0, 0, 0, 50},
	"full-disks":        {0, 0, 0, 0, 0, 0, 10, 30},
	"disk-kib":          {0, 0, 0, 256},
	"rushes":            {0, 3, 3},
	"failing-steps":     {0, 0, 0, 3},
	"repairs":           {0, 0, 0, 0, 0, 0, 1, 3},
	"recovery-seals":    {0, 1, 2},
	"final-deposal":     append(make([]int, 18), 20, 30),
	"failovers":         append(make([]int, 24), 5),
	"rot-at-rest":       append(make([]int, 11), 2),
	"late-entries":      {0, 1},
	"journal-bytes":     {0, 256},
	"plane-heartbeat":   {3, 3, 3, 3, 3, 0},
	"plane-compact-ops": {0, 0, 0, 0, 2, 8},
	"think-ms":          {0, 0, 60},
	"fill-first":        {0, 1, 1, 1},
	"purge-weight":      {0, 0, 2, 3},
	"omit-requests":     {0, 0, 1},
	"purge-retries":     {0, 0, 20, 40},
	"rare-probes":       {1},
	"lossy-fsync":       {0, 1, 1, 1},
	"agreed-floors":     {0, 1, 1, 1, 1, 1},
	"plane-audit":       {1},
	"read-back":         {0, 1, 1, 1},
}

// rareTuning replaces those values in turn under faults.Rare. With more keys and slow stores, two snapshots
// differ in more ways. The parameter rare-probes covers the steps that this class aims at.
var rareTuning = map[string][]int{
	"keys":           {2, 3, 8, 8},
	"stores":         {0, 0, 1},
	"store-failures": {5, 10},
	"power-probes":   {0},
}

// failoverTuning replaces them in a run with failovers, which mostly has the server's election timeout.
var failoverTuning = map[string][]int{
	"election-ticks":   {150, 150, 150, 10},
	"extreme-timeouts": {0, 1, 1, 1},
}

// explored returns a copy of s in which the seed has made the choices in which Explore differs from
// Vary. None of them depends on s.Defect.
func (s *Settings) explored() Settings {
	d := *s
	choose(s, "design", &d.Design, s.exploredDesigns()...)
	if !d.rejoins() {
		d.exploreResetRecord()
	}
	if !d.planned() {
		if !d.rejoins() {
			d.exploreResetFaults()
		}
		choose(s, "replicas", &d.Replicas, 1, 1, 3, 3, 3, 3, 3, 3, 3, 3, 3, 5)
		choose(s, "rare", (*faults.Class)(&d.Faults), faults.Rare, "", "", "")
		choose(s, "aimed", (*faults.Class)(&d.Faults), faults.Aimed, faults.Aimed, faults.Aimed, "")
		choose(s, "faults", (*faults.Class)(&d.Faults), exploredFaults...)
	}
	if d.Script == nil {
		choose(s, "clients", &d.Clients, 1, 2, 3, 3, 3, maxClientsWithIncarnations, maxClientsWithIncarnations, 0)
		switch {
		case d.Faults == string(faults.Rare) || d.Replicas == 5: // rare faults begin early and repeat, and five replicas cost more
			choose(s, "ops", &d.Ops, 60, 60, 100)
		case d.Replicas == 1: // its operations cost a third
			choose(s, "ops", &d.Ops, 150, 200, 300)
		}
		choose(s, "ops", &d.Ops, 60, 100, 100, 150)
	}
	if !s.fixed("compact-ops") {
		if d.Faults == string(faults.Rare) { // half of its faults concern snapshots
			choose(s, "short-journal", &d.CompactOps, 4, 4, compactOps, 0)
		}
		choose(s, "short-journal", &d.CompactOps, 0, 0, 4, compactOps) // 0 leaves the choice to Vary
	}
	return d
}

// exploredDesigns returns the designs that are compatible with the settings that the user fixed.
// A design that is listed twice is chosen twice as often.
func (s *Settings) exploredDesigns() []string {
	designs := []string{"ordered", "ordered", "ordered", "ordered"}
	if s.inPlace() {
		return designs
	}
	if s.PurgeAck == "" || s.PurgeAck == "applied" {
		designs = append(designs, "advance", "advance")
	}
	replicated := s.Messages == "replicated" || s.Bookmarks == "replicated"
	if !s.planned() && (!replicated || !s.recreates()) {
		designs = append(designs, "reset-record", "reset-record")
	}
	return designs
}

// exploreResetRecord chooses settings in which the design reset-record seldom has an expected violation,
// after which a run shows little: one policy for messages and bookmarks, keep-floor only if that is
// persisted, and never retry-sync. The parameter agreed-floors does the same for several replicas.
func (s *Settings) exploreResetRecord() {
	policy := cmp.Or(s.Messages, s.Bookmarks)
	if variants, _ := replica.ParseVariants(s.Variant); s.planned() || s.recreates() || variants.KeepFloor {
		choose(s, "policy", &policy, "persisted")
	}
	choose(s, "policy", &policy, "persisted", "persisted", "persisted", "persisted", "replicated")
	s.Messages, s.Bookmarks = cmp.Or(s.Messages, policy), cmp.Or(s.Bookmarks, policy)

	variants := []string{"", "", "", "tagged-bookmarks"}
	if !s.volatile() {
		variants = append(variants, "keep-floor")
	}
	choose(s, "variant", &s.Variant, variants...)
}

// exploreResetFaults chooses the cluster size of a run of reset-record, and sometimes a fault class that suits it.
func (s *Settings) exploreResetFaults() {
	class := (*faults.Class)(&s.Faults)
	if !s.volatile() { // these classes aim at the steps and the records of reset-record
		choose(s, "reset-faults", class, faults.Cleanup, faults.Cleanup, faults.Cleanup, faults.Damaged, "", "", "", "", "", "", "", "")
	}
	if *class == faults.Cleanup { // clients then read from the affected replica
		choose(s, "replicas", &s.Replicas, 1, 1, 1, 1, 1, 3)
	}
	choose(s, "replicas", &s.Replicas, 1, 1, 3, 3, 3)
	if s.Replicas > 1 {
		choose(s, "reset-rare", class, faults.Rare, "", "") // few runs have this design's state transfer
		choose(s, "equal-floors", class, faults.None, "", "", "", "", "", "", "")
	}
}

// narrowExplored fills in what the user's settings imply for every seed.
func (s *Settings) narrowExplored() {
	if variants, _ := replica.ParseVariants(s.Variant); s.Design == "" && variants.Check(replica.Ordered) != nil {
		s.Design = "reset-record"
	}
}

// recreates reports whether the user's settings or workload recreate a partition.
func (s *Settings) recreates() bool {
	return s.Recreate > 0 || s.Script != nil && s.Script.Recreations() > 0
}

// target describes the run's cluster to the fault class that aims at its steps.
func (s *Settings) target() faults.Target {
	t := faults.Target{Replicas: s.Replicas, Compacts: s.CompactOps > 0, Unsynced: s.Messages == "replicated" || s.Bookmarks == "replicated"}
	t.Seals = s.rejoins() && (t.Unsynced || s.tuning()["repairs"] > 0)
	t.Stores = len(s.storeReplicas()) > 0
	switch {
	case s.Design == "advance":
		t.Steps = []string{"checkpoint", "checkpoint.record", "segment", "segment.reclaim", "journal.compact"}
	case s.Design == "reset-record":
		t.Unordered, t.Steps = true, []string{"purge.frontier", "purge.segment", "purge.reset", "purge.bookmark.unlink", "purge.bookmark.dirsync", "purge.gen"}
	case s.inPlace():
		t.Steps = []string{"purge.begin", "purge.segment", "purge.bookmark", "purge.switch", "purge.complete"}
	default:
		t.Steps = []string{"purge.begin", "purge.switch", "purge.switch.checkpoint", "purge.complete", "purge.reclaim"}
	}
	return t
}
