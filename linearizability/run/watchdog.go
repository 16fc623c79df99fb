package run

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"

	"purgelab/linearizability/run/invariant"
	"purgelab/linearizability/verdict"
)

// The simulator bounds its own loops by simulated time or by steps. A loop inside one call of a replica takes neither,
// so only a real clock can end that run. The watchdog counts the polls that it has made, not the time that has passed,
// because a process that is suspended or starved makes no progress either.

const (
	watchdogInterval = 10 * time.Millisecond
	// opsPerPoll extends the limit for a long run, whose replicas read a long journal in one call.
	opsPerPoll = 10
	// endlessCall is the check that the watchdog reports.
	endlessCall = "call-never-returns"
)

// watchdogPolls is the number of polls for which simulated time may stand still. Tests lower it.
var watchdogPolls = 1500

// watched calls f on another goroutine, and passes on its panic. If the simulated clock keeps its value for the given
// number of polls while f is inside a replica, watched returns the replica's frames. Go cannot stop that goroutine,
// so the caller must leave its data alone.
func watched(clock *atomic.Int64, polls int, f func()) (stuckIn string) {
	var goroutine atomic.Value
	done := make(chan any, 1)
	go func() {
		defer close(done)
		defer func() {
			if v := recover(); v != nil {
				done <- fmt.Sprintf("%v\n%s", v, debug.Stack())
			}
		}()
		name, _, _ := strings.Cut(string(debug.Stack()), "[")
		goroutine.Store(name)
		f()
	}()
	timer := time.NewTimer(100 * watchdogInterval) // most runs end before the first poll
	defer timer.Stop()
	for last, still := int64(0), 0; stuckIn == ""; timer.Reset(watchdogInterval) {
		select {
		case v := <-done:
			if v != nil {
				panic(v)
			}
			return ""
		case <-timer.C:
		}
		still++
		if now := clock.Load(); now != last {
			last, still = now, 0
		} else if name, ok := goroutine.Load().(string); ok && still%polls == 0 {
			stuckIn = replicaFrames(name)
		}
	}
	return stuckIn
}

// replicaFrames names the functions of the implementation that the simulator has called on a goroutine, innermost
// first. The argument is the start of its stack trace, such as "goroutine 7 ".
func replicaFrames(goroutine string) string {
	all := make([]byte, 16<<20)
	_, stack, _ := strings.Cut(string(all[:runtime.Stack(all, true)]), "\n\n"+goroutine)
	stack, _, _ = strings.Cut(stack, "\n\n")
	var frames []string
	for line := range strings.Lines(stack) {
		call, ok := strings.CutPrefix(line, "purgelab/impl/")
		if ok && !strings.HasPrefix(call, "sim.") && !strings.HasPrefix(call, "host.") && !strings.HasPrefix(call, "vfs/") {
			frames = append(frames, call[:strings.LastIndexByte(call, '(')])
		}
	}
	return strings.Join(frames, " < ")
}

// Abandoned reports whether the run was given up because a call of a replica did not return.
func (r *Result) Abandoned() bool { return r.abandoned }

// abandon makes r the result of a run in which a call of a replica has not returned. It has no history and no trace.
func (r *Result) abandon(stuckIn string) {
	v := invariant.Violation{
		Property: "NoStuckReplica", Check: endlessCall, At: r.Millis, Cluster: true, Final: true,
		Text: fmt.Sprintf("at %d ms, a call of a replica did not return within the limit of real time; it was in %s", r.Millis, stuckIn),
	}
	r.Verdict, r.Violations = verdict.Fail, []invariant.Violation{v}
	r.Results = []verdict.Result{{Verdict: verdict.Fail, Property: v.Property, Reason: v.String()}}
	r.abandoned = true
}
