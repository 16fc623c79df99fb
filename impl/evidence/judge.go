package evidence

// Worth says what a new incarnation may do with a log. A greater value allows more.
type Worth uint8

const (
	// None means that no incarnation can start from the log.
	None Worth = iota
	// Readable means that an incarnation can start from the log, but the log may lack ops that its machine has acknowledged.
	Readable
	// Counts means that the log also counts towards a majority.
	Counts
)

func (w Worth) String() string { return [...]string{"none", "readable", "counts"}[w] }

// Facts is what a replica knows about one of its logs.
type Facts struct {
	// Found is true if the journal opens, and an intact checkpoint covers the ops that it has dropped.
	Found bool
	// Alone is true if the partition has no other replica.
	Alone bool

	// LacksRemoval is true if messages were discarded on a full disk, and the op that removes them is not in the log.
	LacksRemoval bool
	// Stranded is true if only a snapshot gets past one of the log's ops.
	Stranded bool
	// Changed is true if the log was set aside, and no longer ends where the member record says.
	Changed bool
	// Unexplained is true if the log was set aside as unusable, and no corruption was flagged in it.
	Unexplained bool

	// Received is true if a joining member has written the log, and its predecessor's log does not count.
	Received bool
	// Doubted is true if the member record says that the log was only readable when it was set aside.
	Doubted bool
	// Incomplete is true if the log was set aside for corruption, and has lost messages or ops.
	Incomplete bool
	// Unnamed is true if no member record says which of the disk's logs was in use when the incarnation ended.
	Unnamed bool
	// Superseded is true if the log is of an earlier incarnation, and the machine may have run in a later one.
	Superseded bool

	// MemberLost is true if the log is being set aside because the member record is missing or corrupt.
	MemberLost bool
	// BehindState is true if the log ends before an op that was applied.
	BehindState bool
	// BesideUnusable is true if the log that was in use is another one, which is unusable.
	BesideUnusable bool
	// OldRecord is true if a member record of version 1 vouches for the log.
	OldRecord bool
}

// Judge says what a log is worth, and why. For example, a log that a joining member has received from its leader is
// only Readable: it says nothing about what the machine acknowledged before it lost its data.
func Judge(f Facts) (_ Worth, reason string) {
	switch {
	case f.LacksRemoval:
		return None, "it lacks the op that removes its discarded messages"
	case f.Stranded:
		return None, "only a snapshot gets past one of its ops"
	case f.Changed:
		return None, "it has changed since it was set aside"
	case f.Unexplained:
		return None, "it was unusable when it was set aside, for a reason other than corruption"
	case !f.Found:
		return None, "it is missing or corrupt"

	case f.Received:
		return Readable, "it was received from other replicas after a loss of data"
	case f.Doubted:
		return Readable, "it did not count when it was set aside"
	case f.Incomplete:
		return Readable, "it has lost messages or ops"
	case f.Unnamed:
		return Readable, "no member record says that it was in use"
	case f.Superseded:
		return Readable, "the machine may have acknowledged ops of a later incarnation"
	case f.BesideUnusable:
		return Readable, "it may be an unfinished install or the empty log of a new member, and the log that was in use is unusable"

	case f.Alone: // the remaining doubts concern what other replicas have sent or still hold
		return Counts, "it is the partition's only log"
	case f.MemberLost:
		return Readable, "without its member record, it may be the unfinished copy of a joining member"
	case f.BehindState:
		return Readable, "it ends before an op that was applied"
	case f.OldRecord:
		return Readable, "the release that set it aside also vouched for unfinished copies"
	}
	return Counts, "it holds every op that the machine has fsynced"
}
