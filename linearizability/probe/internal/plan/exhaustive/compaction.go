package exhaustive

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/compaction"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Compaction is the theme in which tombstones and transactions meet passes of the cleaner and faults. Package
// compaction lists its requests.
const Compaction shortscript.Theme = "compaction"

// allPasses is the number of passes after which a cleaner has nothing left to remove. Each may take one: a value, its
// tombstone, the last trace of that tombstone's transaction, and the transaction's marker.
const allPasses = 4

// compactionTurn is the number of batches of which that theme gets one, once the required scripts have begun.
const compactionTurn = 8

// compactionLane holds the scripts of that theme with one pattern of faults. They come in this order: the selection,
// and then all others by length.
type compactionLane struct {
	// begin precedes the middle phase of a script, and end follows it. last follows all requests.
	pattern
	// required holds the cases that precede all others, and waiting the further scripts that are listed and not handed out.
	required []*Case
	waiting  []compaction.Script
	// listed is the length up to which all scripts are listed.
	listed int
	// total counts the shard's listed scripts by length, and decided those that are decided.
	total, decided [compaction.SelectionSteps + 1]int
}

func clean(passes int) script.Step { return script.Step{Verb: script.Clean, Passes: passes} }

// addCompaction adds a lane for each way in which a replica can be absent, and one with the faults of all nodes. The
// selection is required in the first outage and in that last lane.
func (p *Plan) addCompaction() {
	t := p.Compaction
	if t == nil || p.compactionSpace() == (compaction.Space{}) {
		return
	}
	var outages []pattern
	restarts := pattern{begin: []script.Step{clean(1)}, end: []script.Step{clean(1)}, last: []script.Step{clean(allPasses)}}
	if !t.Faultless {
		for _, f := range p.stoppingFaults() {
			outages = append(outages, p.absence(f))
		}
		for _, f := range p.wholeFaults() {
			restarts.end = slices.Concat(restarts.end, whole(f), []script.Step{clean(1)})
		}
	}
	if len(restarts.end) > 1 { // the last passes follow anyway
		restarts.end = restarts.end[:len(restarts.end)-1]
	}
	p.selection = p.compactionSpace().Selection()
	last := min(len(outages), 1)
	for i, faults := range slices.Insert(outages, last, restarts) {
		l := &compactionLane{pattern: faults}
		p.compaction = append(p.compaction, l)
		for n, s := range p.selection {
			switch {
			case !p.isInShard(n):
			case i <= last:
				p.requireCompaction(l, s)
			case len(s.Requests) <= p.Steps:
				l.add(s)
			}
		}
	}
}

func (l *compactionLane) add(s compaction.Script) {
	l.waiting = append(l.waiting, s)
	l.total[len(s.Requests)]++
}

func (p *Plan) requireCompaction(l *compactionLane, s compaction.Script) {
	c := p.compactionCase(l, s)
	c.requirement = &requirement{ofCompaction: true, description: fmt.Sprintf("%s: %s", Compaction, strings.Join(c.Outline(), ", "))}
	l.required, p.required = append(l.required, c), append(p.required, c.requirement)
	l.total[c.Length]++
}

func (p *Plan) compactionSpace() compaction.Space {
	return compaction.Space{Tombstones: p.Compaction.uses(operation.FeatureTombstones), Transactions: p.Compaction.uses(operation.FeatureTransactions)}
}

func (p *Plan) isInShard(n int) bool { return n%p.Shard.Count == p.Shard.Number-1 }

// absence returns the pattern in which a replica is down while the cleaner runs. Unless the probe can read that replica,
// it must lead afterwards.
func (p *Plan) absence(stop *fault.Fault) pattern {
	outage := pattern{begin: []script.Step{{Verb: stop.Verb, Role: fault.Follower}}, end: []script.Step{clean(allPasses), heal}}
	if !p.Compaction.uses(adapter.ReplicaReads) && p.electsAfter(stop) {
		outage.last = []script.Step{{Verb: script.Elect}}
	}
	return outage
}

func (p *Plan) compactionCase(l *compactionLane, s compaction.Script) *Case {
	c := &Case{Theme: Compaction, Length: len(s.Requests), Script: p.newScript(new(p.Compaction.withoutConsumers())), compaction: l}
	for i, r := range s.Requests {
		if i == s.From {
			c.Steps = append(c.Steps, l.begin...)
		}
		c.Steps = append(c.Steps, compactionStep(r, c.Messages()+1))
		if i+1 == s.To {
			c.Steps = append(c.Steps, l.end...)
		}
	}
	c.Steps = append(c.Steps, l.last...)
	return c
}

// compactionStep returns the step of a request. If that is an append, its message has the given number.
func compactionStep(r compaction.Request, message int) script.Step {
	step := script.Step{Verb: operation.Append}
	if r.Producer > 0 {
		step.Ask.Transaction = fmt.Sprint("p", r.Producer)
	}
	if r.Kind == compaction.Commit || r.Kind == compaction.Abort {
		step.Verb, step.Ask.Committed = operation.EndTransaction, new(r.Kind == compaction.Commit)
		return step
	}
	step.Ask.Payloads, step.Ask.Subject = []op.Payload{op.Payload(fmt.Sprint("m", message))}, adapter.PlainSubjects.Names[r.Key]
	step.Ask.Tombstone = r.Kind == compaction.Tombstone
	return step
}

// listLonger lists the lane's scripts of the next length that the selection lacks. It reports whether there is such a length.
func (p *Plan) listLonger(l *compactionLane) bool {
	if l.listed == min(p.Steps, compaction.SelectionSteps) {
		return false
	}
	l.listed++
	for n, s := range p.compactionSpace().Scripts(l.listed) {
		if p.isInShard(n) && !slices.ContainsFunc(p.selection, s.Equal) {
			l.add(s)
		}
	}
	return true
}

// requiredCompaction returns the first lane that has yet to hand out a required script, or nil.
func (p *Plan) requiredCompaction() *compactionLane {
	if i := slices.IndexFunc(p.compaction, func(l *compactionLane) bool { return len(l.required) > 0 }); i >= 0 {
		return p.compaction[i]
	}
	return nil
}

// nextOfCompaction returns the next batch of that theme, or nil. A batch spends most of its time on its faults, so even
// the first is as large as the broker allows.
func (p *Plan) nextOfCompaction() (batch []*Case) {
	if l := p.requiredCompaction(); l != nil {
		n := min(len(l.required), p.Topics)
		batch, l.required = l.required[:n:n], l.required[n:]
		return batch
	}
	for tried := 0; batch == nil && tried < len(p.compaction); tried++ { // the lanes take turns
		l := p.compaction[p.compactionBatches%len(p.compaction)]
		p.compactionBatches++
		for len(batch) < p.Topics && (len(l.waiting) > 0 || p.listLonger(l)) {
			if len(l.waiting) > 0 {
				batch, l.waiting = append(batch, p.compactionCase(l, l.waiting[0])), l.waiting[1:]
			}
		}
	}
	slices.SortStableFunc(batch, func(a, b *Case) int { return a.Length - b.Length })
	return batch
}

func (p *Plan) compactionScope() Scope {
	s, complete := Scope{Theme: string(Compaction)}, true
	for n := compaction.FewestSteps; n <= compaction.SelectionSteps; n++ {
		decided, total := 0, 0
		for _, l := range p.compaction {
			decided, total = decided+l.decided[n], total+l.total[n]
			complete = complete && l.listed >= n
		}
		s.Scripts += decided
		switch {
		case !complete:
		case decided == total:
			s.Steps = n
		default:
			s.NextShare, complete = float64(decided)/float64(total), false
		}
	}
	if !slices.ContainsFunc(p.required, func(r *requirement) bool { return r.ofCompaction && !r.decided }) {
		s.NovelSteps = compaction.SelectionSteps
	}
	return s
}
