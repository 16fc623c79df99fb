package teeth

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"purgelab/internal/batch"
	"purgelab/linearizability/run"
	"purgelab/traces"
	"purgelab/traces/tlc"
)

// traceLimit bounds one TLC process that validates traces.
const traceLimit = 5 * time.Minute

// failingRounds limits the traces that TLC validates in trying to catch one defect. It first tries
// this many runs in which another check found a violation. It then tries as many runs with the lowest
// seeds, failed or not, because a trace can show a defect that no other check sees.
const failingRounds = 6

// validateFunc validates a batch of traces, as traces.Validate does.
type validateFunc func([]*traces.Trace) ([]traces.Report, error)

func (m *builder) validator(ctx context.Context, tool tlc.Tool) validateFunc {
	return func(list []*traces.Trace) ([]traces.Report, error) {
		return traces.Validate(ctx, tool, traces.Options{Spec: m.o.Spec, Jobs: batch.Jobs(m.o.Jobs), Timeout: traceLimit}, list)
	}
}

// traced simulates the run with settings s and returns its trace. The name of the trace is the command
// that validates it again, with Options.SpecFlag.
func traced(ctx context.Context, s run.Settings, specFlag string) (*traces.Trace, error) {
	s.NoTrace = false
	r, err := run.Run(ctx, s)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	if err := r.WriteTrace(&b); err != nil {
		return nil, err
	}
	return traces.Read(&b, (&run.TraceJudge{SpecFlag: specFlag}).Replay(&r.Settings))
}

// corrupted reports whether a disk silently corrupted data during the traced run. The TLA+
// specification does not model such corruption. If TLC rejects a replica's boot in such a trace, the
// cause may be the disk instead of the defect under test. The result is then undecided, and another
// run is used.
func corrupted(t *traces.Trace) bool { return len(t.Header.Silent) > 0 }

// traceSearch iterates over simulated runs with one defect enabled, in search of a trace that TLC
// rejects. All defects are searched together: each round validates one more trace for every defect
// whose search is still going.
type traceSearch struct {
	seedSearch    *seedSearch
	failing       int    // the number of failingSeeds already used
	lowest        uint64 // seeds 1 to lowest were used after the failing rounds
	seed          uint64 // of the latest trace
	skipCorrupted bool
	specFlag      string // see Options.SpecFlag
}

// next returns another trace of a run with the defect enabled, for TLC to validate. The first few
// rounds (see failingRounds) use runs that failed another check. Later rounds use seeds 1, 2, and so
// on. The limit argument bounds the seeds, and next returns nil when they are used up. If
// s.skipCorrupted is set, it skips runs with silent disk corruption.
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
			s.lowest++
			if s.lowest > uint64(max(limit, failingRounds)) {
				break
			}
			s.seed = s.lowest
		}
		t, err := traced(ctx, h.tooth.settings(s.seed), s.specFlag)
		if err != nil || !s.skipCorrupted || !corrupted(t) {
			return t, err
		}
	}
	return nil, nil
}

// rejected tests whether trace validation catches each defect, and stores the result for defect i in
// cells[i], unless that is already set. TLC validates traces of runs with the defect enabled, and
// must reject one to catch it. A defect that is not caught is undecided, instead of missed, if TLC
// reached no verdict on some trace.
func (m *builder) rejected(ctx context.Context, validate validateFunc, seeds []*seedSearch, cells []*Cell) error {
	searches := make([]traceSearch, len(seeds))
	for i, h := range seeds {
		searches[i] = traceSearch{seedSearch: h, specFlag: m.o.SpecFlag}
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

// accepted is the control experiment for trace validation: TLC must accept traces of runs with no
// defect enabled. For each defect, it reruns up to two seeds with the defect off. One is the first
// seed that failed with the defect on. The other is the seed whose trace TLC rejected.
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
			t, err := traced(ctx, s, m.o.SpecFlag)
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
			t, err := m.uncorrupted(ctx, settings[i])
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

// uncorrupted tries the seeds after s.Seed in order, and returns the trace of the first run without
// silent disk corruption. It returns nil if all of Options.Runs runs have corruption.
func (m *builder) uncorrupted(ctx context.Context, s run.Settings) (*traces.Trace, error) {
	for limit := m.o.Runs; limit > 0 && ctx.Err() == nil; limit-- {
		s.Seed++
		if t, err := traced(ctx, s, m.o.SpecFlag); err != nil || !corrupted(t) {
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
