package exhaustive

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Purging is a short script whose last request removes messages. Package crashstate puts faults at its file system calls.
type Purging struct {
	Topic  *Topic
	Theme  shortscript.Theme
	Length int
	Before []script.Step
	Purge  script.Step
	// Example is set for one script of each kind of removal. If no example of a request Empties the log, it is also set
	// for one script in which that request does.
	Example, Empties bool
	// Append returns a step that appends the nth new message after the script, from 0.
	Append func(n int) script.Step
}

// ExampleSteps bounds the length of a Purging that is an Example.
const ExampleSteps = 2

// HasPurges reports whether the broker has a request that removes messages.
func (p *Plan) HasPurges() bool { return !p.space(shortscript.Faults, &p.Default).Empty() }

// Purgings lists the shard's scripts of one length. The shapes take turns, so that each has a script early.
func (p *Plan) Purgings(length int) (all []Purging) {
	listed, kinds, emptying := map[string]bool{}, map[string]bool{}, map[string]bool{}
	list := func(theme shortscript.Theme, t *Topic) (own []Purging) {
		examples, space, steps := map[string]bool{}, p.space(theme, t), min(p.Steps, ExampleSteps)
		for _, e := range space.Examples(steps) {
			if s, ok := newPurging(theme, t, e.Script); ok && !e.Refused && !kinds[e.Name] {
				kinds[e.Name], examples[s.key()] = true, true
				emptying[s.Purge.Verb] = emptying[s.Purge.Verb] || s.Empties
			}
		}
		for _, requests := range space.Removals(steps) {
			if s, ok := newPurging(theme, t, requests); ok && s.Empties && !emptying[s.Purge.Verb] {
				examples[s.key()], emptying[s.Purge.Verb] = true, true
			}
		}
		for _, requests := range space.Scripts(length) {
			s, ok := newPurging(theme, t, requests)
			if !ok || listed[s.key()] {
				continue
			}
			if listed[s.key()], s.Example = true, examples[s.key()]; len(listed)%p.Shard.Count == p.Shard.Number%p.Shard.Count {
				own = append(own, s)
			}
		}
		return own
	}
	lists := [][]Purging{list(shortscript.Faults, &p.Default)}
	for _, t := range p.storageTopics() {
		if !t.Faultless {
			lists = append(lists, list(shortscript.Storage, &t))
		}
	}
	for i := 0; len(lists) > 0; i++ {
		lists = slices.DeleteFunc(lists, func(own []Purging) bool { return i >= len(own) })
		for _, own := range lists {
			all = append(all, own[i])
		}
	}
	return all
}

func (s *Purging) key() string {
	return fmt.Sprint(s.Topic.Settings, (&script.Script{Steps: append(slices.Clip(s.Before), s.Purge)}).Key())
}

// newPurging returns false unless the last request removes messages.
func newPurging(theme shortscript.Theme, t *Topic, sequence *shortscript.Script) (Purging, bool) {
	requests := sequence.Steps()
	last := requests[len(requests)-1]
	if !isRemoval(last) {
		return Purging{}, false
	}
	s := Purging{Topic: t, Theme: theme, Length: len(requests), Purge: t.steps(last, nil)[0]}
	appended, stored := sequence.Messages()
	s.Empties = len(appended) > 0 && len(stored) == 0
	for i, request := range requests[:len(requests)-1] {
		s.Before = append(s.Before, t.steps(request, requests[i+1:])...)
	}
	fresh, messages := shortscript.Step{F: operation.Append}, 0
	for _, request := range slices.Backward(requests) {
		if request.F == operation.Append {
			fresh.Ask.Subject, messages = request.Ask.Subject, messages+len(request.Ask.Payloads)
		}
	}
	s.Append = func(n int) script.Step {
		request := fresh
		request.Ask.Payloads = []op.Payload{op.Payload(fmt.Sprint("m", messages+1+n))}
		return t.steps(request, nil)[0]
	}
	return s, true
}

// Case returns a case with the given steps on the topic of a script.
func (p *Plan) Case(s Purging, steps []script.Step) *Case {
	return &Case{Theme: s.Theme, Length: s.Length, Script: &script.Script{
		Target: p.Target, Nodes: p.Nodes, Settings: maps.Clone(s.Topic.Settings), Without: s.Topic.Without, Attempts: 1, Steps: steps,
	}}
}

// CallScope says which file system calls have had a fault.
type CallScope struct {
	// Seen counts the calls of the recorded requests and recoveries, and Hit those with a decided trial,
	// or with one that leaves the same disk.
	Seen int `json:"seen"`
	Hit  int `json:"hit"`
	// Trials counts the decided trials by fault; each crash state is one. Missed counts those whose call did not come again.
	Trials map[string]int `json:"trials"`
	Missed int            `json:"missed"`
	// Refusals counts, by the step that failed a call or tore a write, the trials after which a node refused to run.
	Refusals map[string]int `json:"refusals,omitempty"`
	// Hidden counts the trials that were left out, because their scripts fail even without the failed call.
	Hidden int `json:"hidden,omitempty"`
	// LeftOut describes the calls and the races that get no trial.
	LeftOut []string `json:"left_out,omitempty"`
	// Untried describes the trials that were planned and did not run. Unrecorded counts the requests and recoveries whose
	// calls were not recorded, so that they have no trials yet. Nor have the scripts with Unlisted or more requests, unless that is 0.
	Untried    []Untried `json:"untried,omitempty"`
	Unrecorded int       `json:"unrecorded,omitempty"`
	Unlisted   int       `json:"unlisted,omitempty"`
	// Later describes the latest call that came after the window in which calls get faults, if one was seen.
	Later string     `json:"later_call,omitempty"`
	Races RaceCounts `json:"races,omitzero"`
}

// Untried counts the trials of one fault that did not run.
type Untried struct {
	Fault  string `json:"fault"`
	Trials int    `json:"trials"`
	// Requests names the kinds of request at whose calls they are, or "recovery".
	Requests []string `json:"requests"`
}

// RaceCounts counts the decided trials of hold-call by the way in which their two requests overlapped.
type RaceCounts struct {
	// The second request Overtook the first if it ended while the call was held, and otherwise Waited for it.
	Overtook int `json:"overtook"`
	Waited   int `json:"waited"`
	// Skewed requests were both in flight without a held call. Those that were Apart are not known to have overlapped.
	Skewed int `json:"skewed"`
	Apart  int `json:"apart"`
	// Followers counts the races that held a follower, and Elected those after which that node led.
	Followers int `json:"followers,omitempty"`
	Elected   int `json:"elected,omitempty"`
}

func (c *CallScope) String() string {
	var trials []string
	for _, name := range slices.Sorted(maps.Keys(c.Trials)) {
		trials = append(trials, fmt.Sprint(c.Trials[name], " ", name))
	}
	if trials == nil {
		trials = []string{"none"}
	}
	if c.Seen == 0 {
		return strings.Join(trials, ", ")
	}
	return fmt.Sprintf("%s; faults at %d of %d recorded calls", strings.Join(trials, ", "), c.Hit, c.Seen)
}

// Exceptions describes the races, and the trials that were not decided, in a line for each reason.
func (c *CallScope) Exceptions() (lines []string) {
	if r := c.Races; r != (RaceCounts{}) {
		lines = append(lines, fmt.Sprintf("the requests overlapped in %d races: %d overtook a held call, %d waited for it, and %d had only a skew",
			r.Overtook+r.Waited+r.Skewed, r.Overtook, r.Waited, r.Skewed))
	}
	if r := c.Races; r.Followers > 0 {
		lines = append(lines, fmt.Sprintf("%d races held a follower, which became the leader after %d of them", r.Followers, r.Elected))
	}
	for _, what := range c.LeftOut {
		lines = append(lines, "left out: "+what)
	}
	for _, u := range c.Untried {
		lines = append(lines, fmt.Sprintf("not tried: %d of the planned trials of %s, in %s", u.Trials, u.Fault, strings.Join(u.Requests, ", ")))
	}
	if c.Unrecorded > 0 {
		lines = append(lines, fmt.Sprintf("not tried: any fault in %d of the planned requests and recoveries, whose calls were not recorded", c.Unrecorded))
	}
	if c.Unlisted > 0 {
		lines = append(lines, fmt.Sprintf("not tried: the scripts with %d or more requests", c.Unlisted))
	}
	if c.Later != "" {
		lines = append(lines, "warning: "+c.Later)
	}
	if c.Missed > 0 {
		lines = append(lines, fmt.Sprintf("%d did not meet their call", c.Missed))
	}
	if c.Hidden > 0 {
		lines = append(lines, fmt.Sprintf("%d left out, because their scripts fail even without the failed call", c.Hidden))
	}
	for _, step := range slices.Sorted(maps.Keys(c.Refusals)) {
		lines = append(lines, fmt.Sprintf("%d ended with a node that refused to run after %s", c.Refusals[step], step))
	}
	return lines
}
