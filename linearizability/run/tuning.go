package run

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/workload"
)

// values returns what a seed chooses the parameter from, after it has chosen the earlier ones.
func (p *parameter) values(s *Settings, earlier tuning) []int {
	if values, ok := failoverTuning[p.name]; ok && s.Explore && earlier["failovers"] > 0 {
		return values
	}
	if values, ok := rareTuning[p.name]; ok && s.Explore && s.Faults == string(faults.Rare) {
		return values
	}
	if values, ok := exploredTuning[p.name]; ok && s.Explore {
		return values
	}
	return p.varied
}

// TuningNames lists the parameters that Settings.Tune accepts.
func TuningNames() []string {
	var names []string
	for _, p := range parameters {
		names = append(names, p.name)
	}
	return names
}

// storeReplicas returns the replicas that keep their messages in a database instead of segment files.
func (s *Settings) storeReplicas() (replicas []int) {
	every := s.tuning()["stores"]
	for id := 1; every > 0 && id <= s.Replicas && s.Design != replica.ResetRecord.String(); id += every {
		replicas = append(replicas, id)
	}
	return replicas
}

// tuning holds, by name, the values of the low-level parameters that Settings.Tune sets.
type tuning map[string]int

func parseTuning(text string) (tuning, error) {
	t := tuning{}
	if text == "" {
		return t, nil
	}
	for pair := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(pair, "=")
		i := slices.IndexFunc(parameters, func(p parameter) bool { return p.name == name })
		if i < 0 {
			return nil, fmt.Errorf("tune %q: expected NAME=NUMBER with one of the names %s", pair, strings.Join(TuningNames(), ", "))
		}
		if _, twice := t[name]; twice {
			return nil, fmt.Errorf("tune %q: %s is set twice", pair, name)
		}
		n, err := strconv.Atoi(value)
		if p := &parameters[i]; err != nil || n != 0 && (n < p.min || n > p.max) {
			return nil, fmt.Errorf("tune %q: expected a number from %d to %d, or 0 for the default", pair, p.min, p.max)
		}
		if name == "election-ticks" && n%host.HeartbeatTicks != 0 {
			return nil, fmt.Errorf("tune %q: expected a multiple of the heartbeat interval, %d", pair, host.HeartbeatTicks)
		}
		t[name] = n
	}
	return t, nil
}

// tuning parses s.Tune, a list of name=value pairs that set simulator parameters such as fsync
// latency. It ignores errors, so s.Complete must have validated the list.
func (s *Settings) tuning() tuning {
	t, _ := parseTuning(s.Tune)
	return t
}

// Tuned returns the value that s.Tune gives a parameter, or 0 for its default.
func (s *Settings) Tuned(name string) int { return s.tuning()[name] }

// String formats the simulator parameters as comma-separated name=value pairs in a fixed order, such
// as "async-fsync=1,fsync-ms=8". This is the syntax of Settings.Tune.
func (t tuning) String() string {
	var pairs []string
	for _, p := range parameters {
		if n, ok := t[p.name]; ok {
			pairs = append(pairs, fmt.Sprintf("%s=%d", p.name, n))
		}
	}
	return strings.Join(pairs, ",")
}

// drawn returns a copy of t in which unset simulator parameters, such as fsync latency, get random
// values derived from the run's seed. The result omits parameters that have their default value.
func (t tuning) drawn(s *Settings) tuning {
	out := tuning{}
	for _, p := range parameters {
		n, fixed := t[p.name]
		if !fixed && s.mayDraw(p.name, out) {
			choose(s, p.name, &n, p.values(s, out)...)
		}
		if n != 0 {
			out[p.name] = n
		}
	}
	return out
}

// mayDraw reports whether the seed may choose a value for the named low-level parameter. Some
// parameters need faults, compaction or an earlier parameter to be enabled.
func (s *Settings) mayDraw(name string, earlier tuning) bool {
	faulty := s.Faults != string(faults.None)
	switch name {
	case "compact-bytes":
		return s.CompactOps > 0
	case "failing-steps", "stalls", "purge-retries":
		return faulty
	case "transfer-crashes", "late-entries":
		return faulty && s.CompactOps > 0
	case "final-deposal":
		return faulty && !s.planned() && s.CompactOps > 0 && s.Replicas > 1 && s.rejoins()
	case "failovers":
		return faulty && !s.planned() && s.Replicas > 1 && s.rejoins()
	case "rot-at-rest":
		return faulty && !s.planned() && s.rejoins()
	case "stores", "store-failures":
		return !s.inPlace()
	case "disk-kib":
		return s.canDiscard(earlier)
	case "rushes":
		return earlier["disk-kib"] > 0 && earlier["full-disks"] == 0 && s.Clients <= maxClientsWithIncarnations
	case "agreed-floors":
		return !s.rejoins() && s.Replicas > 1
	case "lossy-fsync":
		return faulty
	case "recovery-seals":
		return earlier["repairs"] > 0 && s.Replicas > 1 && s.rejoins()
	case "repairs":
		return faulty && s.Clients <= maxClientsWithIncarnations
	}
	return true
}

// audited reports whether the run must check each replica's replies against the requests that it
// received; see invariant.Audit. That is so if the simulator parameter "audit" is set, or another
// parameter that needs this check, such as "stray-requests".
func (t tuning) audited() bool {
	return t["audit"]+t["producers"]+t["stray-requests"]+t["topic-commands"]+t["plane-sessions"]+t["plane-commands"]+t["repairs"] > 0
}

// apply overrides the simulator's options with the low-level parameters in t.
func (t tuning) apply(o *sim.Options) {
	o.SyncBeside, o.WriteBuffer, o.JournalRoom = t["async-fsync"] == 1, t["write-buffer"], t["preallocate"] == 1
	o.Disk.MaxSync, o.Disk.Work = int64(t["fsync-ms"])*sim.Millisecond, int64(t["disk-work-ms"])*sim.Millisecond
	o.CleanShutdowns, o.PowerProbes = t["clean-shutdown"] == 1, t["power-probes"] == 1
	o.ClockSkew, o.ClockDrift = int64(t["clock-skew-ms"])*sim.Millisecond, t["clock-drift"]
	o.ElectionTicks, o.BookmarkSlack, o.Stalls = t["election-ticks"], t["bookmark-slack"], t["stalls"]
	o.Sessions, o.PlaneSessions = cmp.Or(t["sessions"], o.Sessions), o.Sessions
	if o.Design.Agrees() {
		o.Stores = sim.Stores{Every: t["stores"], Failures: t["store-failures"]}
		o.Producers, o.Strays, o.Repairs, o.TransferCrashes = t["producers"], t["stray-requests"], t["repairs"], t["transfer-crashes"]
		o.RecoverySeals = t["recovery-seals"]
		o.Topics, o.PlaneCommands, o.PlaneSessions = t["topic-commands"] == 1, t["plane-commands"], cmp.Or(t["plane-sessions"], o.PlaneSessions)
	}
	o.CheckpointOps = cmp.Or(t["checkpoint-ops"], o.CheckpointOps)
	o.SegmentBytes = cmp.Or(t["segment-bytes"], o.SegmentBytes)
	o.JournalBytes = cmp.Or(t["journal-bytes"], o.JournalBytes)
	o.Transfer.ChunkBytes *= 1 + t["payload-bytes"]/40 // a snapshot keeps its number of chunks
	if n := t["compact-bytes"]; n > 0 {
		o.Compact.Ops, o.Compact.Bytes, o.CheckpointBytes = 0, int64(n), int64(n)/8
	}
	o.PromptRemoval, o.FullDisks = t["prompt-removal"] == 1, t["full-disks"]
	if o.PromptRemoval {
		o.Transfer.ManifestBytes = 1 << 10 // some manifests are sent in parts, as the largest are in purgelabd
	}
	o.RareProbes, o.LossySyncs, o.AgreedFloors = t["rare-probes"] == 1, t["lossy-fsync"] == 1, t["agreed-floors"] == 1
	o.LateEntries, o.ExtremeTimeouts = t["late-entries"] == 1, t["extreme-timeouts"] == 1
	o.LostPurgeReplies, o.PlaneHeartbeat, o.PlaneCompactOps = t["purge-retries"], t["plane-heartbeat"], t["plane-compact-ops"]
}

// tuneWorkload overrides the workload's options with the low-level parameters in s.Tune.
func (s *Settings) tuneWorkload(o workload.Options) workload.Options {
	t := s.tuning()
	o.Padding, o.Keys, o.StoreWeight = t["payload-bytes"], t["keys"], t["bookmark-weight"]
	o.PurgeWeight, o.ReadBack, o.FillFirst = t["purge-weight"], t["read-back"] == 1, t["fill-first"] == 1
	if t["omit-requests"] == 1 || s.Plan == nil && s.Faults == string(faults.Swarm) {
		o.Swarm = sim.Split(s.Seed, "swarm")
	}
	return o
}
