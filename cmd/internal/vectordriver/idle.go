package vectordriver

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// idleLimit bounds the wait for an adapter with a thread that never rests.
const idleLimit = 250 * time.Millisecond

// awaitIdle returns when two scans in a row find no thread of the adapter that runs or waits for the disk. It cannot
// see a timer. It needs Linux's /proc, and returns at once without it.
func (p *Process) awaitIdle() {
	deadline := time.Now().Add(idleLimit)
	for quiet := 0; quiet < 2 && p.cmd != nil && time.Now().Before(deadline); quiet++ {
		if busy(p.cmd.Process.Pid) {
			quiet = -1
			time.Sleep(200 * time.Microsecond)
		}
	}
}

// busy reports whether a thread of a process or of its descendants works. A thread that has ended has no files.
func busy(pid int) bool {
	threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	for _, thread := range threads {
		dir := fmt.Sprintf("/proc/%d/task/%s/", pid, thread.Name())
		// The kernel function in which the thread sleeps is "0" while it runs.
		sleepsIn, _ := os.ReadFile(dir + "wchan")
		if bytes.Equal(sleepsIn, []byte("0")) && running(dir) || bytes.Contains(sleepsIn, []byte("request_wait_answer")) {
			return true
		}
	}
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid))
	for child := range strings.FieldsSeq(string(children)) {
		if id, err := strconv.Atoi(child); err == nil && busy(id) {
			return true
		}
	}
	return false
}

func running(threadDir string) bool {
	stat, _ := os.ReadFile(threadDir + "stat")
	return bytes.Contains(stat, []byte(") R ")) || bytes.Contains(stat, []byte(") D "))
}
