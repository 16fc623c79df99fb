package script

import (
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// ownSteps is the comment that precedes the steps for which Step.Own is set.
const ownSteps = "# The probe's own requests, up to the one that fails:"

// ReadName names the kind of request whose reply shows a violation, without its values.
func ReadName(o *operation.Op) string {
	name, ask := o.F, &o.Ask
	switch {
	case o.Removes():
		return "the reply to a removal"
	case o.F == operation.ListOffsets && ask.Which == op.OffsetForTimestamp:
		return name + " by time"
	case o.F == operation.ListOffsets:
		return name + " " + ask.Which.String()
	case o.F != operation.Poll && o.F != operation.Count:
		return name
	case ask.Key == operation.NewConsumer:
		name = "a new consumer's " + name
	case ask.Key != "":
		return "a consumer's " + name
	}
	switch {
	case o.F == operation.Poll && ask.Strategy == op.AtTimestamp:
		return name + " by time"
	case o.F == operation.Poll && ask.Strategy == op.Last:
		return name + " of the last message"
	case ask.Subject != "":
		return name + " by subject"
	}
	return name
}

// StepOf returns the index of the step that recorded a line of the history, or -1. The probe's final reads
// follow the last step.
func StepOf(played []Played, line int) int {
	return slices.IndexFunc(played, func(p Played) bool { return slices.Contains(p.Lines, line) })
}

// EndingWith returns scripts that end with a request which the probe sent by itself while it played s, the
// shortest first. That request is on a line of the history ops. The longer scripts also have the
// probe's own writes that preceded it.
func (s *Script) EndingWith(ops []operation.Op, played []Played, line int) (scripts []*Script) {
	at := StepOf(played, line)
	if at < 0 {
		return nil
	}
	if end := s.RaceEnd(at); at < len(s.Steps) && (end > at+1 || holdOf(s.Steps, at) >= 0) {
		return []*Script{s.Keep(func(i int) bool { return i < end })}
	}
	start := s.filter(func(i int, step *Step) bool { return i < at || i == at && (step.Verb != Read || i == 0) })
	if at < len(s.Steps) && s.Steps[at].IsRequest() {
		return []*Script{start}
	}
	var read []Step
	var appends, writes []Step
	for _, r := range requests(ops) {
		own := r.IsRequest() && slices.Contains(played[at].Lines, r.Line) && r.Line <= line
		switch {
		case own && r.Line == line:
			read = []Step{r.Step}
		case own && r.isPlainAppend():
			appends, writes = append(appends, r.Step), append(writes, r.Step)
		case own && r.changes():
			writes = append(writes, r.Step)
		}
	}
	if read == nil {
		return nil
	}
	writes = slices.DeleteFunc(writes, func(w Step) bool { return w.Ask.Key != "" && w.Ask.Key != read[0].Ask.Key })
	heal, catchUp := []Step{{Verb: Heal}}, []Step{{Verb: CatchUp}}
	// A read during a fault belongs to it. All topics must have the same heals, and catch-up heals too.
	if at < len(s.Steps) || s.Others != nil {
		heal = nil
	}
	for _, steps := range [][]Step{
		slices.Concat(heal, read),
		slices.Concat(catchUp, read),
		slices.Concat(heal, appends, catchUp, read),
		slices.Concat(heal, writes, catchUp, read),
	} {
		c := start.clone()
		for _, step := range steps {
			step.Own = true
			c.Steps = append(c.Steps, step)
		}
		if c = c.repaired(c.clone()); !slices.ContainsFunc(scripts, func(other *Script) bool { return other.Key() == c.Key() }) {
			scripts = append(scripts, c)
		}
	}
	return scripts
}

// WithoutOwnSteps returns the script without the steps that the probe would take by itself.
func (s *Script) WithoutOwnSteps() *Script {
	return s.filter(func(_ int, step *Step) bool { return !step.Own })
}
