package exhaustive

import (
	"fmt"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"

	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/operation"
)

// lane holds the scripts of one theme on one topic, with one pattern of faults.
type lane struct {
	plan    *Plan
	theme   shortscript.Theme
	space   *shortscript.Space
	pattern *pattern
	topic   Topic
	// index is the lane's place among those of the plan.
	index  int
	queues []*queue
	// required holds the scripts that precede all others.
	required []placed
	// onlyExtras is set if the lane lacks the scripts of its space.
	onlyExtras bool

	// These count the scripts by length: all of them, if known, and those that are decided. extras counts the
	// decided scripts of the queues that are extra.
	total   map[int]int
	decided [MaxSteps + 1]int
	extras  int
}

// placed is a sequence of requests with the place of the pattern's faults.
type placed struct {
	requests *shortscript.Script
	span
	// hash identifies the script. It selects its shard, and settles what the plan varies between scripts.
	hash uint64
	// requirement is nil unless the script is required.
	requirement *requirement
}

// place returns the scripts of the plan's shard that consist of the given requests. Each sequence has one main
// place for its faults, which differs between lanes, and any number of further ones.
func (l *lane) place(sequences []*shortscript.Script, main, further bool) (scripts []placed) {
	for _, requests := range sequences {
		spans, hash := l.pattern.spans(requests.Steps()), xxhash.Sum64String(fmt.Sprint(l.index, " ", requests.Key()))
		for i, s := range spans {
			isMain, own := uint64(i) == hash%uint64(len(spans)), hash>>8+uint64(i)
			if (main && isMain || further && !isMain) && int(own%uint64(l.plan.Shard.Count)) == l.plan.Shard.Number-1 {
				scripts = append(scripts, placed{requests: requests, span: s, hash: hash})
			}
		}
	}
	return scripts
}

// placeAt returns the script with the faults at one place, or nothing if it belongs to another shard.
func (l *lane) placeAt(requests *shortscript.Script, at span) []placed {
	return slices.DeleteFunc(l.place([]*shortscript.Script{requests}, true, true), func(s placed) bool { return s.span != at })
}

// count returns the number of the lane's scripts of one length that belong to the plan's shard, without the extra ones.
func (l *lane) count(length int) int {
	if _, known := l.total[length]; !known && !l.pattern.sampled && !l.onlyExtras {
		l.total[length] = len(l.place(l.space.Scripts(length), true, true))
	}
	return l.total[length]
}

// hasDecidedNovel reports whether all novel scripts of a length are decided.
func (l *lane) hasDecidedNovel(length int) bool {
	return !slices.ContainsFunc(l.queues, func(q *queue) bool {
		return q.kind == novel && q.shortest <= length && length <= q.longest && (!q.listed || q.undecided[length] > 0)
	})
}

// newScript returns a script without steps.
func (p *Plan) newScript(t *Topic) *script.Script {
	return &script.Script{Target: p.Target, Nodes: p.Nodes, Settings: maps.Clone(t.Settings), Without: t.Without, Attempts: 1}
}

// newCase returns the script for the requests of a queue.
func (l *lane) newCase(q *queue, next placed) *Case {
	t, requests := &l.topic, next.requests.Steps()
	c := &Case{Theme: l.theme, Length: len(requests), queue: q, requirement: next.requirement, Script: l.plan.newScript(t)}
	for i := 0; i <= len(requests); i++ {
		if i == next.from {
			c.Steps = append(c.Steps, l.pattern.begin...)
		}
		if i == next.to {
			c.Steps = append(c.Steps, l.pattern.end...)
		}
		if i < len(requests) {
			c.Steps = slices.Concat(c.Steps, l.requestSteps(requests, i), l.following(q, next, requests, i))
		}
	}
	c.Steps = append(c.Steps, l.pattern.last...)
	if q.retries {
		appended, _ := next.requests.Messages()
		c.Script = c.WithRetries(appended)
	} else if l.theme == shortscript.Transfer && t.uses(operation.FeatureDedupID) && !t.Profile.Expires() {
		_, stored := next.requests.Messages() // the retry of a removed message could be stored, and hide what the script left
		c.Script = c.WithRetries(stored)
	}
	return c
}

func (l *lane) requestSteps(requests []shortscript.Step, i int) []script.Step {
	steps := l.topic.steps(requests[i], requests[i+1:])
	if l.theme == shortscript.Transfer && steps[0].Verb == script.CatchUp { // that step would end the outage
		if steps[0] = (script.Step{Verb: script.Wait, Delay: l.plan.Idle}); l.topic.Profile.ReportsLag {
			steps = steps[1:] // see traffic.Player.AwaitConsumers
		}
	}
	if l.theme == shortscript.Consumers {
		// A pull that comes too soon gets nothing. A later removal then meets another state, in which a failure would not replay.
		if steps[0].Verb == operation.Poll && l.topic.Profile.ReportsLag && slices.ContainsFunc(requests[i+1:], isRemoval) {
			steps = slices.Insert(steps, 0, script.Step{Verb: script.CatchUp})
		}
		steps = l.topic.forEachConsumer(steps, requests[:i])
	}
	return steps
}

// following returns the reads and pauses that follow the request with index i.
func (l *lane) following(q *queue, next placed, requests []shortscript.Step, i int) []script.Step {
	t, idle, last := &l.topic, l.plan.Idle, i == len(requests)-1
	switch {
	case t.uses(adapter.BackgroundWork) && isRemoval(requests[i]) && idle > 0:
		return []script.Step{{Verb: script.Wait, Delay: idle}}
	case last:
	case next.from <= i && i < next.to && isRemoval(requests[i]) && idle > 0 && l.pattern.outage && t.Profile.Contract().AllowsLatePurges():
		// Only the node with the fault is to meet the late purge and the next request together.
		return []script.Step{{Verb: script.Wait, Delay: max(idle, t.Profile.ReplicaLag)}}
	case q.pauses && i == 0 && idle > 0:
		return []script.Step{{Verb: script.Wait, Delay: idle}}
	case q.reads && isRemoval(requests[i]):
		return []script.Step{read}
	case l.theme == shortscript.Storage && next.hash&(1<<32) != 0 && slices.ContainsFunc(requests[i+1:], isRemoval):
		return t.readsOf(requests[i])
	}
	return nil
}
