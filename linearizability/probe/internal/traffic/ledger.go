package traffic

import (
	"errors"
	"math"
	"slices"
	"sync"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// ledger lists what a script has written to each key, and how its transactions have ended. The probe uses it to
// know what to wait for, and to name a difference between replicas. It decides no verdict, and is safe for concurrent use.
type ledger struct {
	mu      sync.Mutex
	entries []entry
	// transactional is set once a request has named a transaction. uncertain is set once a write's outcome is unknown.
	transactional, uncertain bool
}

// entry is an acknowledged message.
type entry struct {
	adapter.KeyedRecord
	offset      int64
	transaction string
	// open and aborted describe its transaction. missed is set if a node was down when it was appended.
	open, aborted, missed bool
}

// add takes a request that has ended.
func (l *ledger) add(o *operation.Op, failure error, outage bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ask := &o.Ask
	l.transactional = l.transactional || ask.Transaction != ""
	switch {
	case o.F != operation.Append && o.F != operation.EndTransaction:
	case failure != nil:
		l.uncertain = l.uncertain || !errors.Is(failure, adapter.ErrNoEffect)
	case o.F == operation.EndTransaction:
		for i := range l.entries {
			if e := &l.entries[i]; e.open && e.transaction == ask.Transaction {
				e.open, e.aborted = false, !*ask.Committed
			}
		}
	case o.Answer.Position != nil && !o.Again:
		for i, name := range ask.Payloads {
			l.entries = append(l.entries, entry{
				KeyedRecord: adapter.KeyedRecord{Key: ask.Subject, Name: name, Tombstone: ask.Tombstone},
				offset:      o.Answer.Position.Offset + int64(i), transaction: ask.Transaction, open: ask.Transaction != "", missed: outage,
			})
		}
	}
}

func (l *ledger) hasTransactions() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.transactional
}

// oldestOpen returns the lowest offset at which the oldest open transaction may begin, or math.MaxInt64. That can be below
// its first message, because some servers begin it with a marker. A request of unknown outcome may have left any open.
func (l *ledger) oldestOpen() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.uncertain && l.transactional {
		return 0
	}
	var next int64
	for _, e := range l.entries {
		if e.open {
			return next
		}
		next = e.offset + 1
	}
	return math.MaxInt64
}

func (l *ledger) isAborted(name op.Payload) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.entries, func(e entry) bool { return e.Name == name && e.aborted })
}

// deciding returns the last committed message of a key below an offset. It returns false if that is not known.
func (l *ledger) deciding(key string, below int64) (entry, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range slices.Backward(l.entries) {
		if e.Key == key && e.offset < below && !e.open && !e.aborted {
			return e, !l.uncertain
		}
	}
	return entry{}, false
}
