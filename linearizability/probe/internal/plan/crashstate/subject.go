package crashstate

import (
	"slices"

	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// subject is a short script whose last request is a purge.
type subject struct {
	exhaustive.Purging
	// open and decided count its traces and trials.
	open, decided int
	traced        bool
	// main is set for the examples of which a pass needs every site; see subjectsOf. All but the first have secondMain too.
	main, secondMain bool
	// recoveryStates describes the required crash states of a main subject's recoveries.
	recoveryStates map[string]bool
}

func newMainSubject(p exhaustive.Purging) *subject {
	return &subject{Purging: p, main: true, recoveryStates: map[string]bool{}}
}

func (s *subject) hasMessages() bool {
	return slices.ContainsFunc(s.Before, func(step script.Step) bool { return step.Verb == operation.Append })
}

// subjectsOf returns a subject for each script, after the main subjects. Those are made from the examples of a plain purge
// and of DeleteRecords, or else from the first example.
func subjectsOf(purgings []exhaustive.Purging) (subjects []*subject) {
	var examples []*subject
	for _, purging := range purgings {
		s := &subject{Purging: purging}
		subjects = append(subjects, s)
		if s.Example && s.hasMessages() {
			examples = append(examples, s)
		}
	}
	isOther := func(s *subject) bool {
		return s.Purge.Kind() != operation.Purge && s.Purge.Verb != operation.DeleteRecords
	}
	if plain := slices.DeleteFunc(slices.Clone(examples), isOther); len(plain) > 0 {
		examples = plain
	} else {
		examples = examples[:min(len(examples), 1)]
	}
	var mains []*subject
	for i, example := range examples {
		main := newMainSubject(withMoreState(example.Purging))
		main.secondMain = i > 0
		mains = append(mains, main)
		if len(main.Before) == len(example.Before) {
			subjects = slices.DeleteFunc(subjects, func(s *subject) bool { return s == example })
		}
	}
	return append(mains, subjects...)
}

// withMoreState gives an example's removal more to do. A consumer stores its position. A cut within the example's first
// append also removes an earlier append, which a broker may keep in a file of its own.
func withMoreState(p exhaustive.Purging) exhaustive.Purging {
	p.Before = slices.Concat(p.Before, storePosition(p.Topic, p.Before[0].Ask.Payloads))
	if !p.Empties && p.Purge.At.Message != "" {
		earlier := p.Append(0)
		earlier.Ask.Payloads = []op.Payload{"m0"}
		p.Before = slices.Insert(p.Before, 0, earlier)
	}
	return p
}

// storePosition returns the steps with which a consumer stores a position among a topic's first messages, or nil if
// the topic has no such request.
func storePosition(t *exhaustive.Topic, messages []op.Payload) []script.Step {
	ask := operation.Ask{Key: shortscript.Consumer}
	store := script.Step{Verb: operation.StoreBookmark, Ask: ask, At: script.Reference{Message: messages[len(messages)-1]}}
	pull, ack := script.Step{Verb: operation.Poll, Ask: ask}, script.Step{Verb: operation.Settle, Ask: ask}
	pull.Ask.Strategy, pull.Ask.Max, ack.Ask.Payloads = op.Next, new(uint32(len(messages))), messages[:1]
	commit := pull
	commit.Ask.AutoCommit = true
	for _, steps := range [][]script.Step{{store}, {catchUp, pull, ack}, {catchUp, commit}} {
		if supports(t, steps...) {
			return steps
		}
	}
	return nil
}

// supports reports whether steps can run on a topic.
func supports(t *exhaustive.Topic, steps ...script.Step) bool {
	profile := t.Profile
	profile.Select(t.Without)
	limited := profile.Expires() || profile.Limits.Unacked > 0 // a pull may not get the message to acknowledge
	return (&script.Script{Steps: steps}).Check(&profile) == nil && !slices.ContainsFunc(steps, func(s script.Step) bool {
		return t.Positionless && s.At.Message != "" || limited && (s.Verb == operation.Settle || s.Verb == operation.Return)
	})
}
