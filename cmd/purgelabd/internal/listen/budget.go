package listen

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
)

var (
	// ErrOverloaded means that the Budget has no room for a request now.
	ErrOverloaded = errors.New("not enough memory for requests")
	// ErrOverBudget is an ErrOverloaded for a request that exceeds the whole Budget, so
	// that sending it again cannot help.
	ErrOverBudget = fmt.Errorf("%w: this request needs more than --request-memory", ErrOverloaded)
)

// firstRead is the buffer that Lease.Read starts with, in bytes.
const firstRead = 16 << 10

// Budget bounds the bytes that requests in progress and their responses hold. It never
// waits: a request that does not fit is refused. It is safe for concurrent use.
type Budget struct {
	limit int64
	used  atomic.Int64
}

// NewBudget returns a budget of the given number of bytes.
func NewBudget(bytes int64) *Budget { return &Budget{limit: bytes} }

// Used returns the bytes that are leased now.
func (b *Budget) Used() int64 { return b.used.Load() }

// Lease returns an empty lease, which the caller must Release.
func (b *Budget) Lease() *Lease { return &Lease{budget: b} }

// Lease is one request's part of a Budget. It is not safe for concurrent use.
type Lease struct {
	budget *Budget
	held   int64
}

// Grow adds n bytes to the lease, or returns ErrOverloaded and adds nothing.
func (l *Lease) Grow(n int) error {
	b := l.budget
	if int64(n) > b.limit-l.held {
		return ErrOverBudget
	}
	for {
		used := b.used.Load()
		if int64(n) > b.limit-used {
			return ErrOverloaded
		}
		if b.used.CompareAndSwap(used, used+int64(n)) {
			l.held += int64(n)
			return nil
		}
	}
}

// Release returns all bytes to the budget. The lease can grow again afterwards.
func (l *Lease) Release() {
	l.budget.used.Add(-l.held)
	l.held = 0
}

// Read reads n bytes like io.ReadFull, and returns what it has read even with an error.
// The lease grows as bytes arrive, so announcing a large request reserves almost nothing.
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
