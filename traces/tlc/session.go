package tlc

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"time"
)

// sessionEnd starts the line that ends the output of a run, and is followed by TLC's exit code.
const sessionEnd = messageFrame + "EXIT "

// A session is a JVM that runs TLC on request. launcher/Session.java describes the protocol.
type session struct {
	java    string
	command []string // Java's arguments, without the temporary directory
	cmd     *exec.Cmd
	in      io.Writer
	out     *bufio.Reader
	scratch string

	mu     sync.Mutex
	stderr io.Writer // of the current run
}

func startSession(java string, command []string, tempDir string) (_ *session, err error) {
	s := &session{java: java, command: command, stderr: io.Discard}
	if s.scratch, err = os.MkdirTemp(tempDir, "purgelab-jvm-"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			os.RemoveAll(s.scratch)
		}
	}()
	if s.cmd, err = javaCommand(context.Background(), java, s.scratch, command...); err != nil {
		return nil, err
	}
	s.cmd.Dir, s.cmd.Stderr, s.cmd.WaitDelay = s.scratch, s, 5*time.Second
	if s.in, err = s.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := s.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	s.out = bufio.NewReaderSize(out, 64<<10)
	return s, s.cmd.Start()
}

// Write passes the JVM's standard error on to the current run.
func (s *session) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stderr.Write(p)
}

func (s *session) redirect(stderr io.Writer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stderr = stderr
}

// end kills the JVM unless it has exited, and returns its exit code.
func (s *session) end() (int, error) {
	defer os.RemoveAll(s.scratch)
	s.cmd.Process.Kill()
	return exitCode(s.cmd)
}

// run sends a request. When the run has ended cleanly, reuse receives the session.
func (s *session) run(ctx context.Context, request []string, stderr io.Writer, reuse func(*session)) *sessionRun {
	s.redirect(stderr)
	message := binary.BigEndian.AppendUint32(nil, uint32(len(request)))
	for _, text := range request {
		message = append(binary.BigEndian.AppendUint32(message, uint32(len(text))), text...)
	}
	r := &sessionRun{session: s, reuse: reuse, disarm: context.AfterFunc(ctx, func() { s.cmd.Process.Kill() })}
	s.in.Write(message) // if the JVM has died, its exit code and standard error say why
	return r
}

// A sessionRun is one run of TLC in a session.
type sessionRun struct {
	session *session
	reuse   func(*session)
	disarm  func() bool // keeps the context from killing the JVM, unless it is too late

	line     []byte // the unread part of the current line
	finished bool   // the JVM has sent sessionEnd
	code     int
}

func (r *sessionRun) Read(p []byte) (int, error) {
	if len(r.line) == 0 && !r.finished {
		line, err := r.session.out.ReadBytes('\n')
		if code, ok := bytes.CutPrefix(line, []byte(sessionEnd)); ok {
			r.code, err = strconv.Atoi(string(bytes.TrimSpace(code)))
			r.finished, line = err == nil, nil
		}
		if r.line = line; len(line) == 0 && err != nil {
			return 0, err
		}
	}
	if r.finished {
		return 0, io.EOF
	}
	n := copy(p, r.line)
	r.line = r.line[n:]
	return n, nil
}

func (r *sessionRun) wait(clean bool) (int, error) {
	if alive := r.disarm(); alive && r.finished && clean {
		r.session.redirect(io.Discard)
		r.reuse(r.session)
		return r.code, nil
	}
	code, err := r.session.end()
	if r.finished {
		code = r.code
	}
	return code, err
}
