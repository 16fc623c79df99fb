package traffic

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"time"

	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/internal/jsonl"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

var errCrash = errors.New("the node crashed before the client had the reply")

// Past is the history of a script that has ended. A fork continues it from an earlier time, as if all nodes had
// crashed then. The script must not have raced, or created its topic again.
type Past struct {
	traffic *Traffic
	events  []event
	ops     map[int]operation.Op // by the line of the invocation
}

// event is one line of a history.
type event struct {
	Type    string          `json:"type"`
	Process json.RawMessage `json:"process"`
	Time    int64           `json:"time"`
	line    []byte
}

// Past reads the history that the traffic's recorder has written.
func (t *Traffic) Past(history []byte) (*Past, error) {
	h, err := contract.LoadStream("history", bytes.NewReader(history))
	if err != nil {
		return nil, err
	}
	p := &Past{traffic: t, ops: map[int]operation.Op{}}
	for _, o := range h.Foreign {
		p.ops[o.Line] = o
	}
	for line := range bytes.Lines(history) {
		e := event{line: line}
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, err
		}
		p.events = append(p.events, e)
	}
	return p, nil
}

// Lines returns the number of lines that the history had at a time.
func (p *Past) Lines(at int64) int {
	if i := slices.IndexFunc(p.events, func(e event) bool { return e.Time > at }); i >= 0 {
		return i
	}
	return len(p.events)
}

// Fork is a new set of clients, whose history begins with the first lines of a Past.
type Fork struct {
	*Player
	Recorder *Recorder
	// Answered lists the requests that had their replies before the crash.
	Answered []operation.Op
}

// Fork writes the first lines of the history to w, and returns clients that continue it. The requests that were in
// flight get an unknown outcome. reserved is as for Traffic.Player. neighbours is nil unless other forks share the broker.
func (p *Past) Fork(w io.Writer, lines, reserved int, neighbours Neighbours) *Fork {
	old := p.traffic
	if b, ok := old.broker.(adapter.Rewinding); ok {
		b.Rewind()
	}
	r, options := NewRecorder(w, old.recorder.redact), old.options
	if r.start, options.Neighbours = old.recorder.start, neighbours; old.recorder.fencer != nil {
		r.Fence(old.recorder.fencer.broker)
	}
	t := New(old.broker, old.profile, r, options)
	t.purgeDelays, t.clients[0].connections = old.purgeDelays, old.clients[0].connections
	t.inheritNames(old)
	f := &Fork{Player: t.Player(max(reserved, old.generator.appended())), Recorder: r}

	var inFlight []operation.Op
	for i, e := range p.events[:lines] {
		r.write(e.line)
		r.last = max(r.last, e.Time)
		if o, invoked := p.ops[i+1]; invoked {
			inFlight = append(inFlight, o)
			r.counts.Operations++
		} else if k := slices.IndexFunc(inFlight, e.completes); k >= 0 {
			f.recall(inFlight[k])
			inFlight = slices.Delete(inFlight, k, k+1)
		}
	}
	for _, o := range inFlight {
		o.Answer = operation.Answer{}
		r.complete(&o, errCrash)
		f.sent(&o, errCrash)
	}
	t.clients[0].abandonDeliveries()
	if !t.generator.purged.IsZero() { // a late purge gets its time again after the restart
		t.generator.purged = time.Now()
	}
	return f
}

func (e event) completes(o operation.Op) bool {
	var process int
	return e.Type != jsonl.Types[jsonl.Invoke] && json.Unmarshal(e.Process, &process) == nil && process == o.Process
}

// recall gives the clients what they had learned from a request that ended before the crash.
func (f *Fork) recall(o operation.Op) {
	r, c := f.Recorder, f.clients[0]
	if o.F == operation.Return || o.F == operation.Settle && o.HasAnswer() {
		c.held = slices.DeleteFunc(c.held, func(d delivery) bool { return d.payload == o.Ask.Payloads[0] })
	}
	switch {
	case o.Outcome == operation.NoEffect:
		r.counts.Failed++
	case !o.HasAnswer():
		r.counts.Unknown++
		if r.fencer != nil && o.Writes() {
			r.fencer.unknown = append(r.fencer.unknown, unknownWrite{op: o})
		}
	default:
		if o.Removes() && o.Answer.Code == op.OK {
			r.counts.Purges++
		}
		for _, record := range o.Answer.Records {
			if o.F == operation.Poll && o.Ask.Strategy == op.Next && f.profile.Has(adapter.Channels) {
				c.held = append(c.held, delivery{o.Ask.Key, record.Payload})
			}
		}
		f.learn(&o, r.lineCount())
		f.sent(&o, nil)
		f.Answered = append(f.Answered, o)
		return
	}
	if o.Writes() {
		f.sent(&o, errCrash)
	}
}

// ReadBriefly is like ReadBack, but only reads the log, its counters and the consumers after one more append. It
// takes a third of the requests.
func (p *Player) ReadBriefly(ctx context.Context) error {
	return p.retryHealed(ctx, func() error {
		if err := p.catchUp(ctx, true); err != nil {
			return err
		}
		if err := p.period.readEverything(ctx, 0); err != nil {
			return err
		}
		return p.period.sendAll(ctx, p.period.boundPolls())
	})
}
