package sim

// Effects counts the faults that took effect, such as messages actually lost and crashes
// of running machines.
type Effects struct {
	Lost           int `json:"lost"`
	Duplicated     int `json:"duplicated"`
	Slowed         int `json:"slowed"`
	Partitioned    int `json:"partitioned"` // messages dropped on a cut link
	ToDead         int `json:"toDead"`      // messages to a machine that was down
	SlowSyncs      int `json:"slowSyncs"`
	ProcessCrashes int `json:"processCrashes"`
	PowerLosses    int `json:"powerLosses"`
	PowerUnsynced  int `json:"powerUnsynced"` // of those, with unsynced changes on the disk
	AtCall         int `json:"atCall"`        // crashes at an armed disk call
	InRecovery     int `json:"inRecovery"`    // of those, during a boot
	Restarts       int `json:"restarts"`
	DiskFaults     int `json:"diskFaults"`   // disk calls that failed
	DiskRestarts   int `json:"diskRestarts"` // reboots after disk errors
	Rotten         int `json:"rotten"`       // corruptions of the medium
	// Corrupted bytes by the kind of data.
	RottenJournal   int `json:"rottenJournal"`
	RottenMessages  int `json:"rottenMessages"`
	RottenBookmarks int `json:"rottenBookmarks"`
	RottenRecords   int `json:"rottenRecords"`
	Misdirected     int `json:"misdirected"`    // writes that landed elsewhere
	LostWrites      int `json:"lostWrites"`     // writes that never landed
	FlippedWrites   int `json:"flippedWrites"`  // writes with a wrong bit
	FlippedReads    int `json:"flippedReads"`   // reads with a wrong bit
	StaleReads      int `json:"staleReads"`     // reads that returned earlier contents
	Replaced        int `json:"replaced"`       // disks that were replaced by empty ones
	Foreign         int `json:"foreign"`        // disks swapped for another replica's
	ForeignRefused  int `json:"foreignRefused"` // replicas that refused such a disk
	PlaneReplaced   int `json:"planeReplaced"`  // erased disks of the metadata plane
	PlaneRotten     int `json:"planeRotten"`    // corrupted bytes of its journals
	PlaneSuspects   int `json:"planeSuspects"`  // its replicas that may have lost writes
	PlaneRejoined   int `json:"planeRejoined"`  // its replicas that rejoined under a new ID
	Stopped         int `json:"stopped"`        // replicas that stopped on corruption
	Suspects        int `json:"suspects"`       // replicas that may have lost writes
	Sequences       int `json:"sequences"`      // restarts of op numbers
	Rejoined        int `json:"rejoined"`       // replicas that rejoined under a new ID
	Changed         int `json:"changed"`        // membership changes
	Incarnations    int `json:"incarnations"`   // incarnations started from a predecessor's log
	LostAcked       int `json:"lostAcked"`      // acknowledged mutations that they lost
	GaveUp          int `json:"gaveUp"`         // operations whose outcome stayed unknown
	Unacknowledged  int `json:"unacknowledged"` // operations sent with NoAck
	Repeated        int `json:"repeated"`       // requests that a client sent again
	PurgesAgain     int `json:"purgesAgain"`    // of those, purges
	LeaderChanges   int `json:"leaderChanges"`  // changes of a partition's leader
	BetweenPurges   int `json:"betweenPurges"`  // crashes in the middle of a topic purge
	Dropped         int `json:"dropped"`        // proposals that leaders dropped
	Retired         int `json:"retired"`        // replicas of deleted partitions that stopped
	Recreated       int `json:"recreated"`      // partitions created again
	Stale           int `json:"stale"`          // requests refused because their partition was gone
	// Stalled counts the commands that forced an incarnation because too few logs counted.
	Stalled int `json:"stalled,omitzero"`
	// Fenced counts the processes that a commit from before the loss of their log has stopped.
	Fenced int `json:"fenced,omitzero"`
	// AmidRecovery counts the corruptions, lost disks and repairs that hit a partition which was already recovering.
	AmidRecovery int `json:"amidRecovery,omitzero"`
	// Moves counts snapshot transfers.
	Moves Moves `json:"moves,omitzero"`
}

// Each calls f with the name and value of every fault counter, in a fixed order.
func (e *Effects) Each(f func(name string, n int)) {
	f("messages lost", e.Lost)
	f("messages duplicated", e.Duplicated)
	f("messages slowed", e.Slowed)
	f("messages cut off", e.Partitioned)
	f("messages to the dead", e.ToDead)
	f("slow syncs", e.SlowSyncs)
	f("process crashes", e.ProcessCrashes)
	f("power losses", e.PowerLosses)
	f("power losses with unsynced data", e.PowerUnsynced)
	f("crashes at a disk call", e.AtCall)
	f("crashes in recovery", e.InRecovery)
	f("restarts", e.Restarts)
	f("failed disk calls", e.DiskFaults)
	f("restarts over a disk", e.DiskRestarts)
	f("rotten bytes of the journal", e.RottenJournal)
	f("rotten bytes of messages", e.RottenMessages)
	f("rotten bytes of bookmarks", e.RottenBookmarks)
	f("rotten bytes of records", e.RottenRecords)
	f("misdirected writes", e.Misdirected)
	f("lost writes", e.LostWrites)
	f("bits flipped in writes", e.FlippedWrites)
	f("bits flipped in reads", e.FlippedReads)
	f("stale reads", e.StaleReads)
	f("disks replaced", e.Replaced)
	f("foreign disks put in", e.Foreign)
	f("foreign disks refused", e.ForeignRefused)
	f("disks of the plane replaced", e.PlaneReplaced)
	f("rotten bytes of the plane", e.PlaneRotten)
	f("replicas of the plane that lost their memory", e.PlaneSuspects)
	f("replicas of the plane rejoined", e.PlaneRejoined)
	f("replicas stopped by them", e.Stopped)
	f("replicas that lost their memory", e.Suspects)
	f("op numbers begun anew", e.Sequences)
	f("suspects rejoined", e.Rejoined)
	f("memberships changed", e.Changed)
	f("incarnations begun", e.Incarnations)
	f("acknowledged operations lost", e.LostAcked)
	f("unknown outcomes", e.GaveUp)
	f("answers not awaited", e.Unacknowledged)
	f("requests repeated", e.Repeated)
	f("purges asked again", e.PurgesAgain)
	f("leaders replaced", e.LeaderChanges)
	f("crashes amid a topic's purge", e.BetweenPurges)
	f("proposals dropped", e.Dropped)
	f("replicas of deleted partitions", e.Retired)
	f("partitions created again", e.Recreated)
	f("requests for deleted partitions", e.Stale)
	e.Moves.each(f)
}

// Add adds the fault counters of another run to e.
func (e *Effects) Add(o Effects) {
	e.Lost += o.Lost
	e.Duplicated += o.Duplicated
	e.Slowed += o.Slowed
	e.Partitioned += o.Partitioned
	e.ToDead += o.ToDead
	e.SlowSyncs += o.SlowSyncs
	e.ProcessCrashes += o.ProcessCrashes
	e.PowerLosses += o.PowerLosses
	e.PowerUnsynced += o.PowerUnsynced
	e.AtCall += o.AtCall
	e.InRecovery += o.InRecovery
	e.Restarts += o.Restarts
	e.DiskFaults += o.DiskFaults
	e.DiskRestarts += o.DiskRestarts
	e.Rotten += o.Rotten
	e.RottenJournal += o.RottenJournal
	e.RottenMessages += o.RottenMessages
	e.RottenBookmarks += o.RottenBookmarks
	e.RottenRecords += o.RottenRecords
	e.Misdirected += o.Misdirected
	e.LostWrites += o.LostWrites
	e.FlippedWrites += o.FlippedWrites
	e.FlippedReads += o.FlippedReads
	e.StaleReads += o.StaleReads
	e.Replaced += o.Replaced
	e.Foreign += o.Foreign
	e.ForeignRefused += o.ForeignRefused
	e.PlaneReplaced += o.PlaneReplaced
	e.PlaneRotten += o.PlaneRotten
	e.PlaneSuspects += o.PlaneSuspects
	e.PlaneRejoined += o.PlaneRejoined
	e.Stopped += o.Stopped
	e.Suspects += o.Suspects
	e.Sequences += o.Sequences
	e.Rejoined += o.Rejoined
	e.Changed += o.Changed
	e.Incarnations += o.Incarnations
	e.LostAcked += o.LostAcked
	e.GaveUp += o.GaveUp
	e.Unacknowledged += o.Unacknowledged
	e.Repeated += o.Repeated
	e.PurgesAgain += o.PurgesAgain
	e.LeaderChanges += o.LeaderChanges
	e.BetweenPurges += o.BetweenPurges
	e.Dropped += o.Dropped
	e.Retired += o.Retired
	e.Recreated += o.Recreated
	e.Stale += o.Stale
	e.Stalled += o.Stalled
	e.Fenced += o.Fenced
	e.AmidRecovery += o.AmidRecovery
	e.Moves.add(&o.Moves)
}
