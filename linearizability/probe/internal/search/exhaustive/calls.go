package exhaustive

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/powerfs"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/op"
	"purgelab/model/operation"
)

const (
	// retryPause is how long a trial waits for a broker to repeat work that has failed.
	retryPause = 2 * time.Second
	// applyPause lets a retried purge apply, so that a read can show its effect.
	applyPause = 300 * time.Millisecond
	// recoverySteps is the length of the longest scripts whose recovery gets faults too.
	recoverySteps = 2
	// variedSteps is the length of the scripts that come first if they move a consumer.
	variedSteps = 3
)

// Cases run in the order of their rank. Each step of a script adds rankPerStep to it, and each of these
// reasons its delay. The first trials thus meet as many different calls as they can.
const (
	rankPerStep = 2

	delayVaried    = -3 // the script has a message and a consumer's position, so its purge makes the most calls
	delayKill      = 1  // so that an error meets all calls of a script first, unless those trials need a pause
	delayStorage   = 3  // the script has unusual arguments or settings
	delayEmpty     = 6  // the log has no message to lose
	delaySecond    = 3  // the call has had a kill or an error already
	delayVariation = 5  // another trial has the same fault at the same call
	delayRepeat    = 5  // an earlier script has made the same call after the same call
	delayHidden    = 6  // the script fails at a power loss even without a fault at a call
	maxDelay       = delayStorage + delayEmpty + 2*delayVariation + delayRepeat + delayHidden
)

// CallScope says which file system calls have had a fault.
type CallScope struct {
	// Seen counts the calls of the scripts' last requests and recoveries, and Hit those with a decided trial,
	// or with one that leaves the same disk.
	Seen int `json:"seen"`
	Hit  int `json:"hit"`
	// Trials counts the decided trials by fault. Missed counts those whose call did not come again.
	Trials map[string]int `json:"trials"`
	Missed int            `json:"missed"`
}

// callPlan hands out the scripts of a search with faults at file system calls. Each short script that ends
// with a purge first runs as a trace, which records the purge's calls. Each call then gets its trials: the
// script with one fault at that call, and with what a client would do next.
type callPlan struct {
	*Plan
	// trials and traces hold the waiting cases by rank.
	trials, traces [rankPerStep*MaxSteps + maxDelay + 1][]*Case
	// subjects holds the scripts by length, as far as they have been listed.
	subjects     [][]*subject
	seen         map[string]bool // see novel
	scope        CallScope
	tracesIssued int
	// topics bounds the weight of a batch. confined is set once a site is, and separate holds the batch keys of
	// the faults that affect other topics.
	topics   int
	confined bool
	separate map[string]bool
}

// subject is a script whose last request gets the faults.
type subject struct {
	topic  *Topic
	theme  shortscript.Theme
	length int
	// before precedes the purge, and fresh appends a new message.
	before, fresh []script.Step
	purge         script.Step
	// open counts the traces and trials that are not decided. traced is set once one is.
	open   int
	traced bool
}

// site is a request or a recovery whose calls a trace records.
type site struct {
	*subject
	rank int
	role fault.Role
	// crash, if not nil, holds the steps from the purge to the recovery whose calls are meant.
	crash    []script.Step
	expanded bool
	// confined is set if the path of each call has the topic's name.
	confined bool
	// hit is set for each call once a trial is decided for it.
	hit []bool
}

// callCase is the place of a Case in a callPlan.
type callCase struct {
	*site
	fault *fault.Fault // nil for a trace
	// index is the place of a trial's call in its trace. The trial also stands for the calls from first on.
	first, index int
	selector     powerfs.Selector
	order        int // the case's own rank
	batchKey     string
}

// sequel is what follows the request that a fault has hit.
type sequel struct {
	steps []script.Step
	delay int
}

var (
	killAll  = script.Step{Verb: fault.Kill.Verb, Role: fault.All}
	powerAll = script.Step{Verb: fault.Power.Verb, Role: fault.All}
)

func newCallPlan(p *Plan) *callPlan {
	return &callPlan{
		Plan: p, subjects: [][]*subject{nil}, seen: map[string]bool{}, scope: CallScope{Trials: map[string]int{}},
		topics: min(p.Topics, callTopics), separate: map[string]bool{},
	}
}

// list adds the traces of the scripts of one length.
func (p *callPlan) list(length int) {
	p.subjects = append(p.subjects, nil)
	listed := map[string]bool{}
	roles := []fault.Role{fault.All}
	if p.Nodes > 1 {
		roles = []fault.Role{fault.Leader, fault.Follower}
	}
	add := func(theme shortscript.Theme, t *Topic, rank int) {
		for _, requests := range p.space(theme, t).Scripts(length) {
			s := newSubject(theme, t, requests.Steps())
			if s == nil {
				continue
			}
			key := fmt.Sprint(t.Settings, (&script.Script{Steps: append(slices.Clip(s.before), s.purge)}).Key())
			if listed[key] {
				continue
			}
			if listed[key] = true; len(listed)%p.Shard.Count != p.Shard.Number%p.Shard.Count {
				continue
			}
			p.subjects[length] = append(p.subjects[length], s)
			for _, role := range roles {
				p.addTrace(&site{subject: s, role: role, rank: rank + s.delay()})
			}
		}
	}
	add(shortscript.Faults, &p.Default, rankPerStep*length)
	for _, t := range p.storageTopics() {
		if !t.Faultless {
			add(shortscript.Storage, &t, rankPerStep*length+delayStorage)
		}
	}
}

func (s *subject) delay() int {
	switch {
	case !slices.ContainsFunc(s.before, func(step script.Step) bool { return step.Verb == operation.Append }):
		return delayEmpty
	case s.length == variedSteps && s.theme == shortscript.Faults && s.hasConsumer():
		return delayVaried
	}
	return 0
}

// hasConsumer reports whether the script moves a consumer before its purge.
func (s *subject) hasConsumer() bool {
	moves := operation.Poll
	if s.topic.uses(operation.FeatureBookmarks) {
		moves = operation.StoreBookmark
	}
	return slices.ContainsFunc(s.before, func(step script.Step) bool { return step.Verb == moves })
}

func delayIf(condition bool, delay int) int {
	if condition {
		return delay
	}
	return 0
}

// newSubject returns nil unless the last request removes messages.
func newSubject(theme shortscript.Theme, t *Topic, requests []shortscript.Step) *subject {
	last := requests[len(requests)-1]
	if !isRemoval(last) {
		return nil
	}
	s := &subject{topic: t, theme: theme, length: len(requests), purge: t.steps(last, nil)[0]}
	for i, request := range requests[:len(requests)-1] {
		s.before = append(s.before, t.steps(request, requests[i+1:])...)
	}
	fresh, messages := shortscript.Step{F: operation.Append}, 0
	for _, request := range slices.Backward(requests) {
		if request.F == operation.Append {
			fresh.Ask.Subject, messages = request.Ask.Subject, messages+len(request.Ask.Payloads)
		}
	}
	fresh.Ask.Payloads = []op.Payload{op.Payload(fmt.Sprint("m", messages+1))}
	s.fresh = t.steps(fresh, nil)
	return s
}

// newCase returns the site's script with a fault. The disks are written back before it if writeBack is set.
func (p *callPlan) newCase(s *site, f *fault.Fault, target fault.Target, writeBack bool, then []script.Step) *Case {
	steps := slices.Clone(s.before)
	if writeBack {
		steps = append(steps, script.Step{Verb: script.WriteBack})
	}
	target.Recovery = s.crash != nil
	steps = append(append(steps, s.crash...), script.Step{Verb: f.Verb, Role: s.role, Target: target})
	if s.crash == nil {
		steps = append(steps, s.purge)
	}
	s.open++
	return &Case{Theme: s.theme, Length: s.length, call: &callCase{site: s}, Script: &script.Script{
		Target: p.Target, Nodes: p.Nodes, Settings: maps.Clone(s.topic.Settings), Without: s.topic.Without, Attempts: 1, Steps: append(steps, then...),
	}}
}

// addTrace adds a site's trace. It ends like the trials, so it also shows what fails without their faults.
func (p *callPlan) addTrace(s *site) {
	last := killAll
	if slices.ContainsFunc(p.Faults, func(f *fault.Fault) bool { return !f.KeepsData }) {
		last = powerAll
	}
	p.add(p.newCase(s, fault.TraceCalls, fault.Target{}, true, append(slices.Clip(s.fresh), last)), s.rank)
}

// sequels lists what follows a fault at one of the site's calls. hidden is as for addTrials.
func (s *site) sequels(f *fault.Fault, hidden bool) []sequel {
	then := func(delay int, parts ...[]script.Step) sequel { return sequel{slices.Concat(parts...), delay} }
	steps := func(steps ...script.Step) []script.Step { return steps }
	retry := s.purge
	if retry.Verb == operation.Append { // a rollup, whose message needs a new name
		retry = read
	}
	if f.FailsCall {
		return []sequel{
			then(0, s.fresh, steps(read, powerAll)),
			then(delayIf(!hidden, delaySecond), s.fresh, steps(script.Step{Verb: script.Wait, Delay: retryPause}, read)),
			then(delayVariation, steps(read, retry, script.Step{Verb: script.Wait, Delay: applyPause}, read), s.fresh, steps(read, powerAll)),
		}
	}
	crash := powerAll
	if f.KeepsData {
		crash = killAll
	}
	return []sequel{
		then(max(delayIf(!hidden, delayKill), delayIf(!f.KeepsData, delaySecond)), steps(heal, read), s.fresh, steps(crash)),
		then(delayVariation, steps(heal, read, retry), s.fresh, steps(crash)),
	}
}

// Traced takes the faults that a case has met on a topic, and whether it failed. If it is a trace, Traced
// adds the trials of its calls.
func (p *Plan) Traced(c *Case, events []fault.Event, topic string, failed bool) {
	i := slices.IndexFunc(events, func(e fault.Event) bool { return e.Fault == fault.TraceCalls.Name })
	if c.call == nil || c.call.fault != nil || c.call.expanded || i < 0 {
		return
	}
	s, previous := c.call.site, powerfs.Selector{}
	calls := script.Selectors(events[i].DiskCalls(), topic)
	s.expanded, s.hit = true, make([]bool, len(calls))
	s.confined = len(calls) > 0 && !slices.ContainsFunc(events[i].Calls, func(c fault.Call) bool {
		return !strings.Contains(c.Path, topic) || c.To != "" && !strings.Contains(c.To, topic)
	})
	p.calls.confined = p.calls.confined || s.confined
	for index, selector := range calls {
		p.calls.scope.Seen++
		rank := s.rank + delayIf(!p.calls.novel(s, previous, selector), delayRepeat)
		p.calls.addTrials(s, calls, index, rank, failed)
		previous = selector
		p.calls.addRecovery(s, rank, script.Step{Verb: fault.KillCall.Verb, Role: s.role, Target: fault.Target{Selector: selector}}, s.purge)
	}
	if len(calls) > 0 {
		p.calls.addRecovery(s, s.rank-1, s.purge)
	}
}

// novel reports whether no earlier trace on such a node has had a call after the previous one.
func (p *callPlan) novel(s *site, previous, call powerfs.Selector) bool {
	key := fmt.Sprint(s.role, s.crash != nil, previous.Kind, " ", previous.Pattern, call)
	defer func() { p.seen[key] = true }()
	return !p.seen[key]
}

// addRecovery adds the trace of the recovery that follows the given steps, if the site is to have one.
func (p *callPlan) addRecovery(s *site, rank int, crash ...script.Step) {
	kills := slices.ContainsFunc(p.Faults, func(f *fault.Fault) bool { return !f.FailsCall })
	if kills && s.crash == nil && p.Nodes == 1 && s.length <= recoverySteps && s.theme == shortscript.Faults {
		p.addTrace(&site{subject: s.subject, role: s.role, rank: rank + delayVariation, crash: crash})
	}
}

// repeatsNext reports whether a fault at a call leaves the same disk as at the next call. A kill cannot show an
// fsync, and a power loss nothing else. The later trial is the stricter one, because more may be acknowledged.
// In a cluster, the node may also have told its peers more, so both run.
func (p *callPlan) repeatsNext(f *fault.Fault, calls []powerfs.Selector, index int) bool {
	return p.Nodes == 1 && f.KillsAtCall() && index < len(calls)-1 && f.KeepsData == (calls[index].Kind == powerfs.Fsync)
}

// addTrials adds the trials of one call. hidden is set if the site's trace has failed.
func (p *callPlan) addTrials(s *site, calls []powerfs.Selector, index, rank int, hidden bool) {
	call := calls[index]
	for _, f := range p.Faults {
		if p.repeatsNext(f, calls, index) {
			continue
		}
		first := index
		for first > 0 && p.repeatsNext(f, calls, first-1) {
			first--
		}
		failures := []powerfs.Failure{""}
		if f.FailsCall {
			if failures = powerfs.Failures(call.Kind); s.crash != nil {
				continue
			}
		}
		for i, failure := range failures {
			for _, then := range s.sequels(f, hidden) {
				losesPower := then.steps[len(then.steps)-1].Verb == powerAll.Verb
				for _, writeBack := range []bool{true, false} {
					if !writeBack && !losesPower {
						continue
					}
					c := p.newCase(s, f, fault.Target{Selector: call, Failure: failure}, writeBack, then.steps)
					c.call.fault, c.call.first, c.call.index, c.call.selector = f, first, index, call
					own := rank + max(then.delay, delayIf(i > 0 || !writeBack, delayVariation)) + delayIf(hidden && losesPower, delayHidden)
					p.add(c, own)
				}
			}
		}
	}
}

func (p *callPlan) decided(c *callCase) {
	if c.fault == nil {
		c.traced = true
		if c.expanded { // otherwise the script failed before its purge
			c.open--
		}
		return
	}
	c.open--
	p.scope.Trials[c.fault.Name]++
	for i := c.first; i <= c.index; i++ {
		if !c.hit[i] {
			c.hit[i] = true
			p.scope.Hit++
		}
	}
}

// SameFault reports whether two trials have the same kind of fault at their calls.
func (c *Case) SameFault(other *Case) bool { return c.call.fault == other.call.fault }

// Neighbours reports whether two trials hit the same call, or adjacent calls of one script.
func (c *Case) Neighbours(other *Case) bool {
	a, b := c.call, other.call
	return a.selector == b.selector || a.site == b.site && max(a.first-b.index, b.first-a.index) <= 1
}

// Missed records that the call of a trial did not come.
func (p *Plan) Missed(c *Case) {
	c.call.open--
	p.calls.scope.Missed++
}

// callsTheme is the Theme of the only Scope of a search with faults at calls.
const callsTheme = "calls"

// scopes counts a script as decided when all its trials are.
func (p *callPlan) scopes() []Scope {
	if p.space(shortscript.Faults, &p.Default).Empty() {
		return nil
	}
	calls := p.scope
	calls.Trials = maps.Clone(calls.Trials)
	s, complete := Scope{Theme: callsTheme, Calls: &calls}, true
	for length, subjects := range p.subjects {
		decided := 0
		for _, subject := range subjects {
			if subject.open == 0 {
				decided++
			}
			if subject.traced {
				s.Scripts++
			}
		}
		if complete && decided == len(subjects) {
			s.Steps = length
		} else if complete {
			s.NextShare, complete = float64(decided)/float64(len(subjects)), false
		}
	}
	return []Scope{s}
}
