package powerfs

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Linux allows one seccomp listener above a process, and WSL 2 or a container may have taken that place. The filter then
// stops a sync or a syncfs for a tracer instead; see ptrace(2). The disk serves the call, and the kernel runs it afterwards,
// so its result is the kernel's: a syncfs cannot fail.

// idleTracers reaches the threads that have that filter and no tracees. Like a starter, such a thread never ends.
var idleTracers = make(chan func(filterErr error))

// tracedExits maps each traced command to the channel that gets the result of its Wait.
var tracedExits sync.Map

// Wait is cmd.Wait for a program that Start may have started. cmd.Wait would take a stop of a traced program for its end.
func Wait(cmd *exec.Cmd) error {
	if exit, traced := tracedExits.LoadAndDelete(cmd); traced {
		return <-exit.(chan error)
	}
	return cmd.Wait()
}

// startTraced starts a program, and serves the calls of it and its descendants until all have ended.
func startTraced(cmd *exec.Cmd, disks func() []*Disk) error {
	started := make(chan error)
	job := func(err error) {
		t := &tracer{cmd: cmd, disks: disks, exit: make(chan error, 1), served: make(chan servedCall)}
		if err == nil {
			err = t.start()
		}
		started <- err
		if err == nil {
			t.follow()
		}
	}
	select {
	case idleTracers <- job:
	default:
		go func() {
			runtime.LockOSThread()
			_, err := filterSyncs(unix.SECCOMP_RET_TRACE, 0)
			for ; ; job = <-idleTracers {
				job(err)
			}
		}()
	}
	return <-started
}

// A tracer follows one program. Its methods run on one thread, as ptrace requires.
type tracer struct {
	cmd   *exec.Cmd
	disks func() []*Disk
	exit  chan error
	reap  sync.Once
	// serving counts the calls that goroutines are serving, because a trap may suspend one.
	serving int
	served  chan servedCall
}

type servedCall struct {
	thread int
	status syscall.Errno
}

// start holds the program before its first instruction, and attaches to it again with PTRACE_SEIZE. Only such a tracee
// obeys SIGSTOP and SIGCONT.
func (t *tracer) start() error {
	attributes := *cmp.Or(t.cmd.SysProcAttr, &syscall.SysProcAttr{})
	attributes.Ptrace, t.cmd.SysProcAttr = true, &attributes
	if err := t.cmd.Start(); errors.Is(err, syscall.EPERM) {
		return fmt.Errorf("%w, and ptrace below another seccomp listener: %w", ErrUnavailable, err)
	} else if err != nil {
		return err
	}
	const options = unix.PTRACE_O_TRACESECCOMP | unix.PTRACE_O_TRACECLONE | unix.PTRACE_O_TRACEFORK | unix.PTRACE_O_TRACEVFORK
	pid := t.cmd.Process.Pid
	for _, step := range [][2]uintptr{{unix.PTRACE_DETACH, uintptr(unix.SIGSTOP)}, {unix.PTRACE_SEIZE, options}} {
		_, err := waitFor(unix.P_PID, pid, unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT)
		err = cmp.Or(err, ptrace(step[0], pid, step[1]))
		if err != nil {
			_ = t.cmd.Process.Kill() // it may have ended
			_ = t.cmd.Wait()
			return fmt.Errorf("%w, and ptrace below another seccomp listener: %w", ErrUnavailable, err)
		}
	}
	tracedExits.Store(t.cmd, t.exit)
	_ = unix.Kill(pid, unix.SIGCONT) // the process has not been reaped
	return nil
}

// follow returns when there is no tracee left.
func (t *tracer) follow() {
	for {
		// These options select the tracees of this thread, and none of its other children.
		options := unix.WSTOPPED | unix.WEXITED | unix.WNOWAIT | unix.WCLONE | unix.WNOTHREAD
		if t.serving > 0 {
			options |= unix.WNOHANG
		}
		next, err := waitFor(unix.P_ALL, 0, options)
		switch thread := int(next.pid); {
		case err != nil && t.serving == 0:
			return
		case err != nil, thread == 0:
			t.resumeServed()
		case next.code == childTrapped:
			if stop, _ := waitFor(unix.P_PID, thread, unix.WSTOPPED|unix.WNOHANG); stop.pid != 0 { // or else it has been killed
				t.handleStop(thread, syscall.Signal(stop.status&0xff), stop.status>>8)
			}
		case thread == t.cmd.Process.Pid:
			t.reap.Do(func() { go func() { t.exit <- t.cmd.Wait() }() })
			time.Sleep(pollInterval)
		default:
			_, _ = waitFor(unix.P_PID, thread, unix.WEXITED|unix.WNOHANG) // passes the exit on to the thread's parent
		}
	}
}

const pollInterval = 200 * time.Microsecond

var stopSignals = []syscall.Signal{unix.SIGSTOP, unix.SIGTSTP, unix.SIGTTIN, unix.SIGTTOU}

// handleStop ignores the errors of ptrace, which only mean that the thread has been killed.
func (t *tracer) handleStop(thread int, signal syscall.Signal, event int32) {
	switch {
	case event == 0:
		_ = ptrace(unix.PTRACE_CONT, thread, uintptr(signal))
	case event == unix.PTRACE_EVENT_STOP && slices.Contains(stopSignals, signal):
		_ = ptrace(unix.PTRACE_LISTEN, thread, 0)
	case event == unix.PTRACE_EVENT_SECCOMP:
		call, isSync := stoppedSync(thread)
		if !isSync {
			_ = ptrace(unix.PTRACE_CONT, thread, 0)
			return
		}
		t.serving++
		go func() { t.served <- servedCall{thread, serveSync(call, t.disks())} }()
	default:
		_ = ptrace(unix.PTRACE_CONT, thread, 0)
	}
}

// resumeServed waits briefly for a call to be served, and lets its thread continue.
func (t *tracer) resumeServed() {
	select {
	case c := <-t.served:
		t.serving--
		if _, alive := stoppedSync(c.thread); alive && c.status != 0 && c.status != syscall.EBADF { // the kernel reports that itself
			for _, d := range t.disks() {
				d.lacks(FailingSyncfs)
			}
		}
		_ = ptrace(unix.PTRACE_CONT, c.thread, 0)
	case <-time.After(pollInterval):
	}
}

// stoppedSync returns the sync or the syncfs at which a thread has stopped, if it has.
func stoppedSync(thread int) (_ syncCall, isSync bool) {
	var info struct { // struct ptrace_syscall_info
		_                     [3]uint64
		number, firstArgument uint64
	}
	_, _, status := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_GET_SYSCALL_INFO, uintptr(thread), unsafe.Sizeof(info), uintptr(unsafe.Pointer(&info)), 0, 0)
	call := syncCall{thread: uint32(thread), syncfs: info.number == unix.SYS_SYNCFS, fd: int32(info.firstArgument)}
	return call, status == 0 && (call.syncfs || info.number == unix.SYS_SYNC)
}

func ptrace(request uintptr, thread int, data uintptr) error {
	if _, _, status := unix.Syscall6(unix.SYS_PTRACE, request, uintptr(thread), 0, data, 0, 0); status != 0 {
		return os.NewSyscallError("ptrace", status)
	}
	return nil
}

// childEvent is the siginfo_t of waitid(2).
type childEvent struct {
	_, _, code     int32
	_              [0]uintptr
	pid, _, status int32
	_              [104]byte
}

// childTrapped is CLD_TRAPPED, the code of a tracee that has stopped.
const childTrapped = 4

func waitFor(idType, id, options int) (event childEvent, err error) {
	for err = unix.EINTR; err == unix.EINTR; {
		err = unix.Waitid(idType, id, (*unix.Siginfo)(unsafe.Pointer(&event)), options, nil)
	}
	return event, err
}
