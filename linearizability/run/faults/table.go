package faults

import (
	"cmp"
	"slices"
)

// Kind is a type of fault. docs/reference/faults.md shows the comment of each.
type Kind string

const (
	// Partition cuts the links between the listed replicas and all others, in both directions or as `oneWay` says.
	// Clients still reach every replica.
	Partition Kind = "partition"
	// Isolate cuts the listed replicas off from the clients, in both directions or as `oneWay` says.
	Isolate Kind = "isolate"
	// Storm replaces the plan's network with the fault's own `network`, which usually loses, duplicates and delays more messages.
	Storm Kind = "storm"
	// RepeatMessages delivers again some messages that the replica has sent or been sent, however long ago. It chooses among the
	// first and the last of each kind, such as a vote or a request to join. The fault has no `for`.
	RepeatMessages Kind = "repeat-messages"
	// ProcessCrash kills the processes of the listed replicas at the same instant, and restarts them when the fault ends.
	// Unsynced writes survive in the operating system's cache.
	ProcessCrash Kind = "process-crash"
	// PowerLoss cuts the power of the listed replicas at the same instant, and restarts them when the fault ends.
	// Unsynced writes may be lost.
	PowerLoss Kind = "power-loss"
	// CrashAt crashes the first listed replica at the disk call that `label` and `call` select. The other listed replicas
	// go down with it, and all stay down for the fault's duration.
	CrashAt Kind = "crash-at"
	// CrashAmid crashes the first listed replica when it has purged some partitions of a topic, but not all.
	CrashAmid Kind = "crash-amid-topic"
	// SlowDisk makes 30% of the fsyncs of every machine slow.
	SlowDisk Kind = "slow-disk"
	// DiskFault fails the disk calls of the listed replicas that match `rule`.
	DiskFault Kind = "disk-fault"
	// Rot flips a bit of data that the replica has synced. With `record`, it damages a small metadata file instead.
	// The replica must detect the corruption.
	Rot Kind = "rot"
	// Misdirect overwrites synced data with the bytes of another synced write.
	Misdirect Kind = "misdirect"
	// FlipRead flips a bit in one read of synced data. The stored data stays intact.
	FlipRead Kind = "flip-read"
	// Lie damages the disk calls that match `rule`, and returns no error. The rule needs the action `drop-write`,
	// `misdirect`, `bit-flip` or `stale-read`, and a `path` that begins with `p0/`.
	Lie Kind = "lie"
	// ReplaceDisk takes the replica's machine down, and restarts it with an empty disk for its partitions.
	ReplaceDisk Kind = "replace-disk"
	// LoseBase waits for a new incarnation. It then empties the disk of the machine whose log that incarnation inherits,
	// before any other machine has a copy.
	LoseBase Kind = "lose-base"
	// ForeignDisk gives the replica's machine a disk that belongs to the owner in `whose`, and returns its own disk when the
	// fault ends. The replica must refuse the foreign disk without changing it.
	ForeignDisk Kind = "foreign-disk"
	// ReplacePlane takes the replica's machine down, and restarts it with an empty disk for the metadata plane.
	ReplacePlane Kind = "replace-plane-disk"
	// RotPlane corrupts a synced byte in that machine's journal of the metadata plane.
	RotPlane Kind = "rot-plane-disk"
	// DropProposals makes the replica drop the Raft proposals that it makes as leader.
	DropProposals Kind = "drop-proposals"
	// SpoilTransfer corrupts or delays the messages of snapshot transfers, with the probabilities in `transfers`.
	SpoilTransfer Kind = "spoil-transfer"
	// Elect transfers the leadership to the replica, as an operator would.
	Elect Kind = "elect"
	// Pause freezes the replica's process, as a long garbage collection would. The process misses its timers, and its
	// sockets keep what arrives.
	Pause Kind = "pause"
	// DelayIntents keeps the replica from learning of purges, as if its copy of the metadata lagged.
	DelayIntents Kind = "delay-intents"
	// RotBase waits for a new incarnation. It then corrupts a file of a machine that is copying the inherited log.
	RotBase Kind = "rot-base"
	// LoseMessages kills the replica's process, and removes one of its segment files or empties its store.
	LoseMessages Kind = "lose-messages"
	// SlowStore delays some calls to the replica's store, so that later calls overtake them.
	SlowStore Kind = "slow-store"
	// RotAtRest shuts the replica's machine down cleanly, and damages one of its files: it flips a bit, zeroes a sector,
	// truncates or removes the file, or puts an older copy in its place. With `within`, it instead waits until the
	// machine has been idle for a second, and crashes it.
	RotAtRest Kind = "rot-at-rest"
	// Seal ends the incarnation of every partition, as an operator would. The next incarnation must begin, and lose nothing
	// that no other fault explains. The fault has no `for`. It takes effect only in the designs `ordered` and `advance`,
	// under a replicated policy or with `--tune repairs`.
	Seal Kind = "seal"
	// Trials recovers and seals copies of the replica's disk, after a power loss and other failures. It does so at once, and
	// again whenever the replica shows a feature that is new to the run, or any replica makes a rare disk call. A run with
	// such a fault makes no other trial recovery before it.
	Trials Kind = "trials"
	// StopRequests ends the workload. The cluster must answer the open requests, and catch up without a further write.
	// The fault has no `for`.
	StopRequests Kind = "stop-requests"
	// StayDown kills the replica's process, and keeps it down until the others have come to rest without it. It restarts
	// earlier if they are no longer a majority of undamaged voters.
	StayDown Kind = "stay-down"
	// PurgeNext makes the next request of a generated workload a purge.
	PurgeNext Kind = "purge-next"
	// Reseed lets `draw` determine the delays, the power losses and the last phases of the rest of the run. It has no `for`,
	// and takes effect even after the faults have ended.
	Reseed Kind = "reseed"
)

// kind is all that plans, runs and reports know about a Kind.
type kind struct {
	name     Kind
	label    string // on a report's timeline; the default is the name
	replicas arity
	crashes  bool // it only takes machines down, which the trace shows at its true time
	storage  bool // it fails disk calls or damages a partition's data
	forgets  bool // it destroys a machine's stored state, or replaces it with another's
	// harmless is set if it disturbs no machine and no link. Clients do not react to it, and it may follow the end of the faults.
	harmless bool
	// check, if not nil, validates the fields that only this kind uses.
	check func(*Fault) error
	// inject begins a fault on the given machines, counts it if it takes effect, and schedules its end.
	inject func(in *Injection, f *Fault, ids []int)
	// draw, if it has a weight, adds the kind to the class Rare, and so to the default sweep, for clusters of several
	// replicas. The other classes keep their plans.
	draw weighted
	// affects, if not nil, restricts draw to the clusters on which the fault can take effect.
	affects func(Target) bool
}

// arity says how many replicas a fault must list.
type arity uint8

const (
	someReplicas arity = iota
	oneReplica
	noReplicas // it affects the whole cluster
)

// table has the kinds of fault, in the order in which reports print them.
//
// A new fault needs only a constant with a comment and a row, as intents.go shows. Plan files, counters and pages read the row, and
// its generator joins the profile Rare, and so the default sweep. If the cluster cannot produce the effect yet, add a
// method to sim.Faults with a random generator of its own, so that existing seeds keep their runs.
var table = []kind{
	{name: Partition, label: "network partition", inject: (*Injection).partition},
	{name: Isolate, label: "clients cut off", inject: (*Injection).isolate},
	{name: Storm, label: "lossy network", replicas: noReplicas, check: (*Fault).checkStorm, inject: (*Injection).storm},
	{name: SlowDisk, label: "slow fsync", replicas: noReplicas, inject: (*Injection).slowDisks},
	{name: ProcessCrash, crashes: true, inject: (*Injection).crash},
	{name: PowerLoss, crashes: true, inject: (*Injection).crash},
	{name: CrashAt, crashes: true, check: (*Fault).checkCall, inject: (*Injection).crashAtCall},
	{name: CrashAmid, crashes: true, inject: (*Injection).crashAmidTopic},
	{name: DiskFault, label: "disk errors", storage: true, check: (*Fault).checkRule, inject: (*Injection).breakDisks},
	{name: Rot, label: "corrupted file", replicas: oneReplica, storage: true, inject: (*Injection).corrupt},
	{name: Misdirect, label: "misdirected write", replicas: oneReplica, storage: true, inject: (*Injection).corrupt},
	{name: FlipRead, label: "corrupted read", replicas: oneReplica, storage: true, inject: (*Injection).corrupt},
	{name: Lie, label: "silent disk fault", replicas: oneReplica, storage: true, check: (*Fault).checkRule, inject: (*Injection).lie},
	{name: ReplaceDisk, label: "disk replaced", replicas: oneReplica, storage: true, forgets: true, inject: (*Injection).loseState},
	{name: LoseBase, label: "source disk lost", replicas: noReplicas, storage: true, inject: (*Injection).loseBase},
	{name: ForeignDisk, label: "wrong disk inserted", replicas: oneReplica, forgets: true, check: (*Fault).checkWhose, inject: (*Injection).loseState},
	{name: ReplacePlane, label: "metadata disk replaced", replicas: oneReplica, forgets: true, inject: (*Injection).loseState},
	{name: RotPlane, label: "metadata corrupted", replicas: oneReplica, forgets: true, inject: (*Injection).loseState},
	{name: DropProposals, label: "proposals dropped", replicas: oneReplica, inject: (*Injection).dropProposals},
	{name: SpoilTransfer, label: "transfers corrupted", replicas: noReplicas, check: (*Fault).checkTransfers, inject: (*Injection).corruptTransfers},
	{name: Elect, label: "leadership transferred", replicas: oneReplica, inject: (*Injection).elect},
	{name: Pause, label: "process paused", replicas: oneReplica, check: (*Fault).checkTrigger, inject: (*Injection).pause, draw: weighted{4, drawPause}},
	{name: DelayIntents, label: "purge intents delayed", replicas: oneReplica, inject: (*Injection).delayIntents, draw: weighted{2, drawLateLeader}},
	{
		name: RotBase, label: "inherited log corrupted", replicas: noReplicas, storage: true, inject: (*Injection).rotBase,
		draw: weighted{5, drawCorruptSuccession}, affects: Target.startsIncarnations,
	},
	{name: LoseMessages, label: "messages removed", replicas: oneReplica, storage: true, inject: (*Injection).loseMessages, draw: weighted{1, drawLostMessages}},
	{
		name: SlowStore, label: "slow store", replicas: oneReplica, inject: (*Injection).slowStore,
		draw: weighted{6, drawSlowStoreInInstall}, affects: Target.installsIntoStores,
	},
	{name: RotAtRest, label: "file corrupted at rest", replicas: oneReplica, storage: true, inject: (*Injection).rotAtRest},
	{name: RepeatMessages, label: "old messages repeated", replicas: oneReplica, check: (*Fault).checkUntimed, inject: (*Injection).repeatMessages},
	{name: Seal, label: "partitions sealed", replicas: noReplicas, check: (*Fault).checkUntimed, inject: (*Injection).seal},
	{name: Trials, label: "trials on copies of the disk", replicas: oneReplica, harmless: true, inject: (*Injection).makeTrials},
	{name: StopRequests, label: "requests stopped", replicas: noReplicas, harmless: true, check: (*Fault).checkUntimed, inject: (*Injection).stopRequests},
	{name: StayDown, label: "machine left down", replicas: oneReplica, crashes: true, check: (*Fault).checkUntimed, inject: (*Injection).stayDown},
	{name: PurgeNext, label: "purge requested", replicas: noReplicas, harmless: true, check: (*Fault).checkUntimed, inject: (*Injection).purgeNext},
	{name: Reseed, label: "generators reseeded", replicas: noReplicas, harmless: true, check: (*Fault).checkUntimed, inject: (*Injection).reseed},
}

// Kinds lists all kinds of fault, in the order in which reports print them.
var Kinds = func() (names []Kind) {
	for _, k := range table {
		names = append(names, k.name)
	}
	return names
}()

// spec returns the table's entry for k, or a zero entry if k is unknown.
func (k Kind) spec() kind {
	if i := slices.IndexFunc(table, func(x kind) bool { return x.name == k }); i >= 0 {
		return table[i]
	}
	return kind{}
}

// Label returns the text that a timeline shows for a kind of fault.
func (k Kind) Label() string { return cmp.Or(k.spec().label, string(k)) }

// Crashes reports whether a kind does nothing but take machines down, which their traces record.
func (k Kind) Crashes() bool { return k.spec().crashes }

// Forgets reports whether a kind destroys a machine's stored state or replaces it with
// another machine's.
func (k Kind) Forgets() bool { return k.spec().forgets }
