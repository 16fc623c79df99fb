package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/excerpt"
	"purgelab/traces/vectors/adapter"
)

const (
	// maxReplyBytes limits a reply, apart from the messages of a filling.
	maxReplyBytes = 64 << 20
	// exitGrace is the time that an adapter has to exit after its input has ended.
	exitGrace = 5 * time.Second
	// slowStart is a time to start that would multiply the time of a run if each failed Open cost it.
	slowStart = 500 * time.Millisecond
)

// ExitError means that the adapter ended instead of replying.
type ExitError struct {
	Status string // such as "exit status 1"
	Stderr string // the cause, from its standard error
	// Withheld, if set, takes the place of Stderr, and says where that is.
	Withheld string
}

func (e *ExitError) Error() string {
	switch {
	case e.Withheld != "":
		return fmt.Sprintf("the adapter ended with %s; %s", e.Status, e.Withheld)
	case e.Stderr == "":
		return "the adapter ended with " + e.Status
	}
	return fmt.Sprintf("the adapter ended with %s: %s", e.Status, excerpt.Message(e.cause()))
}

func (e *ExitError) cause() string {
	if fatalMessage.MatchString(e.Stderr) {
		return e.Stderr
	}
	return e.Stderr[strings.LastIndexByte(e.Stderr, '\n')+1:] // the earlier lines are a traceback, or the log's diagnostics
}

// TimeoutError means that the adapter did not reply in time, and was killed.
type TimeoutError struct {
	Request adapter.Do
	After   time.Duration
}

func (e *TimeoutError) Error() string {
	return fmt.Sprintf("no reply to %q within %s", e.Request, e.After)
}

// Process is an adapter that runs as a child process. It starts at the first request, and again at the first
// request after it has ended.
type Process struct {
	Command []string
	Timeout time.Duration // for each request; the first includes the start of the process
	Stderr  io.Writer     // if set, it gets the adapter's standard error
	// ExitLogs, if set, takes the standard error of an adapter that has ended, which no error then quotes, and its complete replies.
	ExitLogs *ExitLogs
	// MemoryLimit, unless it is 0, bounds the bytes of memory that the adapter and its children have.
	MemoryLimit int64

	cmd      *exec.Cmd // nil unless the process runs
	input    *os.File
	output   *os.File
	replies  *bufio.Reader
	line     []byte // keeps its capacity, because growing it would cost as much as decoding the view of a filling
	stderr   *lastWrites
	redactor *Redactor // see redact
	// launch starts the process, unless it is nil.
	launch func(*exec.Cmd) error
	// FillingBytes is the room that a view needs for the messages of a filling.
	FillingBytes int

	// fastestStart is the least time that the adapter has taken to start and answer Hello.
	fastestStart time.Duration

	// These belong to the current process.
	hasRun       bool  // it has got a request besides Hello
	firstMemory  int64 // its bytes after its first run, or 0
	tooLarge     *atomic.Bool
	stopWatching func()

	// The goroutines of the driver's disk read these.
	pid  atomic.Int64 // 0 unless the process runs
	pipe replyPipe
}

// Ask implements Adapter.
func (p *Process) Ask(ctx context.Context, request adapter.Request) (adapter.Reply, error) {
	if p.cmd == nil {
		if err := p.start(); err != nil {
			return adapter.Reply{}, err
		}
		if request.Do != adapter.Hello {
			if _, err := Hello(ctx, p); err != nil {
				return adapter.Reply{}, err
			}
		}
	}
	began := time.Now()
	line, err := p.exchange(ctx, request)
	if took := time.Since(began); request.Do != adapter.Hello {
		p.hasRun = true
	} else if p.fastestStart == 0 || took < p.fastestStart {
		p.fastestStart = took
	}
	switch {
	case ctx.Err() != nil:
		p.end(0)
		return adapter.Reply{}, ctx.Err()
	case p.tooLarge.Load():
		return adapter.Reply{}, p.endTooLarge()
	case errors.Is(err, os.ErrDeadlineExceeded):
		p.end(0)
		return adapter.Reply{}, &TimeoutError{request.Do, p.Timeout}
	case errors.Is(err, bufio.ErrBufferFull):
		return adapter.Reply{}, &ProtocolError{request.Do, fmt.Sprintf("the line exceeds the limit of %d MiB", p.maxLine()>>20)}
	case err != nil:
		return adapter.Reply{}, p.withhold(p.end(exitGrace))
	}
	if request.Do == adapter.Close || request.Do == adapter.Crash {
		p.stderr.forget() // the adapter has survived the errors so far
	}
	reply, err := decode(line)
	if err != nil {
		text := excerpt.Name(p.redact().quoter.MalformedLine(string(bytes.TrimSpace(line))))
		cause := fmt.Sprintf("%s, in the line %s; other output belongs on standard error", p.redact().quoter.Mistake(err.Error()), text)
		return adapter.Reply{}, &ProtocolError{request.Do, cause}
	}
	p.redact().reply(&reply)
	return reply, nil
}

// inOnePass has the rules of encoding/json, but does not validate a text before it decodes it.
var inOnePass = jsonv2.JoinOptions(json.DefaultOptionsV1(), json.ReportErrorsWithLegacySemantics(false))

// decode reads the view of a filling several times as fast as encoding/json, and gives the same errors.
func decode(line []byte) (reply adapter.Reply, err error) {
	if jsonv2.Unmarshal(line, &reply, inOnePass) == nil {
		return reply, nil
	}
	reply = adapter.Reply{}
	err = json.Unmarshal(line, &reply)
	return reply, err
}

// exchange writes a request, and returns the next line that is not empty.
func (p *Process) exchange(ctx context.Context, request adapter.Request) ([]byte, error) {
	text, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	input, output, deadline := p.input, p.output, time.Now().Add(p.Timeout)
	if err := errors.Join(input.SetWriteDeadline(deadline), output.SetReadDeadline(deadline)); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = output.SetReadDeadline(time.Now()) })()
	p.pipe.expect()
	if _, err := input.Write(append(text, '\n')); err != nil {
		return nil, err
	}
	for {
		line, err := p.readLine()
		if err != nil || len(bytes.TrimSpace(line)) > 0 {
			return bytes.TrimPrefix(line, []byte("\ufeff")), err
		}
	}
}

// maxLine returns the limit on a reply's length. An adapter may repeat a view's messages beside it.
func (p *Process) maxLine() int { return maxReplyBytes + 2*p.FillingBytes }

// readLine returns a line that is valid until the next call, or bufio.ErrBufferFull if it is too long.
func (p *Process) readLine() ([]byte, error) {
	p.line = p.line[:0]
	for {
		part, err := p.replies.ReadSlice('\n')
		if err == bufio.ErrBufferFull && len(p.line) == 0 { // probably the view of a filling
			p.line = slices.Grow(p.line, p.FillingBytes+len(part))
		}
		p.line = append(p.line, part...)
		if err != bufio.ErrBufferFull || len(p.line) >= p.maxLine() {
			return p.line, err
		}
	}
}

func (p *Process) start() error {
	childInput, input, err := os.Pipe()
	if err != nil {
		return err
	}
	defer childInput.Close()
	output, childOutput, err := os.Pipe()
	if err != nil {
		return errors.Join(err, input.Close())
	}
	defer childOutput.Close()

	stderr := &lastWrites{}
	cmd := exec.Command(p.Command[0], p.Command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = childInput, childOutput, stderr, time.Second
	if p.Stderr != nil {
		cmd.Stderr = io.MultiWriter(stderr, p.Stderr)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // so that the children of a script end with it
	if p.launch != nil {
		err = p.launch(cmd)
	} else {
		err = powerfs.BetweenMounts(cmd.Start)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("starting the adapter: %w", err), input.Close(), output.Close())
	}
	p.cmd, p.input, p.output, p.stderr = cmd, input, output, stderr
	p.replies = bufio.NewReaderSize(&p.pipe, 1<<20)
	p.pid.Store(int64(cmd.Process.Pid))
	watching, stop := context.WithCancel(context.Background())
	p.hasRun, p.firstMemory, p.tooLarge, p.stopWatching = false, 0, new(atomic.Bool), stop
	if p.MemoryLimit > 0 {
		go watchMemory(watching, cmd.Process.Pid, p.MemoryLimit, p.tooLarge, output)
	}
	conn, err := output.SyscallConn()
	p.pipe.connect(conn)
	return err
}

// RestartWith ends the process, and lets a function start all later ones. nil restores the usual start.
func (p *Process) RestartWith(launch func(*exec.Cmd) error) {
	p.Close()
	p.launch = launch
}

// Close ends the adapter's input, and kills it unless it exits soon.
func (p *Process) Close() {
	if p.cmd != nil {
		p.end(exitGrace)
	}
}

// end closes the adapter's input, waits until it closes its output or the grace period is over, and then
// kills its process group.
func (p *Process) end(grace time.Duration) *ExitError {
	p.stopWatching()
	_ = p.input.Close() // the adapter may have closed its end
	_ = p.output.SetReadDeadline(time.Now().Add(grace))
	_, _ = io.Copy(io.Discard, p.output)
	_ = p.output.Close()
	// Unless it is traced, the process is not reaped yet, so its ID still names its group.
	_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
	_ = powerfs.Wait(p.cmd) // ProcessState has the outcome
	exit := &ExitError{Status: p.cmd.ProcessState.String(), Stderr: p.redact().Text(p.stderr.cause())}
	p.pid.Store(0)
	p.cmd = nil
	return exit
}

// withhold moves the standard error of an exit to ExitLogs, if that is set.
func (p *Process) withhold(exit *ExitError) *ExitError {
	if p.ExitLogs == nil || exit.Stderr == "" {
		return exit
	}
	return &ExitError{Status: exit.Status, Withheld: p.ExitLogs.save(exit)}
}

// PID returns the ID of the process, or 0 unless it runs. Any goroutine may call it.
func (p *Process) PID() int { return int(p.pid.Load()) }

// ExpectReply precedes a request, after which any goroutine may call ReplyWritten.
func (p *Process) ExpectReply() { p.pipe.expect() }

// ReplyWritten reports whether the adapter has written its reply, whether or not Ask has read it.
func (p *Process) ReplyWritten() bool { return p.pipe.written() }

// StartsSlowly reports whether a new process is costly, as one of the JVM is.
func (p *Process) StartsSlowly() bool { return p.fastestStart >= slowStart }
