package play

import (
	"context"
	"fmt"
	"slices"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
)

// This file lists the cases on a full disk, and fullrun.go runs them. TLC does not generate them: its messages are too
// short to need a block or to free one, and its outcomes assume that the op after a failed one succeeds.

// FullDisk is the fault of these cases. It lasts until the log frees space, or the case gives it back.
var FullDisk = &Fault{name: "full-disk", text: "a full disk", powered: true}

// NeedsFullDisk reports whether only these cases test a guarantee.
func NeedsFullDisk(g vectors.Guarantee) bool {
	return g == vectors.OpensWhenFull || g == vectors.FreesWhenFull
}

// A fullStep is a step on the full disk.
type fullStep int

const (
	appendUntilRefused fullStep = iota
	restartWhenFull
	removeHalf
	removeAll
	moveBookmark
	appendWithRoom // gives the space back first
)

// A fullCase stores some messages, may remove half of them, checkpoints, fills the disk, and takes its steps. It then gives
// the space back, restarts the log, and appends.
type fullCase struct {
	steps []fullStep
	// atOnce leaves those messages out, so that a log on a filling needs its next segment.
	atOnce bool
}

// The position of a case in this list is part of its name, which lists of known failures contain.
var fullCases = []fullCase{
	{steps: []fullStep{restartWhenFull}},
	{steps: []fullStep{removeAll}},
	{steps: []fullStep{removeHalf}},
	{steps: []fullStep{appendUntilRefused, restartWhenFull}},
	{steps: []fullStep{appendUntilRefused, removeAll}},
	{steps: []fullStep{restartWhenFull, removeAll}},
	{steps: []fullStep{appendUntilRefused, appendWithRoom}},
	{steps: []fullStep{appendUntilRefused, appendWithRoom}, atOnce: true},
	{steps: []fullStep{moveBookmark, restartWhenFull}},
}

// casesOnAFullDisk returns those that the suite and the adapter support.
func casesOnAFullDisk(suite string, declared client.Declaration) (cases []Case) {
	for i, full := range fullCases {
		switch {
		case slices.Contains(full.steps, removeHalf) && suite != vectors.DeleteRecordsSuite:
		case slices.Contains(full.steps, moveBookmark) && !declared.Has(adapter.Bookmarks):
		default:
			steps := make([]vectors.Step, len(full.steps)+3) // with the creation, the messages and the end
			cases = append(cases, Case{Name: fmt.Sprintf("%s-full-%d", suite, i+1), Case: &vectors.Case{Suite: suite, Steps: steps}, full: &fullCases[i]})
		}
	}
	return cases
}

// fillDisks runs each of these cases.
func (s *schedule) fillDisks(ctx context.Context, v Variant) error {
	var runners []*caseRunner
	for i, c := range s.cases {
		if c.full != nil {
			runners = append(runners, newCaseRunner(c, s.results[i], v, s.declared, s.options))
		}
	}
	progress := s.newProgress("on a full disk", len(runners))
	return s.eachCase(ctx, runners, func(ctx context.Context, c *caseRunner) error {
		defer progress.step()
		return c.fillDisk(ctx)
	})
}

// fillDisk runs a case without an earlier removal, and with one, which the full disk may undo. That removal can leave
// room for the next, so it does not replace the other runs. On a filling, it would leave nothing to free.
func (c *caseRunner) fillDisk(ctx context.Context) error {
	c.begun = true
	if err := c.runOnFullDisks(ctx, false); err != nil || c.full.atOnce || c.variant.Filling != nil {
		return err
	}
	return c.runOnFullDisks(ctx, true)
}

// runOnFullDisks runs a case with room, without any, and with one page, which lets a request fail at a later call.
func (c *caseRunner) runOnFullDisks(ctx context.Context, removesFirst bool) (err error) {
	var control *run
	for _, bytes := range fullMessageBytes {
		control, err = c.run(ctx, Plan{Fault: ProcessCrash, messageBytes: bytes, removesFirst: removesFirst}, nil)
		if err != nil || !control.refusedFirst(func(adapter.Op) bool { return true }) {
			break
		}
	}
	c.record(control, nil)
	if err != nil || control.stopped {
		return err
	}
	for _, free := range []int64{0, powerfs.PageSize} {
		p := control.plan
		p.Fault, p.free, p.mustFree = FullDisk, free, control.freedSpace
		r, err := c.run(ctx, p, nil)
		if err != nil {
			return err
		}
		c.injected[FullDisk]++
		c.record(r, control.findings)
	}
	return nil
}
