package models

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

// Sample describes the random behaviours that a simulation has checked.
type Sample struct {
	Behaviours int   `json:"behaviours"` // as requested; a violation ends the simulation earlier
	Length     int   `json:"length"`     // the most steps of one behaviour
	Seed       int64 `json:"seed"`

	// Actions counts the steps by action, Ops counts those that extended the log, and LongestLog is in ops.
	// They are set only for a passing model that uses MCWeights.
	Actions    map[string]int `json:"actions,omitempty"`
	Ops        int            `json:"ops,omitempty"`
	LongestLog int            `json:"longest_log,omitempty"`

	// Situations counts the steps of each of Model.Situations. It is set only for a passing model.
	Situations map[string]int `json:"situations,omitempty"`

	// ShortenedFrom is the number of states that the counterexample had, if it has been shortened.
	ShortenedFrom int `json:"shortened_from,omitempty"`

	begun int // the behaviours that took a step; set with Actions
}

// Samples reports whether TLC checks random behaviours of the model, instead of all its states.
func (m Model) Samples() bool { return m.Mode == "simulate" }

// String says how much was sampled, in one line.
func (s *Sample) String() string {
	text := fmt.Sprintf("a sample: %d behaviours of up to %d steps, seed %d", s.Behaviours, s.Length, s.Seed)
	if s.Actions == nil {
		return text
	}
	text += fmt.Sprintf("; %d ops in logs of up to %d", s.Ops, s.LongestLog)
	for _, events := range []struct {
		name  string
		count int
	}{
		{"purges", s.Actions["PurgeComplete"] + s.Actions["PurgeLocally"]},
		{"crashes", s.Actions["ProcessCrash"] + s.Actions["PowerLoss"]},
		{"installs", s.installs()},
	} {
		if events.count > 0 {
			text += fmt.Sprintf(", %d %s", events.count, events.name)
		}
	}
	return text
}

// shortfall returns the reason why the sample cannot support a pass of model m, or "". A specification
// that takes no steps violates no safety property.
func (s *Sample) shortfall(m Model) string {
	switch {
	case s.Actions == nil:
	case s.begun < s.Behaviours:
		return fmt.Sprintf("only %d of %d behaviours took a step; StepChecked must be the first CONSTRAINT", s.begun, s.Behaviours)
	case 2*s.Ops < s.Behaviours:
		return fmt.Sprintf("most behaviours added no op to the log (%d ops in %d behaviours), so the sample shows too little", s.Ops, s.Behaviours)
	case m.About("transfer") && s.installs() == 0:
		return "no behaviour installed a snapshot, so the sample shows nothing about state transfer"
	}
	return s.rareSituation(m)
}

func (s *Sample) installs() int { return s.Actions["CommitInstall"] }

// counting makes a model that uses MCWeights print each step that it takes.
var counting = extension{
	definitions: `CountedStep(steps, label, entries) ==
    CHOOSE i \in {DrawStep(steps)} : i = 0 \/ PrintT(<<"step", label.a, steps[i].label.a, steps[i].kind, Len(entries)>>)
`,
	config: "CONSTANT ChooseStep <- CountedStep",
}

// count adds the step that a line of TLC's output describes, and reports whether it describes one.
func (s *Sample) count(line string) bool {
	var previous, action, opKind string
	var length int
	if _, err := fmt.Sscanf(line, `<<"step", %q, %q, %q, %d>>`, &previous, &action, &opKind, &length); err != nil {
		return false
	}
	s.Actions[action]++
	if previous == "Init" {
		s.begun++
	}
	if opKind != "" {
		s.Ops, s.LongestLog = s.Ops+1, max(s.LongestLog, length+1)
	}
	return true
}

// simulate checks random behaviours of model m. It uses one worker, so that the seed determines them.
func simulate(ctx context.Context, tool tlc.Tool, m Model, o tlc.Options, e extension, shortened bool) (*tlc.Result, *Sample, error) {
	o.Simulate, o.Depth, o.Seed, o.Workers, o.Coverage = m.Count, m.Steps, m.Seed, 1, false
	sample := &Sample{Behaviours: m.Count, Length: m.Steps, Seed: m.Seed}
	names, err := m.Names(o.Dir)
	if err != nil {
		return nil, nil, err
	}
	weighted := names["ChooseStep"]
	counted := *sample
	counted.Situations = map[string]int{}
	for _, name := range m.situationNames() {
		counted.Situations[name] = 0
	}
	if weighted {
		e, counted.Actions = e.and(counting), map[string]int{}
		o.Shorten = false // the launcher cannot replay steps that draw random values
	}
	res, err := runExtended(ctx, tool, o, m.countingSituations(e))
	if err != nil {
		return nil, nil, err
	}
	res.Output = slices.DeleteFunc(res.Output, func(line string) bool {
		return weighted && counted.count(line) || counted.countSituation(line)
	})
	if res.Verdict == tlc.Pass {
		return res, &counted, nil
	}
	if !weighted {
		sample.ShortenedFrom = res.ShortenedFrom
		return res, sample, nil
	}
	if found := len(res.Trace); shortened && res.Verdict == tlc.Fail && found > 2 {
		shorten(ctx, tool, o, res)
		if len(res.Trace) < found {
			sample.ShortenedFrom = found
		}
	}
	nameActions(res.Trace)
	return res, sample, nil
}

// nameActions takes the name of each step from the variable "last", because TLC sees only one action in a
// weighted model.
func nameActions(trace []tlc.Step) {
	for i := 1; i < len(trace); i++ {
		last, _ := trace[i].Lookup("last")
		if name, ok := last.Field("a"); ok {
			trace[i].Action, trace[i].Module = strings.Trim(name.Text, `"`), ""
		}
	}
}
