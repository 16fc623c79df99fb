package external

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

const (
	logFile = "adapter.log"
	// An adapter counts as broken if it exits on maxExits requests of one kind, over at least
	// exitPatience, and has never responded to that kind.
	maxExits     = 3
	exitPatience = time.Second
)

// exits counts how often an adapter program terminated instead of responding, for each kind of
// request. The counts show whether the program cannot handle that request at all, or only
// terminates while its broker is down.
type exits struct {
	mu    sync.Mutex
	kinds map[string]*exitCount
}

func newExits() *exits { return &exits{kinds: map[string]*exitCount{}} }

type exitCount struct {
	responded bool
	n         int
	first     time.Time
}

// note records whether the adapter program responded to a request or terminated. It returns true if
// the program seems unable to handle this kind of request. That is so if it has never responded to
// one, and has terminated at least maxExits times over at least exitPatience.
func (e *exits) note(kind string, responded bool) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.kinds[kind] == nil {
		e.kinds[kind] = &exitCount{first: time.Now()}
	}
	c := e.kinds[kind]
	c.responded, c.n = c.responded || responded, c.n+1
	return !c.responded && c.n >= maxExits && time.Since(c.first) >= exitPatience
}

func (e *exits) hasResponded(kind string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.kinds[kind] != nil && e.kinds[kind].responded
}

// kindOf names a request without its arguments, such as "poll offset" or "purge keep".
func kindOf(o *operation.Op) string {
	switch ask := &o.Ask; {
	case o.F == operation.Poll && ask.AutoCommit:
		return "poll with auto_commit"
	case o.F == operation.Poll && ask.Key == operation.NewConsumer:
		return "poll of a new consumer"
	case o.F == operation.Count && ask.Key != "":
		return "count of a consumer"
	case o.F == operation.Poll:
		return "poll " + ask.Strategy.String()
	case o.F == operation.ListOffsets:
		return "list-offsets " + ask.Which.String()
	case o.F == operation.Purge && ask.At != nil:
		return "purge at"
	case o.F == operation.Purge && ask.Keep != nil:
		return "purge keep"
	}
	return o.F
}

// exited returns the error for a request on which the adapter program exited without responding.
func (b *broker) exited(ctx context.Context, kind string) error {
	details := b.Quote.See(filepath.Join(b.Logs, logFile)) + b.firstRequestHints(kind)
	err := fmt.Errorf("%w; %s", adapter.ErrExited, details)
	starting := kind == "create" && !(b.NodeCommand != "" && b.listens(ctx))
	if !starting && kind != "delete" && b.exits.note(kind, false) {
		return invalid(kind, fmt.Errorf(`it exits every time; respond with "fail" or "info" if the broker is not ready; %s`, details))
	}
	if b.exits.hasResponded(kind) {
		return adapter.Crashed(err)
	}
	return err
}

// listens reports whether the first node of the probe accepts connections.
func (b *broker) listens(ctx context.Context) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", b.Addrs[0])
	return err == nil && conn.Close() == nil
}

// firstRequestHints names the mistakes that end an adapter before its first response, or returns "" for a later request.
func (b *broker) firstRequestHints(kind string) string {
	if kind != "create" || b.exits.hasResponded(kind) {
		return ""
	}
	hints := "; note that an adapter for 'purgelab vectors run' has another protocol"
	if len(b.Addrs) == 0 {
		hints += ", and that this adapter got no address, because neither --node-command nor --addr was given"
	}
	return hints
}
