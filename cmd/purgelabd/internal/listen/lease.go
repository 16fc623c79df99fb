package listen

import (
	"bytes"
	"container/list"
	"io"
	"time"
)

// Lease.Read reserves memory in pieces, which grow from firstRead to largestRead bytes.
const (
	firstRead   = 16 << 10
	largestRead = 64 << 10
)

// Lease is the memory that one request has reserved from the server's memory budget. The budget's
// lock guards its fields.
type Lease struct {
	client *Client
	held   int64

	// These are set while the request waits for its client.
	receiving bool
	place     *list.Element
	since     time.Time // the beginning of the wait, or the client's last progress
	arrived   int       // bytes since then
	abort     func()
}

// lock locks the budget and returns it.
func (l *Lease) lock() *Budget {
	l.client.budget.mu.Lock()
	return l.client.budget
}

// Grow adds n bytes to the lease, or returns ErrOverloaded and adds nothing.
func (l *Lease) Grow(n int) error {
	b := l.lock()
	defer b.mu.Unlock()
	total, missing := l.held+int64(n), usage{held: b.usage.held + int64(n) - b.limit}
	limit := b.limit
	if l.receiving && total > firstRead {
		limit /= 2
		missing.arriving = b.usage.arriving + int64(n) - limit
	}
	switch {
	case l.client.evicted:
		return ErrEvicted
	case total > limit:
		return ErrOverBudget
	case (missing.held > 0 || missing.arriving > 0) && !b.evict(missing, l.client):
		return ErrOverloaded
	}
	l.add(int64(n))
	return nil
}

// GrowSpare reserves n more bytes for this request only if memory is plentiful, and reports whether
// it did. It is for optional data, such as the records after a response's first, so responses shrink
// as memory gets scarce. The request may hold at most a quarter of the spare memory. Spare memory is
// 3/4 of the budget, minus what other requests hold.
func (l *Lease) GrowSpare(n int) bool {
	b := l.lock()
	defer b.mu.Unlock()
	others := b.usage.held - l.held
	if l.client.evicted || l.held+int64(n) > (b.limit*3/4-others)/4 {
		return false
	}
	l.add(int64(n))
	return true
}

// Shrink lowers the lease to n bytes, if it holds more.
func (l *Lease) Shrink(n int) {
	defer l.lock().mu.Unlock()
	l.add(min(int64(n)-l.held, 0))
}

// Receiving marks an empty lease as that of a request that is still arriving. If its client stalls before
// Received, the budget may evict the client, and then calls abort. That callback must make the read fail, and must not block.
func (l *Lease) Receiving(abort func()) {
	defer l.lock().mu.Unlock()
	l.wait(abort)
	l.receiving = true
}

// Received notes that the request has stopped arriving. It returns ErrEvicted if the client was evicted.
func (l *Lease) Received() error {
	defer l.lock().mu.Unlock()
	l.stopWaiting()
	if l.client.evicted {
		return ErrEvicted
	}
	return nil
}

// Sending marks the request as blocked on writing its response to the client. From now until Release, the
// budget may evict the client, and then calls abort. That callback must make the write fail, and must not
// block. The request must not reserve more memory meanwhile.
func (l *Lease) Sending(abort func()) {
	defer l.lock().mu.Unlock()
	l.wait(abort)
}

// Release returns all bytes to the budget. The lease can grow again afterwards.
func (l *Lease) Release() {
	defer l.lock().mu.Unlock()
	l.stopWaiting()
	l.add(-l.held)
}

func (l *Lease) wait(abort func()) {
	l.stopWaiting()
	b := l.client.budget
	l.place, l.since, l.abort = b.waiting.PushBack(l), b.now(), abort
}

func (l *Lease) stopWaiting() {
	if l.receiving {
		l.charge(usage{arriving: -l.held})
	}
	if l.place != nil {
		l.client.budget.waiting.Remove(l.place)
	}
	l.receiving, l.place, l.abort = false, nil, nil
}

func (l *Lease) add(n int64) {
	l.held += n
	change := usage{held: n}
	if l.receiving {
		change.arriving = n
	}
	l.charge(change)
}

func (l *Lease) charge(change usage) {
	if c := l.client; !c.evicted {
		c.usage.add(change)
		c.budget.usage.add(change)
	}
}

// Read reads n bytes like io.ReadFull, and returns what it has read even with an error. It reserves memory
// at most largestRead bytes ahead of those that have arrived, so a slow client holds only what it has sent.
// After ErrOverloaded it returns nothing, and has given that memory back.
func (l *Lease) Read(r io.Reader, n int) (_ []byte, err error) {
	pieces := make([][]byte, 0, 1)
	for total := 0; total < n && err == nil; {
		size := min(max(total, firstRead), largestRead, n-total)
		if err := l.Grow(size); err != nil {
			l.settle(0, total)
			return nil, err
		}
		piece := make([]byte, size)
		var got int
		got, err = io.ReadFull(r, piece)
		l.settle(got, size-got)
		pieces, total = append(pieces, piece[:got]), total+got
		if err == io.EOF && total > 0 {
			err = io.ErrUnexpectedEOF
		}
	}
	if len(pieces) == 1 {
		return pieces[0], err
	}
	return bytes.Join(pieces, nil), err
}

// settle counts the bytes that have arrived as the client's progress, and returns unused ones to the budget.
func (l *Lease) settle(arrived, unused int) {
	b := l.lock()
	defer b.mu.Unlock()
	l.add(-int64(unused))
	l.arrived += arrived
	if l.receiving && l.arrived >= progressBytes {
		l.since, l.arrived = b.now(), 0
		b.waiting.MoveToBack(l.place)
	}
}
