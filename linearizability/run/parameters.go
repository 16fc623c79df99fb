package run

import (
	"strconv"

	"purgelab/impl/host"
	"purgelab/impl/sim"
)

// parameter is a low-level setting of a run: one name=value pair of Settings.Tune.
type parameter struct {
	name     string
	min, max int   // bounds of a nonzero value; 0 always selects the default
	varied   []int // what a varied run draws from; repeats add weight

	// The rest describes it in docs/reference/tune.md.
	section   tuneSection
	unit      string // empty for a switch
	byDefault string // empty if it is off by default
	says      string
}

// tuneSection names a table of docs/reference/tune.md.
type tuneSection string

const (
	tuneRequests tuneSection = "requests"
	tuneReplicas tuneSection = "replicas"
	tuneTiming   tuneSection = "timing"
	tuneFaults   tuneSection = "faults"
	tuneEnding   tuneSection = "ending"
	tuneChecks   tuneSection = "checks"
	tuneAudit    tuneSection = "audit"
)

// parameters lists the low-level settings that Settings.Tune accepts, in the order in which a run prints them.
// After a change, run: go test ./linearizability/run -run TestReference -update
var parameters = []parameter{
	{
		name: "failovers", min: 1, max: 100, varied: []int{0},
		section: tuneEnding, unit: "times",
		says: "The leader crashes this often and stays down, while a machine is cut off and usually while another rejoins with an empty " +
			"disk. The others must elect a leader if they are a majority. It has no effect on one replica, or in `reset-record`.",
	}, {
		name: "extreme-timeouts", min: 1, max: 1, varied: []int{0},
		section: tuneTiming,
		says:    "Half of the random election timeouts are the shortest or the longest possible.",
	}, {
		name: "rot-at-rest", min: 1, max: 100, varied: []int{0},
		section: tuneFaults, unit: "times",
		says: "A file of one machine is damaged or lost this often, after the machine has shut down or has been idle for a second.",
	}, {
		name: "async-fsync", min: 1, max: 1, varied: []int{0, 1, 1},
		section: tuneReplicas,
		says:    "A replica keeps working during an fsync of its journal, as in `purgelabd`.",
	}, {
		name: "write-buffer", min: 1, max: 1 << 30, varied: []int{0, 0, 100, 1000, 1 << 16},
		section: tuneReplicas, unit: "bytes",
		says: "A replica buffers this much of a segment or a bookmark log before it writes. A process crash loses the buffer.",
	}, {
		name: "preallocate", min: 1, max: 1, varied: []int{0, 1},
		section: tuneReplicas,
		says:    "A replica preallocates its journal files.",
	}, {
		name: "fsync-ms", min: 1, max: 20, varied: []int{0, 0, 0, 8, 20},
		section: tuneTiming, unit: "ms", byDefault: "2",
		says: "An fsync takes at most this long, unless a fault makes it slow.",
	}, {
		name: "disk-work-ms", min: 1, max: 3, varied: []int{0, 0, 0, 1, 3},
		section: tuneTiming, unit: "ms", byDefault: "0.08",
		says: "A step of disk work other than an fsync takes at most this long.",
	}, {
		name: "clean-shutdown", min: 1, max: 1, varied: []int{0, 0, 1},
		section: tuneFaults,
		says:    "Replicas shut down cleanly before a third of the planned crashes.",
	}, {
		name: "power-probes", min: 1, max: 1, varied: []int{0, 1, 1},
		section: tuneChecks,
		says: "The simulator makes trial recoveries throughout the run: it copies a replica's disk, cuts the copy's power, and boots a " +
			"replica from it. It makes none with stores, on corrupted disks, or in `reset-record` under a replicated policy.",
	}, {
		name: "clock-skew-ms", min: 1, max: 86_400_000, varied: []int{0, 30, 2000, 3_600_000},
		section: tuneTiming, unit: "ms",
		says: "The wall clocks of two machines differ by up to this much. Each boot draws a new offset.",
	}, {
		name: "clock-drift", min: 1, max: 50, varied: []int{0, 0, 5, 30},
		section: tuneTiming, unit: "percent",
		says: "A machine's timers run up to this much too fast or too slow.",
	}, {
		name: "election-ticks", min: 10, max: 150, varied: []int{0, 0, 10, 15},
		section: tuneTiming, unit: "ticks", byDefault: strconv.Itoa(host.ElectionTicks),
		says: "This is the election timeout of a partition. It must be a multiple of the heartbeat interval, " +
			strconv.Itoa(host.HeartbeatTicks) + " ticks. `purgelabd` uses 150.",
	}, {
		name: "sessions", min: 1, max: 1 << 16, varied: []int{0, 0, 0, 3, 5, 8},
		section: tuneReplicas, unit: "sessions", byDefault: strconv.Itoa(sim.RoomySessions),
		says: "A partition's session table holds this many sessions. A small table evicts the sessions of clients that may still retry. " +
			"With more than four clients, the default is 64 for each.",
	}, {
		name: "checkpoint-ops", min: 1, max: 1_000_000, varied: []int{0, 0, 0, 1, 1000},
		section: tuneReplicas, unit: "ops", byDefault: "by seed",
		says: "A replica writes a checkpoint after this many ops.",
	}, {
		name: "segment-bytes", min: 64, max: 1 << 30, varied: []int{0, 0, 0, 128, 1 << 16},
		section: tuneReplicas, unit: "bytes", byDefault: "by seed",
		says: "A replica begins a new segment file when the last one has this size.",
	}, {
		name: "journal-bytes", min: 256, max: 1 << 24, varied: []int{0, 0, 0, 256},
		section: tuneReplicas, unit: "bytes", byDefault: "by seed",
		says: "A replica begins a new journal file when the last one has this size.",
	}, {
		name: "compact-bytes", min: 1, max: 1 << 30, varied: []int{0, 0, 0, 1000},
		section: tuneReplicas, unit: "bytes",
		says: "Journal compaction begins when the journal has this size. It replaces the number of ops in `--compact-ops`.",
	}, {
		name: "payload-bytes", min: 1, max: 1 << 14, varied: append(make([]int, 27), 600, 600, 600, 600, 1<<14),
		section: tuneRequests, unit: "bytes", byDefault: "40",
		says: "A message is padded by a random number of bytes below this one.",
	}, {
		name: "bookmark-weight", min: 1, max: 1000, varied: []int{0, 0, 0, 0, 0, 20},
		section: tuneRequests, unit: "factor", byDefault: "1",
		says: "Clients store bookmarks this many times as often.",
	}, {
		name: "bookmark-slack", min: 1, max: 1_000_000, varied: []int{0, 1},
		section: tuneReplicas, unit: "entries", byDefault: "64",
		says: "A bookmark log is rewritten when it has this many obsolete entries, beyond one for each bookmark.",
	}, {
		name: "stores", min: 1, max: 2, varied: []int{0, 0, 0, 1, 2},
		section: tuneReplicas, unit: "choice",
		says: "With 1, every machine keeps its messages in a store, which is a simulated database, instead of in segment files. With 2, only " +
			"the machines 1, 3 and 5 do. `reset-record` ignores it.",
	}, {
		name: "store-failures", min: 1, max: 50, varied: []int{0, 1, 5},
		section: tuneFaults, unit: "percent",
		says: "This share of the calls to a store fails or begins an outage, and as many calls are slow. It needs `stores`.",
	}, {
		name: "keys", min: 1, max: 1000, varied: []int{0, 0, 0, 1, 20},
		section: tuneRequests, unit: "bookmarks", byDefault: "5",
		says: "This many consumers and groups have bookmarks.",
	}, {
		name: "prompt-removal", min: 1, max: 1, varied: []int{0, 1},
		section: tuneReplicas,
		says:    "A deletion frees the journal and the last segment at once, and a large snapshot manifest is sent in parts, as in `purgelabd`.",
	}, {
		name: "full-disks", min: 1, max: 60, varied: []int{0, 0, 0, 0, 10, 30},
		section: tuneFaults, unit: "percent",
		says: "Another program keeps each disk full for this share of the time.",
	}, {
		name: "disk-kib", min: 256, max: 1 << 16, varied: []int{0},
		section: tuneEnding, unit: "KiB",
		says: "The machines restart on small disks with at least this much room. A client fills them, and then removes messages while " +
			"machines crash. Every replica must catch up, no disk may stay full, and an append must succeed. It has no effect with stores " +
			"or corrupted disks, or in `in-place` and `reset-record`.",
	}, {
		name: "rushes", min: 1, max: 100, varied: []int{0},
		section: tuneFaults, unit: "times",
		says: "All clients fill disks of at least 1 MiB this often during the workload, while the planned faults go on. A purge must then " +
			"free the disks. It needs `disk-kib`, whose last phase it replaces, and it overrides `full-disks`.",
	}, {
		name: "failing-steps", min: 1, max: 20, varied: []int{0, 3},
		section: tuneFaults, unit: "steps",
		says: "This many of the steps that a replica retries get I/O errors throughout the run. It affects only a generated plan that has " +
			"disk errors.",
	}, {
		name: "stalls", min: 1, max: 100, varied: []int{0, 0, 3},
		section: tuneFaults, unit: "times",
		says: "A replica's disk work hangs this often, for longer than an election takes.",
	}, {
		name: "transfer-crashes", min: 1, max: 100, varied: []int{0, 3},
		section: tuneFaults, unit: "times",
		says: "The receiver of a snapshot crashes this often before an fsync, and must resume the transfer. `reset-record` ignores it.",
	}, {
		name: "late-entries", min: 1, max: 1, varied: []int{0},
		section: tuneFaults,
		says:    "Log entries that the network has lost arrive during a later snapshot transfer.",
	}, {
		name: "final-deposal", min: 1, max: 100, varied: []int{0},
		section: tuneEnding, unit: "ops",
		says: "The leader is cut off while its successor commits this many ops. The old leader must then replace its longer, uncommitted " +
			"tail while the partition is idle. It has no effect on one replica.",
	}, {
		name: "plane-heartbeat", min: 2, max: 20, varied: []int{0},
		section: tuneTiming, unit: "ticks", byDefault: "10",
		says: "This is the heartbeat interval of the metadata plane, whose election timeout is four times as long.",
	}, {
		name: "plane-compact-ops", min: 2, max: 1_000_000, varied: []int{0},
		section: tuneReplicas, unit: "ops", byDefault: "200",
		says: "The metadata plane compacts its journal after this many ops. With `agreed-floors`, it never does.",
	}, {
		name: "think-ms", min: 1, max: 100, varied: []int{0},
		section: tuneRequests, unit: "ms", byDefault: "30",
		says: "A client pauses for up to this long between two requests.",
	}, {
		name: "fill-first", min: 1, max: 1, varied: []int{0},
		section: tuneRequests,
		says:    "Before most purges, the clients make sure that the partition has messages and a bookmark.",
	}, {
		name: "purge-weight", min: 1, max: 1000, varied: []int{0},
		section: tuneRequests, unit: "factor", byDefault: "1",
		says: "Clients purge this many times as often.",
	}, {
		name: "omit-requests", min: 1, max: 1, varied: []int{0},
		section: tuneRequests,
		says:    "The workload leaves out a random half of the kinds of request. Appends and one kind of removal always remain.",
	}, {
		name: "purge-retries", min: 1, max: 90, varied: []int{0},
		section: tuneFaults, unit: "percent",
		says: "This share of the replies to purges is lost, so that the client retries.",
	}, {
		name: "read-back", min: 1, max: 1, varied: []int{0},
		section: tuneRequests,
		says: "Clients read the messages and every bookmark after each fault. At the end they read them from each replica in turn, which " +
			"becomes the leader for that.",
	}, {
		name: "rare-probes", min: 1, max: 1, varied: []int{0},
		section: tuneChecks,
		says: "The simulator makes the trial recoveries of `power-probes` only after rare steps, such as a snapshot install or a failed disk " +
			"call. That costs less.",
	}, {
		name: "lossy-fsync", min: 1, max: 1, varied: []int{0},
		section: tuneFaults,
		says:    "Every injected failure of a file's fsync loses the unsynced data, unless the fsync has taken effect.",
	}, {
		name: "agreed-floors", min: 1, max: 1, varied: []int{0},
		section: tuneReplicas,
		says: "In `reset-record`, each follower learns of a purge when its journal ends at the leader's floor. In a run without faults, " +
			"floors that differ are then an unexpected violation.",
	}, {
		name: "plane-audit", min: 1, max: 1, varied: []int{0},
		section: tuneChecks,
		says:    "The simulator compares the metadata plane with a model of its commands.",
	}, {
		name: "audit", min: 1, max: 1, varied: []int{0, 1},
		section: tuneAudit,
		says:    "It turns the audit on, and adds no traffic.",
	}, {
		name: "producers", min: 1, max: 100, varied: []int{0, 30, 70, 100},
		section: tuneAudit, unit: "percent",
		says: "This share of the appends is sent as the batches of Kafka producers.",
	}, {
		name: "stray-requests", min: 1, max: 100, varied: []int{0, 5, 15, 30},
		section: tuneAudit, unit: "percent",
		says: "This share of the operations follows a further request that must have no effect.",
	}, {
		name: "topic-commands", min: 1, max: 1, varied: []int{0, 1, 1},
		section: tuneAudit,
		says:    "`--recreate` deletes and creates the whole topic, as `purgelabd` does, instead of one partition.",
	}, {
		name: "plane-sessions", min: 1, max: 1 << 16, varied: []int{0, 0, 2, 4, 8},
		section: tuneAudit, unit: "sessions", byDefault: strconv.Itoa(sim.RoomySessions),
		says: "The session table of the metadata plane holds this many sessions. The default grows as that of `sessions` does.",
	}, {
		name: "plane-commands", min: 1, max: 10_000, varied: []int{0, 0, 50, 150},
		section: tuneAudit, unit: "commands",
		says: "The metadata plane gets this many commands on other topics, which no machine runs. It implies `topic-commands`.",
	}, {
		name: "repairs", min: 1, max: 100, varied: []int{0, 0, 0, 1, 3},
		section: tuneAudit, unit: "commands",
		says: "An operator gives this many commands, each of which seals a partition, forces a new incarnation or rebuilds a replica.",
	}, {
		name: "recovery-seals", min: 1, max: 100, varied: []int{0},
		section: tuneAudit, unit: "times",
		says: "An operator seals the partition this many more times, each soon after a snapshot install or a stage of a rejoin. It needs " +
			"`repairs`.",
	},
}
