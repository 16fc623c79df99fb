package baseline

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/internal/linearize"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// maxChecks bounds how often one history is checked again.
const maxChecks = 200

// fact identifies one thing that is wrong, in every run of a script.
type fact struct {
	// step and changes are as in question. read names the kind of request, with its consumer and subject.
	step, changes int
	read          string
	harm          broker.Class
	// what names the message, the counter, or the broken guarantee. It may be empty.
	what string
	// unjudged, if set, replaces the other fields. It is a reply that an earlier wrong one keeps the checker from judging.
	unjudged exchange
}

func (f fact) isUnjudged() bool { return f.unjudged != exchange{} }

// wrongFact is a fact of one run. asked is the request that shows it, or nil.
type wrongFact struct {
	fact
	violation check.Violation
	asked     *question
}

// These patterns read the checker's explanation of a violation.
var (
	wrongCount = regexp.MustCompile(`: the count is \d+, but .*?(\d+)(?:;|$)`)
	wrongGauge = regexp.MustCompile(`^[a-z ]+: ([a-z_.]+) `)
)

// countField is the value of fact.what for a reply's own count.
const countField = "count"

// decisive returns the operation whose reply shows a violation, or nil.
func decisive(ops []operation.Op, v check.Violation) *operation.Op {
	for i := 0; len(v.Shown) > 0 && i < len(ops); i++ {
		if ops[i].Line == v.Shown[len(v.Shown)-1].Line {
			return &ops[i]
		}
	}
	return nil
}

func (t *transcript) factOf(v check.Violation) wrongFact {
	w, o := wrongFact{fact: fact{harm: v.Class.Harm()}, violation: v}, decisive(t.ops(), v)
	switch gauge := wrongGauge.FindStringSubmatch(v.Reason); {
	case w.harm == broker.NodeFailed:
		if t.Script == nil || t.Script.Others == nil { // otherwise any topic's request may be the cause
			o = t.firstUnanswered()
		}
	case w.harm == broker.ReplicasDiverged:
		w.what = replicaLogs(v.Reason)
	case o == nil:
		w.what = v.Promise
	case gauge != nil && operation.GaugeNamed(gauge[1]) != "":
		w.what = string(operation.GaugeNamed(gauge[1]))
	case wrongCount.MatchString(v.Reason):
		w.what = countField
	case o.F == operation.Poll:
		w.what = t.firstMessage(v.Reason)
	}
	if o != nil {
		w.asked = new(t.byLine[o.Line].question)
		w.step, w.changes, w.read = w.asked.step, w.asked.changes, script.ReadName(o)+" "+consumerOf(o)+" "+o.Ask.Subject
	}
	return w
}

// firstMessage returns the first message that a text names, or "".
func (t *transcript) firstMessage(text string) string {
	for word := range strings.FieldsSeq(text) {
		if r, ok := t.messages[op.Payload(strings.TrimRight(word, ",;"))]; ok {
			return string(r.Payload)
		}
	}
	return ""
}

// replicaLogs returns what the replicas hold, without their names, because any node may be the one that differs.
func replicaLogs(reason string) string {
	var logs []string
	held, _, _ := strings.Cut(reason, ", after ")
	for side := range strings.SplitSeq(held, "; ") {
		_, log, _ := strings.Cut(side, " holds ")
		logs = append(logs, log)
	}
	slices.Sort(logs)
	return strings.Join(logs, "; ")
}

// analysis holds every wrong fact of a run.
type analysis struct {
	*transcript
	facts []wrongFact
	has   map[fact]bool
	// corrected is the history without those facts.
	corrected []operation.Op
}

// analyse finds the wrong facts of a run. The checker reports only one of each kind, so analyse corrects each
// reported fact in a copy of the history, and checks that again.
func analyse(t *transcript) *analysis {
	ops := slices.Clone(t.ops())
	a := &analysis{transcript: t, has: map[fact]bool{}, corrected: ops}
	type correction struct {
		line int
		what string
	}
	tried := map[correction]bool{}
	for violations, checks := t.Result.Violations, 0; len(violations) > 0; checks++ {
		changed := map[int]bool{}
		for _, v := range violations {
			w, wrong := a.addViolation(v), decisive(ops, v)
			for i := 0; wrong != nil && i < len(ops); i++ {
				o := &ops[i]
				if t.byLine[o.Line] != t.byLine[wrong.Line] || !o.HasAnswer() || changed[o.Line] {
					continue
				}
				if (tried[correction{o.Line, w.what}] || !t.correct(o, w)) && !erase(o) {
					a.addRepliesAfter(w.violation, o.Ask.Key)
				}
				changed[o.Line], tried[correction{o.Line, w.what}] = true, true
			}
		}
		rest := t.judge(ops)
		if len(rest.Violations) > 0 && (len(changed) == 0 && checks > 0 || checks == maxChecks) || rest.Report.Partitions == nil {
			a.addRepliesAfter(triage.Harms(t.Result.Violations)[0], "")
			break
		}
		violations = rest.Violations
		for i := range violations { // that remark is true only of the corrected history
			violations[i].Reason = strings.TrimSuffix(violations[i].Reason, linearize.SettledNote)
		}
	}
	return a
}

// judge checks other operations in place of those of the run.
func (t *transcript) judge(ops []operation.Op) runner.Checked {
	if t.History == nil {
		return runner.Checked{}
	}
	h := *t.History
	h.Foreign, h.Availability = ops, foreign.Availability{}
	return runner.Check(context.Background(), runner.Observations{Contract: &t.Topic.Contract, History: &h})
}

// addViolation adds the fact of a violation. It also adds the harm alone, because a failure that is certain may
// hit another message or request in each run.
func (a *analysis) addViolation(v check.Violation) wrongFact {
	v.Shown = slices.Clone(v.Shown)
	for i := range v.Shown { // a report must quote the replies as they came
		if o := decisive(a.ops(), check.Violation{Shown: v.Shown[:i+1]}); o != nil {
			original := check.Show(o)
			v.Shown[i].Request, v.Shown[i].Answer = original.Request, original.Answer
		}
	}
	w := a.factOf(v)
	a.add(w)
	a.add(wrongFact{fact{harm: w.harm}, v, w.asked})
	return w
}

func (a *analysis) add(w wrongFact) {
	if !a.has[w.fact] {
		a.has[w.fact], a.facts = true, append(a.facts, w)
	}
}

// addRepliesAfter adds the replies that follow a violation as unjudged: those to one consumer or, if key is empty, all.
func (a *analysis) addRepliesAfter(v check.Violation, key string) {
	for _, o := range a.ops() {
		if len(v.Shown) > 0 && o.Line > v.Shown[len(v.Shown)-1].Line && o.HasAnswer() && (key == "" || o.Ask.Key == key) {
			later, e := v, a.byLine[o.Line]
			later.Reason += "; the baseline does that too, but the builds differ in the later reply to " + o.DescribeRequest() + ", which cannot be judged"
			a.add(wrongFact{fact{unjudged: e}, later, &e.question})
		}
	}
}

// correct removes one wrong fact from a reply, and keeps the rest of it. It returns false if it cannot.
func (t *transcript) correct(o *operation.Op, w wrongFact) bool {
	answer := &o.Answer
	switch message, named := t.messages[op.Payload(w.what)]; {
	case operation.IsGauge(w.what):
		answer.Gauges = maps.Clone(answer.Gauges)
		delete(answer.Gauges, operation.Gauge(w.what))
	case o.F == operation.Count && w.what == countField: // the checker judges gauges only beside a right count
		n, _ := strconv.ParseUint(wrongCount.FindStringSubmatch(w.violation.Reason)[1], 10, 32) // a wrong guess is erased next
		answer.Count, answer.Gauges = new(uint32(n)), maps.Clone(answer.Gauges)
		delete(answer.Gauges, operation.StoredBytes) // it is judged by the count that came with it
	case o.F == operation.Count && answer.Position != nil:
		answer.Position = nil
	case o.Removes() && answer.Count != nil:
		answer.Count = nil
	case o.F == operation.DeleteRecords && answer.Position != nil:
		answer.Position = nil
	case named && answer.Code == op.OK && o.Ask.Max != nil:
		return correctPoll(o, w.harm, message)
	default:
		return false
	}
	return true
}

// correctPoll takes a purged message out of the reply to a poll, or puts a lost one in.
func correctPoll(o *operation.Op, harm broker.Class, message operation.Record) bool {
	records := slices.Clone(o.Answer.Records)
	switch i := slices.IndexFunc(records, func(r operation.Record) bool { return r.Payload == message.Payload }); {
	case harm == broker.PurgedReturned && i >= 0 && len(records) > 1:
		if records = slices.Delete(records, i, i+1); i == 0 && o.Ask.At != nil && !o.Ask.At.Opaque() && message.At != nil {
			o.Ask.At = new(message.At.Next())
		}
		o.Ask.Max = new(*o.Ask.Max - 1)
	case harm == broker.LostAppend && i < 0 && message.At != nil && !slices.ContainsFunc(records, func(r operation.Record) bool { return r.At == nil }):
		records = append(records, message)
		slices.SortStableFunc(records, func(a, b operation.Record) int { return a.At.Compare(*b.At) })
		o.Ask.Max = new(max(*o.Ask.Max, uint32(len(records))))
	default:
		return false
	}
	o.Answer.Records = records
	return true
}

// erase removes a reply from the history. It returns false if the effect of its request is then unknown.
func erase(o *operation.Op) (exact bool) {
	if exact = !o.Writes(); exact {
		o.Outcome = operation.NoEffect
	} else {
		o.Outcome, o.Return = operation.Unknown, operation.Never
	}
	o.Answer = operation.Answer{}
	return exact
}
