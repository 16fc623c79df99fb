package logtest

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"
)

// errBlocked marks a call of the log that did not return in time.
var errBlocked = errors.New("the call did not return")

// guard makes the calls of one log. It turns a panic or a call that blocks into an error, so that the
// test can name the script.
type guard struct {
	timeout time.Duration
	// blocked is the error of a call that may still be running. No further call is made.
	blocked atomic.Pointer[error]
}

func (g *guard) blockedCall() error { return *cmp.Or(g.blocked.Load(), new(error)) }

// do runs f. After an error, f may still be running, so the caller must not read what f writes.
func (g *guard) do(f func() error) error {
	if err := g.blockedCall(); err != nil {
		return err
	}
	done, timer := make(chan error, 1), time.NewTimer(g.timeout)
	defer timer.Stop()
	go runCall(f, done)
	select {
	case err := <-done:
		return err
	case <-timer.C:
		g.blocked.Store(new(fmt.Errorf("%w within %v (Config.CallTimeout)\n%s", errBlocked, g.timeout, runningCalls())))
		return g.blockedCall()
	}
}

func runCall(f func() error, done chan<- error) {
	err := errors.New("the call ended its goroutine, as t.Fatal does")
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
		}
		done <- err
	}()
	err = f()
}

// runningCalls returns the stacks of the goroutines that are in runCall.
func runningCalls() string {
	all := make([]byte, 1<<20)
	var stacks []string
	for stack := range strings.SplitSeq(string(all[:runtime.Stack(all, true)]), "\n\n") {
		if strings.Contains(stack, "logtest.runCall(") {
			stacks = append(stacks, stack)
		}
	}
	return strings.Join(stacks, "\n\n")
}
