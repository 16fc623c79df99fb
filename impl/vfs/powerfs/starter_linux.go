package powerfs

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The kernel answers a sync or a syncfs without asking a FUSE disk. A seccomp filter therefore hands those two calls
// to this process; see seccomp_unotify(2), and tracer_linux.go for a machine that allows no further listener.

// A starter is a thread with that filter, which its children inherit. The thread never ends, because the kernel would
// then send the parent-death signal to every process that the thread has ever started. A later mount uses it again.
type starter struct {
	work chan func()
	// disks returns the disks that the children's calls reach.
	disks atomic.Pointer[func() []*Disk]
	// traces is set if the thread could not get the filter, so that a tracer starts each program instead.
	traces bool
}

// idleStarters holds the starters that no mount uses.
var idleStarters struct {
	sync.Mutex
	list []*starter
}

// syncCall is a sync, or a syncfs of a descriptor.
type syncCall struct {
	thread uint32
	syncfs bool
	fd     int32
}

func takeStarter(disks func() []*Disk) (*starter, error) {
	idleStarters.Lock()
	defer idleStarters.Unlock()
	if len(idleStarters.list) == 0 {
		s, err := newStarter()
		if err != nil {
			return nil, err
		}
		idleStarters.list = append(idleStarters.list, s)
	}
	s := idleStarters.list[0]
	idleStarters.list = idleStarters.list[1:]
	s.disks.Store(&disks)
	return s, nil
}

func (d *Disk) releaseStarter() {
	if d.starter == nil {
		return
	}
	d.starter.disks.Store(new(func() []*Disk { return nil }))
	idleStarters.Lock()
	defer idleStarters.Unlock()
	idleStarters.list = append(idleStarters.list, d.starter)
	d.starter = nil
}

func newStarter() (*starter, error) {
	s := &starter{work: make(chan func())}
	go func() {
		runtime.LockOSThread()
		for f := range s.work {
			f()
		}
	}()
	return s, s.run(func() error {
		// The second flag keeps a signal from restarting a call that the disk is serving. Linux has it since 5.19.
		listener, err := filterSyncs(unix.SECCOMP_RET_USER_NOTIF, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER|unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV)
		if errors.Is(err, unix.EINVAL) {
			listener, err = filterSyncs(unix.SECCOMP_RET_USER_NOTIF, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER)
		}
		if errors.Is(err, unix.EBUSY) {
			s.traces = true
			return nil
		} else if err == nil {
			go s.listen(listener)
		}
		return err
	})
}

// run calls f on the starter's thread.
func (s *starter) run(f func() error) error {
	result := make(chan error)
	s.work <- func() { result <- f() }
	return <-result
}

func (s *starter) start(cmd *exec.Cmd) error {
	if s.traces {
		return startTraced(cmd, *s.disks.Load())
	}
	return s.run(cmd.Start)
}

// architectures has seccomp's name for each value of GOARCH.
var architectures = map[string]uint32{
	"386": unix.AUDIT_ARCH_I386, "amd64": unix.AUDIT_ARCH_X86_64, "arm": unix.AUDIT_ARCH_ARM, "arm64": unix.AUDIT_ARCH_AARCH64,
	"loong64": unix.AUDIT_ARCH_LOONGARCH64, "ppc64le": unix.AUDIT_ARCH_PPC64LE, "riscv64": unix.AUDIT_ARCH_RISCV64, "s390x": unix.AUDIT_ARCH_S390X,
}

// filterSyncs installs a filter on the calling thread, which takes an action for the two calls. If the flags ask for a
// listener, it returns the descriptor at which the calls arrive.
func filterSyncs(action uint32, flags uintptr) (listener uintptr, _ error) {
	const (
		load, jumpIfEqual, finish = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, unix.BPF_RET | unix.BPF_K
		numberOffset, archOffset  = 0, 4 // in struct seccomp_data
	)
	arch, known := architectures[runtime.GOARCH]
	if !known {
		return 0, fmt.Errorf("%s: %w", runtime.GOARCH, errors.ErrUnsupported)
	}
	filter := []unix.SockFilter{
		{Code: load, K: archOffset},
		{Code: jumpIfEqual, K: arch, Jf: 3},
		{Code: load, K: numberOffset},
		{Code: jumpIfEqual, K: unix.SYS_SYNC, Jt: 2},
		{Code: jumpIfEqual, K: unix.SYS_SYNCFS, Jt: 1},
		{Code: finish, K: unix.SECCOMP_RET_ALLOW},
		{Code: finish, K: action},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if os.Geteuid() != 0 { // the kernel requires it
		if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
			return 0, os.NewSyscallError("prctl", err)
		}
	}
	flags |= unix.SECCOMP_FILTER_FLAG_SPEC_ALLOW
	listener, _, status := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if status != 0 {
		return 0, os.NewSyscallError("seccomp", status)
	}
	return listener, nil
}

// notification is struct seccomp_notif, and response is struct seccomp_notif_resp.
type (
	notification struct {
		id            uint64
		thread, _     uint32
		number, _     uint32
		_             uint64
		firstArgument uint64
		_             [5]uint64
	}
	response struct {
		id       uint64
		_        int64
		negErrno int32
		_        uint32
	}
)

// listen serves the calls concurrently, because a trap may suspend one.
func (s *starter) listen(listener uintptr) {
	for {
		var n notification
		_, _, status := unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&n)))
		if status == unix.EINTR || status == unix.ENOENT { // a signal has interrupted this thread, or the caller
			continue
		} else if status != 0 {
			panic(os.NewSyscallError("powerfs: receive a seccomp notification", status))
		}
		disks := (*s.disks.Load())()
		go func() {
			call := syncCall{thread: n.thread, syncfs: n.number == unix.SYS_SYNCFS, fd: int32(n.firstArgument)}
			r := response{id: n.id, negErrno: -int32(serveSync(call, disks))}
			_, _, _ = unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&r))) // the caller may have been killed
		}()
	}
}
