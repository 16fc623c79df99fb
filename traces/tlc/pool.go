package tlc

import (
	"context"
	"io"
	"os"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
)

// Shared returns a tool whose runs reuse each other's JVMs, which saves the time to load and compile TLC.
// Their results are the same as in new JVMs. The caller must call release after the last run, to end the
// JVMs. If the tool is shared already, release does nothing.
//
// The launcher resets TLC's static variables between runs, and knows those of one build. With any other
// jar, each run still gets a new JVM.
func (t Tool) Shared() (shared Tool, release func()) {
	if t.pool != nil || t.Build != mavenBuild.name || t.launcher == "" {
		return t, func() {}
	}
	t.pool = processPool.Load()
	if t.pool != nil {
		return t, func() {}
	}
	t.pool = newPool()
	return t, t.pool.close
}

// processPool is set by KeepJVMs.
var processPool atomic.Pointer[pool]

// KeepJVMs makes all tools that Shared returns use the same JVMs, until release ends those. It is meant for a
// program that checks many models or traces in separate calls, such as a test program.
func KeepJVMs() (release func()) {
	p := newPool()
	previous := processPool.Swap(p)
	return func() {
		processPool.Store(previous)
		p.close()
	}
}

// Optimizing returns a tool whose shared JVMs use Java's optimizing compiler for short runs too. That pays off
// if each JVM serves such runs for minutes. It has no effect on a tool that does not share its JVMs.
func (t Tool) Optimizing() Tool {
	t.optimize = t.pool != nil
	return t
}

// A pool holds the JVMs that are waiting for their next run.
type pool struct {
	tempDir string // holds the JVMs' own directories, even if TMPDIR changes

	mu     sync.Mutex
	idle   []*session // the least recently used first
	closed bool
}

func newPool() *pool { return &pool{tempDir: os.TempDir()} }

// send passes a request to a JVM that suits the options o.
func (p *pool) send(ctx context.Context, t Tool, o Options, stderr io.Writer, request ...string) (execution, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	command := append(t.javaFlags(o), "-cp", t.classPath(), "purgelab.Session", strconv.FormatBool(o.Coverage))
	s := p.take(t.Java, command)
	if s == nil {
		var err error
		if s, err = startSession(t.Java, command, p.tempDir); err != nil {
			return nil, err
		}
	}
	return s.run(ctx, request, stderr, p.put), nil
}

// take removes and returns an idle JVM that was started with the given program and arguments, or nil.
func (p *pool) take(java string, command []string) *session {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, s := range slices.Backward(p.idle) {
		if s.java == java && slices.Equal(s.command, command) {
			p.idle = slices.Delete(p.idle, i, i+1)
			return s
		}
	}
	return nil
}

// put keeps a JVM for a later run. It limits their number, because an idle JVM keeps its heap.
func (p *pool) put(s *session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, s)
	if p.closed || len(p.idle) > runtime.NumCPU()+2 {
		p.idle[0].end()
		p.idle = p.idle[1:]
	}
}

func (p *pool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.idle {
		s.end()
	}
	p.idle, p.closed = nil, true
}
