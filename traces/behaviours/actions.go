package behaviours

import "purgelab/impl/observe"

// This file declares the actions that behaviours have and that no replica reports. Package observe
// declares the others. traces/replay/testdata/actions.md lists the parameters of each.

// Init is the first step of every behaviour.
const Init observe.Action = "Init"

// The steps of the models of one replica.
const (
	CommitElsewhere observe.Action = "CommitElsewhere" // the other replicas commit an op
	ListOffsets     observe.Action = "ListOffsets"     // a client asks for the earliest and the latest offset
	Unlink          observe.Action = "Unlink"          // a purge in place unlinks the files of a directory
	SyncDir         observe.Action = "SyncDir"         // it fsyncs that directory
	Cut             observe.Action = "Cut"             // a new leader overwrites uncommitted ops
	Recreate        observe.Action = "Recreate"        // the partition is deleted and created again
)

// The steps of a state transfer.
const (
	StageChunk observe.Action = "StageChunk" // a chunk of a snapshot is downloaded
	SyncPiece  observe.Action = "SyncPiece"  // a downloaded file is fsynced
	DropOffer  observe.Action = "DropOffer"  // an offer expires
)

// The steps of the models of a group.
const (
	RequestPurge  observe.Action = "RequestPurge"  // the metadata plane commits a purge intent
	Reconcile     observe.Action = "Reconcile"     // the leader proposes the purge of an intent
	Propose       observe.Action = "Propose"       // the leader adds an op to the log
	StoreProgress observe.Action = "StoreProgress" // it adds the consumer's bookmark
	Receive       observe.Action = "Receive"       // a follower writes the next op to its journal
	Apply         observe.Action = "Apply"         // a replica applies the next op
	PurgeLocally  observe.Action = "PurgeLocally"  // a replica of the design reset-record runs a whole purge
)

// The steps of the model AgreedLog, which also has Receive.
const (
	ProposeAt   observe.Action = "ProposeAt"   // the leader writes an op with a given durability
	SyncJournal observe.Action = "SyncJournal" // a replica fsyncs its journal
	CommitBy    observe.Action = "CommitBy"    // the acknowledgements of a quorum commit an op
	Elect       observe.Action = "Elect"       // the votes of a quorum elect a replica
	LosePower   observe.Action = "LosePower"   // a replica loses the unsynced end of its journal
	ReplaceDisk observe.Action = "ReplaceDisk" // a replica gets an empty disk
	Stop        observe.Action = "Stop"        // a replica's process crashes
	Return      observe.Action = "Return"      // it starts again
)
