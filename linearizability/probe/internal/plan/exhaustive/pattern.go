package exhaustive

import (
	"slices"
	"strings"

	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/operation"
)

// pattern is a sequence of faults and pauses, with the places that it can have in a script.
type pattern struct {
	// begin precedes the requests of a span, and end follows them. last follows all requests.
	begin, end, last []script.Step
	spans            func(requests []shortscript.Step) []span
	// long is set if the pattern has two faults or a pause.
	long bool
	// interior is set if a script may have several spans, and outage if a node is down during one.
	interior, outage bool
	// sampled is set if only the novel scripts get the pattern, each in one place. No scope counts them.
	sampled bool
}

// span is the range [from, to) of a script's requests.
type span struct{ from, to int }

var (
	undisturbed = &pattern{spans: atTheEnd}
	// preview runs the novel scripts of a lane with faults once without them.
	preview = &pattern{spans: atTheEnd, sampled: true}
	read    = script.Step{Verb: script.Read}
	heal    = script.Step{Verb: script.Heal}
)

// faults names the pattern's faults.
func (p *pattern) faults() (names []string) {
	for _, step := range slices.Concat(p.begin, p.end) {
		if step.IsFault() || step.Verb == script.Snapshot {
			names = append(names, strings.TrimSuffix(step.String(), " "+string(fault.All)))
		}
	}
	return names
}

// describe returns the words that follow a request in the description of a script, as in " with kill".
func (p *pattern) describe() string {
	faults := p.faults()
	switch {
	case p.long && len(faults) == 0:
		return " with a pause"
	case p.long && p.sampled:
		return " between " + strings.Join(faults, " and ")
	case slices.ContainsFunc(p.last, func(s script.Step) bool { return s.Verb == script.KillCatchUp }):
		return " with " + strings.Join(append(faults, script.KillCatchUp), " and ")
	case len(faults) > 0:
		return " with " + strings.Join(faults, " and ")
	}
	return ""
}

// aftermath returns the pattern that follows each script of the theme Storage: a read, a pause, and
// each fault in turn. The pause is left out if it would delay a single script.
func (p *Plan) aftermath(faultless bool) *pattern {
	var steps []script.Step
	if p.Idle > 0 && p.Topics > 1 {
		steps = append(steps, script.Step{Verb: script.Wait, Delay: p.Idle})
	}
	for _, f := range p.wholeFaults() {
		if !faultless {
			steps = append(steps, p.checkpointed(f)...)
		}
	}
	if len(steps) == 0 {
		return undisturbed
	}
	return &pattern{begin: append([]script.Step{read}, steps...), spans: atTheEnd}
}

// faultPatterns lists what can happen in the course of a script: a fault of one node that lasts for some
// requests, which no other theme has; one fault of all nodes; such a fault before a removal and another at
// the end; a pause; or two faults in a row.
func (p *Plan) faultPatterns() (patterns []*pattern) {
	for _, f := range p.Faults {
		// A node that is down for a while misses the same requests, whichever signal stopped it.
		if p.Nodes == 1 || !slices.Contains(f.Roles, fault.Follower) || slices.Contains(p.Faults, f.Resembles) {
			continue
		}
		outage := &pattern{begin: []script.Step{{Verb: f.Verb, Role: fault.Follower}, read}, end: []script.Step{heal}, spans: aroundRemovals, interior: true, outage: true}
		if p.electsAfter(f) {
			outage.end = append(outage.end, script.Step{Verb: script.Elect})
		}
		patterns = append(patterns, outage)
	}
	for _, f := range p.wholeFaults() {
		patterns = append(patterns, &pattern{begin: p.checkpointed(f), spans: afterAnyStep, interior: true})
	}
	for i, first := range p.wholeFaults() {
		second := p.wholeFaults()[(i+1)%len(p.wholeFaults())]
		patterns = append(patterns, &pattern{begin: p.checkpointed(first), end: p.checkpointed(second), spans: fromBeforeRemoval, interior: true, long: true, sampled: true})
	}
	if p.Idle > 0 {
		patterns = append(patterns, &pattern{begin: []script.Step{{Verb: script.Wait, Delay: p.Idle}}, spans: afterAnyStep, interior: true, long: true})
	}
	for _, first := range p.wholeFaults() {
		for _, second := range p.wholeFaults() {
			patterns = append(patterns, &pattern{begin: append(whole(first), whole(second)...), spans: afterAnyStep, interior: true, long: true})
		}
	}
	return patterns
}

// electsAfter reports whether the node that a fault has hit is then made the leader. A broker without elections has its
// leader stopped instead, if the fault stops nodes too and a majority remains.
func (p *Plan) electsAfter(f *fault.Fault) bool { return p.Elects || f.KeepsDown() && p.Nodes > 2 }

// wholeFaults lists the faults that make sense for all nodes at once.
func (p *Plan) wholeFaults() []*fault.Fault {
	return slices.DeleteFunc(slices.Clone(p.Faults), func(f *fault.Fault) bool { return p.Nodes > 1 && !f.Stops })
}

// whole returns the steps of a fault of all nodes.
func whole(f *fault.Fault) []script.Step {
	if len(f.Roles) == 0 {
		return []script.Step{{Verb: f.Verb}, heal}
	}
	return []script.Step{{Verb: f.Verb, Role: fault.All}, heal}
}

// checkpointed is like whole, but first waits until the purges survive the fault. A broker that is known to lose them
// before that would otherwise show nothing else. Only two faults in a row do not wait.
func (p *Plan) checkpointed(f *fault.Fault) []script.Step {
	if delay := p.Default.Profile.Checkpoint; delay > 0 && f.Crashes {
		return append([]script.Step{{Verb: script.Wait, Delay: delay}}, whole(f)...)
	}
	return whole(f)
}

func atTheEnd(requests []shortscript.Step) []span { return []span{{len(requests), len(requests)}} }

// afterAnyStep returns the empty span after each request.
func afterAnyStep(requests []shortscript.Step) (spans []span) {
	for i := max(afterLastAck(requests), 1); i <= len(requests); i++ {
		spans = append(spans, span{i, i})
	}
	return spans
}

// fromBeforeRemoval returns each span that begins with a removal, other than the first request, and ends with the script.
func fromBeforeRemoval(requests []shortscript.Step) (spans []span) {
	for i := max(afterLastAck(requests), 1); i < len(requests); i++ {
		if isRemoval(requests[i]) {
			spans = append(spans, span{i, len(requests)})
		}
	}
	return spans
}

// aroundRemovals returns each span that has a request which removes messages or a consumer, or creates the topic.
func aroundRemovals(requests []shortscript.Step) (spans []span) {
	removes := func(s shortscript.Step) bool {
		return isRemoval(s) || createsTopic(s) || s.F == operation.DeleteConsumer
	}
	for from := afterLastAck(requests); from < len(requests); from++ {
		for to := from + 1; to <= len(requests); to++ {
			if slices.ContainsFunc(requests[from:to], removes) {
				spans = append(spans, span{from, to})
			}
		}
	}
	return spans
}

// afterLastAck returns the first place for a fault. No ack may follow one, because a fault can end the
// connection that holds the delivery.
func afterLastAck(requests []shortscript.Step) int {
	for i, s := range slices.Backward(requests) {
		if needsDelivery(s) {
			return i + 1
		}
	}
	return 0
}

func needsDelivery(s shortscript.Step) bool {
	return s.F == operation.Settle || s.F == operation.Return || s.F == shortscript.Close
}

func createsTopic(s shortscript.Step) bool {
	return s.F == operation.RecreateTopic || s.F == operation.CreateTopic
}

func isRemoval(s shortscript.Step) bool { return (&operation.Op{F: s.F, Ask: s.Ask}).Removes() }
