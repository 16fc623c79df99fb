package inject

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"purgelab/traces/vectors/driver/client"
)

const (
	// idleLimit bounds a wait for the adapter's threads. After maxBusyWaits waits in a row have reached it, some thread
	// never rests, and restlessLimit applies.
	idleLimit     = 500 * time.Millisecond
	restlessLimit = 10 * time.Millisecond
	maxBusyWaits  = 10

	// maxSuspectedWaits is the number of waits after which a log with calls outside its requests counts as one that only
	// writes when it reads, as one with lazily created indexes does.
	maxSuspectedWaits = 200
	// maxHolds is the number of crashes at one call after which the reply counts as one that waits for that call.
	maxHolds = 2
	// maxSearches is the number of waits after one kind of request with one number of calls, after which those count as complete.
	maxSearches = 32
)

// threads finds out whether a log writes from background threads, and waits for them. It reads Linux's /proc, and cannot
// see a timer. A wait is costly, so a log that has shown no such thread gets only those that would show one.
type threads struct {
	process    *client.Process // nil for an adapter in this process, whose threads are not visible
	concurrent *atomic.Bool    // see Traits
	// erred is set from a request with an I/O error to the next start. A log may retry a failed call in a thread that
	// otherwise works only within requests. The driver therefore always waits then, and such a call says nothing about other runs.
	erred atomic.Bool
	// searching is set during the runs that wait after a request, to find such a call.
	searching bool
	// filled is set during the runs on a filling, in which a thread may roll the segment.
	filled bool
	// suspected is set once the log has made a call between requests, or during a read.
	suspected      bool
	suspectedWaits int
	searches       map[string]int // see maxSearches

	mu        sync.Mutex // guards the rest
	holds     map[heldCall]int
	busyWaits int
	// hasWchan is set once /proc has named the kernel function in which a thread sleeps.
	hasWchan bool
}

type heldCall struct {
	request string
	call    CallID
}

func newThreads(log client.Adapter, concurrent *atomic.Bool) *threads {
	process, _ := log.(*client.Process)
	return &threads{process: process, concurrent: concurrent, holds: map[heldCall]int{}, searches: map[string]int{}}
}

// expectReply precedes a request, after which replyWritten reports whether the adapter has written its reply.
func (t *threads) expectReply() {
	if t.process != nil {
		t.process.ExpectReply()
	}
}

func (t *threads) replyWritten() bool { return t.process != nil && t.process.ReplyWritten() }

// noteBackgroundCall takes note of a call that overlaps another, or follows the reply.
func (t *threads) noteBackgroundCall() {
	if !t.erred.Load() {
		t.concurrent.Store(true)
	}
}

// awaitBackground lets the log's threads finish the work of a request that it has answered.
func (t *threads) awaitBackground(in *injection) {
	if !t.concurrent.Load() && !t.erred.Load() && !t.searchesAfter(in) {
		if !t.suspected || t.suspectedWaits == maxSuspectedWaits {
			return
		}
		t.suspectedWaits++
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.awaitIdle(&in.holding)
}

// awaitAll lets the log's threads finish their work, whether or not it has shown any.
func (t *threads) awaitAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.awaitIdle(new(atomic.Bool))
}

// awaitKnownThreads is awaitAll for a log that has made calls from background threads.
func (t *threads) awaitKnownThreads() {
	if t.concurrent.Load() {
		t.awaitAll()
	}
}

// searchesAfter reports whether the driver waits after a request only to find calls of threads.
func (t *threads) searchesAfter(in *injection) bool {
	if !t.searching {
		return false
	}
	kind := fmt.Sprint(in.request, in.begun.Load(), t.filled)
	t.searches[kind]++
	return t.searches[kind] <= maxSearches
}

// awaitOthers lets the log's threads do all that they can do while a call is held.
func (t *threads) awaitOthers(request string, call CallID, holding *atomic.Bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	held := heldCall{request, call}
	t.holds[held]++
	if t.concurrent.Load() || t.holds[held] <= maxHolds {
		t.awaitIdle(holding)
	}
}

// awaitIdle returns when two scans in a row find no thread that runs or waits for the disk, except in a held call.
func (t *threads) awaitIdle(holding *atomic.Bool) {
	if t.process == nil {
		return
	}
	limit := idleLimit
	if t.busyWaits >= maxBusyWaits {
		limit = restlessLimit
	}
	began := time.Now()
	for quiet := 0; quiet < 2; {
		runs, inCalls := t.scan(t.process.PID())
		if !runs && (inCalls == 0 || inCalls == 1 && holding.Load()) {
			quiet++
			continue
		}
		waited := time.Since(began)
		if waited > limit {
			t.busyWaits++
			return
		}
		quiet = 0
		time.Sleep(max(200*time.Microsecond, waited/4))
	}
	t.busyWaits = 0
}

// scan reports whether a thread of a process or of its descendants runs, or else how many wait for the disk.
func (t *threads) scan(pid int) (runs bool, inCalls int) {
	tasks, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid)) // a process or a thread that has ended has no files
	for _, task := range tasks {
		dir := fmt.Sprintf("/proc/%d/task/%s/", pid, task.Name())
		switch sleepsIn := readProc(dir + "wchan"); {
		case len(sleepsIn) == 0 || string(sleepsIn) == "0":
			if t.runs(dir) {
				return true, 0
			}
		case bytes.Contains(sleepsIn, []byte("request_wait_answer")), // FUSE
			bytes.HasPrefix(sleepsIn, []byte("seccomp_")), bytes.HasPrefix(sleepsIn, []byte("ptrace_")): // a sync or a syncfs
			inCalls++
		default:
			t.hasWchan = true
		}
	}
	for child := range strings.FieldsSeq(string(readProc(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid)))) {
		id, _ := strconv.Atoi(child) // the kernel lists only numbers
		runs, more := t.scan(id)
		if runs {
			return true, 0
		}
		inCalls += more
	}
	return false, inCalls
}

// runs looks at a thread for which /proc has named no kernel function. If it sleeps by now, it may have begun a call.
func (t *threads) runs(threadDir string) bool {
	stat := readProc(threadDir + "stat")
	inState := func(letter string) bool { return bytes.Contains(stat, []byte(") "+letter+" ")) }
	return inState("R") || inState("D") || inState("S") && t.hasWchan
}

// readProc returns the start of a file in /proc, or nothing. It makes a third of the system calls of os.ReadFile.
func readProc(name string) []byte {
	fd, err := syscall.Open(name, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	defer syscall.Close(fd)
	text := make([]byte, 256)
	n, _ := syscall.Read(fd, text)
	return text[:max(n, 0)]
}
