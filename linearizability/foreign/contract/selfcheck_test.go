package contract

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/check"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// explained is the first violation of a history of one client.
type explained struct {
	check.Violation
	ops   []operation.Op // in the order of their lines, from 1
	wrong *operation.Op
	// named are the messages in the reason's own words, outside the requests that it quotes.
	named []op.Payload
}

var quotedRequest, messageName = regexp.MustCompile(`"[^"]*"`), regexp.MustCompile(`\bm-?\d+\b`)

func newExplained(v check.Violation, ops []operation.Op) *explained {
	e := &explained{Violation: v, ops: ops, wrong: &ops[v.Shown[len(v.Shown)-1].Line-1]}
	for _, name := range messageName.FindAllString(quotedRequest.ReplaceAllString(v.Reason, ""), -1) {
		e.named = append(e.named, op.Payload(name))
	}
	return e
}

func (e *explained) shows(selects func(*operation.Op) bool) bool {
	return slices.ContainsFunc(citedLines(e.Violation), func(line int) bool { return selects(&e.ops[line-1]) })
}

func returns(o *operation.Op, m op.Payload) bool {
	return slices.ContainsFunc(o.Answer.Records, func(r operation.Record) bool { return r.Payload == m })
}

// contradiction returns a reply that the title of the violation denies, or nil.
func (e *explained) contradiction() *operation.Op {
	later := e.ops[e.wrong.Line:]
	for i := range later {
		switch o := &later[i]; e.Class {
		case broker.LostAppend:
			if len(e.named) > 0 && returns(o, e.named[0]) {
				return o
			}
		case broker.ConsumerStuck:
			if o.Ask.Strategy == op.Next && o.Ask.Key == e.wrong.Ask.Key && returns(o, e.named[0]) {
				return o
			}
		case broker.IgnoredDeletion:
			start := o.Answer.Position
			if len(o.Answer.Records) > 0 && o.Answer.Records[0].At != nil {
				start = o.Answer.Records[0].At
			}
			readsStart := o.F == operation.ListOffsets && o.Ask.Which == op.EarliestOffset || o.Ask.Strategy == op.First && len(o.Answer.Records) > 0
			if o.Removes() {
				return nil
			} else if readsStart && e.wrong.F == operation.ListOffsets && start.Compare(*e.wrong.Answer.Position) > 0 {
				return o
			}
		}
	}
	return nil
}

var blamesRemoval = regexp.MustCompile(`(purge|deletion) had (to remove|removed)|after it had been removed|start had moved|deletion up to`)

// missingRow describes an operation that the reason speaks of and the rows lack, or returns "".
func (e *explained) missingRow() string {
	for _, m := range e.named {
		appends := func(o *operation.Op) bool { return o.F == operation.Append && slices.Contains(o.Ask.Payloads, m) }
		at := slices.IndexFunc(e.ops, func(o operation.Op) bool { return appends(&o) })
		if at < 0 {
			continue
		} else if !e.shows(appends) {
			return "the append of " + string(m)
		}
		removes := func(o operation.Op) bool { return o.Removes() && o.HasAnswer() && o.Answer.Code == op.OK }
		denies := m == e.named[0] && e.Class == broker.LostAppend && at < e.wrong.Line
		if denies && slices.ContainsFunc(e.ops[at:e.wrong.Line-1], removes) && !e.shows((*operation.Op).Removes) {
			return "the removal that spared " + string(m)
		}
	}
	if blamesRemoval.MatchString(e.Reason) && !e.shows((*operation.Op).Removes) {
		return "the removal"
	}
	if strings.Contains(e.Reason, "a purge had") && !e.shows(func(o *operation.Op) bool { return o.F == operation.Purge }) {
		return "a purge"
	}
	return ""
}

// plantAnywhere corrupts one reply of a history, which goes on correctly after it.
func plantAnywhere(ops []operation.Op, r *rand.Rand) {
	o, other := &ops[r.IntN(len(ops))], &ops[r.IntN(len(ops))]
	preferred := []string{operation.Poll, operation.ListOffsets}[r.IntN(2)]
	for tries := 0; tries < 8 && o.F != preferred; tries++ {
		o = &ops[r.IntN(len(ops))]
	}
	if at := o.Answer.Position; o.F == operation.ListOffsets && at != nil && at.Offset > 1 && r.IntN(2) == 0 {
		o.Answer.Position = operation.At(at.Offset - 1)
	} else if o.F == operation.Poll && o.Answer.Code == op.OK && r.IntN(3) == 0 {
		o.Answer = operation.Answer{Records: []operation.Record{}}
	} else {
		corruptReply(o, other, r)
	}
}

// The title of a violation contradicts no reply, and its rows include the appends and removals that its sentence names.
func TestExplanationAgreesWithItsHistory(t *testing.T) {
	suite.Integration(t)
	classes := map[broker.Class]int{}
	for _, w := range worlds {
		if w.name == "iggy" { // a late purge may have removed any message
			continue
		}
		for seed := range 40 * seedCount() {
			r := rand.New(rand.NewPCG(seed, 8))
			ops := w.record(r, 1, 10+r.IntN(25), 0)
			plantAnywhere(ops, r)
			for _, v := range violationsOf(fastReport(t, find(t, w.name), ops)) {
				e := newExplained(v, ops)
				classes[v.Class]++
				where := fmt.Sprintf("%s, seed %d: %v %s%s", w.name, seed, citedLines(v), v.Reason, listing(ops))
				assert.True(t, e.contradiction() == nil, where)
				assert.Empty(t, e.missingRow(), where)
			}
		}
	}
	t.Log(classes)
	for _, class := range []broker.Class{broker.LostAppend, broker.MissedMessage, broker.ConsumerStuck, broker.LateDelivery, broker.PurgedReturned, broker.StaleStart} {
		require.Positive(t, classes[class], "no planted violation has the class %s", class)
	}
}

func fastReport(t *testing.T, c Contract, ops []operation.Op) *Report {
	report, err := c.Judge(t.Context(), &History{Foreign: ops}, Options{Checker: "fast"})
	require.NoError(t, err)
	return report
}

// A removal that never took effect and got no reply can explain a planted violation. If a later reply then rules that
// removal out, the explanation must show the planted reply and the removal, and give both readings.
func TestUnansweredRequestGetsBothReadings(t *testing.T) {
	suite.Integration(t)
	decided := 0
	for _, w := range worlds {
		for seed := range 12 * seedCount() {
			r, c := rand.New(rand.NewPCG(seed, 9)), find(t, w.name)
			ops := w.record(r, 1, 10+r.IntN(25), 0)
			plantAnywhere(ops, r)
			alone := violationsOf(fastReport(t, c, ops))
			if len(alone) != 1 || w.name == "iggy" {
				continue
			}
			planted := alone[0].Shown[len(alone[0].Shown)-1]
			if fastReport(t, c, ops[:planted.Line]).Total.Verdict != verdict.Fail {
				continue // only a later operation shows that the reply is wrong, so the removal has nothing to explain
			}
			removal := operation.Op{Process: 9, F: operation.Purge, Call: planted.Call - 1, Return: operation.Never, Line: len(ops) + 1}
			ops = slices.Insert(ops, planted.Line-1, removal)
			report := fastReport(t, c, ops)
			if report.Total.Verdict != verdict.Fail || fastReport(t, c, ops[:planted.Line+1]).Total.Verdict == verdict.Fail {
				continue
			}
			decided++
			v := violationsOf(report)[0]
			where := fmt.Sprintf("%s, seed %d, line %d: %v %s%s", w.name, seed, planted.Line, citedLines(v), v.Reason, listing(ops))
			assert.Subset(t, citedLines(v), []int{planted.Line, removal.Line}, where)
			assert.Regexp(t, `if the .*purge.* had not taken effect, .*; if it had, `, v.Reason, where)
		}
	}
	t.Logf("the removal decided %d histories", decided)
	require.Greater(t, decided, 10)
}

func TestMessageOfAnotherPartitionCitesItsAppend(t *testing.T) {
	for second, want := range map[string]string{
		"recreate-topic partition=1":               "the topic before it was deleted and created again",
		"append payloads=b position=0 partition=1": "partition 0",
	} {
		script := "append payloads=a position=0\n" + second + "\npoll strategy=first max=9 records=a partition=1"
		v := violationsOf(reportOf(t, find(t, "kafka"), loadScript(t, script)))[0]
		require.Equal(t, "unexpected message: a was read here, but it was appended to "+want, v.Reason)
		require.Equal(t, 2, citedLines(v)[0])
	}
}
