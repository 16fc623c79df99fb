package script

import (
	"context"
	"errors"
	"slices"

	"purgelab/linearizability/probe/internal/fault"
	"purgelab/model/operation"
)

// A step that holds a call is followed by the request that makes the call. The requests and reads after that one run
// on another connection while the call is held. Any other step, usually Heal, follows the release.

// Holds reports whether the step holds a call.
func (s *Step) Holds() bool { return s.IsFault() && s.Fault().Holds }

// UsesConsumer reports whether the step needs the one connection that has the consumers' deliveries.
func (s *Step) UsesConsumer() bool { return s.isPull() || s.isAck() }

func (s *Step) runsDuringHold() bool { return s.IsRequest() || s.Verb == Read }

// holdOf returns the index of the hold during which step i runs, or -1.
func holdOf(steps []Step, i int) int {
	for i > 0 && steps[i].runsDuringHold() {
		i--
	}
	if steps[i].Holds() {
		return i
	}
	return -1
}

// RaceEnd returns the index of the first step that begins only when step i has ended, and all that overlap it.
func (s *Script) RaceEnd(i int) int {
	held := i < len(s.Steps) && holdOf(s.Steps, i) >= 0
	for i++; i < len(s.Steps) && (s.Steps[i].Races || held && s.Steps[i].runsDuringHold()); i++ {
	}
	return i
}

// racing returns the steps that may overlap another.
func (s *Script) racing() (steps []Step) {
	for from, to := 0, 0; from < len(s.Steps); from = to {
		if to = s.RaceEnd(from); to > from+1 {
			steps = append(steps, s.Steps[from:to]...)
		}
	}
	return steps
}

// Removal names what the step removes, or returns "".
func (s *Step) Removal() string {
	if s.Removes() {
		return "messages"
	}
	return map[string]string{
		operation.RecreateTopic: "a topic", operation.DeleteConsumer: "a consumer",
		operation.SeekConsumer: "a position", operation.DeleteBookmark: "a position",
	}[s.Verb]
}

// RacingRemovals describes each removal that may overlap another request.
func (s *Script) RacingRemovals() (names []string) {
	steps := s.racing()
	for i, step := range steps {
		switch {
		case step.Removal() == "" || s.Clients() == 1:
		case i > 0 && steps[i-1].Holds():
			names = append(names, "a held removal of "+step.Removal())
		default:
			names = append(names, "a racing removal of "+step.Removal())
		}
	}
	return names
}

// RacingPair returns the sorted verbs of the first two requests that overlap, or nil. A second deletion of a consumer
// only prepares its creation.
func (s *Script) RacingPair() []string {
	requests := slices.DeleteFunc(s.racing(), func(step Step) bool { return !step.IsRequest() })
	if len(requests) > 2 && requests[0].Verb == operation.DeleteConsumer && requests[1].Verb == operation.DeleteConsumer {
		requests = requests[1:]
	}
	if len(requests) < 2 {
		return nil
	}
	return slices.Sorted(slices.Values([]string{requests[0].Verb, requests[1].Verb}))
}

// RacesRecreation reports whether a request may overlap a re-creation of the topic.
func (s *Script) RacesRecreation() bool {
	return s.Clients() > 1 && slices.ContainsFunc(s.racing(), func(step Step) bool { return step.Verb == operation.RecreateTopic })
}

// KeepsNewest reports whether the step is a purge that keeps the newest messages of the whole topic.
func (s *Step) KeepsNewest() bool { return s.Ask.Keep != nil && s.Ask.Subject == "" }

// MayLowerLimit reports whether a purge that keeps some messages equals a limit that is lowered for a moment. No
// append, creation, other such purge or fault may overlap it then.
func (s *Script) MayLowerLimit() bool {
	keeps := 0
	return fault.First(s.Faults(), func(f *fault.Fault) bool { return f.Delays && !f.Holds }) == nil &&
		!slices.ContainsFunc(s.racing(), func(step Step) bool {
			if step.KeepsNewest() {
				keeps++
			}
			return keeps > 1 || step.IsFault() && !step.Holds() ||
				slices.Contains([]string{operation.Append, operation.CreateTopic, operation.RecreateTopic}, step.Verb)
		})
}

// checkHold returns an error if step s cannot follow the steps before it, because those hold a call.
func checkHold(before []Step, s *Step) error {
	if len(before) < 2 || !s.Races && !s.UsesConsumer() {
		return nil
	}
	switch hold := holdOf(before, len(before)-1); {
	case hold < 0 || hold == len(before)-1:
	case s.Races:
		return errors.New("a step cannot race while a call is held; heal releases the call")
	case before[hold+1].UsesConsumer():
		return errors.New("a consumer's poll or ack cannot run while another is held, because they share one connection")
	}
	return nil
}

// withoutHolds returns the script with a pause after each request that was held, in which its late calls end.
func (s *Script) withoutHolds() *Script {
	c := s.clone()
	for i := range s.Steps {
		if s.Steps[i].Holds() {
			c.Steps[i], c.Steps[i+1] = s.Steps[i+1], Step{Verb: Wait, Delay: max(s.Steps[i].Target.Window, fault.QuietInTrace)}
		}
	}
	return c.repaired(s)
}

// hold plays the steps [from, to), of which the first holds a call.
func (p *play) hold(ctx context.Context, from, to int) error {
	if err := p.note(from, func() error { return p.heal(ctx) }); err != nil {
		return err
	}
	s, first, second := &p.Steps[from], 1, 0
	if p.Steps[from+1].UsesConsumer() {
		first, second = 0, 1
	}
	// A connection may cause calls of its own.
	if err := errors.Join(p.player.Connect(ctx, first, p.Nodes), p.player.Connect(ctx, second, p.Nodes)); err != nil {
		return err
	}
	race := fault.Race{Timeout: p.Traffic.Timeout(), First: func(limited context.Context) {
		if p.Steps[from+1].Verb == operation.RecreateTopic { // it is repeated until the topic exists
			limited = ctx
		}
		p.duringHold(limited, first, from+1)()
	}}
	for i := from + 2; i < to; i++ {
		race.Second = append(race.Second, p.duringHold(ctx, second, i))
	}
	defer p.player.BeginRace(true)()
	return p.noteMissedCall(from, p.Nemesis.Hold(ctx, fault.Event{Fault: s.Verb, Role: s.Role, Target: s.Target}, race))
}

// duringHold returns the function that plays a step once.
func (p *play) duringHold(ctx context.Context, client, step int) func() {
	play := func() {
		played := &p.played[step]
		if err := p.player.Connect(ctx, client, p.Nodes); err != nil { // the other side may have deleted the topic
			played.Skipped, played.Excused = "could not connect: "+err.Error(), true
		} else if p.Steps[step].Verb == Read {
			played.failInRace(nil, p.note(step, func() error { return p.player.TryRead(ctx, client) }))
		} else if err := p.send(ctx, client, step, true); err != nil {
			played.Skipped = err.Error()
		}
	}
	return func() { p.Traffic.Guard(play) }
}
