package operation

import (
	"cmp"
	"slices"

	"purgelab/model/op"
)

// Transaction is what a whole history shows of the end of a transaction. Each of its writes refers to it, so the
// checker needs no end-transaction in the same partition, or in an excerpt.
type Transaction struct {
	// Ends holds the requests that may have ended it, by call. Only the last can have been acknowledged.
	Ends []Op
	// Committed is set if it certainly committed. If not, the broker may have aborted it at any time, as after a timeout.
	Committed bool
	// CommitCall is the first call that may have committed it, or Never.
	CommitCall int64
	// Unrecorded is set if the history records the end of no transaction at all.
	Unrecorded bool
}

// Acknowledgement returns the end that the broker has acknowledged, or nil.
func (t *Transaction) Acknowledgement() *Op {
	if n := len(t.Ends); n > 0 && t.Ends[n-1].HasAnswer() {
		return &t.Ends[n-1]
	}
	return nil
}

// LinkTransactions sets the field Transaction of the appends and the store-bookmarks in a whole history.
func LinkTransactions(ops []Op) {
	var requests []*Op
	hasEnds := false
	for i := range ops {
		o := &ops[i]
		hasEnds = hasEnds || o.F == EndTransaction
		if o.Ask.Transaction != "" && o.Outcome != NoEffect && o.Answer.Code == op.OK {
			requests = append(requests, o)
		}
	}
	slices.SortStableFunc(requests, func(a, b *Op) int { return cmp.Compare(a.Call, b.Call) })
	open := map[string][]*Transaction{} // a write after an unanswered end may begin another one
	for _, o := range requests {
		name := o.Ask.Transaction
		if o.F == EndTransaction {
			addEnd(open[name], o)
			if o.HasAnswer() {
				delete(open, name)
			}
			continue
		}
		if n := len(open[name]); n == 0 || open[name][n-1].Ends != nil {
			open[name] = append(open[name][max(n-maxUnended, 0):], &Transaction{CommitCall: Never, Unrecorded: !hasEnds})
		}
		o.Transaction = open[name][len(open[name])-1]
	}
	inferCommits(ops, requests)
	inferCommitsFromBookmarks(ops, requests)
}

// maxUnended limits the earlier transactions of a name to which an end may still apply.
const maxUnended = 16

func addEnd(open []*Transaction, end *Op) {
	for n, t := range open {
		aborts := func(o Op) bool { return !orZero(o.Ask.Committed) }
		if orZero(end.Ask.Committed) {
			t.CommitCall = min(t.CommitCall, end.Call)
		}
		t.Ends = append(t.Ends, *end)
		t.Committed = end.HasAnswer() && n == len(open)-1 && !slices.ContainsFunc(t.Ends, aborts)
	}
}

// inferCommits decides the transactions of unknown outcome of which a reader got a message as committed. They must then
// be committed in every partition.
func inferCommits(ops []Op, requests []*Op) {
	type message struct {
		partition op.Partition
		payload   op.Payload
	}
	undecided := map[message]*Transaction{}
	for _, o := range requests {
		if t := o.Transaction; t != nil && !t.Committed && t.CommitCall != Never {
			for _, payload := range o.Ask.Payloads {
				undecided[message{o.Partition, payload}] = t
			}
		}
	}
	for i := 0; i < len(ops) && len(undecided) > 0; i++ {
		for _, payload := range ops[i].Ask.Payloads {
			if m := (message{ops[i].Partition, payload}); ops[i].Outcome != NoEffect && undecided[m] != ops[i].Transaction {
				delete(undecided, m) // a read does not identify it
			}
		}
	}
	for i := 0; i < len(ops) && len(undecided) > 0; i++ {
		for _, r := range ops[i].Answer.Records {
			if t := undecided[message{ops[i].Partition, r.Payload}]; t != nil && ops[i].Ask.ReadCommitted {
				t.Committed = true
			}
		}
	}
}

// inferCommitsFromBookmarks does the same for a transaction of which a reader got a bookmark. No other request may have
// stored that offset, and an earlier reply must have shown another, because the history may begin with any.
func inferCommitsFromBookmarks(ops []Op, requests []*Op) {
	type bookmark struct {
		partition op.Partition
		key       string
	}
	type value struct {
		bookmark
		offset int64
	}
	valueOf := func(o *Op) value {
		return value{bookmark{o.Partition, o.Ask.Key}, max(cmp.Or(o.Ask.At, o.Answer.Position, At(-1)).Offset, -1)}
	}
	undecided := map[value]*Transaction{}
	for _, o := range requests {
		if t := o.Transaction; o.F == StoreBookmark && !t.Committed && t.CommitCall != Never && o.Ask.At.Offset >= 0 {
			undecided[valueOf(o)] = t
		}
	}
	if len(undecided) == 0 {
		return
	}
	first := map[bookmark]*Op{} // the first reply that has shown or replaced it
	for _, o := range Effective(ops) {
		if o.Ask.AutoCommit {
			return // a poll may have stored any offset
		}
		stores := o.F == StoreBookmark
		if stores && undecided[valueOf(o)] != o.Transaction {
			delete(undecided, valueOf(o))
		}
		shows := o.F == GetBookmark || stores && o.Transaction == nil
		if b := (bookmark{o.Partition, o.Ask.Key}); shows && o.HasAnswer() && o.Answer.Code == op.OK && (first[b] == nil || o.Return < first[b].Return) {
			first[b] = o
		}
	}
	for _, o := range Effective(ops) {
		if o.F != GetBookmark || !o.HasAnswer() || o.Answer.Code != op.OK {
			continue
		}
		if v := valueOf(o); undecided[v] != nil && first[v.bookmark].Return < o.Call && valueOf(first[v.bookmark]) != v {
			undecided[v].Committed = true
		}
	}
}
