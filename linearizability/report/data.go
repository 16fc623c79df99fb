package report

import (
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"purgelab/impl/observe"
	"purgelab/internal/excerpt"
	"purgelab/model/op"
)

// runData is the JSON from which the page's JavaScript draws one run.
type runData struct {
	Unit       Unit            `json:"unit"`
	End        int64           `json:"end"`
	Overview   overview        `json:"overview"`
	Violations []violationData `json:"violations"`
	Operations section[opData] `json:"operations"`
	Faults     section[Fault]  `json:"faults"`
	Steps      section[step]   `json:"steps"`
	// Columns name the replicas. Rows name the cells of their states, and Shared the cells
	// of a counterexample's other variables.
	Columns        []string `json:"columns"`
	Rows           []string `json:"rows"`
	Shared         []string `json:"shared"`
	Counterexample bool     `json:"counterexample"`
}

// section is the part of a run's operations or events that fits on the page.
type section[T any] struct {
	Items []T `json:"items"`
	Total int `json:"total"` // 0 if the stream was not read to its end
	// Windows are the intervals in which Items is complete; nil if it is complete everywhere.
	Windows [][2]int64 `json:"windows"`
}

type violationData struct {
	At        int64          `json:"at"`
	Partition int            `json:"partition"`
	Replica   int            `json:"replica"`
	Event     int            `json:"event"`
	Ops       []op.Number    `json:"ops"`
	Action    observe.Action `json:"action,omitempty"`
	read      string         // if Action is "Answer", the name of the operation answered
	// Purge is the removal that lastPurges chose. The page keeps it, however far away it is.
	Purge *purgeKey   `json:"purge,omitempty"`
	Lost  *LostWrites `json:"lost,omitempty"`
}

// purgeKey holds the fields of opData that identify a removal.
type purgeKey struct {
	Client    string `json:"client"`
	Partition int    `json:"partition"`
	Start     int64  `json:"start"`
	End       int64  `json:"end"`
}

type opData struct {
	Client        string `json:"client"`
	Partition     int    `json:"partition"`
	PartitionName string `json:"partitionName,omitempty"`
	Name          string `json:"name"`
	Start         int64  `json:"start"`
	End           int64  `json:"end"`
	Outcome       string `json:"outcome"`
	Purge         bool   `json:"purge,omitempty"`
	Request       string `json:"request"`
	Reply         string `json:"reply"`
	Line          string `json:"line,omitempty"`
	Call          string `json:"call,omitempty"`
	Return        string `json:"return,omitempty"`
	// Involved maps the index of a violation to the operation's row in its table, from 1,
	// or to 0 if the violation has no table.
	Involved map[int]int `json:"involved,omitempty"`
}

// step is an event of a trace or a state of a counterexample.
type step struct {
	Number    int       `json:"n"`
	Time      int64     `json:"t"`
	Partition int       `json:"partition"`
	Replica   int       `json:"replica"` // from 1; 0: none
	Op        op.Number `json:"op,omitempty"`
	Action    string    `json:"action"`
	Kind      string    `json:"kind,omitempty"`
	Text      string    `json:"text"`
	// Parameters are those of a counterexample's action that Text does not mention.
	Parameters string `json:"parameters,omitempty"`
	// States holds, by column, the states that differ from the partition's previous step.
	States map[int][]string `json:"states,omitempty"`
	Shared []string         `json:"shared,omitempty"`
}

// The estimated bytes of JSON for an operation, a trace event and a fault, apart from text of
// variable length.
const (
	opOverhead    = 150
	eventSize     = 230
	faultOverhead = 40
)

// tracedEvent is an event from the trace of a simulated run, together with the state of each of the
// partition's replicas after that event.
type tracedEvent struct {
	observe.Event
	states []*replicaState
}

// collector selects the operations and events of a run that fit on a page.
type collector struct {
	run     *Run
	anchors anchors
	data    runData

	operations *nearest[opData]
	faults     *nearest[Fault]
	events     *nearest[tracedEvent]
	states     *nearest[step] // of a counterexample
}

// encodeRun returns the JSON of a run, in at most budget bytes.
func encodeRun(r *Run, budget int) ([]byte, error) {
	c := newCollector(r, budget)
	if err := c.readOperations(); err != nil {
		return nil, err
	}
	if err := c.readEvents(); err != nil {
		return nil, err
	}
	for _, f := range r.Timeline.Faults {
		c.faults.offer(c.anchors.distance(f.From, f.To), func() (Fault, int) {
			f.Name = excerpt.Name(f.Name)
			return f, faultOverhead + len(f.Name)
		})
	}
	c.readCounterexample()
	// The item sizes were estimates, and JSON escaping can make an item several times larger.
	for {
		text, err := json.Marshal(c.finish())
		if err != nil || len(text) <= budget {
			return text, err
		}
		if !c.shrink() {
			return nil, fmt.Errorf("report: %s does not fit %d bytes", excerpt.Name(r.Name), budget)
		}
	}
}

func newCollector(r *Run, budget int) *collector {
	c := &collector{
		run: r, data: runData{Unit: r.Timeline.Unit},
		operations: newNearest[opData](budget * 40 / 100), faults: newNearest[Fault](budget * 3 / 100),
		events: newNearest[tracedEvent](budget * 50 / 100), states: newNearest[step](budget * 50 / 100),
	}
	for _, v := range r.Violations {
		d := violationData{At: v.At, Partition: v.Partition, Replica: v.Replica, Event: v.Event, Action: v.Action, Ops: v.Ops, Lost: v.Lost}
		if v.Action == observe.Answer {
			d.read, _, _ = strings.Cut(v.Request, " ")
		}
		c.data.Violations = append(c.data.Violations, d)
		c.data.End = max(c.data.End, v.At)
		c.anchors = append(c.anchors, v.At)
		if v.Lost != nil {
			for _, w := range v.Lost.Writes {
				c.anchors = append(c.anchors, w.At)
			}
		}
		for _, s := range v.Shown[max(len(v.Shown)-4, 0):] {
			c.anchors = append(c.anchors, s.Call)
		}
	}
	if c.anchors == nil {
		c.anchors = anchors{0}
	}
	slices.Sort(c.anchors)
	return c
}

// stream returns its first argument if that is not nil, and otherwise an iterator over list.
func stream[T any](read iter.Seq2[T, error], list []T) iter.Seq2[T, error] {
	if read != nil {
		return read
	}
	return func(yield func(T, error) bool) {
		for _, x := range list {
			if !yield(x, nil) {
				return
			}
		}
	}
}

func (c *collector) readOperations() error {
	purges := newLastPurges(c.run.Violations)
	for o, err := range stream(c.run.Timeline.ReadOperations, c.run.Timeline.Operations) {
		if err != nil {
			return err
		}
		c.data.Overview.add(&o)
		c.data.End = max(c.data.End, o.End)
		involved, distance := c.involvement(&o), c.anchors.distance(o.Start, o.End)
		if involved != nil {
			distance = pinned
		}
		c.offerOperation(&o, distance, involved)
		purges.add(&o)
	}
	c.data.Operations.Total = c.operations.offered
	for i, o := range purges.found {
		if !o.mayPurge() {
			continue
		}
		key := purgeKey{o.client(), o.Partition, o.Start, max(o.End, o.Start)}
		c.data.Violations[i].Purge = &key
		if !c.operations.pin(func(d opData) bool { return d.Purge && key == purgeKey{d.Client, d.Partition, d.Start, d.End} }) {
			c.offerOperation(&o, pinned, nil)
		}
	}
	return nil
}

func (o *Operation) client() string {
	return excerpt.Name(cmp.Or(o.ProcessName, strconv.Itoa(o.Process)))
}

func (v *Violation) concerns(partition int) bool {
	return v.Partition == partition || v.Partition == AnyPartition
}

// involvement finds the violations in which operation o takes part. The HTML report shows each
// violation with a table of its operations. The result maps a violation's index to o's row number in
// that table, counted from 1, or to 0 if o is involved but not listed.
func (c *collector) involvement(o *Operation) (rows map[int]int) {
	for i := range c.run.Violations {
		v, row := &c.run.Violations[i], -1
		if !v.concerns(o.Partition) {
			continue
		}
		served := o.Name == c.data.Violations[i].read && o.Start <= v.At && v.At <= o.End
		if (served || v.Answered && o.End == v.At) && (o.Outcome == "ok" || o.Outcome == "error") {
			row = 0
		}
		for k := range v.Shown {
			// One line of a Jepsen history can hold several operations.
			s := &v.Shown[k]
			if s.Line == o.Line && s.File == o.File && strings.HasPrefix(s.Request, o.Name) && (row < 0 || s.Request == o.Request) {
				row = k + 1
			}
		}
		if row >= 0 {
			if rows == nil {
				rows = map[int]int{}
			}
			rows[i] = row
		}
	}
	return rows
}

func (c *collector) offerOperation(o *Operation, distance int64, involved map[int]int) {
	c.operations.offer(distance, func() (opData, int) {
		request, reply := o.Request, o.Reply
		if request == "" {
			request, reply, _ = strings.Cut(o.Detail, "\n")
			request, reply = o.Name+" "+request, strings.TrimPrefix(reply, "→ ")
		}
		d := opData{
			Client: o.client(), Partition: o.Partition, PartitionName: excerpt.Name(o.PartitionName),
			Name: excerpt.Name(o.Name), Start: o.Start, End: max(o.End, o.Start), Outcome: excerpt.Name(o.Outcome),
			Request: excerpt.Message(request), Reply: excerpt.Message(reply),
			Call: excerpt.Name(o.CallTime), Return: excerpt.Name(o.ReturnTime), Involved: involved, Purge: o.mayPurge(),
		}
		if o.Line > 0 {
			d.Line = strings.TrimPrefix(excerpt.Name(o.File)+":", ":") + strconv.Itoa(o.Line)
		}
		return d, opOverhead + len(d.Client) + len(d.PartitionName) + len(d.Request) + len(d.Reply) + len(d.Line) + len(d.Call) + len(d.Return)
	})
}

func (c *collector) readEvents() error {
	t := &c.run.Timeline
	replicas := min(t.Replicas, maxReplicas)
	for id := 1; id <= replicas; id++ {
		c.data.Columns, c.data.Rows = append(c.data.Columns, fmt.Sprintf("replica %d", id)), replicaRows
	}
	trackers := map[op.Partition]*tracker{}
	for e, err := range stream(t.ReadEvents, t.Events) {
		if err != nil {
			return err
		}
		if e.Time-c.anchors[len(c.anchors)-1] >= c.events.radius {
			return nil // all later events are too far away as well
		}
		if e.Replica < 1 || e.Replica > replicas {
			c.events.offered++
			continue
		}
		if trackers[e.Partition] == nil {
			trackers[e.Partition] = newTracker(replicas)
		}
		states := trackers[e.Partition].observe(&e)
		c.data.End = max(c.data.End, e.Time)
		c.events.offer(c.anchors.distance(e.Time, e.Time), func() (tracedEvent, int) {
			return tracedEvent{e, states}, eventSize + len(e.Key) + len(e.Kind) + len(e.Action)
		})
	}
	c.data.Steps.Total = c.events.offered
	return nil
}

// shrink drops a quarter of the detail that was collected for the page. It returns false if there
// was none left.
func (c *collector) shrink() bool {
	used := c.operations.used + c.faults.used + c.events.used + c.states.used
	c.operations.shrinkTo(c.operations.used * 3 / 4)
	c.faults.shrinkTo(c.faults.used * 3 / 4)
	c.events.shrinkTo(c.events.used * 3 / 4)
	c.states.shrinkTo(c.states.used * 3 / 4)
	return used > 0
}

func (c *collector) finish() runData {
	d := c.data
	d.Operations.Items, d.Operations.Windows = values(c.operations), c.operations.windows(c.anchors)
	slices.SortStableFunc(d.Operations.Items, func(a, b opData) int { return cmp.Compare(a.Start, b.Start) })
	d.Faults = section[Fault]{values(c.faults), c.faults.offered, c.faults.windows(c.anchors)}
	if d.Counterexample {
		d.Steps = section[step]{Items: values(c.states), Total: c.states.offered}
	} else {
		d.Steps.Items, d.Steps.Windows = eventSteps(c.events.items()), c.events.windows(c.anchors)
	}
	return d
}

func values[T any](n *nearest[T]) []T {
	out := []T{}
	for _, c := range n.items() {
		out = append(out, c.item)
	}
	return out
}

func eventSteps(events []candidate[tracedEvent]) []step {
	out := []step{}
	previous := map[op.Partition][]*replicaState{}
	for _, c := range events {
		e, a := &c.item.Event, actions[c.item.Action]
		s := step{
			Number: c.number, Time: e.Time, Partition: int(e.Partition), Replica: e.Replica, Op: e.Op,
			Action: excerpt.Name(string(e.Action)), Kind: a.kind, Text: stepText(a, eventFacts(e)), States: map[int][]string{},
		}
		// In the advance design, a purge is an op that deletes all records.
		if e.Action == observe.Commit && (e.Kind == "purge" || e.Kind == "advance" && e.Offset < 0) ||
			e.Action == observe.Materialize && e.Kind == "advance" && e.Start == e.End {
			s.Kind = purging
		}
		before := previous[e.Partition]
		for i, state := range c.item.states {
			if before == nil || *before[i] != *state {
				s.States[i] = state.cells()
			}
		}
		previous[e.Partition] = c.item.states
		out = append(out, s)
	}
	return out
}

func stepText(a action, facts string) string {
	if a.text != "" && facts != "" {
		facts = ": " + facts
	}
	return excerpt.Message(a.text + facts)
}
