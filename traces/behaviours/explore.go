package behaviours

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sort"
	"strconv"
	"strings"

	"purgelab/impl/observe"
	"purgelab/internal/excerpt"
	"purgelab/model/op"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// printing is the template of a TLA+ module that makes TLC print each step it takes, for replay on
// the Go replicas. The module that it extends must define three operators. SimShown is the state that
// the replicas must match, and SimView holds what else decides the next steps. Taken is a hook that TLC
// evaluates once for each state that it expands.
const printing = `---- MODULE Behaviours ----
EXTENDS %s
PrintedState == %s
PrintFrom == PrintT(ToString(<<"FROM", last, PrintedState>>))
PrintTo == PrintT(ToString(<<"TO", last', PrintedState'>>))
====
`

// shortSeconds is the longest expected running time of a model for which TLC is run with options
// that favour a fast start.
const shortSeconds = 10

// NotDrivableError reports that the steps of a TLC model cannot be replayed on the Go replicas,
// because the model's TLA+ module is not supported. Want names the modules that are.
type NotDrivableError struct{ Model, Module, Want string }

func (e *NotDrivableError) Error() string {
	return fmt.Sprintf("model %s cannot be replayed: its module is %s, not %s", e.Model, e.Module, e.Want)
}

// modules lists the TLA+ modules from which TLC can generate steps to replay on the Go replicas. For
// each, it gives the purge design and the number of replicas (0 for a replica on its own).
var modules = map[string]Header{
	"SIMOrdered.tla":                 {Design: "ordered"},
	"SIMTransfer.tla":                {Design: "ordered"},
	"SIMAdvance.tla":                 {Design: "advance"},
	"SIMTransferAdvance.tla":         {Design: "advance"},
	"SIMResetRecord.tla":             {Design: "reset-record"},
	"SIMTransferReset.tla":           {Design: "reset-record"},
	"SIMOrderedGroup.tla":            {Design: "ordered", Replicas: 3},
	"SIMLiveness.tla":                {Design: "ordered", Replicas: 3},
	"SIMTransferLiveness.tla":        {Design: "ordered", Replicas: 3},
	"SIMOrderedGroupSuccession.tla":  {Design: "ordered", Replicas: 3},
	"SIMAdvanceGroupSuccession.tla":  {Design: "advance", Replicas: 3},
	"SIMAdvanceGroup.tla":            {Design: "advance", Replicas: 3},
	"SIMResetRecordGroup.tla":        {Design: "reset-record", Replicas: 3},
	"SIMTransferResetGroup.tla":      {Design: "reset-record", Replicas: 3},
	"SIMTransferGroupSuccession.tla": {Design: "ordered", Replicas: 3},
	"SIMTransferGroup.tla":           {Design: "ordered", Replicas: 3},
	"SIMTransferAdvanceGroup.tla":    {Design: "advance", Replicas: 3},
	"SIMRecovery.tla":                {Design: "ordered", Replicas: 3},
	"SIMAgreedLog.tla":               {Design: "ordered", Replicas: 3},
}

// headerOf returns the file header for the step sequences that TLC generates from model m. The
// header names the purge design and the number of replicas on which to replay them.
func headerOf(m models.Model) (Header, error) {
	if h, ok := modules[m.Module]; ok {
		h.Model = m.Name
		return h, nil
	}
	return Header{}, &NotDrivableError{m.Name, m.Module, "one of SIM*.tla"}
}

// Simulable returns an error unless Simulate and Explore support the model.
func Simulable(m models.Model) error {
	_, err := headerOf(m)
	return err
}

// explore runs TLC on a model and calls line for each step that TLC prints, with the value of the
// expression state. The text in more is appended to the model's configuration.
func explore(ctx context.Context, tool tlc.Tool, spec string, m models.Model, o tlc.Options, state, more string, line func(mark string, last, shown string)) error {
	dir, err := os.MkdirTemp("", "purgelab-behaviours-")
	if err != nil {
		return fmt.Errorf("behaviours: %w", err)
	}
	defer os.RemoveAll(dir)
	cfg, err := os.ReadFile(tlc.Locate(spec, m.Cfg))
	if err != nil {
		return fmt.Errorf("behaviours: model %s: %w", m.Name, err)
	}
	module := fmt.Sprintf(printing, strings.TrimSuffix(m.Module, ".tla"), state)
	text := string(cfg) + "\nCONSTANT Taken <- PrintFrom\n" + more
	if drawnModule, drawnCfg, ok := withWeights(spec, m.Module, string(cfg)); ok && o.Simulate > 0 {
		module, text = drawnModule, drawnCfg
	}
	if err := os.WriteFile(filepath.Join(dir, "Behaviours.tla"), []byte(module), 0o666); err != nil {
		return fmt.Errorf("behaviours: %w", err)
	}
	if err := os.WriteFile(filepath.Join(dir, "Behaviours.cfg"), []byte(text), 0o666); err != nil {
		return fmt.Errorf("behaviours: %w", err)
	}
	library, err := filepath.Abs(spec)
	if err != nil {
		return fmt.Errorf("behaviours: %w", err)
	}
	var bad error
	o.Dir, o.Module, o.Config, o.Library, o.Deadlock = dir, "Behaviours.tla", "Behaviours.cfg", []string{library}, true
	o.Short = m.Seconds > 0 && m.Seconds <= shortSeconds && o.Simulate <= 1000
	o.Line = func(s string) {
		if mark, last, shown, ok := printed(s); ok {
			line(mark, last, shown)
		} else if bad == nil && strings.Contains(s, `<<\"`) {
			bad = fmt.Errorf("behaviours: model %s: malformed line %q", m.Name, excerpt.Value(s))
		}
	}
	res, err := tlc.Run(ctx, tool, o)
	switch {
	case err != nil:
		return fmt.Errorf("behaviours: model %s: %w", m.Name, err)
	case res.Verdict != tlc.Pass:
		return fmt.Errorf("behaviours: model %s: TLC: %v %s %s", m.Name, res.Verdict, res.Property, res.Reason)
	}
	return bad
}

// printed parses a line of TLC's output that describes a step to replay. The line holds a TLA+ tuple
// of three elements, which it returns as text: the tag "FROM" or "TO", the latest action, and the
// state after that action. It returns false for any other line.
func printed(s string) (mark, last, shown string, ok bool) {
	s, ok = strings.CutPrefix(s, `"<<\"`)
	if !ok {
		return "", "", "", false
	}
	s = strings.ReplaceAll(strings.TrimSuffix(s, `>>"`), `\"`, `"`)
	mark, rest, ok := strings.Cut(s, `", `)
	if !ok {
		return "", "", "", false
	}
	// The value of the variable "last" is a record, which ends at the matching bracket.
	depth := 0
	for i := range len(rest) {
		switch rest[i] {
		case '[':
			depth++
		case ']':
			depth--
			if depth == 0 {
				return mark, rest[:i+1], strings.TrimPrefix(rest[i+1:], ", "), true
			}
		}
	}
	return "", "", "", false
}

// Simulate calls use with count random behaviours of at most steps actions each. The seed
// determines them.
func Simulate(ctx context.Context, tool tlc.Tool, spec string, m models.Model, count, steps int, seed int64, use func(*Behaviour) error) error {
	h, err := headerOf(m)
	if err != nil {
		return err
	}
	h.Seed = seed
	var b *Behaviour
	var bad error
	flush := func() {
		if b != nil && bad == nil {
			bad = use(b)
		}
		b = nil
	}
	options := tlc.Options{Simulate: count, Depth: steps, Seed: seed}
	err = explore(ctx, tool, spec, m, options, "SimShown", "", func(_, last, shown string) {
		a, err := newAct(last, shown)
		if err != nil && bad == nil {
			bad = fmt.Errorf("behaviours: model %s: %w", m.Name, err)
		}
		if bad != nil {
			return
		}
		if a.Action == Init {
			flush()
			h.Number++
			b = &Behaviour{Header: h}
		}
		b.add(a)
	})
	if err == nil {
		flush()
		err = bad
	}
	return err
}

// newAct parses one step that TLC printed. The parameter "last" is the TLA+ text of the action and
// its arguments, and "shown" is the TLA+ text of the resulting state.
func newAct(last, shown string) (Act, error) {
	with, err := tlc.ParseValue(last)
	if err != nil {
		return Act{}, err
	}
	state, err := tlc.ParseValue(shown)
	if err != nil {
		return Act{}, err
	}
	a := parameters(with)
	a.State = plain(state).(map[string]any)
	a.fill()
	return a, nil
}

// parameters returns a step that has only its action name and arguments set. It reads them from the
// TLA+ record in which the specification stores its most recent action.
func parameters(last tlc.Value) Act {
	a := Act{With: plain(last).(map[string]any)}
	a.Action = observe.Action(text(a.With["a"]))
	delete(a.With, "a")
	return a
}

// fill sets the fields of the Act's embedded Event, such as the replica, op number and offsets. It
// derives them from the TLA+ action's arguments (a.With) and the resulting state (a.State).
func (a *Act) fill() {
	if a.Replica = 1; a.With["r"] != nil {
		fmt.Sscanf(text(a.With["r"]), "r%d", &a.Replica)
	}
	effect, _ := a.With["e"].(map[string]any)
	if effect != nil {
		a.Kind, a.Key = text(effect["k"]), text(effect["key"])
		a.Count = number(effect["n"])
		a.Offset = op.Offset(number(effect["base"]) + number(effect["o"]))
		if a.Kind == "none" {
			a.Kind = "other"
		}
	}
	mem, _ := a.State["mem"].(map[string]any)
	a.Op, a.Generation = op.Number(number(a.With["n"])), op.Generation(number(a.With["g"]))
	if a.Generation == 0 && a.Action != observe.Reclaim {
		a.Generation = op.Generation(number(mem["gen"]))
	}
	a.Applied, a.Start, a.End = op.Number(number(mem["applied"])), op.Offset(number(mem["start"])), op.Offset(number(mem["end"]))
}

// add appends action a to the behaviour.
func (b *Behaviour) add(a Act) {
	a.Time = int64(len(b.Acts))
	b.Acts = append(b.Acts, a)
}

func text(v any) string { s, _ := v.(string); return s }

func number(v any) int { f, _ := v.(float64); return int(f) }

// plain converts a TLA+ value to the types of encoding/json. Numbers become float64, strings and
// model values become string, sequences and sorted sets become []any, and records and functions
// become map[string]any.
func plain(v tlc.Value) any {
	switch v.Shape {
	case tlc.Atom:
		if s, err := strconv.Unquote(v.Text); err == nil {
			return s
		}
		if f, err := strconv.ParseFloat(v.Text, 64); err == nil {
			return f
		}
		if v.Text == "TRUE" || v.Text == "FALSE" {
			return v.Text == "TRUE"
		}
		if from, to, ok := strings.Cut(v.Text, ".."); ok {
			a, _ := strconv.Atoi(from)
			b, _ := strconv.Atoi(to)
			out := []any{}
			for ; a <= b; a++ {
				out = append(out, float64(a))
			}
			return out
		}
		return v.Text
	case tlc.Set, tlc.Tuple:
		out := []any{}
		for _, it := range v.Items {
			out = append(out, plain(it))
		}
		if v.Shape == tlc.Set {
			sort.Slice(out, func(i, j int) bool { return fmt.Sprint(out[i]) < fmt.Sprint(out[j]) })
		}
		return out
	}
	out := map[string]any{}
	for i, it := range v.Items {
		out[strings.Trim(v.Keys[i].Text, `"`)] = plain(it)
	}
	return out
}
