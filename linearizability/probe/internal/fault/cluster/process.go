package cluster

import (
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"

	"purgelab/impl/vfs/powerfs"
)

// Process is a child in a process group of its own. Signals reach its children too, and a
// Ctrl-C in the terminal reaches only the probe.
type Process struct {
	cmd  *exec.Cmd
	done chan struct{}
	// trapped is set if a fault at a file system call has killed the process.
	trapped atomic.Bool
}

// StartProcess starts a program in dir and appends its output to the file log.
func StartProcess(command Command, dir, log string) (*Process, error) {
	return StartPiped(command, dir, log, nil, nil)
}

// StartPiped is StartProcess with the given standard input and output, if they are not nil.
func StartPiped(command Command, dir, log string, stdin, stdout *os.File) (*Process, error) {
	return startProcess(nil, command, dir, log, stdin, stdout)
}

// startProcess is StartPiped for a program that uses a disk, which may be nil.
func startProcess(disk powerfs.Volume, command Command, dir, log string, stdin, stdout *os.File) (*Process, error) {
	out, err := os.OpenFile(log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	cmd := exec.Command(command.Args[0], command.Args[1:]...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), command.Env...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = out, out, processAttributes()
	if stdin != nil {
		cmd.Stdin, cmd.Stdout = stdin, stdout
	}
	if disk != nil {
		err = disk.Start(cmd)
	} else {
		err = powerfs.BetweenMounts(cmd.Start)
	}
	if err != nil {
		return nil, err
	}
	p := &Process{cmd: cmd, done: make(chan struct{})}
	go func() {
		_ = powerfs.Wait(cmd) // the result is in cmd.ProcessState
		close(p.done)
	}()
	return p, nil
}

// Running reports whether the process has not ended yet.
func (p *Process) Running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Done is closed when the process has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// Succeeded reports whether a process that has ended had the exit code 0.
func (p *Process) Succeeded() bool { return p.cmd.ProcessState.Success() }

// Kill ends the process and its children, and waits for the process.
func (p *Process) Kill() {
	p.signal(syscall.SIGKILL)
	<-p.done
}

func (p *Process) signal(s syscall.Signal) {
	_ = syscall.Kill(-p.cmd.Process.Pid, s) // fails only if the whole group has ended
}
