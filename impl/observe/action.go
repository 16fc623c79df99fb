package observe

// Action names one step of a replica, as the specification does. docs/traces.md gives the fields of each.
type Action string

// The steps of the log and of its clients.
const (
	BecomeLeader     Action = "BecomeLeader"     // the replica leads, and its term is durable
	Commit           Action = "Commit"           // an op is committed
	Materialize      Action = "Materialize"      // the replica has applied an op
	MaterializeFails Action = "MaterializeFails" // a disk error has kept it from that
	Checkpoint       Action = "Checkpoint"       // the state up to an op is durable
	Compact          Action = "Compact"          // the journal has dropped ops
	Reclaim          Action = "Reclaim"          // a file of purged or deleted messages is removed
	Discard          Action = "Discard"          // a full replica frees messages before it applies their removal
	Answer           Action = "Answer"           // a read gets its reply
	Reply            Action = "Reply"            // a write gets its reply
	NoReply          Action = "NoReply"          // a write never gets one
)

// The steps that only a JournalSink receives.
const (
	JournalSync Action = "JournalSync" // the journal is durable up to an op
	Skip        Action = "Skip"        // a full replica continues its journal after a gap
)

// Stateless reports whether the events of action a omit the state of a replica that may be running.
func (a Action) Stateless() bool {
	return a == Reply || a == NoReply || a == JournalSync || a == RequestPurge
}

// The steps of a purge in the design ordered.
const (
	PurgeBegin     Action = "PurgeBegin"     // the marker is durable
	PurgeSwitch    Action = "PurgeSwitch"    // the new generation has its checkpoint
	PurgeComplete  Action = "PurgeComplete"  // the last step, also in the design reset-record
	PurgeDuplicate Action = "PurgeDuplicate" // a purge op changes nothing
)

// The steps of the design reset-record. The first six are the durable steps of a purge, in order.
const (
	ResetFrontier   Action = "ResetFrontier"
	UnlinkSegments  Action = "UnlinkSegments"
	SyncSegments    Action = "SyncSegments"
	ResetRecord     Action = "ResetRecord"
	UnlinkBookmarks Action = "UnlinkBookmarks"
	SyncBookmarks   Action = "SyncBookmarks"
	RequestPurge    Action = "RequestPurge"    // the metadata plane has committed a purge's intent
	StepFails       Action = "StepFails"       // one of those steps will be retried
	SyncFails       Action = "SyncFails"       // the fsync of a directory will be retried
	RecordNotSynced Action = "RecordNotSynced" // the fsync of the reset record has failed
	RetryPurge      Action = "RetryPurge"      // a purge resumes after its reset
	Journal         Action = "Journal"         // ops are written to the journal
	Filtered        Action = "Filtered"        // an op at or below the floor is skipped
	Hold            Action = "Hold"            // a request is held back during the cleanup
	Release         Action = "Release"         // a held request is proposed
	Refuse          Action = "Refuse"          // a held request is refused
	BeginSequence   Action = "BeginSequence"   // op numbers restart, because all replicas have lost power
)

// The steps with which a replica stops, starts and joins its group.
const (
	ProcessCrash   Action = "ProcessCrash"
	PowerLoss      Action = "PowerLoss"
	Shutdown       Action = "Shutdown"       // the replica has fsynced its journal, and stops
	Boot           Action = "Boot"           // it starts from its checkpoint
	Serve          Action = "Serve"          // it has replayed its journal
	Rejoin         Action = "Rejoin"         // it returns as a new member with an empty log
	ChangeMembers  Action = "ChangeMembers"  // an op changes the membership
	Joined         Action = "Joined"         // that op makes this replica a voter
	NewIncarnation Action = "NewIncarnation" // the partition continues from one replica's log
	CopyState      Action = "CopyState"      // a replica of that incarnation starts from a copied snapshot
)

// The steps of a state transfer.
const (
	OfferTransfer  Action = "OfferTransfer"  // a snapshot is offered
	RefuseTransfer Action = "RefuseTransfer" // an offer, or a request for one, is refused
	StageManifest  Action = "StageManifest"  // a download begins or resumes
	StageState     Action = "StageState"     // the downloaded snapshot is complete and durable
	CommitInstall  Action = "CommitInstall"  // it becomes the replica's state
	DropTransfer   Action = "DropTransfer"   // the download is abandoned
	ReclaimOld     Action = "ReclaimOld"     // old data directories are removed
)
