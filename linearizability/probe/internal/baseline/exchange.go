package baseline

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/run"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// firstClockTime separates the timestamps that a script chooses from those that a clock has given.
const firstClockTime = 1_000_000_000

// question identifies a request in every run of a script.
type question struct {
	// step is the index of the script's step. changes counts the earlier appends and removals, and deliveries
	// the earlier polls that gave the request's consumer a message.
	step, changes, deliveries int
	request                   string
}

// exchange is a request and its reply, without the times and identifiers that differ between runs.
type exchange struct {
	question
	reply string
}

// transcript holds the exchanges of one run.
type transcript struct {
	*run.Probe
	byLine map[int]exchange
	// times and ids name the message that has each timestamp, and each position that is no offset.
	times map[op.Timestamp]op.Payload
	ids   map[operation.Position]op.Payload
}

func newTranscript(p *run.Probe) *transcript {
	t := &transcript{Probe: p, byLine: map[int]exchange{}, times: map[op.Timestamp]op.Payload{}, ids: map[operation.Position]op.Payload{}}
	if p.History == nil {
		return t
	}
	ops, steps := p.History.Foreign, map[int]int{}
	for step, played := range p.Played {
		for _, line := range played.Lines {
			steps[line] = step
		}
	}
	for _, o := range slices.Backward(ops) { // of messages that share a time, the oldest names it
		if o.F == operation.Append {
			t.learn(operation.Record{At: o.Answer.Position, Payload: o.Ask.Payloads[0], Timestamp: o.Answer.Timestamp})
		}
		for _, r := range slices.Backward(o.Answer.Records) {
			t.learn(r)
		}
	}
	changes, deliveries := 0, map[string]int{}
	for i := range ops {
		o := &ops[i]
		ask := o.Ask
		if ask.Sequence, ask.Intent, ask.Incarnation = nil, 0, 0; ask.Key != operation.NewConsumer && ask.Key != "" && !slices.Contains(adapter.Keys, ask.Key) {
			ask.Key = "channel"
		}
		t.byLine[o.Line] = exchange{
			question{steps[o.Line], changes, deliveries[ask.Key], o.F + t.format(reflect.ValueOf(ask), true)},
			o.Outcome.String() + t.format(reflect.ValueOf(o.Answer), false),
		}
		if o.Outcome != operation.NoEffect && (o.F == operation.Append || o.Removes()) {
			changes++
		} else if o.Ask.Strategy == op.Next && len(o.Answer.Records) > 0 {
			deliveries[ask.Key]++
		}
	}
	return t
}

func (t *transcript) learn(r operation.Record) {
	if r.Timestamp != nil {
		t.times[*r.Timestamp] = r.Payload
	}
	if r.At != nil {
		t.ids[*r.At] = r.Payload
	}
}

// format prints every field of a request or a reply. A time is printed only in a request.
func (t *transcript) format(v reflect.Value, inRequest bool) string {
	switch value := v.Interface().(type) {
	case op.Session:
		return ""
	case op.Timestamp:
		if !inRequest {
			return ""
		}
		return t.formatTime(value)
	case operation.Position:
		if value.Opaque() || value.Entry() {
			return "at " + string(t.ids[value])
		}
		return fmt.Sprint(value.Generation, ":", value.Offset)
	}
	var parts []string
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return "-"
		}
		return t.format(v.Elem(), inRequest)
	case reflect.Struct:
		for _, field := range v.Fields() {
			parts = append(parts, t.format(field, inRequest))
		}
	case reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, t.format(v.Index(i), inRequest))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			if gauge, ok := key.Interface().(interface{ IsTime() bool }); !ok || !gauge.IsTime() {
				parts = append(parts, t.format(key, inRequest)+t.format(value, inRequest))
			}
		}
		slices.Sort(parts)
	default:
		return fmt.Sprintf("%q", fmt.Sprint(v.Interface()))
	}
	return "(" + strings.Join(parts, ",") + ")"
}

func (t *transcript) formatTime(time op.Timestamp) string {
	if time < firstClockTime {
		return fmt.Sprint(time)
	}
	for _, distance := range []op.Timestamp{0, -1, 1} {
		if name, ok := t.times[time-distance]; ok {
			return fmt.Sprintf("%s%+d", name, distance)
		}
	}
	return "another time"
}

// exchangeOf returns the exchange that shows a violation. For one that no reply shows, it describes the violation.
func (t *transcript) exchangeOf(v check.Violation) exchange {
	if n := len(v.Shown); n > 0 {
		return t.byLine[v.Shown[n-1].Line]
	}
	var logs []string
	if broker.Class(v.Class).Harm() == broker.ReplicasDiverged { // any node may be the one that differs
		held, _, _ := strings.Cut(v.Reason, ", after ")
		for side := range strings.SplitSeq(held, "; ") {
			_, log, _ := strings.Cut(side, " holds ")
			logs = append(logs, log)
		}
	}
	slices.Sort(logs)
	return exchange{question{request: string(v.Class) + ": " + v.Promise}, strings.Join(logs, "; ")}
}

// Counterparts returns, for each line of p's history, the operation of p.Old that sent the same request.
func Counterparts(p *run.Probe) map[int]*operation.Op {
	own, old := newTranscript(p), newTranscript(p.Old)
	asked, counterparts := map[question]*operation.Op{}, map[int]*operation.Op{}
	for i := 0; old.History != nil && i < len(old.History.Foreign); i++ {
		o := &old.History.Foreign[i]
		if q := old.byLine[o.Line].question; asked[q] == nil || o.HasAnswer() {
			asked[q] = o
		}
	}
	for line, e := range own.byLine {
		counterparts[line] = asked[e.question]
	}
	return counterparts
}
