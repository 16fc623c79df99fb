package teeth

import (
	"context"
	"slices"

	"purgelab/internal/batch"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/scenario"
	"purgelab/linearizability/verdict"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// DefaultRuns is the default limit on the simulated runs that are tried in order to catch one defect.
const DefaultRuns = 2000

// Options select the defects and the checking methods that Make tests, and supply its tools and limits.
type Options struct {
	Teeth  []Tooth
	Layers []Layer
	Runs   int // limit per defect; 0 means DefaultRuns
	Jobs   int // parallel tasks; 0 means one per core
	// Tool, Spec and Models are the inputs of the spec and trace layers. Tool is called at most once.
	// If it fails, those layers are undecided.
	Tool   func(context.Context) (tlc.Tool, error)
	Spec   string // directory of the specification
	Models []models.Model
	// SpecFlag is the --spec argument that selected Spec, if any. Replay commands repeat it.
	SpecFlag string
	// Scenarios are the input of the scenario layer.
	Scenarios []*scenario.Scenario
	// Progress, if not nil, is called after each cell. Calls are not concurrent.
	Progress func(done, all int)
}

// Row holds one defect's result for each checking method, in the order of Layers.
type Row struct {
	Tooth Tooth
	Cells [5]Cell
}

// Control is the result of a checking method (a layer) with no defect enabled. It must find nothing.
type Control struct {
	Of      string  `json:"withoutDefect"` // the layers that the control covers
	Outcome Outcome `json:"outcome"`
	Runs    int     `json:"runs"` // runs, traces or models
	Reason  string  `json:"reason,omitempty"`
	Replay  string  `json:"replay,omitempty"`
}

// Outcomes of a control, which is a check with no defect enabled.
const (
	// Holds means that the check passed.
	Holds Outcome = "holds"
	// Red means that the check failed.
	Red Outcome = "red without a defect"
)

func (c *Control) violated(reason, replay string) {
	if c.Outcome != Red {
		c.Outcome, c.Reason, c.Replay = Red, reason, replay
	}
}

func (c *Control) undecided(reason string) {
	if c.Outcome == Holds {
		c.Outcome, c.Reason = Undecided, reason
	}
}

// Matrix records which checking methods (layers) caught which injected defects.
type Matrix struct {
	Rows     []Row
	Layers   []Layer // the layers that were checked
	Controls []Control
}

// Verdict reports whether the checking methods (model checking, trace validation and so on) detect
// the known defects. It passes if each method caught every defect that it must, by finding a
// violation that the defect is known to cause. Each method must also pass with no defect enabled.
func (m *Matrix) Verdict() verdict.Verdict {
	v := verdict.Pass
	add := func(o Outcome) {
		switch o {
		case Missed, Other, Red:
			v = verdict.Fail
		case Undecided:
			v = verdict.Worst(v, verdict.Undecided)
		}
	}
	for i := range m.Rows {
		for _, c := range m.Rows[i].Cells {
			add(c.Outcome)
		}
	}
	for _, c := range m.Controls {
		add(c.Outcome)
	}
	return v
}

// builder runs each checking method on each defect, and collects the results in a Matrix.
type builder struct {
	o         Options
	done, all int // cells
}

// cellDone records that one more checking method has finished with one defect, and reports the total
// so far to Options.Progress.
func (m *builder) cellDone() {
	m.done++
	if m.o.Progress != nil {
		m.o.Progress(m.done, m.all)
	}
}

// Make tests which checking methods catch which defects. If ctx ends, the remaining cells of the
// matrix are undecided.
func Make(ctx context.Context, o Options) *Matrix {
	if o.Runs == 0 {
		o.Runs = DefaultRuns
	}
	m := &builder{o: o}
	out := &Matrix{Layers: o.Layers, Rows: make([]Row, len(o.Teeth))}
	column := func(l Layer) []*Cell {
		var cells []*Cell
		for i := range out.Rows {
			cells = append(cells, &out.Rows[i].Cells[slices.Index(Layers, l)])
		}
		return cells
	}
	for i, t := range o.Teeth {
		out.Rows[i].Tooth = t
		for k, l := range Layers {
			c := &out.Rows[i].Cells[k]
			if *c = newCell(&t, l, o.Layers); c.Outcome == "" {
				m.all++
			}
		}
	}
	wanted := func(l Layer) bool {
		return slices.ContainsFunc(column(l), func(c *Cell) bool { return c.Outcome == "" })
	}
	runs, traced, modelled := wanted(Boot) || wanted(History), wanted(Trace), wanted(Spec)
	var seeds []*seedSearch
	if runs || traced {
		seeds = m.searchSeeds(ctx)
		for i, h := range seeds {
			*column(Boot)[i], *column(History)[i] = h.boot, h.history
		}
	}
	if runs {
		out.Controls = append(out.Controls, m.controlRunLayers(ctx, seeds))
	}
	if wanted(Scenario) {
		out.Controls = append(out.Controls, m.scenarioLayer(ctx, o.Teeth, column(Scenario)))
	}
	if !traced && !modelled {
		return out
	}
	tool, err := o.Tool(ctx)
	if traced {
		out.Controls = append(out.Controls, m.traceLayer(ctx, tool, err, seeds, column(Trace)))
	}
	if modelled {
		if err != nil {
			out.Controls = append(out.Controls, m.unavailable(Spec, err, column(Spec)))
		} else {
			out.Controls = append(out.Controls, m.specLayer(ctx, tool, o.Teeth, column(Spec)))
		}
	}
	return out
}

// searchSeeds simulates runs with each defect enabled, seed after seed, until the invariants and the
// linearizability check have caught it as required, or the limit on runs is reached.
func (m *builder) searchSeeds(ctx context.Context) []*seedSearch {
	var searches []*seedSearch
	for _, t := range m.o.Teeth {
		searches = append(searches, newSeedSearch(t, m.o.Layers))
	}
	// Every search must finish its cells, even after an interrupt, and none returns an error.
	_ = batch.Run(context.WithoutCancel(ctx), m.o.Jobs, slices.Values(searches), func(_ context.Context, h *seedSearch) (struct{}, error) {
		h.runUntil(ctx, m.o.Runs, func() bool { return !h.searching() })
		h.finish(ctx.Err())
		return struct{}{}, nil
	}, func(h *seedSearch, _ struct{}) {
		for _, c := range []Cell{h.boot, h.history} {
			if c.Outcome != NotExpected {
				m.cellDone()
			}
		}
	})
	return searches
}

// controlRuns is how many seeds, starting at 1, are run again with each defect disabled, to confirm
// that they then pass.
const controlRuns = 10

// controlRunLayers is the control experiment for the invariant and linearizability checks. It takes
// seeds that were simulated with a defect enabled, and reruns them without it. The result says
// whether both checks then pass.
func (m *builder) controlRunLayers(ctx context.Context, seeds []*seedSearch) Control {
	control := Control{Of: "history, boot", Outcome: Holds}
	var list []run.Settings
	caught := map[string][]string{} // the properties that caught a defect, by replay command
	for _, h := range seeds {
		for _, seed := range h.controlSeeds() {
			s := h.tooth.settings(seed)
			s.Defect = ""
			key := s.Replay()
			if _, have := caught[key]; !have {
				list = append(list, s)
			}
			caught[key] = append(caught[key], h.caughtAt(seed)...)
		}
	}
	err := batch.Run(ctx, m.o.Jobs, slices.Values(list), run.Run, func(s run.Settings, r *run.Result) {
		// A run without a reply shows nothing, which matters only if the same seed has caught a defect.
		if r.Unanswered() && len(caught[s.Replay()]) == 0 {
			return
		}
		control.Runs++
		switch r.Verdict {
		case verdict.Fail:
			if reason := controlFailure(r, caught[s.Replay()]); reason != "" {
				control.violated(reason, r.Settings.Replay())
			}
		case verdict.Undecided:
			control.undecided("a run is undecided: " + r.Settings.Replay())
		}
	})
	if err != nil {
		control.undecided(err.Error())
	}
	return control
}

// traceLayer tests whether trace validation catches each defect, and stores the result for defect i
// in cells[i]. As a control, it also validates traces with no defect enabled, and returns that
// result.
func (m *builder) traceLayer(ctx context.Context, tool tlc.Tool, missing error, seeds []*seedSearch, cells []*Cell) Control {
	if missing != nil {
		return m.unavailable(Trace, missing, cells)
	}
	open := 0
	for i, c := range cells {
		if c.Outcome == "" {
			open++
		} else {
			seeds[i].failingSeeds = nil // the control skips this defect
		}
	}
	validate := m.validator(ctx, tool)
	err := m.rejected(ctx, validate, seeds, cells)
	if err != nil {
		for _, c := range cells {
			if c.Outcome == "" {
				c.undecided(err.Error())
			}
		}
	}
	for range open {
		m.cellDone()
	}
	if err != nil {
		return Control{Of: string(Trace), Outcome: Undecided, Reason: err.Error()}
	}
	control, err := m.accepted(ctx, validate, seeds)
	if err != nil {
		control.undecided(err.Error())
	}
	return control
}

// unavailable handles a checking method that cannot run because of err, such as a missing TLC. It
// marks the method's outstanding results, one cell per defect, as undecided.
func (m *builder) unavailable(l Layer, err error, cells []*Cell) Control {
	for _, c := range cells {
		if c.Outcome == "" {
			c.undecided(err.Error())
			m.cellDone()
		}
	}
	return Control{Of: string(l), Outcome: Undecided, Reason: err.Error()}
}
