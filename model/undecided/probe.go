package undecided

// docs/reference/undecided-probes.md has the entries of this file.

// The probe has shown too little.
const (
	NoMessageRead     Name = "no message read back"
	NoPurge           Name = "no purge acknowledged"
	NoPurgeEffect     Name = "no effect of a purge seen"
	CompactionNotSeen Name = "key compaction not seen"
	FaultHadNoEffect  Name = "fault had no effect"
	FaultMissesState  Name = "fault may miss the state"
	RequestNotChecked Name = "request not checked"
)

// Something has gone wrong, but the broker may not be to blame.
const (
	ProbeIncomplete  Name = "probe incomplete"
	NodeFailureDoubt Name = "node failure not confirmed"
	FailureMayBeNew  Name = "failure may be new"
)

// A search has not run what a pass needs.
const (
	RequiredScripts Name = "required scripts not decided"
	NoScriptPassed  Name = "no script passed"
	EmptyShard      Name = "empty shard"
	TooManyScripts  Name = "too many undecided scripts"
	FeatureMissing  Name = "feature only in the baseline"
	NoFUSE          Name = "FUSE not available"
)
