package contract

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"

	"purgelab/linearizability/internal/lifecycle"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/undecided"
)

// A linearizable history may never look at what it has written. A recording promises to: its recorder reads everything
// before it forwards a removal, and at the end. This file verifies that. It takes the replies to be right, so its
// counts mean nothing for a partition that fails.

// Tally says what became of acknowledged writes. A pass needs the sum of ReadBack and Removed to equal Acknowledged.
type Tally struct {
	Acknowledged int `json:"acknowledged"`
	ReadBack     int `json:"read_back"`
	// Removed counts those that were not read, because a request, a limit, an abort or a later write may have removed them first.
	Removed int `json:"removed"`
}

func (t Tally) String() string {
	return fmt.Sprintf("%d acknowledged, %d read back, %d removed unread", t.Acknowledged, t.ReadBack, t.Removed)
}

func (t *Tally) add(other Tally) {
	*t = Tally{t.Acknowledged + other.Acknowledged, t.ReadBack + other.ReadBack, t.Removed + other.Removed}
}

// Account holds the tallies of a recording.
type Account struct {
	Records Tally `json:"records"`
	Commits Tally `json:"commits"`
}

func (a *Account) String() string {
	return fmt.Sprintf("records: %s; commits: %s", a.Records, a.Commits)
}

// accountant tallies one partition, or one life of it.
type accountant struct {
	Account
	*topology
	ops  []operation.Op
	life *lifecycle.Life // may be nil
	// anyRetention says that the oldest messages may always be removed.
	anyRetention bool
	// deletions may have ended the life, and cuts may have removed some of its records.
	deletions, cuts []*operation.Op
	// missing is the first write that is neither read back nor removed, or nil.
	missing *operation.Op
}

// account returns the tallies of a partition, and the reason why they prevent a pass, or nil.
func (t *topology) account(part []operation.Op, anyRetention bool) (Account, *undecided.Reason) {
	a := &accountant{topology: t, ops: part, life: t.lives[part[0].Partition], anyRetention: anyRetention}
	a.findRemovals()
	a.tallyRecords()
	a.tallyUnreplicated()
	a.tallyCommits()
	if a.missing == nil {
		return a.Account, nil
	}
	return a.Account, undecided.NotReadBack.Because("%s was acknowledged and not read back, and no removal explains that (%s)", t.quote(a.missing), &a.Account)
}

func (a *accountant) findRemovals() {
	for i := range a.ops {
		if o := &a.ops[i]; o.Removes() && mayHaveEffect(o) {
			a.cuts = append(a.cuts, o)
		}
	}
	if a.life == nil || a.life.Next == nil {
		return
	}
	// Of several attempts to delete the topic, any may have been the one that did.
	a.deletions = []*operation.Op{a.life.Next}
	for _, o := range a.topicDeletions[a.topicName(a.ops[0].Partition)] {
		if o.Call <= a.life.Next.Return && (a.life.Previous == nil || o.Call > a.life.Previous.Call) {
			a.deletions = append(a.deletions, o)
		}
	}
}

func mayHaveEffect(o *operation.Op) bool {
	return o.Outcome != operation.NoEffect && o.Answer.Code == op.OK
}

// hides reports whether a removal may have kept the recorder from reading a write that was acknowledged at the given
// time. The recorder reads only what has been acknowledged when it begins to hold the removal.
func hides(removal *operation.Op, acknowledged int64) bool {
	return cmp.Or(removal.Wire().Held, removal.Call) < acknowledged
}

func (a *accountant) deletedUnread(acknowledged int64) bool {
	return slices.ContainsFunc(a.deletions, func(o *operation.Op) bool { return hides(o, acknowledged) })
}

// cutUnread reports whether a request may have removed a record of an append before it could be read. The offset may be -1.
func (a *accountant) cutUnread(o *operation.Op, offset, acknowledged int64) bool {
	for _, cut := range slices.Backward(a.cuts) {
		cutoff := int64(math.MaxInt64)
		if at := cut.Ask.At; at != nil && at.Offset >= 0 {
			cutoff = at.Offset
		} else if cut.Answer.Position != nil {
			cutoff = cut.Answer.Position.Offset
		}
		if offset < cutoff && o.Call <= cut.Return && hides(cut, acknowledged) {
			return true
		}
	}
	return a.deletedUnread(acknowledged)
}

// count adds a write to a tally.
func (a *accountant) count(t *Tally, o *operation.Op, read bool, removed func() bool) {
	t.Acknowledged++
	switch {
	case read:
		t.ReadBack++
	case removed():
		t.Removed++
	default:
		a.missing = cmp.Or(a.missing, o)
	}
}

// tallyUnreplicated counts the records that only a leader has acknowledged. Their outcome is unknown, so they may be in
// several lives, and have no offset.
func (a *accountant) tallyUnreplicated() {
	tally := func(o *operation.Op) {
		acknowledged := o.Wire().Acknowledged
		for k := 0; k < len(o.Ask.Payloads) && acknowledged != 0 && o.Outcome == operation.Unknown; k++ {
			a.count(&a.Records, o, a.wasRead(o, o.Ask.Payloads[k]), func() bool {
				// A broker that lags may have acknowledged it for the previous topic.
				late := a.life != nil && a.life.Previous != nil && !a.hasAcknowledgedBefore(o.Call)
				return late || a.anyRetention || o.Expires(k) != operation.Never || a.cutUnread(o, -1, acknowledged)
			})
		}
	}
	if a.life == nil {
		for i := range a.ops {
			tally(&a.ops[i])
		}
		return
	}
	for _, o := range a.life.Requests {
		tally(o)
	}
}

func (a *accountant) hasAcknowledgedBefore(time int64) bool {
	return slices.ContainsFunc(a.ops, func(o operation.Op) bool { return isAcknowledgedAppend(&o) && o.Return < time })
}

// wasRead reports whether any life of the partition has returned a payload of an append.
func (a *accountant) wasRead(appended *operation.Op, payload op.Payload) bool {
	return a.payloadsRead()[payloadIn{a.RecordedPartition(appended.Partition), payload}]
}

type payloadIn struct {
	partition op.Partition
	payload   op.Payload
}

func (h *History) findPayloadsRead() map[payloadIn]bool {
	read := map[payloadIn]bool{}
	for i := range h.Foreign {
		for _, r := range h.Foreign[i].Answer.Records {
			read[payloadIn{h.RecordedPartition(h.Foreign[i].Partition), r.Payload}] = true
		}
	}
	return read
}

// tallyCommits takes a commit to be removed if the next read shows something else, because the history is right only if a
// later commit or a deletion explains that.
func (a *accountant) tallyCommits() {
	groups := map[string]*groupOps{}
	var commits []*operation.Op
	for i := range a.ops {
		o := &a.ops[i]
		if groups[o.Ask.Key] == nil {
			groups[o.Ask.Key] = &groupOps{lastShown: map[int64]int64{}}
		}
		switch g := groups[o.Ask.Key]; {
		case !mayHaveEffect(o):
		case o.F == operation.DeleteBookmark:
			g.deletions = append(g.deletions, o)
		case !o.HasAnswer():
		case o.F == operation.StoreBookmark:
			commits = append(commits, o)
			if o.Transaction == nil || o.Transaction.Committed {
				g.lastStored = max(g.lastStored, o.Return)
			}
		case o.F == operation.GetBookmark:
			value := committed(o.Answer.Position)
			g.reads, g.lastShown[value] = append(g.reads, o.Call), max(g.lastShown[value], o.Return)
			if o.Wire().Stable {
				g.lastStable = max(g.lastStable, o.Call)
			}
		}
	}
	for _, g := range groups {
		slices.Sort(g.reads)
	}
	for _, o := range commits {
		g := groups[o.Ask.Key]
		if o.Transaction != nil {
			a.tallyTransactional(g, o)
		} else {
			a.count(&a.Commits, o, g.isReadBack(o), func() bool { return g.isReplaced(o) || a.deletedUnread(o.Return) })
		}
	}
}

// tallyTransactional counts a commit as acknowledged from the reply to the end of its transaction. Unless a read waits for
// the marker, only a later commit explains why it shows something else.
func (a *accountant) tallyTransactional(g *groupOps, o *operation.Op) {
	end := o.Transaction.Acknowledgement()
	if end == nil || !o.Transaction.Committed {
		a.count(&a.Commits, o, o.Transaction.Committed && g.isReadBack(o), func() bool { return true })
		return
	}
	whole := *o
	whole.Return = end.Return
	a.count(&a.Commits, o, g.isReadBack(&whole), func() bool {
		explained := g.lastStable > end.Return || g.lastStored > o.Return || len(g.deletions) > 0
		return explained && g.isReplaced(&whole) || a.deletedUnread(end.Return)
	})
}

// groupOps holds what concerns the commits of one group.
type groupOps struct {
	reads     []int64         // their calls, sorted
	lastShown map[int64]int64 // the last return of a read, by the offset that it shows
	deletions []*operation.Op
	// lastStable is the last call of a stable read, and lastStored the last return of a commit that has taken effect.
	lastStable, lastStored int64
}

// committed returns -1 for no commit, as a read does.
func committed(at *operation.Position) int64 {
	if at == nil {
		return -1
	}
	return max(at.Offset, -1)
}

func (g *groupOps) isReadBack(commit *operation.Op) bool {
	return g.lastShown[committed(commit.Ask.At)] > commit.Call && g.nextRead(commit) <= g.nextUnhiddenDeletion(commit)
}

func (g *groupOps) isReplaced(commit *operation.Op) bool {
	return g.nextRead(commit) < g.nextUnhiddenDeletion(commit) ||
		slices.ContainsFunc(g.deletions, func(o *operation.Op) bool { return commit.Call <= o.Return && hides(o, commit.Return) })
}

// nextRead returns the first call of a read after the reply to a commit, or operation.Never.
func (g *groupOps) nextRead(commit *operation.Op) int64 {
	if n := sort.Search(len(g.reads), func(n int) bool { return g.reads[n] > commit.Return }); n < len(g.reads) {
		return g.reads[n]
	}
	return operation.Never
}

// nextUnhiddenDeletion returns the first call of a deletion before which the recorder had to read a commit, or operation.Never.
func (g *groupOps) nextUnhiddenDeletion(commit *operation.Op) int64 {
	next := int64(operation.Never)
	for _, o := range g.deletions {
		if !hides(o, commit.Return) {
			next = min(next, o.Call)
		}
	}
	return next
}
