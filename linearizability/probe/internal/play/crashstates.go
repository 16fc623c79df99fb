package play

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
)

// BootCrashStates begins no further boot after bootSlice, unless it has made fewer than minBoots. Failures are
// then examined early, and other scripts get their turn.
const bootSlice, minBoots = 8 * time.Second, 8

// BootCrashStates restarts a node on the crash states of the traces in a batch, and returns a run for each state. The
// adapters of the batch must still be open, and the node is of no further use afterwards.
func BootCrashStates(ctx context.Context, plan *crashstate.Plan, target *runner.Target, batch []*crashstate.Run) (runs []*crashstate.Run) {
	if batch[0].Find(fault.TraceCalls.Verb) == nil {
		return nil
	}
	nodes, begin, boots := target.Nemesis.Cluster, time.Now(), 0
	nodes.Stop(ctx.Done(), []int{0}, syscall.SIGKILL)
	for round := range plan.Rounds(batch, nodes.WasMapped(0)) {
		runs, boots = append(runs, bootApart(ctx, target, round)...), boots+1
		// Each further hang would delay the report of the first.
		if ctx.Err() != nil || slices.ContainsFunc(runs, hung) || boots >= minBoots && time.Since(begin) > bootSlice {
			break
		}
	}
	return runs
}

// bootApart boots states together. If the node fails as a whole, it boots each half again, until the state that
// is to blame is alone. A hang takes too long for that, unless a torn write may excuse it.
func bootApart(ctx context.Context, target *runner.Target, states crashstate.Round) []*crashstate.Run {
	runs, failed := boot(ctx, target, states)
	if !failed || len(states) == 1 || ctx.Err() != nil || !states.Torn() && slices.ContainsFunc(runs, hung) {
		return runs
	}
	half := len(states) / 2
	again := slices.Concat(bootApart(ctx, target, states[:half]), bootApart(ctx, target, states[half:]))
	incomplete := func(r *crashstate.Run) bool { return r.Incomplete != nil }
	blamed := slices.IndexFunc(runs, func(r *crashstate.Run) bool { return incomplete(r) && !r.Refused() })
	if blamed >= 0 && !slices.ContainsFunc(again, incomplete) {
		again[blamed] = runs[blamed] // no state fails alone, and the node's failure must not be forgotten
	}
	for i, first := range runs { // nor must a wrong reply
		if first.Judge(ctx).Report.Total.Verdict == verdict.Fail && again[i].Judge(ctx).Verdict != verdict.Fail {
			again[i] = first
		}
	}
	return again
}

func hung(r *crashstate.Run) bool { return errors.Is(r.Incomplete, runner.ErrSilent) }

// boot starts the node on the files of some states, and plays the rest of each script. failed is set
// if the node has exited or hung, has harmed the bystander, or has answered for no topic.
func boot(ctx context.Context, target *runner.Target, states crashstate.Round) (_ []*crashstate.Run, failed bool) {
	recordings, isolated := target.Resume(ctx, states.Crashes(), func() error {
		nodes := target.Nemesis.Cluster
		nodes.Stop(ctx.Done(), []int{0}, syscall.SIGKILL)
		files, simulated, rebooted := states.Disk()
		if err := nodes.Restore(0, files, simulated, rebooted); err != nil {
			return err
		}
		return nodes.StartAll()
	})
	recovered := func(r *runner.Recording) bool { return !errors.Is(r.Incomplete, script.ErrNoRecovery) }
	return states.Runs(recordings), !isolated || !slices.ContainsFunc(recordings, recovered)
}
