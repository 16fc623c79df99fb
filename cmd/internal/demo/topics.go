package demo

import (
	"strings"

	"purgelab/impl/observe"
	"purgelab/internal/text"
	"purgelab/linearizability/history"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/traces"
	"purgelab/traces/behaviours"
	"purgelab/traces/tlc"
)

// The behaviours ("topics") that the demo must exercise. They are the indexes of a counts array.
const (
	purge = iota
	retry
	recovery
	transfer
	numTopics
)

// topics describes each behaviour that the demo must exercise: its name, the corresponding action
// of the specification, and the units in which runs and traces count it.
var topics = [numTopics]struct {
	name             string
	action           observe.Action
	inRuns, inTraces unit
}{
	purge:    {"purge", traces.PurgeComplete, unit{"purge", " acknowledged"}, unit{"purge", " completed"}},
	retry:    {"retry", traces.PurgeDuplicate, unit{"purge request", " resent"}, unit{"purge", " retried"}},
	recovery: {"recovery", traces.Boot, unit{"restart", ""}, unit{"recovery", " completed"}},
	transfer: {"transfer", traces.CommitInstall, unit{"transfer", " completed"}, unit{"snapshot", " installed"}},
}

// unit is the label after a number, as in "3 purges completed": a singular noun and the words that
// follow it.
type unit struct{ noun, rest string }

// counts holds the number of purges, retries, recoveries and state transfers that occurred.
type counts [numTopics]int

func (c *counts) add(o counts) {
	for t, n := range o {
		c[t] += n
	}
}

// occurred returns the names of the behaviours (purge, retry, recovery, state transfer) that were
// exercised at least once.
func (c counts) occurred() []string {
	var names []string
	for t, n := range c {
		if n > 0 {
			names = append(names, topics[t].name)
		}
	}
	return names
}

func (c counts) String() string { return strings.Join(c.occurred(), " ") }

// Coverage is one row of the demo's coverage table: how often a topic, such as purge or retry,
// occurred in the specification, in runs and in validated traces.
type Coverage struct {
	Topic                string
	Models, Runs, Traces string
	// Verdict is pass if the topic occurred in all three layers, and undecided otherwise.
	Verdict verdict.Verdict
}

func (d *demo) coverage() []Coverage {
	var out []Coverage
	for t, topic := range topics {
		c := Coverage{Topic: topic.name, Verdict: verdict.Pass}
		cell := func(n int, u unit) string {
			if n == 0 {
				c.Verdict = verdict.Undecided
				return "not covered"
			}
			return text.Plural(n, u.noun) + u.rest
		}
		c.Models = cell(d.inModels[t], unit{string(topic.action) + " step", ""})
		c.Runs = cell(d.inRuns[t], topic.inRuns)
		c.Traces = cell(d.inTraces[t], topic.inTraces)
		out = append(out, c)
	}
	return out
}

// countModel counts how often a TLC model check exercised purge, retry, recovery and state transfer.
// It counts the transitions that TLC took, or the steps of the counterexample if there is one.
func countModel(r *tlc.Result) counts {
	taken := map[observe.Action]int{}
	for _, a := range r.Coverage {
		taken[observe.Action(a.Action)] += int(a.Total)
	}
	for _, s := range r.Trace {
		taken[observe.Action(s.Action)]++
	}
	// The module ResetRecordGroup calls this action PurgeLocally.
	taken[traces.PurgeComplete] += taken[behaviours.PurgeLocally]
	var c counts
	for t, topic := range topics {
		c[t] = taken[topic.action]
	}
	if taken[traces.ProcessCrash]+taken[traces.PowerLoss] == 0 {
		c[recovery] = 0 // a first boot recovers nothing
	}
	return c
}

// countRun counts what the clients and the simulator observed in a run.
func countRun(r *run.Result) counts {
	c := counts{retry: r.Effects.PurgesAgain, recovery: r.Effects.Restarts, transfer: r.Effects.Moves.Completed}
	for _, e := range r.History {
		if e.Type == history.OK && e.Kind == op.Purge {
			c[purge]++
		}
	}
	return c
}

// countEvents counts the purges, retries, recoveries and state transfers in a trace. A purge counts
// once, however many replicas apply or replay it. A retry is a second log entry for the same purge
// generation or, in the reset-record design, a repeated cleanup.
func countEvents(design string, events []observe.Event) counts {
	type logPosition struct {
		partition   op.Partition
		incarnation op.Incarnation
		n           uint64 // a generation or an op number
	}
	type replica struct {
		partition op.Partition
		id        int
	}
	var c counts
	purged, retried := map[logPosition]bool{}, map[logPosition]bool{}
	firstOp := map[logPosition]op.Number{} // by generation
	crashed := map[replica]bool{}
	for _, e := range events {
		who := replica{e.Partition, e.Replica}
		generation := logPosition{e.Partition, e.Incarnation, uint64(e.Generation)}
		thisOp := logPosition{e.Partition, e.Incarnation, uint64(e.Op)}
		switch e.Action {
		case traces.PurgeComplete:
			purged[logPosition{partition: e.Partition, n: uint64(e.Generation)}] = true
		case traces.Materialize:
			// The advance design purges by deleting all records.
			if design == "advance" && e.Kind == "advance" && e.Start == e.End {
				purged[logPosition{partition: e.Partition, n: uint64(e.Op)}] = true
			}
		case traces.Commit:
			if e.Kind != "purge" {
				continue
			}
			if first, ok := firstOp[generation]; !ok {
				firstOp[generation] = e.Op
			} else if e.Op != first {
				retried[thisOp] = true
			}
		case traces.RetryPurge:
			c[retry]++
		case traces.ProcessCrash, traces.PowerLoss:
			crashed[who] = true
		case traces.Serve:
			if crashed[who] {
				c[recovery]++
			}
			crashed[who] = false
		case traces.CommitInstall:
			c[transfer]++
		}
	}
	c[purge] = len(purged)
	c[retry] += len(retried)
	return c
}
