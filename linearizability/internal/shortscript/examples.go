package shortscript

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"purgelab/model/operation"
)

// exampleSteps bounds the length of an example.
const exampleSteps = 4

// Example is a script that stands for all that end with one kind of request.
type Example struct {
	*Script
	// Name describes that request for users, as in "purge keep".
	Name string
	// Refused is set if the contract refuses the request, or if its argument lies beyond the log.
	Refused bool
}

// Examples returns a script of at most n steps for each kind of removal, for each request that creates, deletes or
// seeks something, and for each reason to refuse a request. All are in Scripts.
func (s *Space) Examples(n int) (examples []Example) {
	for _, script := range s.exampleCandidates(n) {
		e, ok := script.asExample()
		if !ok {
			continue
		}
		if i := slices.IndexFunc(examples, func(other Example) bool { return other.Name == e.Name }); i < 0 {
			examples = append(examples, e)
		} else if script.merit() > examples[i].merit() {
			examples[i] = e
		}
	}
	return examples
}

// exampleCandidates returns the scripts of at most n steps from which examples are chosen, the shortest first.
func (s *Space) exampleCandidates(n int) []*Script {
	scripts := s.Scripts(1)
	for length := 2; length <= min(n, exampleSteps); length++ {
		scripts = append(scripts, s.Novel(length)...)
	}
	return scripts
}

// Neighbours returns two scripts for each kind of request that is no removal. The request directly
// precedes a removal of messages in one, and ends the other after such a removal. One more script ends with a Close, and one
// leaves several messages in the log. All are in Scripts.
func (s *Space) Neighbours() (examples []Example) {
	candidates := s.exampleCandidates(exampleSteps)
	isQueue := !slices.ContainsFunc(candidates, func(s *Script) bool { return s.stored != 0 }) // its scripts do not track what is stored
	removes := func(s *Script) bool {
		return s.Len() > 1 && isPurge(s.step) && (s.previous.stored&^s.stored != 0 || isQueue && s.Steps()[0].F == operation.Append)
	}
	isOther := func(s *Script) bool { return s.previous != nil && !isPurge(s.step) && !s.idle }
	named := map[string]bool{}
	for _, script := range candidates {
		var name string
		switch before := script.previous; {
		case isOther(before) && removes(script):
			name = before.step.F + " before a removal"
		case removes(before) && isOther(script):
			name = script.step.F + " after a removal"
		case isOther(script) && script.step.F == Close:
			name = Close
		case bits.OnesCount32(script.stored) > 1:
			name = "several messages in the log"
		default:
			continue
		}
		if addAll(named, name) {
			examples = append(examples, Example{Script: script, Name: name})
		}
	}
	return examples
}

// BacklogExamples returns a script of Backlogs for each size and each kind of removal.
func (s *Space) BacklogExamples() (examples []Example) {
	named := map[string]bool{}
	for _, script := range s.Backlogs() {
		e, _ := script.asExample()
		name := fmt.Sprintf("%s of %d messages", e.Name, len(script.previous.step.Ask.Payloads))
		if addAll(named, name) {
			examples = append(examples, Example{Script: script, Name: name})
		}
	}
	return examples
}

// Removals returns the shortest scripts of at most n steps in which each kind of removal takes the oldest message, the
// newest one, both, or neither.
func (s *Space) Removals(n int) (scripts []*Script) {
	covered := map[string]bool{}
	for length := 2; length <= min(n, exampleSteps-1); length++ {
		for _, script := range s.Novel(length) {
			if part := script.removedPart(); part != "" && isPurge(script.step) && addAll(covered, script.kind()+part) {
				scripts = append(scripts, script)
			}
		}
	}
	return scripts
}

// RemovalExamples returns a script for each kind of removal and each part of the log that it can take,
// as in "purge subject of the newest message". It prefers the script that leaves the most messages, because the probe
// begins a read at each of them. All are in Scripts.
func (s *Space) RemovalExamples() (examples []Example) {
	for _, script := range s.exampleCandidates(exampleSteps) {
		e, _ := script.asExample()
		part := script.removedPart()
		if part == "" || !isPurge(script.step) || e.Refused {
			continue
		}
		e.Name += " of " + part
		if i := slices.IndexFunc(examples, func(other Example) bool { return other.Name == e.Name }); i < 0 {
			examples = append(examples, e)
		} else if bits.OnesCount32(script.stored) > bits.OnesCount32(examples[i].stored) {
			examples[i] = e
		}
	}
	return examples
}

// removedPart says which ends of the log the last step removes. It is empty if the step removes no message.
func (s *Script) removedPart() string {
	before := s.previous.stored
	removed := before &^ s.stored
	oldest, newest := removed&lowest(before) != 0, bits.Len32(removed) == bits.Len32(before)
	switch {
	case removed == 0:
		return ""
	case oldest && newest:
		return "the oldest and the newest message"
	case oldest:
		return "the oldest message"
	case newest:
		return "the newest message"
	}
	return "a message between others"
}

// asExample names the last step of a script. It returns false if such a step needs no example.
func (s *Script) asExample() (e Example, ok bool) {
	step, words := s.step, []string{s.step.F}
	if step.F == operation.Purge {
		words = append(words, step.Ask.Arguments().Keys()...)
	} else if step.Ask.Rollup != operation.NoRollup {
		words = []string{"rollup", step.Ask.Rollup.String()}
	}
	e = Example{Script: s, Name: strings.Join(words, " "), Refused: s.reply == nil && s.idle || step.Place == Beyond}
	if e.Refused && step.Place != "" {
		e.Name += fmt.Sprintf(" (%s)", step.Place)
	}
	return e, e.Refused || isPurge(step) || isLifecycle(step)
}

// merit is higher for a script whose last step can go wrong in more ways.
func (s *Script) merit() (merit int) {
	before := s.previous
	movesConsumer := func(p *Script) bool { return p.step.Ask.Key != "" && !isPurge(p.step) && !p.idle }
	for _, holds := range []bool{ // the most important first
		before.stored&^s.stored != 0,
		!s.idle,
		before.stored != 0,
		slices.ContainsFunc(before.prefixes(), movesConsumer),
		s.stored != 0,
	} {
		merit *= 2
		if holds {
			merit++
		}
	}
	return merit
}
