package script

import (
	"cmp"
	"maps"
	"slices"

	"purgelab/linearizability/probe/internal/fault"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Key returns the script's text, by which the shrinker recognizes a script that it has tested.
func (s *Script) Key() string { return s.String() }

// Size returns the number of steps and of distinct faults in the script.
func (s *Script) Size() (steps, faults int) { return len(s.Steps), len(s.Faults()) }

func (s *Script) clone() *Script {
	c := *s
	c.Steps, c.Settings = slices.Clone(s.Steps), maps.Clone(s.Settings)
	return &c
}

// filter returns a copy of the script with only the steps for which keep returns true.
func (s *Script) filter(keep func(i int, step *Step) bool) *Script {
	c := s.clone()
	c.Steps = c.Steps[:0]
	for i, step := range s.Steps {
		if keep(i, &step) && (!step.hitsRequest() || i+1 < len(s.Steps) && keep(i+1, &s.Steps[i+1])) {
			c.Steps = append(c.Steps, step)
		} else if !step.Races && i+1 < len(s.Steps) && s.Steps[i+1].Races {
			c.Steps = append(c.Steps, Step{}) // keeps the next step from joining the preceding race
		}
	}
	return c.repaired(s)
}

// messages lists the messages that the script appends, in order.
func (s *Script) messages() (names []op.Payload) {
	for i := range s.Steps {
		if s.Steps[i].Verb == operation.Append {
			names = append(names, s.Steps[i].Ask.Payloads...)
		}
	}
	return names
}

// repaired fixes the dangling references in s, a copy of the original script from which the
// shrinker has removed steps or messages.
//
// Steps name log positions by message. If that message was removed, the step now names the next
// remaining message, or the end of the log. A purge up to that position thus still covers the same
// messages. Steps that no longer apply, such as an ack of a removed message, are dropped.
func (s *Script) repaired(original *Script) *Script {
	order := map[op.Payload]int{}
	for i, name := range original.messages() {
		order[name] = i
	}
	var appended []op.Payload
	find := func(name op.Payload) (int, bool) {
		return slices.BinarySearchFunc(appended, order[name], func(m op.Payload, rank int) int { return order[m] - rank })
	}
	repair := func(r *Reference) bool {
		if r.Message == "" {
			return true
		}
		switch i, found := find(r.Message); {
		case found:
		case i < len(appended):
			*r = Reference{appended[i], 0}
		case i > 0:
			*r = Reference{appended[i-1], 1}
		default:
			return false
		}
		return true
	}
	steps, active, single, raceable := s.Steps[:0], false, false, false
	for _, step := range s.Steps {
		valid := step.Verb != "" && repair(&step.At) && repair(&step.Time)
		switch {
		case step.Verb == operation.Append:
			appended = append(appended, step.Ask.Payloads...)
		case step.isAck():
			_, valid = find(step.Ask.Payloads[0])
			_, known := order[step.Ask.Payloads[0]]
			valid = valid && known
		case step.IsFault():
			active, single = true, step.Role == fault.Leader || step.Role == fault.Follower
		case step.Verb == Heal:
			valid, active = active, false
		case step.inOutage():
			valid = checkOutage(steps, &step) == nil
		case step.Verb == Elect:
			valid = single
		}
		if step.Races && !(raceable && mayRace(steps, &step)) {
			step.Races, step.Delay = false, 0
		}
		valid = valid && checkHold(steps, &step) == nil && checkTransaction(steps, &step) == nil
		if raceable = valid || step.Races; valid {
			steps = append(steps, step)
		} else if n := len(steps); n > 0 && steps[n-1].hitsRequest() {
			steps, active = steps[:n-1], false
		}
	}
	s.Steps = steps
	return s
}

// sequential returns a copy of the script in which no steps overlap and none waits.
func (s *Script) sequential() *Script {
	c := s.filter(func(_ int, step *Step) bool { return step.Verb != Wait })
	for i := range c.Steps {
		c.Steps[i].Races, c.Steps[i].Delay = false, 0
	}
	return c
}

// purgesFirst returns a copy of the script in which steps run one at a time, without waits. Each
// purge is moved ahead of the requests that it used to overlap.
func (s *Script) purgesFirst() *Script {
	c, first := s.clone(), 0
	for i, step := range s.Steps {
		if !step.Races {
			first = i
		} else if step.isPurge() {
			c.Steps = slices.Insert(slices.Delete(c.Steps, i, i+1), first, step)
		}
	}
	return c.sequential()
}

// onAllNodes returns a copy of the script in which every fault that stops nodes hits all of
// them, if it can. A node that recovers wrongly then shows the bug at once, not only when it next leads.
func (s *Script) onAllNodes() *Script {
	c := s.clone()
	for i := range c.Steps {
		if step := &c.Steps[i]; step.IsFault() && step.Fault().Stops && slices.Contains(step.Fault().Roles, fault.All) {
			step.Role = fault.All
		}
	}
	return c.repaired(s)
}

// OnOneNode returns the script for a single node, or nil if its faults need a cluster.
func (s *Script) OnOneNode() *Script {
	c := s.clone()
	c.Nodes = 1
	for i := range c.Steps {
		if step := &c.Steps[i]; step.IsFault() && step.Fault().Needs&fault.Cluster != 0 {
			return nil
		} else if step.Role != "" {
			step.Role = fault.All
		}
	}
	return c.repaired(s)
}

// withStep returns the script with one step changed, or nil if change returns false.
func (s *Script) withStep(i int, change func(*Step) bool) *Script {
	c := s.clone()
	if !change(&c.Steps[i]) {
		return nil
	}
	return c.repaired(s)
}

// merged returns a shorter copy of the script. Consecutive append steps with the same subject
// become one append, and consecutive wait steps become one wait.
func (s *Script) merged() *Script {
	c := s.clone()
	c.Steps = c.Steps[:0]
	for i, step := range s.Steps {
		n := len(c.Steps)
		apart := step.Races || holdOf(s.Steps, i) >= 0 || i+1 < len(s.Steps) && s.Steps[i+1].Races
		switch {
		case n == 0 || apart || c.Steps[n-1].Races || c.Steps[n-1].Verb != step.Verb:
		case step.Verb == Wait:
			c.Steps[n-1].Delay = min(c.Steps[n-1].Delay+step.Delay, maxWait)
			continue
		case step.isPlainAppend() && step.Ask.DedupID == "" && maps.Equal(c.Steps[n-1].fields(), step.fields()):
			c.Steps[n-1].Ask.Payloads = slices.Concat(c.Steps[n-1].Ask.Payloads, step.Ask.Payloads)
			continue
		}
		c.Steps = append(c.Steps, step)
	}
	return c
}

// withoutMessages returns a copy of the script whose appends omit the messages with an index in
// [from, to).
func (s *Script) withoutMessages(from, to int) *Script {
	removed, c := s.messages()[from:to], s.clone()
	for i := range c.Steps {
		if step := &c.Steps[i]; step.Verb == operation.Append {
			step.Ask.Payloads = slices.DeleteFunc(slices.Clone(step.Ask.Payloads), func(m op.Payload) bool { return slices.Contains(removed, m) })
			if len(step.Ask.Payloads) == 0 {
				*step = Step{}
			}
		}
	}
	return c.repaired(s)
}

// Renamed returns the script with its messages named m1, m2 and so on.
func (s *Script) Renamed() *Script {
	names := map[op.Payload]op.Payload{}
	for i, name := range s.messages() {
		names[name] = numbered(i + 1)
	}
	c := s.clone()
	ids := map[string]string{} // an identity gets the name of its first message
	for i := range c.Steps {
		step := &c.Steps[i]
		if id := step.Ask.DedupID; id != "" {
			ids[id] = cmp.Or(ids[id], string(names[step.Ask.Payloads[0]]))
			step.Ask.DedupID = ids[id]
		}
		step.At.Message, step.Time.Message = names[step.At.Message], names[step.Time.Message]
		step.Ask.Payloads = slices.Clone(step.Ask.Payloads)
		for k, name := range step.Ask.Payloads {
			step.Ask.Payloads[k] = names[name]
		}
	}
	return c
}
