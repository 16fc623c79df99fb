package teeth

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"purgelab/linearizability/batch"
	"purgelab/linearizability/run"
	"purgelab/traces"
	"purgelab/traces/tlc"
)

// traceLimit bounds one TLC process that validates traces.
const traceLimit = 5 * time.Minute

// failingRounds is how many traces per defect come from runs that another layer found failing. As
// many traces of the lowest seeds follow, because a trace can show a defect that no other layer
// sees.
const failingRounds = 6

// validateFunc validates a batch of traces, as traces.Validate does.
type validateFunc func([]*traces.Trace) ([]traces.Report, error)

func (m *builder) validator(ctx context.Context, tool tlc.Tool) validateFunc {
	return func(list []*traces.Trace) ([]traces.Report, error) {
		return traces.Validate(ctx, tool, traces.Options{Spec: m.o.Spec, Jobs: batch.Jobs(m.o.Jobs), Timeout: traceLimit}, list)
	}
}

// traced repeats a run and returns its trace.
func traced(ctx context.Context, s run.Settings) (*traces.Trace, error) {
	s.NoTrace = false
	r, err := run.Run(ctx, s)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	if err := r.WriteTrace(&b); err != nil {
		return nil, err
	}
	return traces.Read(&b, r.Settings.Replay())
}

// corrupted reports whether a disk silently corrupted data during the run. The
// specification has no such disk, so a boot that it rejects may be the disk's fault, and
// the trace is undecided. That is evidence neither for nor against a defect: both the
// search and the control then turn to runs without silent corruption.
func corrupted(t *traces.Trace) bool { return len(t.Header.Silent) > 0 }

// traceSearch chooses the traces of one defect, one per round.
type traceSearch struct {
	seedSearch    *seedSearch
	failing       int    // the number of failingSeeds already used
	lowest        uint64 // the number of lowest seeds already used
	seed          uint64 // of the latest trace
	skipCorrupted bool
}

// next returns the trace for a round, or nil if the first limit seeds offer none.
func (s *traceSearch) next(ctx context.Context, round, limit int) (*traces.Trace, error) {
	for h := s.seedSearch; ctx.Err() == nil; {
		if round < failingRounds {
			h.runUntil(ctx, limit, func() bool { return len(h.failingSeeds) > s.failing })
			if len(h.failingSeeds) <= s.failing {
				break
			}
			s.seed = h.failingSeeds[s.failing]
			s.failing++
		} else {
			if s.lowest++; s.lowest > uint64(max(limit, failingRounds)) {
				break
			}
			s.seed = s.lowest
		}
		t, err := traced(ctx, h.tooth.settings(s.seed))
		if err != nil || !s.skipCorrupted || !corrupted(t) {
			return t, err
		}
	}
	return nil, nil
}

// rejected fills in the open cells of the trace layer. The traces of a round are validated
// together. Only a rejection catches a defect; if none comes and a trace was undecided, so
// is the cell.
func (m *builder) rejected(ctx context.Context, validate validateFunc, seeds []*seedSearch, cells []*Cell) error {
	searches := make([]traceSearch, len(seeds))
	for i, h := range seeds {
		searches[i].seedSearch = h
	}
	for round := range 2 * failingRounds {
		var list []*traces.Trace
		var of []int
		for i, c := range cells {
			if c.Outcome != "" {
				continue
			}
			switch t, err := searches[i].next(ctx, round, m.o.Runs); {
			case err != nil:
				c.undecided(err.Error())
			case t != nil:
				list, of = append(list, t), append(of, i)
			}
		}
		if ctx.Err() != nil {
			break
		}
		if len(list) == 0 {
			continue
		}
		reports, err := validate(list)
		if err != nil {
			return err
		}
		for k, r := range reports {
			c, s := cells[of[k]], &searches[of[k]]
			c.Runs++
			switch {
			case r.Verdict == tlc.Fail:
				x := r.Rejections[0]
				c.Condition = condition(c.Defect, x.Reason)
				c.violated(c.Condition != "", string(x.Event.Action), fmt.Sprintf("line %d: %s", x.Line, x.Reason), r.Trace)
				s.seedSearch.rejectedSeed = s.seed
			case r.Verdict == tlc.Undecided && corrupted(list[k]):
				c.Reason, s.skipCorrupted = r.Reason, true
			case r.Verdict == tlc.Undecided:
				c.undecided(r.Reason)
			}
		}
	}
	for _, c := range cells {
		switch {
		case c.Outcome != "":
		case ctx.Err() != nil:
			c.undecided(interrupted + context.Cause(ctx).Error())
		case c.Reason != "":
			c.Outcome = Undecided
		default:
			c.Outcome = Missed
		}
	}
	return nil
}

// accepted is the control of the trace layer. With the defects disabled, it validates the
// first failing seed of each and the seed whose trace was rejected.
func (m *builder) accepted(ctx context.Context, validate validateFunc, seeds []*seedSearch) (Control, error) {
	control := Control{Of: string(Trace), Outcome: Holds}
	var settings []run.Settings
	var list []*traces.Trace
	for _, h := range seeds {
		for _, seed := range append([]uint64{h.rejectedSeed}, h.failingSeeds[:min(1, len(h.failingSeeds))]...) {
			s := h.tooth.settings(seed)
			s.Defect = ""
			if seed == 0 || slices.ContainsFunc(settings, func(x run.Settings) bool { return x.Replay() == s.Replay() }) {
				continue
			}
			t, err := traced(ctx, s)
			if err != nil {
				return control, err
			}
			settings, list = append(settings, s), append(list, t)
		}
	}
	reports, err := validate(list)
	if err != nil {
		return control, err
	}
	var substitutes []*traces.Trace
	for i, r := range reports {
		if r.Verdict == tlc.Undecided && corrupted(list[i]) {
			t, err := uncorrupted(ctx, settings[i], m.o.Runs)
			if err != nil {
				return control, err
			}
			if t != nil {
				substitutes = append(substitutes, t)
				continue
			}
		}
		control.addTrace(r)
	}
	if len(substitutes) > 0 {
		if reports, err = validate(substitutes); err != nil {
			return control, err
		}
		for _, r := range reports {
			control.addTrace(r)
		}
	}
	return control, nil
}

// uncorrupted returns the trace of the next seed after s.Seed that has no silent
// corruption, or nil if none of the next limit seeds has one.
func uncorrupted(ctx context.Context, s run.Settings, limit int) (*traces.Trace, error) {
	for ; limit > 0 && ctx.Err() == nil; limit-- {
		s.Seed++
		if t, err := traced(ctx, s); err != nil || !corrupted(t) {
			return t, err
		}
	}
	return nil, nil
}

func (c *Control) addTrace(r traces.Report) {
	c.Runs++
	switch r.Verdict {
	case tlc.Fail:
		c.violated(r.Rejections[0].Reason, r.Trace)
	case tlc.Undecided:
		c.undecided(r.Reason)
	}
}
