package baseline

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/play"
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
	*play.Recording
	byLine map[int]exchange
	// times and ids name the message that has each timestamp, and each position that is no offset.
	times map[op.Timestamp]op.Payload
	ids   map[operation.Position]op.Payload
	// otherTimes holds the times of no known message, in the order of their first reply.
	otherTimes []op.Timestamp
	// messages holds what the history says about each message.
	messages map[op.Payload]operation.Record
}

func newTranscript(p *play.Recording) *transcript {
	t := &transcript{
		Recording: p, byLine: map[int]exchange{},
		times: map[op.Timestamp]op.Payload{}, ids: map[operation.Position]op.Payload{}, messages: map[op.Payload]operation.Record{},
	}
	ops, steps := t.ops(), map[int]int{}
	for step, played := range p.Played {
		for _, line := range played.Lines {
			steps[line] = step
		}
	}
	for _, o := range slices.Backward(ops) { // of messages that share a time, the oldest names it
		for i := 0; o.F == operation.Append && i < len(o.Ask.Payloads); i++ {
			r := operation.Record{Payload: o.Ask.Payloads[i]}
			if at := o.Answer.Position; i == 0 {
				r.At, r.Timestamp = at, o.Answer.Timestamp
			} else if at != nil && !at.Opaque() {
				r.At = new(*at)
				r.At.Offset += int64(i)
			}
			t.learn(r)
		}
		for _, r := range slices.Backward(o.Answer.Records) {
			t.learn(r)
		}
	}
	changes, deliveries := 0, map[string]int{}
	for i := range ops {
		o := &ops[i]
		ask := o.Ask
		ask.Sequence, ask.Intent, ask.Incarnation, ask.Key = nil, 0, 0, consumerOf(o)
		t.byLine[o.Line] = exchange{
			question{steps[o.Line], changes, deliveries[ask.Key], o.F + t.format(reflect.ValueOf(ask), true)},
			o.Outcome.String() + t.format(reflect.ValueOf(o.Answer), false),
		}
		if o.HasAnswer() && (o.F == operation.Append || o.Removes()) {
			changes++
		} else if o.Ask.Strategy == op.Next && len(o.Answer.Records) > 0 {
			deliveries[ask.Key]++
		}
	}
	return t
}

func (t *transcript) ops() []operation.Op {
	if t.History == nil {
		return nil
	}
	return t.History.Foreign
}

// consumerOf returns the consumer of a request. The names of channels differ between runs.
func consumerOf(o *operation.Op) string {
	if key := o.Ask.Key; key == "" || key == operation.NewConsumer || slices.Contains(adapter.Keys, key) {
		return key
	}
	return "channel"
}

func (t *transcript) learn(r operation.Record) {
	t.messages[r.Payload] = operation.Record{Payload: r.Payload, At: cmp.Or(r.At, t.messages[r.Payload].At)}
	if r.Timestamp != nil {
		t.times[*r.Timestamp] = r.Payload
	}
	if r.At != nil {
		t.ids[*r.At] = r.Payload
	}
}

// format prints every field of a request or a reply. A time is printed as the message that has it.
func (t *transcript) format(v reflect.Value, inRequest bool) string {
	switch value := v.Interface().(type) {
	case op.Session:
		return ""
	case op.Timestamp:
		return t.formatTime(value, inRequest)
	case map[operation.Gauge]int64:
		text := ""
		for _, gauge := range slices.Sorted(maps.Keys(value)) {
			if gauge.IsTime() {
				text += fmt.Sprint(gauge, t.formatTime(op.Timestamp(value[gauge]), inRequest))
			} else {
				text += fmt.Sprint(gauge, value[gauge])
			}
		}
		return text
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
		parts = make([]string, v.NumField())
		for i := range parts { // v.Fields would also describe each field, which takes longer than printing it
			parts[i] = t.format(v.Field(i), inRequest)
		}
	case reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, t.format(v.Index(i), inRequest))
		}
	default:
		return strconv.Quote(fmt.Sprint(v.Interface()))
	}
	return "(" + strings.Join(parts, ",") + ")"
}

func (t *transcript) formatTime(time op.Timestamp, inRequest bool) string {
	if time < firstClockTime {
		return fmt.Sprint(time)
	}
	for _, distance := range []op.Timestamp{0, -1, 1} {
		if name, ok := t.times[time-distance]; ok {
			return fmt.Sprintf("%s%+d", name, distance)
		}
	}
	if inRequest {
		return "another time"
	}
	if !slices.Contains(t.otherTimes, time) {
		t.otherTimes = append(t.otherTimes, time)
	}
	return fmt.Sprint("time ", slices.Index(t.otherTimes, time))
}

// exchanges leaves out the requests that had no effect, because the probe repeats those until the broker is back.
func (t *transcript) exchanges() map[exchange]bool {
	set := map[exchange]bool{}
	for _, o := range t.ops() {
		if o.Outcome != operation.NoEffect {
			set[t.byLine[o.Line]] = true
		}
	}
	return set
}

// Counterparts returns, for each line of p's history, the operation of p.Old that sent the same request.
func Counterparts(p *play.Recording) map[int]*operation.Op {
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
