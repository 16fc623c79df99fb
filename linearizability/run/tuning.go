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

// parameter is a low-level setting of a run: one name=value pair of Settings.Tune.
type parameter struct {
	name     string
	min, max int   // bounds of a nonzero value; 0 always selects the default
	varied   []int // what a varied run draws from; repeats add weight
}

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

// parameters lists the low-level settings that Settings.Tune accepts. The value 0 selects the
// default, which is given in parentheses unless it is "off".
//
//	async-fsync       1: a replica keeps working during a journal fsync, as in purgelabd
//	write-buffer      bytes of a segment or bookmark log that a process crash loses
//	preallocate       1: journal files are preallocated
//	fsync-ms          the longest fsync (2)
//	disk-work-ms      the longest step of other disk work (0.08)
//	clean-shutdown    1: replicas shut down in order before a third of the planned crashes
//	power-probes      1: replicas must also recover from copies of their disks that lose power, except
//	                  with stores, corrupted disks, or reset-record under a replicated policy
//	rare-probes       1: the same, but only after rare steps, such as an install or a failed disk call
//	lossy-fsync       1: every injected failure of a file's fsync loses the data
//	agreed-floors     1: under reset-record, followers learn of a purge when their journals end at the
//	                  leader's floor; without faults, floors that differ are then unexpected
//	clock-skew-ms     the largest offset of a wall clock; each boot draws a new one
//	clock-drift       the largest error of a machine's tick rate, in percent
//	election-ticks    the election timeout, a multiple of the heartbeat interval (30); the server has 150
//	sessions          the size of a partition's session table (65,536)
//	checkpoint-ops    ops between checkpoints (drawn by the seed)
//	segment-bytes     the size at which segment files roll (drawn by the seed)
//	journal-bytes     the same for journal files
//	compact-bytes     the journal size that triggers compaction, in place of --compact-ops
//	payload-bytes     the limit on the padding of a message (40)
//	bookmark-weight   a factor on the frequency of bookmark stores (1)
//	bookmark-slack    obsolete frames in a bookmark log, beyond one per bookmark, before a rewrite (64)
//	stores            1: every machine keeps its messages in a store; 2: machines 1, 3 and 5 do
//	store-failures    the percentage of store calls that fail or begin an outage; as many are slow
//	keys              consumers and groups that have bookmarks (5)
//	prompt-removal    1: a deletion frees the journal and the last segment at once, and large manifests go in parts, as in purgelabd
//	full-disks        the percentage of the time for which another program keeps a disk full
//	disk-kib          after the workload, the machines restart on disks with at least this much room, which a client
//	                  fills and then frees; see fulldisk.go. Not with stores, in-place, reset-record or corrupted disks
//	rushes            with disk-kib, how often all clients fill disks of at least 1 MiB during the workload instead;
//	                  see rush.go. It overrides full-disks
//	failing-steps     retryable steps that get I/O errors throughout a plan that has disk errors
//	stalls            how often a replica's disk work hangs for longer than an election
//	transfer-crashes  how often the receiver of a snapshot crashes before an fsync, and resumes
//	late-entries      1: log entries that the network lost arrive during a later snapshot transfer
//	final-deposal     after the workload, the leader is cut off while its successor commits this many ops; it
//	                  must then replace a longer uncommitted tail while the partition is idle
//	failovers         after the workload, the leader fails this often during a rejoin or a network partition; see failover.go
//	extreme-timeouts  1: half of the random election timeouts are the shortest or the longest possible
//	rot-at-rest       how often any file is damaged or lost, on a machine that has shut down or been idle for a second
//	plane-heartbeat   the metadata plane's heartbeat in ticks, a quarter of its election timeout (10)
//	plane-compact-ops the ops between two compactions of the metadata plane's journal (200); none with agreed-floors
//	think-ms          the longest pause of a client between two requests (30)
//	fill-first        1: before most purges, clients make sure that there are messages and a bookmark
//	purge-weight      a factor on the frequency of purges (1)
//	omit-requests     1: the workload leaves out a random half of the kinds of request
//	purge-retries     the percentage of replies to purges that are lost, so that the client retries
//	plane-audit       1: the metadata plane is compared with a model of its commands
//	read-back         1: clients read the messages and every bookmark after each fault, and at the end
//	                  from each replica in turn, which becomes the leader for that
//
// The rest add traffic that a history cannot describe, and switch on invariant.Audit. The design
// reset-record ignores them, and stores.
//
//	audit             1: the audit without further traffic
//	producers         the percentage of appends that are Kafka batches
//	stray-requests    the percentage of operations that follow a request which must have no effect
//	topic-commands    1: --recreate deletes and creates the whole topic, as purgelabd does
//	plane-sessions    the size of the metadata plane's session table (65,536)
//	plane-commands    commands on topics that no machine runs; implies topic-commands
//	repairs           an operator's seals, forced incarnations and rebuilds
//	recovery-seals    with repairs, further seals that follow a snapshot install or a stage of a rejoin
var parameters = []parameter{
	{"failovers", 1, 100, []int{0}},
	{"extreme-timeouts", 1, 1, []int{0}},
	{"rot-at-rest", 1, 100, []int{0}},
	{"async-fsync", 1, 1, []int{0, 1, 1}},
	{"write-buffer", 1, 1 << 30, []int{0, 0, 100, 1000, 1 << 16}},
	{"preallocate", 1, 1, []int{0, 1}},
	{"fsync-ms", 1, 20, []int{0, 0, 0, 8, 20}},
	{"disk-work-ms", 1, 3, []int{0, 0, 0, 1, 3}},
	{"clean-shutdown", 1, 1, []int{0, 0, 1}},
	{"power-probes", 1, 1, []int{0, 1, 1}},
	{"clock-skew-ms", 1, 86_400_000, []int{0, 30, 2000, 3_600_000}},
	{"clock-drift", 1, 50, []int{0, 0, 5, 30}},
	{"election-ticks", 10, 150, []int{0, 0, 10, 15}},
	{"sessions", 1, 1 << 16, []int{0, 0, 0, 3, 5, 8}},
	{"checkpoint-ops", 1, 1_000_000, []int{0, 0, 0, 1, 1000}},
	{"segment-bytes", 64, 1 << 30, []int{0, 0, 0, 128, 1 << 16}},
	{"journal-bytes", 256, 1 << 24, []int{0, 0, 0, 256}},
	{"compact-bytes", 1, 1 << 30, []int{0, 0, 0, 1000}},
	{"payload-bytes", 1, 1 << 14, append(make([]int, 27), 600, 600, 600, 600, 1<<14)},
	{"bookmark-weight", 1, 1000, []int{0, 0, 0, 0, 0, 20}},
	{"bookmark-slack", 1, 1_000_000, []int{0, 1}},
	{"stores", 1, 2, []int{0, 0, 0, 1, 2}},
	{"store-failures", 1, 50, []int{0, 1, 5}},
	{"keys", 1, 1000, []int{0, 0, 0, 1, 20}},
	{"prompt-removal", 1, 1, []int{0, 1}},
	{"full-disks", 1, 60, []int{0, 0, 0, 0, 10, 30}},
	{"disk-kib", 256, 1 << 16, []int{0}},
	{"rushes", 1, 100, []int{0}},
	{"failing-steps", 1, 20, []int{0, 3}},
	{"stalls", 1, 100, []int{0, 0, 3}},
	{"transfer-crashes", 1, 100, []int{0, 3}},
	{"late-entries", 1, 1, []int{0}},
	{"final-deposal", 1, 100, []int{0}},
	{"plane-heartbeat", 2, 20, []int{0}},
	{"plane-compact-ops", 2, 1_000_000, []int{0}},
	{"think-ms", 1, 100, []int{0}},
	{"fill-first", 1, 1, []int{0}},
	{"purge-weight", 1, 1000, []int{0}},
	{"omit-requests", 1, 1, []int{0}},
	{"purge-retries", 1, 90, []int{0}},
	{"read-back", 1, 1, []int{0}},
	{"rare-probes", 1, 1, []int{0}},
	{"lossy-fsync", 1, 1, []int{0}},
	{"agreed-floors", 1, 1, []int{0}},
	{"plane-audit", 1, 1, []int{0}},
	{"audit", 1, 1, []int{0, 1}},
	{"producers", 1, 100, []int{0, 30, 70, 100}},
	{"stray-requests", 1, 100, []int{0, 5, 15, 30}},
	{"topic-commands", 1, 1, []int{0, 1, 1}},
	{"plane-sessions", 1, 1 << 16, []int{0, 0, 2, 4, 8}},
	{"plane-commands", 1, 10_000, []int{0, 0, 50, 150}},
	{"repairs", 1, 100, []int{0, 0, 0, 1, 3}},
	{"recovery-seals", 1, 100, []int{0}},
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
