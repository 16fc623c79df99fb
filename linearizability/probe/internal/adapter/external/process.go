package external

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
)

// maxLine limits the length of one response line from the adapter program, in bytes.
const maxLine = 16 << 20

// program is a client's way to the adapter program.
type program interface {
	// call sends one request for b's topic and, if the response has the type "ok", returns its value.
	// The kind of the request is that of kindOf.
	call(ctx context.Context, b *broker, f, kind string, value []byte) (json.RawMessage, error)
	// started reports whether the program has responded to a request.
	started() bool
	close()
}

// process is one process of the adapter program.
type process struct {
	*cluster.Process
	stdin, stdout *os.File
	// lines delivers the program's output, and is closed at its end. readErr is then the cause, or nil.
	lines     chan []byte
	readErr   error
	launched  time.Time
	responded bool
}

// start starts a process that connects to the node with this index, modulo their number.
func (b *broker) start(node int) (*process, error) {
	childIn, stdin, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer childIn.Close()
	stdout, childOut, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, stdin.Close())
	}
	defer childOut.Close()
	command := cluster.Command{Args: b.Command, Env: []string{"PURGELAB_TOPIC=" + b.Topic}}
	if len(b.Addrs) > 0 {
		command.Env = append(command.Env, "PURGELAB_ADDR="+b.Addrs[node%len(b.Addrs)], "PURGELAB_ADDRS="+strings.Join(b.Addrs, ","))
	}
	p, err := cluster.StartPiped(command, "", filepath.Join(b.Logs, logFile), childIn, childOut)
	if err != nil {
		return nil, adapter.Setup(errors.Join(err, stdin.Close(), stdout.Close()))
	}
	started := &process{Process: p, stdin: stdin, stdout: stdout, lines: make(chan []byte, 1), launched: time.Now()}
	go started.read()
	return started, nil
}

func (p *process) read() {
	defer close(p.lines)
	scanner := bufio.NewScanner(p.stdout)
	scanner.Buffer(nil, maxLine)
	for scanner.Scan() {
		p.lines <- bytes.Clone(scanner.Bytes())
	}
	p.readErr = scanner.Err()
}

func (p *process) started() bool { return p.responded }

// close ends the program's input, and kills the program if it does not exit.
func (p *process) close() {
	p.stdin.Close()
	select {
	case <-p.Done():
	case <-time.After(time.Second):
	}
	p.Kill()
	p.stdout.Close()
	for range p.lines { // lets read end
	}
}

func (p *process) call(ctx context.Context, b *broker, f, kind string, value []byte) (json.RawMessage, error) {
	defer context.AfterFunc(ctx, func() {
		p.stdout.Close()
		_ = p.stdin.SetWriteDeadline(time.Now()) // a large request blocks if the program does not read
	})()
	topic := ""
	if b.worker != nil {
		topic = fmt.Sprintf(`"topic":%q,`, b.Topic)
	}
	// A further line would be taken for the response to this request, and shift all later ones.
	if p.responded && len(p.lines) > 0 {
		return nil, invalid(f, fmt.Errorf("the line %q came before the request; write exactly one line for each request", b.quote(<-p.lines)))
	}
	if _, err := fmt.Fprintf(p.stdin, "{%s\"f\":%q,\"value\":%s}\n", topic, f, value); err != nil && ctx.Err() == nil {
		return nil, b.exited(ctx, kind)
	}
	line, ok := <-p.lines
	if !ok {
		if ctx.Err() != nil {
			p.Kill() // it must not send the request after the client has given up
			return nil, ctx.Err()
		}
		if errors.Is(p.readErr, bufio.ErrTooLong) {
			return nil, invalid(f, fmt.Errorf("the line exceeds %d MiB", maxLine>>20))
		}
		return nil, b.exited(ctx, kind)
	}
	if !p.responded && f == "create" {
		b.startup.Store(int64(time.Since(p.launched)))
	}
	p.responded = true
	b.exits.note(kind, true)
	return b.parse(f, line)
}
