package minimize

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/invariant"
	"purgelab/model/op"
)

// A converter turns a failing simulated run into a scenario: a readable test script of requests and
// faults. It uses one fixed set of options, such as whether requests overlap.
type converter struct {
	translation
	r        *run.Result
	property string
	steps    []scenarioStep
	listed   []string // see list
	omitted  []string // the parts of the run that the scenario language cannot express
}

// scenarioStep is one line of a scenario.
type scenarioStep struct {
	at       int64
	text     string
	hasReply bool // the step has a reply
	after    bool // it follows the other steps of the same time
}

// verb returns the first word of the step.
func (s *scenarioStep) verb() string {
	verb, _, _ := strings.Cut(s.text, " ")
	return verb
}

func (t *converter) convert() {
	for i := range t.r.Plan.Faults {
		t.fault(&t.r.Plan.Faults[i])
	}
	for c := 0; t.early && c < t.r.Settings.Clients; c++ {
		t.steps = append(t.steps, scenarioStep{text: t.clientPrefix(c) + "register", hasReply: true})
	}
	if t.full {
		t.steps = append(t.steps, scenarioStep{text: t.clientPrefix(0) + "append x y z", hasReply: true}, scenarioStep{text: t.clientPrefix(0) + "store c1 1", hasReply: true})
	}
	for i := range t.r.Workload.Steps {
		s := &t.r.Workload.Steps[i]
		words, ok := stepText(s)
		if !ok {
			t.omitted = append(t.omitted, fmt.Sprintf("the request %q", words))
			continue
		}
		where := ""
		if s.Request.Partition > 0 {
			where = fmt.Sprintf(" on p%d", s.Request.Partition)
		}
		alone := s.Recreate || s.Topic // the step belongs to no client
		if !alone {
			words = t.clientPrefix(s.Client) + words
		}
		begun := t.overlap && !alone && slices.Contains(asyncKinds, s.Request.Kind)
		if begun {
			words = strings.Replace(words, s.Request.Kind.String(), "begin "+s.Request.Kind.String(), 1)
		}
		if t.atOnce {
			where += " at-once"
		}
		t.steps = append(t.steps, scenarioStep{at: s.At, text: words + where, hasReply: !s.Recreate && !begun})
		if begun {
			t.steps = append(t.steps, scenarioStep{at: t.next(i), text: t.clientPrefix(s.Client) + "end" + where, hasReply: true, after: true})
		}
		if t.again && !alone && s.Request.Mutates() {
			repeat := "repeat"
			if s.Request.Kind == op.Purge && t.r.Settings.Design != replica.Advance.String() {
				repeat = "purge again"
			}
			t.steps = append(t.steps, scenarioStep{at: t.next(i), text: t.clientPrefix(s.Client) + repeat + where, hasReply: true, after: true})
		}
	}
	slices.SortStableFunc(t.steps, func(a, b scenarioStep) int {
		switch {
		case a.at != b.at:
			return int(a.at - b.at)
		case a.after == b.after:
			return 0
		case a.after:
			return 1
		}
		return -1
	})
	t.addClosingRequests()
	t.restartArmed()
	if t.behind {
		isolate := scenarioStep{text: fmt.Sprintf("isolate r%d", t.leader%t.r.Settings.Replicas+1)}
		t.steps = slices.Concat([]scenarioStep{isolate}, t.steps, []scenarioStep{{text: "heal"}, {text: "wait 150"}})
	}
	if t.outages {
		t.addOutages()
	}
	if slices.ContainsFunc(t.r.Violations, func(v invariant.Violation) bool { return v.Property == t.property && v.Trial != "" }) {
		t.steps = slices.Insert(t.steps, 0, scenarioStep{text: "trials all"})
	}
	if t.full {
		t.steps = append(t.steps, scenarioStep{text: t.clientPrefix(0) + "append w", hasReply: true}, scenarioStep{text: "poll next c1", hasReply: true})
	}
	for id := 1; id <= t.r.Settings.Replicas; id++ {
		t.steps = append(t.steps, scenarioStep{text: fmt.Sprintf("look r%d", id), hasReply: true})
	}
	t.steps = append(t.steps, scenarioStep{text: "poll first", hasReply: true}, scenarioStep{text: "earliest", hasReply: true}, scenarioStep{text: "latest", hasReply: true})
}

// addClosingRequests adds reads, an append and a purge for each partition, because the simulator ends every run with them.
func (t *converter) addClosingRequests() {
	for p := range t.r.Settings.Partitions {
		for _, request := range slices.Concat([]string{"earliest", "latest", "poll first"}, t.bookmarkReads(p), []string{"append last", "purge"}) {
			if p > 0 {
				request += fmt.Sprintf(" on p%d", p)
			}
			t.steps = append(t.steps, scenarioStep{text: t.clientPrefix(0) + request, hasReply: true})
		}
	}
}

// bookmarkReads returns a request for each bookmark that the workload may have stored in partition p.
func (t *converter) bookmarkReads(p int) (requests []string) {
	for i := range t.r.Workload.Steps {
		if r := t.r.Workload.Steps[i].Request; int(r.Partition) == p && (r.Kind == op.StoreBookmark || r.AutoCommit) {
			requests = append(requests, "bookmark "+keyText(r.Key))
		}
	}
	slices.Sort(requests)
	return slices.Compact(requests)
}

// addOutages makes each machine in turn lose power and restart, after every request and at the end.
func (t *converter) addOutages() {
	var out []scenarioStep
	for i, s := range t.steps {
		out = append(out, s)
		due := s.hasReply && !t.late && !strings.HasPrefix(s.text, "look ") || i == len(t.steps)-1
		for id := 1; due && id <= t.r.Settings.Replicas; id++ {
			out = append(append(out, scenarioStep{text: fmt.Sprintf("power-loss r%d", id)}), t.restartSteps(id)...)
		}
	}
	t.steps = out
}

// asyncKinds lists the requests that a test script can run in the background while other steps proceed.
// The script sends such a request with the keyword "begin", and waits for its reply with "end".
var asyncKinds = []op.Kind{op.Append, op.Poll, op.DeleteRecords, op.Purge}

// clientPrefix returns the label, such as "A: ", that marks a line of a test script as belonging to
// a client. It is empty if the run has only one client.
func (t *converter) clientPrefix(client int) string {
	if t.r.Settings.Clients == 1 {
		return ""
	}
	return fmt.Sprintf("%c: ", 'A'+rune(client))
}

// next returns the latest time at which a test script can wait for, or retry, request i of the workload.
// That is just before the same client's next request, or the end of the workload if there is none.
func (t *converter) next(i int) int64 {
	steps := t.r.Workload.Steps
	for k := i + 1; k < len(steps); k++ {
		if steps[k].Client == steps[i].Client {
			return steps[k].At - 1
		}
	}
	return max(t.r.Workload.Last(), steps[i].At)
}

// fault adds the steps that inject and heal a fault.
func (t *converter) fault(f *faults.Fault) {
	begin, end := f.At*sim.Millisecond, (f.At+f.For)*sim.Millisecond
	for _, id := range f.Replicas {
		if id == 0 {
			id = t.leader
		}
		at := func(when int64, format string, args ...any) {
			t.steps = append(t.steps, scenarioStep{at: when, text: fmt.Sprintf(format, args...), after: when == end})
		}
		switch f.Kind {
		case faults.ProcessCrash:
			at(begin, "crash r%d", id)
			t.restart(end, id)
		case faults.PowerLoss:
			at(begin, "power-loss r%d", id)
			t.restart(end, id)
		case faults.CrashAt:
			how, when := "crash", "before"
			if f.Power {
				how = "power-loss"
			}
			if f.After {
				when = "after"
			}
			label := f.Label
			if label == "" {
				label = "journal"
			}
			at(begin, "arm r%d %s %s %s nth=%d", id, how, when, label, f.Call)
		case faults.DiskFault:
			at(begin, "fault r%d %s", id, f.Rule)
			at(end, "mend r%d", id)
			t.restart(end, id)
		case faults.Partition:
			at(begin, "isolate r%d", id)
			at(end, "heal")
		case faults.ReplaceDisk:
			at(begin, "replace-disk r%d", id)
			t.restart(end, id)
		case faults.Storm, faults.SlowDisk, faults.Isolate: // these only affect timing, which a scenario does not model
		default:
			t.omitted = append(t.omitted, "the fault "+string(f.Kind))
		}
	}
}

// restart adds the script steps that restart machine id at the given time. They go after any other
// steps with that time.
func (t *converter) restart(at int64, id int) {
	for _, s := range t.restartSteps(id) {
		s.at, s.after = at, true
		t.steps = append(t.steps, s)
	}
}

// restartSteps returns the steps that restart a machine and inspect it.
func (t *converter) restartSteps(id int) []scenarioStep {
	pause := ""
	if t.atOnce {
		pause = " at-once"
	}
	return []scenarioStep{{text: fmt.Sprintf("restart r%d%s", id, pause)}, {text: fmt.Sprintf("look r%d%s", id, pause), hasReply: true}}
}

// restartArmed adds restart steps to a test script for machines that may have crashed. The script's "arm"
// step makes a machine crash at some future disk call, so the time of the crash is unknown. The machine
// is therefore restarted after every request that follows, or only at the end if t.late is set.
func (t *converter) restartArmed() {
	var out []scenarioStep
	armed := map[string]bool{}
	for i, s := range t.steps {
		out = append(out, s)
		if w := strings.Fields(s.text); w[0] == "arm" {
			armed[w[1]] = true
			continue
		}
		for id := 1; id <= t.r.Settings.Replicas && s.hasReply; id++ {
			if name := fmt.Sprintf("r%d", id); armed[name] && (!t.late || i == len(t.steps)-1) {
				out = append(out, t.restartSteps(id)...)
			}
		}
	}
	t.steps = out
}
