package crashstate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// The variants that need a treatment of their own.
const (
	unsyncedVariant, lookoutVariant               = "unsynced", "lookout"
	appendVariant, readVariant, recreationVariant = "append", "read", "recreation"
)

// expand takes the first recording of a site. It adds the trials that fail its calls, and the script's further sites.
func (p *Plan) expand(s *site, r *recording) {
	s.expanded, s.late, s.hit, s.booted = true, r.late, map[powerfs.Selector]bool{}, map[string]bool{}
	p.noteUnreachedCalls(r.Event)
	if len(r.Calls) > 0 {
		s.confined = s.store || !slices.ContainsFunc(r.Calls, func(c fault.Call) bool {
			return !c.Within(func(path string) bool { return strings.Contains(path, r.topic) })
		})
		if s.confined && !s.recovery {
			p.batch = maxBatch
		}
	}
	switch s.variant {
	case "":
		p.addVariants(s, r)
	case unsyncedVariant: // there may have been nothing to write back
		disk := r.After
		if len(r.Calls) > 0 {
			disk = r.Calls[0].Before
		}
		s.redundant = len(disk.Unsynced()) == 0
	case appendVariant:
		calls := fmt.Sprint(r.patterns())
		s.redundant, s.appendCalls[calls] = s.appends > minAppends && s.appendCalls[calls], true
	case lookoutVariant:
		s.redundant = !p.noteLaterCall(r)
	}
	if s.redundant {
		return
	}
	if len(r.calls) == 0 && s.main && !s.recovery {
		p.leaveOut(fmt.Sprintf("faults within the required %s, in which the broker made no call", s.name()))
	}
	for _, call := range r.calls {
		s.hit[call] = false
	}
	p.scope.Seen += len(s.hit)
	if s.failsCalls && len(r.calls) > 0 {
		p.addFailedCalls(s, r)
	}
}

// noteLaterCall reports whether a recording has a call after the plan's window, and keeps the latest for the summary.
func (p *Plan) noteLaterCall(r *recording) bool {
	lag, window := r.lag(), cmp.Or(p.Window, fault.QuietInTrace)
	if lag > max(window, p.lag) {
		last := r.calls[len(r.calls)-1]
		p.lag, p.scope.Later = lag, fmt.Sprintf("a call (%s %s) came %s after a reply, but most scripts watch for calls for only %s; %s raises that",
			last.Kind, last.Pattern, lag.Round(10*time.Millisecond), window, p.WindowOption)
	}
	return lag > window
}

// addSite adds the trace of a site that differs from another of its script by a change.
func (p *Plan) addSite(from *site, name string, rank int, change func(*site)) {
	s := &site{
		subject: from.subject, role: from.role, rank: rank, before: from.before, request: from.request, window: from.window,
		variant: name, harmsDisk: from.harmsDisk, failsCalls: from.failsCalls, confined: from.confined, store: from.store,
	}
	change(s)
	c := p.newTrace(s, rank, novel)
	p.trials[c].required = s.isRequired()
	p.enqueue(c)
}

// addAppends adds a site for each of the n appends that follow a purge.
func (p *Plan) addAppends(first *site, rank, n int) {
	steps, calls := first.completed(), map[string]bool{}
	for i := range n {
		p.addSite(first, appendVariant, rank, func(s *site) {
			s.before, s.request, s.appends, s.appendCalls = slices.Clone(steps), first.Append(i), i+1, calls
		})
		steps = append(steps, first.Append(i))
	}
}

// addRead adds the site of a poll of two messages, if calls are to fail.
func (p *Plan) addRead(first *site, rank int) {
	fresh := []script.Step{first.Append(0), first.Append(1)}
	poll := script.Step{Verb: operation.Poll, Ask: operation.Ask{Strategy: op.AtOffset, Max: new(uint32(len(fresh)))}}
	if poll.At.Message = fresh[0].Ask.Payloads[0]; !supports(first.Topic, poll) {
		poll.At, poll.Ask.Strategy = script.Reference{}, op.First
	}
	switch {
	case !first.failsCalls:
	case !supports(first.Topic, poll):
		p.leaveOut("the calls of a read, because only a consumer can read this broker")
	default:
		p.addSite(first, readVariant, rank, func(s *site) { s.before, s.request, s.appends = append(first.completed(), fresh...), poll, len(fresh) })
	}
}

// addRecreation adds the site that deletes the topic in the place of the purge, and creates it again.
func (p *Plan) addRecreation(first *site, rank int) {
	t := &p.scripts.Lifecycle
	if !t.Profile.Has(operation.FeatureRecreateTopic) || t.Faultless || p.scripts.Nodes > 1 {
		if t.Profile.Has(operation.FeatureRecreateTopic) || t.Profile.Has(adapter.Recreate) {
			p.leaveOut("the calls of a topic's deletion, which need one node and the request " + operation.RecreateTopic)
		}
		return
	}
	of := newMainSubject(first.Purging)
	of.Topic, p.subjects[of.Length] = t, append(p.subjects[of.Length], of)
	p.addSite(first, recreationVariant, rank, func(s *site) { s.subject, s.request = of, script.Step{Verb: operation.RecreateTopic} })
}

// addEarlierWrites adds a site for each write before the purge, unless another script begins in the same way. An
// earlier removal is the purge of a shorter script.
func (p *Plan) addEarlierWrites(first *site) {
	for i, step := range first.Before {
		if step.Verb == operation.Append { // a crash may keep a part of a longer append, which no contract describes
			step.Ask.Payloads = step.Ask.Payloads[:1]
		}
		before := p.writtenBack(first.Before[:i])
		key := fmt.Sprint((&script.Script{Steps: before}).Key(), step.String())
		if step.Writes() && !step.Removes() && p.novelty(first, map[string]bool{}, key, first.main) == novel {
			p.addSite(first, "earlier "+step.Kind(), first.rank+delayVariation, func(s *site) { s.before, s.request = before, step })
		}
	}
}

// addVariants adds the sites that differ from the first of a script in one respect.
func (p *Plan) addVariants(first *site, r *recording) {
	// The variants of a purge whose calls are not new wait as its own crash states do.
	n := p.novelty(first, map[string]bool{}, "variants", first.hasMessages(), r.patterns())
	rank, appends := first.rank+n.delay(), minAppends
	p.addEarlierWrites(first)
	if !first.hasMessages() {
		appends = 1
	} else if n == novel || first.main {
		appends = maxAppends
	}
	if first.hasMessages() && (n == novel || first.isRequired()) {
		window := cmp.Or(p.Window, fault.QuietInTrace)
		p.addSite(first, lookoutVariant, rank+delayPause, func(s *site) { s.window = min(lookoutFactor*window, window+maxLookout) })
	}
	if len(r.calls) == 0 && !first.hasMessages() {
		return
	}
	if first.main && !first.secondMain {
		p.addRead(first, rank+delayAppend)
		p.addRecreation(first, rank+delayVariation)
	}
	p.addAppends(first, rank+delayAppend, appends)
	if len(r.calls) == 0 {
		return
	}
	if first.harmsDisk && !first.store {
		p.addSite(first, unsyncedVariant, rank+delayVariation, func(s *site) { s.before = first.Before })
	}
	if p.crash(first) != nil {
		p.addSequels(first, r, rank+delayVariation)
	}
}

// addSequels adds the sites that differ in what follows the crash.
func (p *Plan) addSequels(first *site, r *recording, rank int) {
	add := func(name string, delay int, change func(*site)) {
		p.addSite(first, name, rank+delay, func(s *site) {
			s.failsCalls = false
			change(s)
		})
	}
	add("retry", 0, func(s *site) { s.sequel = thenRetry })
	add("other removal", 0, func(s *site) { s.sequel = thenOther })
	if first.harmsDisk {
		add("power", 0, func(s *site) { s.sequel = thenPower })
	}
	if p.scripts.Nodes > 1 || first.Length > recoverySteps || first.Theme != shortscript.Faults {
		return
	}
	add("recovery", 0, func(s *site) { s.before, s.recovery = first.completed(), true })
	// A kill leaves unsynced changes, which the recovery must make durable before it shows them.
	interrupts, own := fault.PowerCall, map[string]bool{}
	if p.asked(fault.KillCall) {
		interrupts = fault.KillCall
	}
	for i, call := range r.calls {
		add("recovery", p.novelty(first, own, "recovery", r.around(i)).delay(), func(s *site) {
			s.before, s.recovery = first.withFault(interrupts, fault.Target{Selector: call}), true
		})
	}
}

// addKills adds a trial for each request of a script and for the append after it, which kills the node after the
// reply. Such trials need no trace, and so no simulated disk.
func (p *Plan) addKills(of *subject, rank int) {
	s := &site{subject: of, request: of.Purge, appends: 1}
	steps := append(slices.Clone(of.Before), of.Purge, of.Append(0))
	for i := range steps {
		t := &trial{site: s, rank: rank, fault: fault.Kill, required: i >= len(of.Before) && of.Example}
		if p.novelty(s, map[string]bool{}, (&script.Script{Steps: steps[:i+1]}).Key()) == novel || t.required {
			p.enqueue(p.newCase(t, slices.Concat(steps[:i+1], []script.Step{killAll, heal, read, of.Append(1), killAll})))
		}
	}
}
