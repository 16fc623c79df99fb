package listen

import (
	"container/list"
	"errors"
	"fmt"
	"sync"
	"time"
)

var (
	// ErrOverloaded means that the Budget has no room for a request now.
	ErrOverloaded = errors.New("not enough memory for requests")
	// ErrOverBudget is an ErrOverloaded for a request that does not fit even an unused Budget, so
	// that sending it again cannot help.
	ErrOverBudget = fmt.Errorf("%w: this request needs more than --request-memory", ErrOverloaded)
	// ErrEvicted is an ErrOverloaded for a client that has stalled, and lost its memory to another request.
	ErrEvicted = fmt.Errorf("%w: this client was too slow", ErrOverloaded)
)

const (
	// FreeBytes is the size of a request that is not charged to the budget, so that an overloaded server
	// can still serve a purge, and can decode a request to refuse it. The limit on connections bounds these.
	FreeBytes = 1 << 10
	// A client has stalled if it takes this long to read a response, or to send progressBytes of a request.
	stalled       = time.Second
	progressBytes = 256 << 10
)

// Budget bounds the bytes that requests in progress and their responses hold. It never
// waits, so requests cannot deadlock. A request that does not fit takes the memory of clients that
// have stalled, and is refused if that is not enough.
//
// Requests that are still arriving share half of the budget. The other half is thus left for
// decoding those that have arrived, and for small requests. A Budget is safe for concurrent use.
type Budget struct {
	limit int64
	now   func() time.Time

	mu      sync.Mutex
	usage   usage     // of all clients
	waiting list.List // of the *Lease that wait for their clients, in the order of their field since
}

// usage is an amount of leased memory, in bytes.
type usage struct {
	held     int64
	arriving int64 // the part of held that belongs to incomplete requests
}

func (u *usage) add(v usage) {
	u.held += v.held
	u.arriving += v.arriving
}

func (u usage) negated() usage { return usage{-u.held, -u.arriving} }

// NewBudget returns a budget that limits the memory of all requests in progress to the given number
// of bytes.
func NewBudget(bytes int64) *Budget { return &Budget{limit: bytes, now: time.Now} }

// Used returns the bytes of the memory budget that requests hold now.
func (b *Budget) Used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.usage.held
}

// Client groups the requests of one connection. A request that waits for the client holds up the
// others, so they lose their memory together. The budget's lock guards its fields.
type Client struct {
	budget  *Budget
	usage   usage
	evicted bool // its leases no longer count, and cannot grow
}

// Client returns the account of a new connection.
func (b *Budget) Client() *Client { return &Client{budget: b} }

// Lease returns one request's share of the memory budget, initially empty. The caller must Release it.
func (c *Client) Lease() *Lease { return &Lease{client: c} }

// Lease returns the share of a request that is its client's only one.
func (b *Budget) Lease() *Lease { return b.Client().Lease() }

// evict frees the missing memory by aborting stalled clients other than spared, those that stalled first
// before the others. If they hold too little in total, it aborts none and returns false.
func (b *Budget) evict(missing usage, spared *Client) bool {
	victims := map[*Client]func(){}
	for e, now := b.waiting.Front(), b.now(); missing.held > 0 || missing.arriving > 0; e = e.Next() {
		if e == nil || now.Sub(e.Value.(*Lease).since) < stalled {
			return false
		}
		l := e.Value.(*Lease)
		helps := missing.held > 0 && l.client.usage.held > 0 || missing.arriving > 0 && l.client.usage.arriving > 0
		if helps && l.client != spared && victims[l.client] == nil {
			victims[l.client] = l.abort
			missing.add(l.client.usage.negated())
		}
	}
	for c, abort := range victims {
		abort()
		b.usage.add(c.usage.negated())
		c.usage, c.evicted = usage{}, true
	}
	return true
}
