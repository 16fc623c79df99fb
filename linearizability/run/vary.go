package run

import (
	"cmp"
	"slices"
	"strings"

	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/linearizability/run/faults"
)

// variedFaults are the fault classes from which a seed chooses under --vary. A class that is listed
// twice is chosen twice as often.
var variedFaults = []faults.Class{
	faults.All, faults.All, faults.All, faults.All, faults.Mixed, faults.Mixed, faults.Mixed, faults.Mixed, faults.Mixed,
	faults.Dense, faults.Dense, faults.Dense, faults.Dense, faults.Dense, faults.Dense, faults.Dense, faults.Dense,
	faults.Swarm, faults.Swarm, faults.Swarm, faults.Storage, faults.Storage,
	faults.Memory, faults.PowerOff, faults.PowerOff, faults.Process, faults.Network, faults.Elections,
	faults.Cleanup, faults.PowerAll, faults.PowerMajority, faults.Transfer, faults.Transfer, faults.Second,
}

// maxClientsWithIncarnations limits the clients of a run in which a partition may restart after
// data loss. Such a restart leaves every client's request with an unknown outcome, and the
// checkers' work grows exponentially with the number of those requests.
const maxClientsWithIncarnations = 4

// Draw completes the settings of one run. If Vary is set, the seed chooses every setting that the
// user did not fix. Draw then clears Vary, so that the replay command lists the chosen settings and
// still works if a later version would choose others.
func (s *Settings) Draw() error {
	if err := s.Complete(); err != nil || !s.Vary {
		return err
	}
	*s = s.drawn()
	return s.Complete()
}

// completeVaried validates the settings under --vary, where each seed randomly chooses whatever the
// user has not set. It loads the files that the user's settings name, and leaves the unset ones zero.
// Random choices are always compatible with the user's, so it validates those of only one seed.
func (s *Settings) completeVaried() error {
	tune, err := parseTuning(s.Tune)
	if err != nil {
		return err
	}
	s.Tune = tune.String()
	if err := s.loadScript(); err != nil {
		return err
	}
	if s.Explore {
		s.narrowExplored()
	}
	d := s.drawn()
	d.Branches = ""
	if err := d.Complete(); err != nil {
		return err
	}
	// Another seed may choose more replicas, and Draw checks the branches again.
	d.Branches, d.Replicas = s.Branches, cmp.Or(s.Replicas, 5)
	if err := d.checkBranches(); err != nil {
		return err
	}
	s.Plan, s.Timeout = d.Plan, d.Timeout
	if s.Variant != "" {
		s.Variant = d.Variant
	}
	return nil
}

// fixed reports whether the user fixed the flag's value, so that --vary must not choose it.
func (s *Settings) fixed(flag string) bool { return slices.Contains(strings.Split(s.Fixed, ","), flag) }

// planned reports whether the faults come from a plan and not from a class. A plan is written for one
// cluster size, and under reset-record for one policy.
func (s *Settings) planned() bool {
	return s.Plan != nil || s.Faults != "" && !slices.Contains(faults.Classes, faults.Class(s.Faults))
}

// choose lets the seed pick one of the values for a setting that the user did not fix. Each setting
// has its own random generator, so that fixing one does not change the others.
func choose[T comparable](s *Settings, flag string, v *T, values ...T) {
	var zero T
	if *v == zero && !s.fixed(flag) {
		*v = values[sim.Split(s.Seed, "vary-"+flag).IntN(len(values))]
	}
}

// drawn returns a copy of s in which the seed has chosen every setting that the user did not fix.
// Vary alone avoids the two choices that have known violations: the purge design "reset-record", and
// offsets without a generation in a design whose purge restarts the offsets.
func (s *Settings) drawn() Settings {
	d := *s
	if s.Explore {
		d = s.explored()
	}
	if !d.inPlace() && (d.PurgeAck == "" || d.PurgeAck == "applied") {
		choose(s, "design", &d.Design, "ordered", "advance")
	}
	if d.Design = cmp.Or(d.Design, "ordered"); d.Design != "advance" {
		choose(s, "purge-ack", &d.PurgeAck, "applied", "applied", "mixed", "mixed", "accepted")
	}
	if d.Design == "ordered" && d.tuning()["stores"] == 0 { // in-place has no stores
		choose(s, "variant", &d.Variant, "", replica.VariantInPlace)
	}
	planned := d.planned()
	if !planned {
		choose(s, "replicas", &d.Replicas, 1, 3, 3, 3, 3, 3, 3, 5)
		choose(s, "faults", (*faults.Class)(&d.Faults), variedFaults...)
	}
	if d.rejoins() || !planned && d.Recreate == 0 {
		choose(s, "messages", &d.Messages, "persisted", "persisted", "replicated")
		choose(s, "bookmarks", &d.Bookmarks, "persisted", "persisted", "replicated")
	}
	if d.Design == "advance" {
		choose(s, "positions", &d.Positions, "tagged", "bare")
	}
	choose(s, "hold", &d.Hold, false, false, true)
	choose(s, "partitions", &d.Partitions, 1, 1, 1, 1, 1, 1, 2, 3)
	if d.Script == nil {
		if d.Messages == "replicated" || d.Bookmarks == "replicated" {
			choose(s, "clients", &d.Clients, 1, 2, 3, 3, maxClientsWithIncarnations)
		}
		choose(s, "clients", &d.Clients, 1, 2, 3, 4, 4, 6, 6, 8)
		choose(s, "ops", &d.Ops, 60, 100, 150, 150, 200, 200, 300, 500)
		if !d.volatile() {
			choose(s, "recreate", &d.Recreate, 0, 0, 0, 0, 0, 0, 1, 2)
		}
	} else {
		if s.Partitions == 0 {
			d.Partitions = max(d.Partitions, d.Script.Partitions())
		}
		choose(s, "recreate", &d.Recreate, d.Script.Recreations())
	}
	if d.Faults == string(faults.Transfer) || d.Faults == string(faults.Dense) || d.tuning()["compact-bytes"] > 0 {
		choose(s, "compact-ops", &d.CompactOps, 4, 8, 16)
	}
	choose(s, "compact-ops", &d.CompactOps, 0, 0, 0, 4, 8, 16, 40)
	d.Tune = d.tuning().drawn(&d).String()
	d.Vary, d.Explore, d.Fixed = false, false, ""
	return d
}
