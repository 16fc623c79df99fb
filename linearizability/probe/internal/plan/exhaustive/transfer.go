package exhaustive

import (
	"slices"

	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
)

// The paces of the theme Transfer. Its first tier has a batch or two of scripts, which come before most others.
var (
	transferPace       = pace{0, 0.5}
	transferShapePace  = pace{0.3, 3}
	killedTransferPace = pace{0.4, 2}
)

// transferTopics multiplies Options.Topics for a batch with a snapshot, which mostly waits for restarts and elections.
const transferTopics = 2

// addTransfer adds the scripts in which a follower catches up by snapshot. Later ones kill it meanwhile.
func (p *Plan) addTransfer() {
	stopping := p.stoppingFaults()
	if len(stopping) == 0 || !p.Default.uses(adapter.Snapshot) {
		return
	}
	first := p.transferPattern(stopping[0])
	p.addTransferLanes(first, transferPace)
	for _, t := range p.Shapes {
		if !t.Faultless && !t.onlyForConsumers() && t.uses(adapter.Snapshot) && t.Server == p.Default.Server {
			p.addLane(shortscript.Transfer, shortscript.Transfer, first, t.withoutConsumers(), transferShapePace)
		}
	}
	for _, f := range stopping {
		if f.Crashes {
			killed := p.transferPattern(f)
			killed.last, killed.long = slices.Insert(killed.last, 0, script.Step{Verb: script.KillCatchUp}), true
			p.addTransferLanes(killed, killedTransferPace)
		}
	}
}

// stoppingFaults returns the faults that keep one node of a cluster down. Restart comes first: a node that stops
// cleanly hands its leadership over, which saves an election timeout.
func (p *Plan) stoppingFaults() (stopping []*fault.Fault) {
	for _, f := range p.Faults {
		switch {
		case p.Nodes == 1 || !f.KeepsDown() || !slices.Contains(f.Roles, fault.Follower):
		case f == fault.Restart:
			stopping = slices.Insert(stopping, 0, f)
		default:
			stopping = append(stopping, f)
		}
	}
	return stopping
}

func (p *Plan) addTransferLanes(outage *pattern, speed pace) {
	withConsumers := p.Lifecycle
	if withConsumers.Faultless || !withConsumers.uses(adapter.Snapshot) {
		withConsumers = p.Default
	}
	p.addLane(shortscript.Transfer, shortscript.Transfer, outage, p.Default.withoutConsumers(), speed)
	p.addLane(shortscript.Transfer, shortscript.ConsumerTransfer, outage, withConsumers, pace{speed.delay, 2 * speed.stretch})
}

func (p *Plan) transferPattern(stop *fault.Fault) *pattern {
	outage := &pattern{
		begin: []script.Step{{Verb: stop.Verb, Role: fault.Follower}}, end: []script.Step{{Verb: script.Snapshot}}, last: []script.Step{heal},
		spans: p.outageSpans, interior: true, outage: true,
	}
	if p.electsAfter(stop) {
		outage.last = append(outage.last, script.Step{Verb: script.Elect})
	}
	return outage
}

// outageSpans returns the places of the outage and its snapshot. Nodes that have restarted since the follower stopped
// may know too little about it to give it a replica, so they are not asked to create the topic.
func (p *Plan) outageSpans(requests []shortscript.Step) (spans []span) {
	for _, o := range shortscript.Outages(requests) {
		if !p.RestartsForSnapshot || !slices.ContainsFunc(requests[o.To:], createsTopic) {
			spans = append(spans, span{o.From, o.To})
		}
	}
	return spans
}

// addTransferQueues is addQueues for the theme Transfer, whose order depends on the place of the faults too.
func (l *lane) addTransferQueues(p pace) {
	for tier, level := range []struct {
		kind         queueKind
		first, width float64
	}{{novel, 0, 0.2}, {novel, 1, 4}, {other, 5, 8}} {
		q := l.add(level.kind, p, level.first, true, true, nil)
		q.shortest, q.width = 1, level.width*p.stretch
		q.list = func() (scripts []placed) {
			for _, d := range l.space.OutageTiers(l.plan.Steps)[tier] {
				scripts = append(scripts, l.placeAt(d.Script, span{d.From, d.To})...)
			}
			return slices.DeleteFunc(scripts, l.isRequired)
		}
	}
	for length := shortscript.OutageSteps + 1; length <= l.plan.Steps; length++ {
		l.add(other, p, 3*float64(length), true, true, func() []*shortscript.Script { return l.space.Scripts(length) })
	}
	if l.topic.shape == 0 {
		l.addWalks(p)
	}
}
