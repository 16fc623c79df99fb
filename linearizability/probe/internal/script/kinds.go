package script

import (
	"cmp"
	"slices"
	"strings"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// changes reports whether the step can change the broker's state.
func (s *Step) changes() bool {
	return s.IsFault() || s.inOutage() || s.Verb == Close || s.Verb == Case || s.Verb == Clean || s.Verb == NoWriteBack || s.IsRequest() && !s.isRead()
}

// SyncsCreation reports whether the disks are written back once the topic exists. Scripts do so by default, because a broker
// that does not fsync a new topic would otherwise fail them all for that one reason. A workload, whose s is nil, does not.
func (s *Script) SyncsCreation() bool { return s != nil && s.Find(NoWriteBack) == nil }

// Sequential reports whether every request has ended before the next step begins. That is so if no
// steps race, and no fault holds requests back.
func (s *Script) Sequential() bool {
	return !slices.ContainsFunc(s.Steps, func(step Step) bool {
		return step.Races || step.IsFault() && step.Fault().Delays
	})
}

// Kinds returns each step without its values, as in "purge keep some", "racing kill" or "kill one". A
// position is replaced by its place among the messages that were appended before. The kind of a step that
// changes nothing is empty, unless its call is held.
func (s *Script) Kinds() []string {
	kinds, order, subjects := make([]string, len(s.Steps)), map[op.Payload]int{}, []string{}
	for i := range s.Steps {
		step := &s.Steps[i]
		if step.Verb == operation.Append {
			for _, m := range step.Ask.Payloads {
				order[m] = len(order)
				subjects = append(subjects, step.Ask.Subject)
			}
		}
		if step.changes() {
			kinds[i] = step.kind() + step.qualifier(int64(order[step.At.Message]), int64(len(order)), countSelected(step.Ask.Subject, subjects))
		}
		if s.isRetry(i) {
			kinds[i] = "retry"
		}
		if step.AtCall() && !step.Holds() { // the window of one race spans many calls
			kinds[i] = strings.Join(append([]string{kinds[i]}, step.targetWords()...), " ")
		}
		if i > 0 && s.Steps[i-1].Holds() && (kinds[i] == "" || step.isPlainAppend()) {
			kinds[i] = "held " + step.kind()
		}
		if step.Races && step.changes() && !step.isPlainAppend() {
			kinds[i] = "racing " + kinds[i]
		}
	}
	return kinds
}

// countSelected counts the subjects of appends that a filter selects. An append without one has the topic's first.
func countSelected(filter string, subjects []string) (n uint32) {
	first := adapter.PlainSubjects.Names[0]
	if strings.Contains(filter, ".") {
		first = adapter.WildcardSubjects.Names[0]
	}
	for _, subject := range subjects {
		if broker.Matches(filter, cmp.Or(subject, first)) {
			n++
		}
	}
	return n
}

// qualifier classifies the step's argument. The step follows a number of appended messages, of which some have its
// subject. index is the place among them of the message that its position names.
func (s *Step) qualifier(index, appended int64, ofSubject uint32) string {
	switch at := index + s.At.Offset; {
	case s.Role == fault.Leader || s.Role == fault.Follower:
		return " one"
	case s.Ask.AutoCommit:
		return " committing"
	case s.Ask.Keep != nil && *s.Ask.Keep >= ofSubject:
		return " all"
	case s.Ask.Keep != nil:
		return " some"
	case s.At.Message == "" && s.Ask.At == nil:
		return ""
	case s.At.Message == "":
		return " " + s.Ask.At.String()
	case at <= 0:
		return " first"
	case at < appended:
		return " inside"
	case at == appended:
		return " end"
	}
	return " beyond"
}

// FaultSteps returns the steps that begin and end faults. Scripts can share a broker if these are equal.
func (s *Script) FaultSteps() (steps []string) {
	for i := range s.Steps {
		if step := &s.Steps[i]; step.ofFault() {
			steps = append(steps, step.String())
		}
	}
	return steps
}

// Messages returns the number of messages that the script appends.
func (s *Script) Messages() int { return len(s.messages()) }

// Keep returns a copy of the script with only the steps whose indexes keep accepts.
func (s *Script) Keep(keep func(i int) bool) *Script {
	return s.filter(func(i int, _ *Step) bool { return keep(i) })
}

// Until returns the script without the steps after the one that showed a violation.
func (s *Script) Until(played []Played, v check.Violation) *Script {
	last := -1
	if n := len(v.Shown); n > 0 && s.Others == nil { // the topics must keep the same faults
		last = StepOf(played, v.Shown[n-1].Line)
	}
	if last < 0 {
		return s
	}
	end := s.RaceEnd(last)
	return s.filter(func(i int, _ *Step) bool { return i < end })
}
