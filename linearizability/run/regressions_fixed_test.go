package run

import (
	"purgelab/impl/sim"
	"purgelab/linearizability/run/faults"
)

func diskFault(at, lasts int64, rule string, replicas ...int) faults.Fault {
	return faults.Fault{At: at, For: lasts, Kind: faults.DiskFault, Replicas: replicas, Rule: rule}
}

// fixedRegressions are those that list their settings.
var fixedRegressions = []regression{
	{
		name: "a poll opens a segment that a reset has unlinked",
		settings: Settings{
			Seed: 58, Replicas: 1, Design: "reset-record", Faults: "process", Tune: "checkpoint-ops=1,segment-bytes=64",
		},
		shows: []string{"leader purging: UnlinkSegments", "process-crash"},
	},
	{
		name: "a clean shutdown precedes the power loss that restarts op numbers",
		settings: Settings{
			Seed: 1, Replicas: 1, Design: "reset-record", Messages: "replicated", Bookmarks: "replicated", Ops: 1000,
			Faults: "power", Tune: "clean-shutdown=1",
		},
		shows: []string{"power-loss", "sequences"},
	},
	{
		name: "a request names a deleted partition whose successor has stopped on corruption",
		settings: Settings{
			Seed: 3, Replicas: 1, Design: "reset-record", Clients: 8, Ops: 150, Faults: "damaged-record", Recreate: 2, CompactOps: 8, Hold: true,
			Tune: "write-buffer=100,clock-drift=5,election-ticks=15,journal-bytes=256,keys=2,prompt-removal=1,fill-first=1,purge-retries=40",
		},
		shows: []string{"recreated", "stale", "stopped"},
	},
	{
		name: "two resets overtake the same appends",
		settings: Settings{
			Seed: 1864, Replicas: 1, Design: "reset-record", Variant: "tagged-bookmarks", Clients: 8, PurgeAck: "mixed",
			Tune: "write-buffer=100,preallocate=1,fsync-ms=20,clock-skew-ms=2000,clock-drift=30,election-ticks=10,checkpoint-ops=1," +
				"segment-bytes=65536,bookmark-weight=3,keys=2,prompt-removal=1,plane-heartbeat=3,think-ms=60,fill-first=1," +
				"omit-requests=1,purge-retries=20,read-back=1",
			Plan: &faults.Plan{Network: sim.Network{Duplicate: 0.05}, Faults: []faults.Fault{
				{At: 195, For: 3, Kind: faults.CrashAt, Replicas: []int{1}, Label: "purge.bookmark.dirsync", Call: 6},
				diskFault(494, 151, "fail-after label=purge.reset nth=5", 1),
			}},
		},
		shows: []string{"leader purging: Filtered append", "SyncSegments, PowerLoss", "disk-fault"},
	},
	{
		name: "a consumer resumes at a bookmark that its reset-record leader got in a snapshot",
		settings: Settings{
			Seed: 46, Partitions: 2, Design: "reset-record", Ops: 100, Faults: "aimed", CompactOps: 4,
			Tune: "async-fsync=1,preallocate=1,fsync-ms=20,election-ticks=10,bookmark-weight=3,keys=2,prompt-removal=1,full-disks=30," +
				"plane-heartbeat=3,purge-retries=20,read-back=1,lossy-fsync=1,agreed-floors=1",
		},
		shows: []string{"receiving: CommitInstall", "purging: ResetRecord", "elect"},
	},
	{
		name: "the longest log cannot be replayed without discarded timestamps",
		settings: Settings{
			Seed: 13, Messages: "replicated", Clients: 1, Ops: 100, Faults: "dense", PurgeAck: "accepted", CompactOps: 8,
			Hold: true,
			Tune: "clock-drift=5,election-ticks=10,sessions=3,checkpoint-ops=1,keys=1,disk-kib=256,rushes=3,transfer-crashes=3," +
				"plane-heartbeat=3,purge-weight=2,purge-retries=20,read-back=1,rare-probes=1,lossy-fsync=1,plane-audit=1,audit=1," +
				"producers=70,stray-requests=15,topic-commands=1,plane-sessions=8",
		},
		shows: []string{"discarded", "power-loss", "sealed"},
	},
	{
		name: "a replica copies the whole inherited log after a part of a snapshot",
		settings: Settings{
			Seed: 16, Design: "advance", Bookmarks: "replicated", Positions: "bare", Clients: 3, Ops: 100, Faults: "aimed",
			CompactOps: 8, Hold: true,
			Tune: "write-buffer=65536,disk-work-ms=1,clean-shutdown=1,clock-skew-ms=30,clock-drift=30,sessions=8,journal-bytes=256," +
				"store-failures=5,keys=3,prompt-removal=1,disk-kib=256,rushes=3,failing-steps=3,transfer-crashes=3,late-entries=1," +
				"plane-heartbeat=3,plane-compact-ops=8,fill-first=1,purge-retries=40,rare-probes=1,plane-audit=1,producers=70," +
				"stray-requests=5,topic-commands=1,plane-sessions=4,repairs=1",
		},
		shows: []string{"copying: StageManifest begun", "copying: PowerLoss"},
	},
	{
		name: "a re-created partition waits for an operator",
		settings: Settings{
			Seed: 28, Replicas: 1, Ops: 150, Bookmarks: "replicated", Recreate: 1, CompactOps: 4, Tune: "journal-bytes=256,checkpoint-ops=5,topic-commands=1",
			Plan: plan(
				faults.Fault{At: 900, For: 20, Kind: faults.PowerLoss, Replicas: []int{1}},
				faults.Fault{At: 1000, For: 20, Kind: faults.Rot, Replicas: []int{1}, Record: "start", Live: true},
			),
		},
		shows: []string{"recreated", "stalled"},
	},
	{
		name: "a replica is down before it has copied the log that it inherits",
		settings: Settings{
			Seed: 18, Variant: "in-place", Clients: 3, Ops: 100, Faults: "aimed", Recreate: 2, CompactOps: 40,
			Tune: "rot-at-rest=2,async-fsync=1,preallocate=1,clock-skew-ms=2000,election-ticks=10,sessions=8,segment-bytes=128," +
				"journal-bytes=256,compact-bytes=1000,keys=3,full-disks=30,transfer-crashes=3,late-entries=1,plane-heartbeat=3," +
				"fill-first=1,read-back=1,rare-probes=1,lossy-fsync=1,plane-audit=1,audit=1,producers=70,stray-requests=5,repairs=1," +
				"recovery-seals=2",
		},
		shows: []string{"copying: ProcessCrash", "rot-at-rest", "amidRecovery"},
	},
	{
		name: "the leader has compacted the next op of a full follower",
		settings: Settings{
			Seed: 7, Design: "advance", Bookmarks: "replicated", Positions: "bare", Clients: 3, Ops: 60, Faults: "rare",
			CompactOps: 6,
			Tune: "write-buffer=100,preallocate=1,clean-shutdown=1,clock-drift=30,checkpoint-ops=1000,journal-bytes=256,compact-bytes=1000," +
				"bookmark-weight=10,store-failures=5,keys=2,disk-kib=256,rushes=3,stalls=3,plane-heartbeat=3,fill-first=1,purge-weight=2," +
				"read-back=1,rare-probes=1,lossy-fsync=1,plane-audit=1,audit=1,producers=100,stray-requests=30,topic-commands=1," +
				"plane-sessions=8",
		},
		shows: []string{"leader giving-way", "skipped"},
	},
	{
		name: "a transfer of leadership fails during joint consensus",
		settings: Settings{
			Seed: 28, Partitions: 3, Messages: "replicated", Bookmarks: "replicated", Variant: "in-place", Clients: 2, Ops: 100,
			PurgeAck: "accepted", CompactOps: 6,
			Tune: "async-fsync=1,write-buffer=65536,disk-work-ms=1,clock-skew-ms=3600000,clock-drift=5,sessions=3,segment-bytes=128," +
				"journal-bytes=256,bookmark-slack=1,keys=2,full-disks=10,transfer-crashes=3,purge-weight=3,purge-retries=40," +
				"read-back=1,producers=70,stray-requests=5,topic-commands=1",
			Plan: &faults.Plan{Faults: []faults.Fault{
				diskFault(265, 226, "fail-before label=purge.complete nth=4 times=0", 3),
				{At: 491, For: 2, Kind: faults.PowerLoss, Replicas: []int{3}},
				diskFault(717, 200, "fail-before label=purge.reclaim times=2", 3, 2, 1),
				diskFault(982, 200, "fail-after label=replica nth=3", 3, 2, 1),
				{At: 1194, For: 30, Kind: faults.Elect, Replicas: []int{3}},
				diskFault(1369, 200, "fail-before label=checkpoint.record nth=2 times=2", 1, 3, 2),
				{At: 1647, For: 30, Kind: faults.Elect, Replicas: []int{1}},
			}},
		},
		shows: []string{"elect", "PurgeSwitch, ChangeMembers", "rejoined"},
	},
	{
		name: "a recreation is pending when the only replica stops",
		settings: Settings{
			Seed: 5332, Replicas: 1, Ops: 150, Recreate: 2, Faults: "all",
			Tune: "async-fsync=1,write-buffer=1000,preallocate=1,clock-skew-ms=3600000,clock-drift=30,election-ticks=10,journal-bytes=256,keys=20",
		},
		shows: []string{"recreated", "stopped"},
	},
	{
		name: "a candidate wins before its own vote is durable, loses power and wins again",
		settings: Settings{
			Seed: 3506, Design: "advance", Clients: 2, Ops: 150, Faults: "power", Hold: true,
			Tune: "async-fsync=1,fsync-ms=20,clock-drift=5,election-ticks=10,sessions=3,bookmark-weight=20",
		},
		shows: []string{"BecomeLeader, PowerLoss"},
	},
	{
		name: "a bit flips in a read while the only replica inspects its log after a power loss",
		settings: Settings{
			Seed: 22087, Replicas: 1, Partitions: 3, Design: "advance", Bookmarks: "replicated", Positions: "bare",
			Clients: 3, Ops: 500, Faults: "swarm", CompactOps: 4,
			Tune: "preallocate=1,disk-work-ms=1,clock-skew-ms=2000,election-ticks=10,checkpoint-ops=1000," +
				"segment-bytes=128,journal-bytes=256,stores=2,store-failures=5",
		},
		shows: []string{"flip-read", "flippedReads", "power-loss", "joining"},
	},
	{
		name: "a joining member leads a joint configuration, and its quorum needs a snapshot",
		settings: Settings{
			Seed: 76, Replicas: 5, Design: "advance", Messages: "replicated", Bookmarks: "replicated",
			Clients: 3, Ops: 150, Faults: "all", CompactOps: 16,
			Tune: "async-fsync=1,preallocate=1,fsync-ms=20,disk-work-ms=1,power-probes=1,clock-skew-ms=30,clock-drift=5," +
				"election-ticks=15,journal-bytes=256,compact-bytes=1000,store-failures=5,keys=1",
		},
		shows: []string{"leader joining: OfferTransfer"},
	},
	{
		name: "a leader is behind its store, and its quorum needs a snapshot",
		settings: Settings{
			Seed: 24, Clients: 2, Faults: "all", CompactOps: 8, Hold: true,
			Tune: "write-buffer=1000,preallocate=1,fsync-ms=20,power-probes=1,clock-skew-ms=3600000,clock-drift=30," +
				"checkpoint-ops=1000,segment-bytes=65536,compact-bytes=1000,stores=1,store-failures=5",
		},
		shows: []string{"leader recovering: OfferTransfer"},
	},
	{
		name: "delayed commits create a dropped log again",
		settings: Settings{
			Seed: 24343, Messages: "replicated", Clients: 3, Ops: 200, Faults: "second-crash", Hold: true,
			Tune: "async-fsync=1,write-buffer=100,preallocate=1,fsync-ms=20,disk-work-ms=1,power-probes=1," +
				"clock-skew-ms=3600000,clock-drift=30,election-ticks=15,sessions=5,segment-bytes=65536," +
				"payload-bytes=600,stores=2,store-failures=5",
		},
		shows: []string{"joining", "incarnations", "crash-at"},
	},
	{
		name: "a store's last piece is unmeasured at a checkpoint and then grows",
		settings: Settings{
			Seed: 10091, Partitions: 2, Messages: "replicated", Clients: 3, Ops: 60, Faults: "mixed", PurgeAck: "mixed", CompactOps: 4,
			Tune: "async-fsync=1,write-buffer=65536,power-probes=1,election-ticks=10,checkpoint-ops=1000,compact-bytes=1000,stores=2,store-failures=5",
		},
		shows: []string{"running: Checkpoint", "CommitInstall"},
	},
	{
		name: "a directory listing fails on a foreign disk",
		settings: Settings{
			Seed: 1, Recreate: 1, Plan: &faults.Plan{Faults: []faults.Fault{
				{At: 100, For: 3000, Kind: faults.ForeignDisk, Replicas: []int{2}, Whose: sim.OfReplica},
				{At: 100, For: 3000, Kind: faults.DiskFault, Replicas: []int{2}, Rule: "fail-before op=list path=p0-i2"},
			}},
		},
		shows: []string{"foreign-disk", "foreignRefused", "recreated"},
	},
	{
		name: "the only replica loses power with a corrupt start record in its base log",
		settings: Settings{
			Seed: 27, Replicas: 1, Design: "advance", Messages: "replicated", Positions: "bare", Clients: 1, Ops: 500, Faults: "mixed", CompactOps: 40,
			Tune: "async-fsync=1,write-buffer=1000,preallocate=1,disk-work-ms=3,clean-shutdown=1,election-ticks=15,sessions=8," +
				"segment-bytes=65536,bookmark-slack=1,store-failures=5,keys=1",
		},
		shows: []string{"rot", "power-loss", "incarnations", "stopped"},
	},
	{
		name: "a power loss restores the directory of a renounced member, and nothing is compacted",
		settings: Settings{
			Seed: 576, Clients: 1, Ops: 100, Faults: "mixed", PurgeAck: "accepted",
			Tune: "preallocate=1,disk-work-ms=3,clock-skew-ms=30,clock-drift=5,election-ticks=10,sessions=5,journal-bytes=256," +
				"bookmark-slack=1,stores=2,keys=1,full-disks=10,audit=1,plane-sessions=8,plane-commands=150",
		},
		shows: []string{"Joined, PowerLoss"},
	},
	{
		name: "a disk error interrupts a rebuild, and then the other replicas lose power",
		settings: Settings{
			Seed: 2983, Design: "advance", Bookmarks: "replicated", Positions: "bare", Clients: 2, Ops: 500, Faults: "dense", CompactOps: 4, Hold: true,
			Tune: "preallocate=1,clock-skew-ms=2000,election-ticks=15,checkpoint-ops=1,bookmark-slack=1,stores=2,store-failures=1,keys=20," +
				"failing-steps=3,producers=70,stray-requests=15,topic-commands=1,plane-commands=50,repairs=3",
		},
		shows: []string{"disk-fault", "diskRestarts", "joining", "sealed"},
	},
	{
		name: "an incarnation never begins, and an operator ends the next one by force",
		settings: Settings{
			Seed: 79, Design: "advance", Bookmarks: "replicated", Clients: 1, Ops: 150, Faults: "mixed",
			Tune: "async-fsync=1,write-buffer=1000,preallocate=1,clean-shutdown=1,power-probes=1,clock-skew-ms=30,clock-drift=30,election-ticks=15," +
				"journal-bytes=256,bookmark-slack=1,stores=2,store-failures=5,full-disks=30,stalls=3,plane-commands=50,repairs=3",
		},
		shows: []string{"lose-base", "NewIncarnation forced"},
	},
	{
		name: "a crash interrupts the removal of a partial base log, and a power loss restores it",
		settings: Settings{
			Seed: 2, Replicas: 5, Design: "advance", Messages: "replicated", Bookmarks: "replicated",
			Clients: 1, Ops: 150, Faults: "dense", CompactOps: 4,
			Tune: "disk-work-ms=3,clean-shutdown=1,clock-skew-ms=2000,clock-drift=5,segment-bytes=65536,compact-bytes=1000," +
				"bookmark-weight=20,stores=1,prompt-removal=1,failing-steps=3,stalls=3,audit=1,topic-commands=1,repairs=1",
		},
		shows: []string{"copying: ProcessCrash", "copying: PowerLoss"},
	},
	{
		name: "a crash strikes a write whose error the replica ignores",
		settings: Settings{
			Seed: 508760, Ops: 500, Faults: "dense", PurgeAck: "mixed", CompactOps: 8,
			Tune: "async-fsync=1,write-buffer=1000,disk-work-ms=1,power-probes=1,clock-skew-ms=30,clock-drift=30,prompt-removal=1," +
				"transfer-crashes=3,audit=1,producers=70,stray-requests=15,topic-commands=1,plane-sessions=2",
		},
		shows: []string{"crash-at", "DropTransfer, ProcessCrash"},
	},
	{
		name: "a purge ends the snapshot offer that has held back the last compaction",
		settings: Settings{
			Seed: 3, Replicas: 5, Messages: "replicated", Faults: "dense", CompactOps: 16,
			Tune: "async-fsync=1,write-buffer=65536,power-probes=1,clock-skew-ms=2000,clock-drift=30,segment-bytes=128,bookmark-slack=1," +
				"stores=2,prompt-removal=1,failing-steps=3,producers=30,stray-requests=5,plane-sessions=2,plane-commands=50,repairs=1",
		},
		shows: []string{"OfferTransfer, PurgeBegin", "leader running: Compact"},
	},
	{
		name: "a replica without a base crashes before its seal is durable",
		settings: Settings{
			Seed: 708442, Partitions: 2, Design: "advance", Messages: "replicated", Positions: "bare", Clients: 1, Ops: 100, Faults: "mixed",
			Tune: "write-buffer=65536,fsync-ms=8,power-probes=1,clock-skew-ms=3600000,election-ticks=10,sessions=5,segment-bytes=65536," +
				"journal-bytes=256,store-failures=1,prompt-removal=1,full-disks=10,failing-steps=3,producers=100,stray-requests=30," +
				"plane-sessions=2,plane-commands=50,repairs=3",
		},
		shows: []string{"sealed beside copying", "sealed: PowerLoss"},
	},
	{
		name: "the unlink of the last segment takes effect but fails, and appends follow",
		settings: Settings{
			Seed: 803663, Replicas: 5, Clients: 1, Ops: 500, Faults: "dense", PurgeAck: "accepted", CompactOps: 8,
			Tune: "async-fsync=1,fsync-ms=20,clean-shutdown=1,clock-skew-ms=2000,checkpoint-ops=1,stores=2,store-failures=5,keys=20," +
				"prompt-removal=1,full-disks=30,producers=100,stray-requests=5,topic-commands=1,plane-sessions=2,plane-commands=50,repairs=3",
		},
		shows: []string{"disk-fault", "running: Reclaim"},
	},
	{
		name: "a running fsync holds back the last compaction",
		settings: Settings{
			Seed: 9000335, Replicas: 5, Partitions: 2, Ops: 200, Faults: "transfer", CompactOps: 4,
			Tune: "async-fsync=1,write-buffer=100,preallocate=1,fsync-ms=20,clean-shutdown=1,clock-skew-ms=2000,clock-drift=30," +
				"checkpoint-ops=1000,bookmark-weight=20,prompt-removal=1,transfer-crashes=3,producers=30,stray-requests=30,plane-sessions=2",
		},
		shows: []string{"running: Compact", "CommitInstall"},
	},
	{
		name: "a purge is accepted for an incarnation that never begins",
		settings: Settings{
			Seed: 1205189, Replicas: 1, Partitions: 2, Messages: "replicated", Clients: 1, Ops: 200, Faults: "swarm", PurgeAck: "accepted", CompactOps: 16,
			Tune: "write-buffer=65536,preallocate=1,disk-work-ms=1,power-probes=1,clock-skew-ms=3600000,sessions=8,segment-bytes=65536," +
				"journal-bytes=256,store-failures=5,prompt-removal=1,failing-steps=3,stray-requests=30",
		},
		shows: []string{"leader copying: Rejoin", "PurgeComplete", "incarnations"},
	},
	{
		name: "corruption strikes the only replica while it is down between two incarnations",
		settings: Settings{
			Seed: 25, Replicas: 1, Bookmarks: "replicated", Clients: 2, Ops: 200, Faults: "mixed", CompactOps: 8,
			Tune: "async-fsync=1,clean-shutdown=1,clock-skew-ms=2000,clock-drift=5,election-ticks=10,journal-bytes=256",
		},
		shows: []string{"leader joining: ProcessCrash", "rot", "amidRecovery", "stopped"},
	},
	{
		name: "an operator forces an incarnation from an older log than that of its predecessor",
		settings: Settings{
			Seed: 17, Design: "advance", Ops: 150, Faults: "swarm", Recreate: 1,
			Tune: "async-fsync=1,write-buffer=65536,preallocate=1,power-probes=1,clock-drift=5,election-ticks=10,sessions=5,segment-bytes=128," +
				"bookmark-slack=1,store-failures=5,keys=20,prompt-removal=1,full-disks=10,failing-steps=3,stalls=3,audit=1,producers=100," +
				"stray-requests=30,repairs=3",
		},
		shows: []string{"NewIncarnation forced", "heir sealed"},
	},
	{
		name: "an operator forces a second incarnation, which has no log",
		settings: Settings{
			Seed: 1, Replicas: 5, Design: "advance", Positions: "bare", Clients: 1, Ops: 300, Faults: "mixed", CompactOps: 40,
			Tune: "write-buffer=1000,preallocate=1,disk-work-ms=3,election-ticks=10,sessions=8,store-failures=5,keys=1,failing-steps=3," +
				"stalls=3,audit=1,producers=30,stray-requests=15,topic-commands=1,plane-sessions=2,repairs=3",
		},
		shows: []string{"NewIncarnation forced", "heir sealed"},
	},
	{
		name: "a purge completes just before a crash, and a power loss interrupts the next one",
		settings: Settings{
			Seed: 44, Clients: 2, Faults: "all", PurgeAck: "accepted",
			Tune: "async-fsync=1,fsync-ms=20,clock-skew-ms=30,election-ticks=10,sessions=8,store-failures=5,stalls=3,topic-commands=1,repairs=60",
		},
		shows: []string{"PurgeComplete, ProcessCrash", "PurgeBegin, PowerLoss"},
	},
	{
		name: "a machine restarts with metadata that names an incarnation which it has skipped",
		settings: Settings{
			Seed: 3, Design: "advance", Clients: 2, Faults: "dense", Recreate: 1, CompactOps: 16,
			Tune: "async-fsync=1,write-buffer=100,preallocate=1,clock-skew-ms=3600000,clock-drift=5,election-ticks=10,checkpoint-ops=1," +
				"segment-bytes=128,compact-bytes=1000,stores=2,prompt-removal=1,failing-steps=3,stalls=3,transfer-crashes=3,audit=1," +
				"producers=100,stray-requests=15,topic-commands=1,plane-sessions=2,plane-commands=50,repairs=60",
		},
		shows: []string{"heir sealed beside down", "incarnations"},
	},
	{
		name: "a crash interrupts the creation of a replica, and its member record becomes corrupt",
		settings: Settings{
			Seed: 47018484, Bookmarks: "replicated", Clients: 3, Ops: 200, Faults: "mixed", PurgeAck: "mixed", Recreate: 2, Hold: true,
			Tune: "async-fsync=1,fsync-ms=20,clean-shutdown=1,power-probes=1,clock-skew-ms=3600000,election-ticks=15,bookmark-weight=20," +
				"store-failures=5,prompt-removal=1,failing-steps=3,audit=1,stray-requests=15,topic-commands=1,plane-sessions=4,repairs=1",
		},
		shows: []string{"crash-at", "rot", "recreated", "joining"},
	},
	{
		name: "the only replica renounces its member, and loses power before it has started",
		settings: Settings{
			Seed: 125, Replicas: 1, Design: "advance", Bookmarks: "replicated", Positions: "bare", Clients: 2, Ops: 200, Faults: "mixed", CompactOps: 40,
			Tune: "write-buffer=100,preallocate=1,clean-shutdown=1,clock-skew-ms=30,election-ticks=10,sessions=8,checkpoint-ops=1000," +
				"bookmark-slack=1,stores=1,store-failures=1,keys=20,prompt-removal=1,failing-steps=3,stalls=3,transfer-crashes=3,audit=1," +
				"producers=70,stray-requests=30,topic-commands=1,plane-sessions=4,repairs=3",
		},
		shows: []string{"inRecovery", "power-loss", "rot", "amidRecovery"},
	},
	{
		name: "a follower compacts ops of a batch that awaits its fsync, and then campaigns",
		settings: Settings{
			Seed: 49018910, Clients: 6, Ops: 150, Faults: "transfer", PurgeAck: "mixed", CompactOps: 16,
			Tune: "async-fsync=1,write-buffer=100,preallocate=1,fsync-ms=8,power-probes=1,clock-skew-ms=3600000,election-ticks=15,sessions=5," +
				"checkpoint-ops=1,journal-bytes=256,keys=20,prompt-removal=1,full-disks=30,failing-steps=3,stalls=3,transfer-crashes=3," +
				"producers=100,stray-requests=30,plane-sessions=4",
		},
		shows: []string{"running: Compact", "leaderChanges"},
	},
	{
		name: "a read is sent before its incarnation begins and loses committed ops",
		settings: Settings{
			Seed: 5, Messages: "replicated", Bookmarks: "replicated", Clients: 3, Ops: 500, Faults: "elections", Recreate: 2,
			Tune: "async-fsync=1,write-buffer=100,fsync-ms=20,power-probes=1,clock-skew-ms=3600000,sessions=8,store-failures=1,failing-steps=3," +
				"audit=1,producers=70,repairs=1",
		},
		shows: []string{"incarnations", "lostAcked"},
	},
}
