package run

import "purgelab/linearizability/run/faults"

func smallDisks(seed uint64) Settings {
	return Settings{Seed: seed, Explore: true, Design: "advance", Tune: "disk-kib=256,stores=0,checkpoint-ops=1000"}
}

// exploredRegressions are those whose seed also chooses the settings, as in the default sweep.
var exploredRegressions = []regression{
	{
		name: "delayed commits create and fill a log that was dropped",
		settings: Settings{
			Seed: 978, Explore: true, Faults: "rare", Replicas: 3, Tune: "stores=1", CompactOps: 6,
		},
		shows: []string{"slow-store", "recovering: CommitInstall"},
	},
	{
		name:     "a commit of a dead process takes over a log that was lost and created again",
		settings: Settings{Seed: 3029602, Explore: true},
		edit:     withoutEffect(faults.LoseMessages, 2187),
		shows:    []string{"lose-messages", "fenced"},
	},
	{
		name:     "a replica has skipped ops when another one rejoins",
		settings: Settings{Seed: 3109360, Explore: true},
		shows:    []string{"skipped beside joining", "sealed beside skipped", "stalled"},
	},
	{
		name:     "a replica is down after a discard when another one rejoins",
		settings: Settings{Seed: 3154684, Explore: true},
		shows:    []string{"discarded", "sealed", "stalled"},
	},
	{
		name:     "a replica is stopped when a pause in a rush ends",
		settings: Settings{Seed: 3103581, Explore: true},
		shows:    []string{"foreign-disk", "foreignRefused"},
	},
	{
		name:     "a machine is up, but has yet to open the replica that must rejoin",
		settings: Settings{Seed: 4114620, Explore: true},
		shows:    []string{"copying: Rejoin", "power-loss"},
	},
	{
		name:     "a replica discards after it has dropped a journal file without ops",
		settings: Settings{Seed: 4234208, Explore: true},
		shows:    []string{"full: Discard", "discarded: Checkpoint"},
	},
	{
		name:     "the journal's copy of discarded messages takes the room of the others",
		settings: Settings{Seed: 4575530, Explore: true},
		shows:    []string{"leader awaiting-room: Discard", "leader discarded+awaiting-room"},
	},
	{
		name:     "a repeated purge follows one that a crash kept from being reported",
		settings: Settings{Seed: 7149290, Explore: true},
		shows:    []string{"PurgeDuplicate, ProcessCrash", "leader joining: PurgeDuplicate other", "lostAcked"},
	},
	{
		name:     "a leader begins a reset before it reports its election",
		settings: Settings{Seed: 9049554, Explore: true},
		shows:    []string{"ResetFrontier, BecomeLeader"},
	},
	{
		name:     "another program takes the free space while a foreign disk is attached",
		settings: Settings{Seed: 10210203, Explore: true},
		shows:    []string{"foreign-disk", "foreignRefused"},
	},
	{
		name:     "a full follower lags behind compacted ops without messages, while the others are a majority",
		settings: Settings{Seed: 41000187, Explore: true},
		plan:     "snapshot-without-room.json",
		shows:    []string{"lacking-room", "Discard", "OfferTransfer", "stop-requests"},
	},
	{
		name:     "a restarted leader of reset-record has purges left, and its only follower needs a snapshot",
		settings: Settings{Seed: 41000081, Explore: true},
		plan:     "restarted-leader-with-purges.json",
		shows:    []string{"stay-down", "leader recovering: PurgeComplete", "PurgeComplete, RefuseTransfer recovering", "CommitInstall"},
		expected: true,
	},
	{
		name:     "a seal takes effect after a rush has stopped a minority",
		settings: Settings{Seed: 51003242, Explore: true},
		plan:     "seal-beside-minority.json",
		shows:    []string{"seal", "sealed beside down", "NewIncarnation"},
	},
	{
		name:     "a rush stops no minority while one follower is stranded and another is full",
		settings: Settings{Seed: 51001048, Explore: true},
		plan:     "stranded-before-minority.json",
		shows:    []string{"stranded", "lacking-room", "Discard"},
	},
	{
		name:     "all machines of reset-record lose power when only the leader has made a purge",
		settings: Settings{Seed: 52000826, Explore: true},
		plan:     "purge-on-one-disk.json",
		shows:    []string{"crash-at", "PowerLoss, BeginSequence"},
	},
	{
		name:     "an incarnation that never starts commits a lost purge again, as the same op of the same term",
		settings: Settings{Seed: 54001578, Explore: true},
		plan:     "same-op-in-two-incarnations.json",
		shows:    []string{"PurgeBegin, PowerLoss", "PurgeComplete", "NewIncarnation", "lostAcked"},
	},
	{
		name:     "a leader has no room for its next op, and its only follower needs a snapshot",
		settings: Settings{Seed: 55000141, Explore: true},
		plan:     "leader-without-room-offers.json",
		shows:    []string{"awaiting-room: OfferTransfer", "CommitInstall"},
	},
	{
		name:     "corruption hits the only replica that has every op, while it is left down in a rush",
		settings: Settings{Seed: 55002132, Explore: true},
		plan:     "only-whole-replica-down.json",
		shows:    []string{"stay-down", "misdirect", "joining beside skipped", "joining beside stranded"},
	},
	{
		name:     "the only voter has given up ops, so the metadata plane seals the partition",
		settings: Settings{Seed: 56000089, Explore: true},
		plan:     "only-voter-lacks-ops.json",
		shows:    []string{"joining beside skipped", "sealed", "NewIncarnation"},
	},
	{
		name:     "injected errors empty the ballast before another program takes the free space",
		settings: Settings{Seed: 56002517, Explore: true},
		plan:     "ballast-emptied-by-errors.json",
		shows:    []string{"disk-fault", "diskRestarts", "fullDiskRemovals"},
	},
	{
		name:     "a replica skips ops, and then rejoins twice",
		settings: Settings{Seed: 1000980, Explore: true},
		plan:     "skip-and-rejoin-twice.json",
		shows:    []string{"skipped", "skipped: PowerLoss", "joining"},
	},
	{
		name:     "a leader without room refuses requests",
		settings: smallDisks(6804392),
		shows:    []string{"leader recovering+awaiting-room"},
	},
	{
		name:     "a disk shrinks below its reserve",
		settings: smallDisks(6805995),
		shows:    []string{"receiving: CommitInstall", "fullDiskRemovals"},
	},
	{
		name:     "a purge without a session has another copy in flight",
		settings: smallDisks(6804954),
		shows:    []string{"storm", "purgesAgain", "fullDiskRemovals"},
	},
	{
		name:     "every machine is up, and none has opened its replica",
		settings: smallDisks(6806040),
		edit:     withoutEffect(faults.RotBase),
		shows:    []string{"power-loss", "incarnations", "fullDiskRemovals"},
	},
	{
		name:     "a corrupt disk ends a rush while its purge is being retried",
		settings: Settings{Seed: 4244, Explore: true},
		shows:    []string{"rot-at-rest", "purgesAgain"},
	},
	{
		name:     "a write fails for lack of space whatever the ballast frees",
		settings: Settings{Seed: 1000668, Explore: true},
		plan:     "no-space-despite-ballast.json",
		edit:     withoutEffect(faults.FlipRead),
		shows:    []string{"disk-fault", "diskRestarts", "seal"},
	},
	{
		name:     "an operator forces the successor of an incarnation that never began, and no machine has a log",
		settings: Settings{Seed: 860, Explore: true},
		shows:    []string{"lose-base", "NewIncarnation forced"},
	},
	{
		name:     "the only replica loses the log that it has reported",
		settings: Settings{Seed: 5327, Explore: true, Design: "advance", Bookmarks: "replicated", Ops: 100, Tune: "repairs=3,rot-at-rest=2"},
		shows:    []string{"rot-at-rest", "amidRecovery", "stopped"},
	},
	{
		name:     "the checkpoint of the only replica is replaced by an older copy",
		settings: Settings{Seed: 5751, Explore: true, Design: "advance", Bookmarks: "replicated", Ops: 100, Tune: "repairs=3,rot-at-rest=2"},
		shows:    []string{"rot-at-rest", "stopped"},
	},
	{
		name:     "the only replica finds that its persisted checkpoint has lost ops",
		settings: Settings{Seed: 1114, Explore: true, Design: "ordered", Replicas: 1, Ops: 60, CompactOps: 4, Tune: "rot-at-rest=2,checkpoint-ops=5,journal-bytes=256"},
		shows:    []string{"rot-at-rest", "stopped"},
	},
	{
		name:     "a file is restored from a time while a foreign disk was attached",
		settings: Settings{Seed: 596, Explore: true, Design: "ordered", Replicas: 1, Ops: 60, CompactOps: 4, Tune: "rot-at-rest=2,checkpoint-ops=5,journal-bytes=256"},
		shows:    []string{"foreign-disk", "rot-at-rest"},
	},
}
