// Package crashstate plans a search with faults at calls. It starts no broker, and judges no run.
//
// Each short script that ends with a purge first runs as a trace, which records the purge's calls and takes a
// snapshot of the disk before each. The crash states are derived from those snapshots, as in ALICE (Pillai et al.,
// OSDI 2014) and CrashMonkey (Mohan et al., OSDI 2018). Package play starts the broker on each state, and continues the
// history with the replies that the client had by then. Topics whose paths differ share a boot.
//
// A failed call changes what the broker does next, and a cluster's other nodes live on after a crash. A kill
// keeps the writes to a memory mapping, which the disk has not seen yet. None of these can
// be derived from a recording, so each such trial is a script that the caller plays.
//
// Races (races.go) have their own scripts: a pair of requests, of which the first is held at each of its calls in turn.
// Further trials send both kinds of request again before the restart, which shows a lock that was never released. On
// one NATS node, a lowered message limit races the other removals too. A limit removes one message at a time, so the
// count of a purge that overlaps it is not checked.
//
// Every crash state has a script too, which names it and replays it alone.
package crashstate

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/script"
)

// The required cases (required.go) run before the others, and both in the order of their rank. Each step of a script adds
// rankPerStep to it, and each of these reasons its delay. The first trials thus meet as many different calls as they can.
const (
	rankPerStep = 2

	delayShape     = 1  // the script has unusual arguments or settings
	delayPause     = 1  // the trial waits for seconds
	delayAppend    = 2  // the calls are those of an append after the purge
	delayRepeat    = 3  // an earlier script has had the same fault between the same calls
	delayVariation = 4  // another trial has the same fault at the same call
	delayLarge     = 4  // the messages are large, which makes a trial slow, and their shape has had a script of this length
	delayEmpty     = 6  // the log has no message to lose
	delayNumber    = 10 // an earlier call of the same request differs only in a file's number

	// maxLead is the rank by which a case may be ahead of its turn to fill a batch.
	maxLead = 2
	// maxBatch bounds the weight of a batch. Several batches run at a time.
	maxBatch = 96
	// firstBatch replaces it until a trace has shown that the broker's topics can share a node.
	firstBatch = 9
)

// Plan hands out the scripts of the search. It is safe for concurrent use.
type Plan struct {
	// Window, if not 0, replaces fault.QuietInTrace, and WindowOption tells the user how to set it. Neither may change
	// after the first call of a method.
	Window       time.Duration
	WindowOption string
	// Bystander gives each script a second topic, which is read after each crash.
	Bystander bool
	// Store is set if the calls go to an external store. It has no snapshots and loses no power, so each trial is a script.
	Store bool
	// OnlyExt4 leaves out the crash states that ext4 cannot leave.
	OnlyExt4 bool
	// OnlySkews is set if no call can be held, so that races depend on timing. Restart follows each race, unless it is nil.
	OnlySkews bool
	Restart   *fault.Fault

	scripts *exhaustive.Plan

	mu sync.Mutex
	// required holds the cases that a pass needs, fresh the first traces of the other scripts, and waiting the rest.
	required, fresh, waiting queue
	// freshTurn is set if the next batch may come from fresh although other cases wait.
	freshTurn bool
	trials    map[*exhaustive.Case]*trial // those that are not decided
	// subjects holds the scripts by length, as far as they have been listed.
	subjects [][]*subject
	issued   int
	seen     map[string]bool // see novelty
	scope    exhaustive.CallScope
	// separate holds the batch keys of the cases that have affected other topics.
	separate map[string]bool
	// tracing holds the sites of races whose required trace has not run yet.
	tracing map[*site]bool
	// batch bounds the weight of a batch. It is firstBatch, maxBatch, or 1 if the first traces could not share a node.
	batch int
	// lag is the time from a reply to the call of scope.Later.
	lag time.Duration
}

// trial is the place of a Case in the plan.
type trial struct {
	*site
	rank     int
	batchKey string
	// fault is nil for a trace and for a control.
	fault *fault.Fault
	// calls holds the calls that the trial stands for, and place the index of the first in its trace.
	calls []powerfs.Selector
	place int
	// pair is set for a race, and overlap once its sides have overlapped. alone is set if it must not share its broker.
	pair    *pair
	overlap fault.Overlap
	alone   bool
	// again is set if both sides are sent again after the race, and elected once the held follower has become the leader.
	again, elected bool
	// tier is the last novelty whose crash states a trace boots.
	tier novelty
	// guarded holds the trials that run only if this control passes.
	guarded []*exhaustive.Case
	// repeated is set if the trial's call did not come in an earlier run.
	repeated bool
	// required is set if no pass is possible while the trial is open, and played if it has run.
	required, played bool
}

// NewPlan returns the plan for the scripts and faults of another, whose faults must all be at calls. Without
// a simulated disk, the only fault can be fault.Kill.
func NewPlan(scripts *exhaustive.Plan) *Plan {
	return &Plan{
		WindowOption: "--call-window", Bystander: scripts.Topics > 1, Restart: fault.Restart,
		scripts: scripts, trials: map[*exhaustive.Case]*trial{}, subjects: [][]*subject{nil}, batch: firstBatch,
		tracing: map[*site]bool{}, seen: map[string]bool{}, separate: map[string]bool{}, scope: exhaustive.CallScope{Trials: map[string]int{}},
	}
}

func (p *Plan) asked(f *fault.Fault) bool { return slices.Contains(p.scripts.Faults, f) }

func (p *Plan) onlyRaces() bool { return p.asked(fault.HoldCall) && len(p.scripts.Faults) == 1 }

// list adds the first traces of the scripts of the next length.
func (p *Plan) list() {
	length := len(p.subjects)
	p.subjects = append(p.subjects, nil)
	if p.asked(fault.HoldCall) && length == min(raceLength, p.scripts.Steps) {
		p.listRaces(length)
	}
	if p.onlyRaces() {
		return
	}
	roles := []fault.Role{fault.All}
	if p.scripts.Nodes > 1 {
		roles = []fault.Role{fault.Leader, fault.Follower}
	}
	large := map[*exhaustive.Topic]bool{}
	for _, s := range subjectsOf(p.scripts.Purgings(length)) {
		rank := rankPerStep * length
		if s.Theme != shortscript.Faults {
			rank += delayShape
		}
		if p.Bystander {
			s.Before = slices.Concat([]script.Step{{Verb: script.Bystander}}, s.Before)
		}
		if !s.hasMessages() {
			rank += delayEmpty
		} else if large[s.Topic] {
			rank += delayLarge
		} else {
			large[s.Topic] = s.Topic.Large()
		}
		p.subjects[length] = append(p.subjects[length], s)
		if p.asked(fault.Kill) {
			p.addKills(s, rank)
		}
		for _, role := range roles {
			for _, site := range p.firstSites(s, role, rank) {
				c := p.newTrace(site, rank, novel)
				if site.isRequired() {
					p.trials[c].required = true
					p.enqueue(c)
				} else {
					p.fresh.add(c, rank)
				}
			}
		}
	}
}

// listDue lists the required scripts, and those whose turn has come.
func (p *Plan) listDue() {
	isDue := func(length int) bool {
		return !p.onlyRaces() && p.required.empty() && rankPerStep*length <= min(p.fresh.lowest(), p.waiting.lowest())
	}
	for n := len(p.subjects); n <= p.scripts.Steps && (n <= exhaustive.ExampleSteps || isDue(n)); n++ {
		p.list()
	}
}

// enqueue makes an open case wait for its turn.
func (p *Plan) enqueue(c *exhaustive.Case) {
	if t := p.trials[c]; t.required {
		p.required.add(c, t.rank)
	} else {
		p.waiting.add(c, t.rank)
	}
}

// Next returns the case of the lowest rank, with those of a similar rank that can share its broker. It returns nil
// if none is ready. More cases may then follow when a running one has ended.
func (p *Plan) Next() []*exhaustive.Case {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.listDue()
	from, lead := &p.waiting, maxLead
	switch {
	case !p.required.empty():
		from, lead = &p.required, noRank
	case len(p.tracing) > 0: // other cases would slow the traces that all races need
		return nil
	case p.fresh.lowest() < p.waiting.lowest() && (p.freshTurn || p.waiting.empty()):
		from = &p.fresh // longer scripts are many, and most make no new call, so they get at most every second batch
	}
	p.freshTurn = from != &p.fresh
	var first *trial
	weight := 0
	batch := from.take(lead, func(c *exhaustive.Case) bool {
		t := p.trials[c]
		fits := first == nil || weight < p.batchLimit(first) && t.batchKey == first.batchKey && p.shares(first) && p.shares(t)
		if first = cmp.Or(first, t); fits {
			weight += t.Topic.Weight(c)
		}
		return fits
	})
	for _, c := range batch {
		p.number(c)
	}
	return batch
}

// batchLimit bounds the weight of the batch that begins with a trial.
func (p *Plan) batchLimit(t *trial) int {
	if t.pair != nil {
		return min(p.scripts.Topics, maxBatch/2)
	} else if t.pairs != nil { // each trace takes its turn for a whole window
		return min(p.scripts.Topics, maxBatch/4)
	}
	if p.Store { // these take turns too
		return min(p.scripts.Topics, p.batch, maxBatch/4)
	}
	return min(p.scripts.Topics, p.batch)
}

func (p *Plan) number(c *exhaustive.Case) {
	p.issued++
	c.Number = p.issued
}

// shares reports whether a case may share a broker.
func (p *Plan) shares(t *trial) bool {
	if t.pairs != nil {
		return !t.alone
	}
	kills := t.recovery || t.fault != nil && t.fault.KillsAtCall()
	return t.confined && t.variant != recreationVariant && !kills && p.scripts.Nodes == 1 && !p.separate[t.batchKey]
}

// newCase returns a case with the given steps, which counts as open until it is decided.
func (p *Plan) newCase(t *trial, steps []script.Step) *exhaustive.Case {
	c := p.scripts.Case(t.Purging, steps)
	t.batchKey = batchKey(t, steps)
	p.trials[c] = t
	t.open++
	return c
}

// batchKey is equal for scripts that wait for each other at the same steps, and need the same done there.
func batchKey(t *trial, steps []script.Step) string {
	key := t.Topic.Server
	if t.fault == nil {
		key += fmt.Sprint(" ", t.sequel)
	}
	for _, s := range steps {
		if s.IsFault() || s.Verb == script.Heal || s.Verb == script.WriteBack || s.Verb == script.Wait || s.Verb == script.Elect {
			reboots := s.Target.Failure != "" && s.Target.Kind == powerfs.Fsync
			key += fmt.Sprint(" ", s.Verb, s.Target.Window, reboots)
			if !t.store {
				key += string(s.Target.Failure)
			}
		}
	}
	return key
}

// novelty says how much a trial has in common with earlier ones.
type novelty int

const (
	novel    novelty = iota
	repeated         // see delayRepeat
	numbered         // see delayNumber
)

func (n novelty) delay() int { return [...]int{0, delayRepeat, delayNumber}[n] }

// novelty classifies a trial by its description, which has no numbers. own holds the descriptions of the earlier
// trials of its trace.
func (p *Plan) novelty(s *site, own map[string]bool, description ...any) novelty {
	key := fmt.Sprintln(description...)
	if own[key] {
		return numbered
	}
	own[key] = true
	if key = fmt.Sprintln(s.kind(), key); p.seen[key] {
		return repeated
	}
	p.seen[key] = true
	return novel
}
