package undecided

// docs/reference/undecided.md has the entries of this file.

// The history records too little.
const (
	NoReply                Name = "no reply to check"
	NothingStored          Name = "nothing stored"
	ResultNotRecorded      Name = "result not recorded"
	PositionNotRecorded    Name = "position not recorded"
	MaxNotRecorded         Name = "max not recorded"
	EndNotRecorded         Name = "end of transaction not recorded"
	IncarnationNotRecorded Name = "incarnation not recorded"
	CreationNotRecorded    Name = "creation not recorded"
	PayloadNotUnique       Name = "payload not unique"
	CountUnderCompaction   Name = "count under key compaction"
)

// An allowance may hide a violation.
const (
	OnlyEmptyPolls Name = "only empty polls"
	MessageMissed  Name = "missed message never returned"
	LongWait       Name = "polls empty for too long"
	PurgeNotSeen   Name = "purge not seen"
	MarkerNotSeen  Name = "transaction marker not seen"
)

// The verdict depends on something that nobody has stated.
const (
	AmbiguousFile       Name = "ambiguous file"
	ContractNotStated   Name = "contract not stated"
	CommitsNotStated    Name = "commit convention not stated"
	DelayNotStated      Name = "longest delay not stated"
	CompactionNotStated Name = "key compaction not stated"
)

// The broker may have stopped serving.
const (
	FinalReadFailed  Name = "final read failed"
	MessageNotServed Name = "acknowledged message not served"
	FailuresLast     Name = "failures never ended"
	NeverReturned    Name = "request never returned"
	CreationNotSeen  Name = "creation not seen"
)

// A reply near the deletion of a topic is in doubt.
const (
	ReplyNotPlaced  Name = "reply not placed"
	DeletionNotSeen Name = "deletion not seen"
	DoubtfulLoss    Name = "append may be lost"
	ServedLate      Name = "old topic served late"
	StuckConsumer   Name = "consumer may be stuck"
	DoubtfulReset   Name = "consumer may have reset"
	DeniedDeletion  Name = "deletion found no topic"
	SurplusCreation Name = "topic created twice"
)

// A recording lacks something.
const (
	NothingRecorded     Name = "nothing recorded"
	NotReadBack         Name = "write not read back"
	IncompleteRecording Name = "recording incomplete"
	Omission            Name = "omission in the recording"
	MayBeDisplaced      Name = "loss beside another writer"
)

// The check has not finished.
const (
	SearchLimit        Name = "search limit reached"
	Interrupted        Name = "interrupted"
	InvalidCertificate Name = "invalid certificate"
	CheckersDisagree   Name = "checkers disagree"
	InternalError      Name = "internal error"
)
