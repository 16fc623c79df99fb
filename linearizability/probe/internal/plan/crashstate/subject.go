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
	// main is set for one example, whose topic has messages and a consumer's stored position.
	main bool
}

func (s *subject) hasMessages() bool {
	return slices.ContainsFunc(s.Before, func(step script.Step) bool { return step.Verb == operation.Append })
}

// subjectsOf returns a subject for each script. If one is an example with messages, the main subject comes first.
func subjectsOf(purgings []exhaustive.Purging) (subjects []*subject) {
	var example *subject
	for _, purging := range purgings {
		s := &subject{Purging: purging}
		// A purge has more to do than a deletion, because it may remove bookmarks too.
		better := example == nil || s.Purge.Kind() == operation.Purge
		if subjects = append(subjects, s); s.Example && s.hasMessages() && better {
			example = s
		}
	}
	if example == nil {
		return subjects
	}
	main := &subject{Purging: example.Purging, main: true}
	if stores := storePosition(main.Topic, main.Before[0].Ask.Payloads); stores != nil {
		main.Before, example.Example = slices.Concat(main.Before, stores), false
	} else {
		subjects = slices.DeleteFunc(subjects, func(s *subject) bool { return s == example })
	}
	return slices.Insert(subjects, 0, main)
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
