package client

import (
	"bytes"
	"cmp"
	"io"
	"regexp"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// A replyPipe reads an adapter's standard output. It tells other goroutines whether the adapter has written a reply,
// whether or not the driver has read it yet.
type replyPipe struct {
	mu   sync.Mutex
	conn syscall.RawConn // nil before the first process
	read bool            // since expect
}

func (p *replyPipe) connect(conn syscall.RawConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conn = conn
}

// expect precedes a request.
func (p *replyPipe) expect() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.read = false
}

func (p *replyPipe) Read(buffer []byte) (n int, err error) {
	waitErr := p.conn.Read(func(fd uintptr) bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		n, err = unix.Read(int(fd), buffer)
		p.read = p.read || n > 0 && len(bytes.TrimSpace(buffer[:n])) > 0
		return err != unix.EAGAIN
	})
	if n > 0 {
		return n, nil
	}
	return 0, cmp.Or(waitErr, err, io.EOF)
}

// written reports whether the adapter has written anything since expect.
func (p *replyPipe) written() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.read || p.conn == nil {
		return p.read
	}
	waiting := []unix.PollFd{{Events: unix.POLLIN}}
	_ = p.conn.Control(func(fd uintptr) { // a closed pipe has no reply
		waiting[0].Fd = int32(fd)
		_, _ = unix.Poll(waiting, 0)
	})
	return waiting[0].Revents&unix.POLLIN != 0
}

// lastWrites keeps the end of an adapter's standard error.
type lastWrites struct {
	mu   sync.Mutex
	text []byte
}

func (w *lastWrites) Write(p []byte) (int, error) {
	const keep = 1 << 20 // enough for the stacks of all goroutines
	w.mu.Lock()
	defer w.mu.Unlock()
	w.text = append(w.text, p...)
	w.text = w.text[max(len(w.text)-keep, 0):]
	return len(p), nil
}

// fatalMessage matches the cause that Go, the JVM or Rust prints before a stack trace. Python prints it last.
var fatalMessage = regexp.MustCompile(`(?m)^(panic: .*|fatal error: .*|SIG[A-Z]+: .*|Exception in thread .*|thread .* panicked at .*\n.*)`)

// cause returns the text that best explains why the adapter has ended.
func (w *lastWrites) cause() string {
	const tail = 4096
	w.mu.Lock()
	defer w.mu.Unlock()
	if found := fatalMessage.FindAll(w.text, -1); found != nil {
		return string(found[len(found)-1])
	}
	return string(bytes.TrimSpace(w.text[max(len(w.text)-tail, 0):]))
}

// forget discards what the adapter has written so far.
func (w *lastWrites) forget() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.text = w.text[:0]
}
