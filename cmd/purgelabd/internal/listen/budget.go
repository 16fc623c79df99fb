package listen

import (
	"container/list"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

var (
	// ErrOverloaded means that the Budget has no room for a request now.
	ErrOverloaded = errors.New("not enough memory for requests")
	// ErrOverBudget is an ErrOverloaded for a request that exceeds the whole Budget, so
	// that sending it again cannot help.
	ErrOverBudget = fmt.Errorf("%w: this request needs more than --request-memory", ErrOverloaded)
)

const (
	// firstRead is the buffer that Lease.Read starts with, in bytes.
	firstRead = 16 << 10
	// stalled is how long a client may take to read its response before its memory can be reclaimed.
	stalled = time.Second
)

// Budget bounds the bytes that requests in progress and their responses hold. It never
// waits. A request that does not fit takes the memory of clients that are slow to read their
// responses, and is refused if that is not enough. It is safe for concurrent use.
type Budget struct {
	limit int64
	now   func() time.Time

	mu      sync.Mutex
	used    int64
	sending list.List // of *Lease, in the order of their calls of Sending
}

// NewBudget returns a budget that limits the memory of all requests in progress to the given number
// of bytes.
func NewBudget(bytes int64) *Budget { return &Budget{limit: bytes, now: time.Now} }

// Used returns the bytes of the memory budget that requests hold now.
func (b *Budget) Used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}

// Lease returns one request's share of the memory budget, initially empty. The caller must Release
// it.
func (b *Budget) Lease() *Lease { return &Lease{budget: b} }

// evict frees at least n bytes of the memory budget by aborting responses that clients are slow to
// read, oldest first. If those hold fewer than n bytes in total, it aborts none and returns false.
func (b *Budget) evict(n int64) bool {
	var victims []*Lease
	for e, now := b.sending.Front(), b.now(); n > 0; e = e.Next() {
		if e == nil || now.Sub(e.Value.(*Lease).since) < stalled {
			return false
		}
		l := e.Value.(*Lease)
		victims, n = append(victims, l), n-l.held
	}
	for _, l := range victims {
		l.abort()
		l.release()
	}
	return true
}

// Lease is the memory that one request has reserved from the server's memory budget. The budget's
// lock guards its fields.
type Lease struct {
	budget *Budget
	held   int64

	// These are set by Sending.
	place *list.Element
	since time.Time
	abort func()
}

// Grow adds n bytes to the lease, or returns ErrOverloaded and adds nothing.
func (l *Lease) Grow(n int) error {
	b := l.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if int64(n) > b.limit-l.held {
		return ErrOverBudget
	}
	if missing := b.used + int64(n) - b.limit; missing > 0 && !b.evict(missing) {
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
	b := l.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	others := b.used - l.held
	if l.held+int64(n) > (b.limit*3/4-others)/4 {
		return false
	}
	l.add(int64(n))
	return true
}

// Shrink lowers the lease to n bytes, if it holds more.
func (l *Lease) Shrink(n int) {
	l.budget.mu.Lock()
	defer l.budget.mu.Unlock()
	l.add(min(int64(n)-l.held, 0))
}

// Sending marks the request as blocked on writing its response to the client. From now until Release, the
// server may evict the request to free its reserved memory, and then calls abort. That callback must make
// the write fail, and must not block. The request must not reserve more memory meanwhile.
func (l *Lease) Sending(abort func()) {
	b := l.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if l.held > 0 && l.place == nil {
		l.place, l.since, l.abort = b.sending.PushBack(l), b.now(), abort
	}
}

// Release returns all bytes to the budget. The lease can grow again afterwards.
func (l *Lease) Release() {
	l.budget.mu.Lock()
	defer l.budget.mu.Unlock()
	l.release()
}

func (l *Lease) release() {
	l.add(-l.held)
	if l.place != nil {
		l.budget.sending.Remove(l.place)
		l.place, l.abort = nil, nil
	}
}

func (l *Lease) add(n int64) { l.held, l.budget.used = l.held+n, l.budget.used+n }

// Read reads n bytes like io.ReadFull, and returns what it has read even with an error. It reserves
// memory from the server's budget only as bytes arrive, so a client that merely announces a large
// request ties up almost nothing.
func (l *Lease) Read(r io.Reader, n int) ([]byte, error) {
	var buf []byte
	for len(buf) < n {
		size := min(max(2*len(buf), firstRead), n)
		if err := l.Grow(size - len(buf)); err != nil {
			return buf, err
		}
		buf = append(make([]byte, 0, size), buf...)
		got, err := io.ReadFull(r, buf[len(buf):size])
		if buf = buf[:len(buf)+got]; err != nil {
			if err == io.EOF && len(buf) > 0 {
				err = io.ErrUnexpectedEOF
			}
			return buf, err
		}
	}
	return buf, nil
}
