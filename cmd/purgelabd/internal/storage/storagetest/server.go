package storagetest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"
)

// startTimeout bounds the start of a server on a loaded machine.
const startTimeout = 3 * time.Minute

// Server is a database server that runs as a child process on loopback.
type Server struct {
	// Addr is the host:port that clients connect to.
	Addr string

	dir     string
	user    *syscall.Credential // nil for the current user
	args    []string
	litter  []string // files that the server creates outside dir
	ready   func(context.Context) error
	workers func() []int // processes that leave the server's process group; may be nil

	cmd    *exec.Cmd
	exited chan struct{}
}

// Start starts the server on its existing data and waits until it serves.
func (s *Server) Start() error {
	var err error
	for deadline := time.Now().Add(startTimeout); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		// After a kill, a new server may exit immediately, until the kernel has released the
		// resources of the old one.
		if !s.running() {
			if err := s.launch(); err != nil {
				return err
			}
		}
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		err = s.ready(ctx)
		cancel()
		if err == nil {
			return nil
		}
	}
	s.Kill()
	log, _ := os.ReadFile(s.logFile())
	return fmt.Errorf("%s did not start: %w\n%s", s.args[0], err, log[max(0, len(log)-2000):])
}

// Kill ends every process of the server with SIGKILL.
func (s *Server) Kill() {
	if !s.running() {
		return
	}
	pids := []int{-s.cmd.Process.Pid}
	if s.workers != nil {
		pids = append(pids, s.workers()...)
	}
	for _, pid := range pids {
		_ = syscall.Kill(pid, syscall.SIGKILL) // fails only if the process has ended
	}
	<-s.exited
}

// Close kills the server and removes its data.
func (s *Server) Close() error {
	s.Kill()
	err := os.RemoveAll(s.dir)
	for _, file := range s.litter {
		err = errors.Join(err, os.RemoveAll(file))
	}
	return err
}

func (s *Server) running() bool {
	select {
	case <-s.exited:
		return false
	default:
		return s.cmd != nil
	}
}

func (s *Server) launch() error {
	log, err := os.OpenFile(s.logFile(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := s.command(s.args...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // the server's log explains a failure
		close(exited)
	}()
	s.cmd, s.exited = cmd, exited
	return nil
}

func (s *Server) command(args ...string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.SysProcAttr = s.dir, processAttributes()
	cmd.SysProcAttr.Credential = s.user
	return cmd
}

func (s *Server) logFile() string { return filepath.Join(s.dir, "server.log") }

// freePorts returns n loopback ports that were unused a moment ago. They lie
// below the ephemeral range, so no client takes one while its server is down.
func freePorts(n int) ([]string, error) {
	const first, count = 32000, 768 // above the ports that a probe uses
	var ports []string
	for i := 0; i < count && len(ports) < n; i++ {
		port := strconv.Itoa(first + (os.Getpid()*16+int(portsTried.Add(1)))%count)
		if l, err := net.Listen("tcp", "127.0.0.1:"+port); err == nil {
			l.Close()
			ports = append(ports, port)
		}
	}
	if len(ports) < n {
		return nil, fmt.Errorf("found %d free ports, need %d", len(ports), n)
	}
	return ports, nil
}

var portsTried atomic.Int32
