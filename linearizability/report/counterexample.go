package report

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// maxRows limits how many replicas and variables of a counterexample the page shows.
const maxRows = 64

// ModelOf converts TLC's result for one model into a row of the page's table of models.
func ModelOf(o models.Outcome) Model {
	m := Model{Name: o.Model.Name, Module: filepath.Base(o.Model.Module), Expected: o.Model.Expect, Got: o.Got(), Why: o.Model.Why, Verdict: o.Verdict.String()}
	if o.Problem != "" {
		m.Got += ": " + o.Problem
	}
	if o.Result != nil {
		m.Distinct, m.Depth, m.Seconds = int(o.Result.Distinct), o.Result.Depth, o.Result.Seconds
	}
	return m
}

// Counterexample returns the section of the page that steps through TLC's counterexample in o.
func Counterexample(o models.Outcome, replay string) Run {
	trace := o.Result.Trace
	v := Violation{Property: o.Result.Property, Reason: o.Result.Reason, At: int64(len(trace)), Event: len(trace), Expected: o.Verdict == tlc.Pass}
	if o.Harm != nil {
		v.Promise, v.Harm = o.Harm.Statement, harmDetails(o.Harm)
	}
	r := Run{Name: o.Model.Name, Verdict: Fail, Replay: replay, Counterexample: trace}
	if v.Expected {
		r.Verdict, v.Reason = Listed, sentence(o.Model.Why)
		if isWitness(v.Property) {
			v.Promise = "The following situation never occurs (a false claim, made so that TLC shows how to reach it)."
		}
	}
	if o.Model.Defect != "" {
		v.Reason += " The bug " + o.Model.Defect + " is switched on in this model."
	}
	if len(trace) > 0 {
		v.Reason += fmt.Sprintf(" The model checker found these %d steps.", len(trace))
	}
	r.Violations = []Violation{v}
	return r
}

// fieldRows maps the fields of a replica in the TLA+ specification to row labels in the page's table of
// replica states. A counterexample thus has the same rows, in the same order, as a simulated run.
var fieldRows = []struct{ field, row string }{
	{"up", "status"}, {"gen", "generation"}, {"boundary", "boundary"}, {"floor", "boundary"},
	{"settled", settledRow}, {"applied", "applied op"}, {"start", "start"}, {"end", "end"}, {"bm", "bookmarks"}, {"bookmark", "bookmarks"},
	{"seen", sessionsRow},
}

// modelState is one state of a TLC counterexample as table cells: a column for each replica, and
// the shared variables.
type modelState struct {
	replicas map[string]map[string]string
	shared   map[string]string
}

func (c *collector) readCounterexample() {
	trace, d := c.run.Counterexample, &c.data
	if len(trace) == 0 {
		return
	}
	c.layOut(trace)
	for i, s := range trace {
		c.states.offer(int64(len(trace)-i), func() (step, int) { return c.modelStep(i+1, s) })
	}
	for i, name := range d.Columns {
		d.Columns[i] = replicaLabel(name)
	}
}

// Rows that a simulated run lacks.
const (
	settledRow  = "settled purge" // the highest one that was applied or refused
	sessionsRow = "sessions"
)

// modelRows are the rows of a counterexample's main table.
var modelRows = append(slices.Clone(replicaRows), messagesRow, settledRow, sessionsRow)

// layOut sets the columns and rows of the tables that show the states of a counterexample.
func (c *collector) layOut(trace []tlc.Step) {
	d := &c.data
	d.Counterexample, d.Columns, d.Rows = true, replicaNames(trace[0]), nil
	for _, s := range trace {
		c.splitState(s) // collects the names of all rows
	}
	rank := func(row string) uint {
		return uint(slices.Index(modelRows, row)) // unlisted rows have index -1, so they sort last
	}
	slices.SortStableFunc(d.Rows, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
	slices.Sort(d.Shared)
}

// numberedReplica matches the names that the models give their replicas.
var numberedReplica = regexp.MustCompile(`^r(\d+)$`)

func replicaLabel(name string) string { return numberedReplica.ReplaceAllString(name, "replica $1") }

// replicaNames returns the names of the replicas in a state of a TLC counterexample. They are the
// domain of the TLA+ variable "rep", which maps each replica to its state. A single-replica model
// keeps that state in the variable "mem" instead, and its replica is named "replica".
func replicaNames(s tlc.Step) []string {
	if _, ok := s.Lookup("mem"); ok {
		return []string{"replica"}
	}
	rep, _ := s.Lookup("rep")
	var names []string
	for _, key := range rep.Keys[:min(len(rep.Keys), maxRows)] {
		names = append(names, excerpt.Name(key.String()))
	}
	return names
}

// splitState lays out one state of a TLC counterexample for the HTML report, whose state table has a
// column for each replica. A TLA+ variable that is indexed by replica is split across those columns.
// Every other variable is shown once, as shared state.
func (c *collector) splitState(s tlc.Step) modelState {
	d := &c.data
	state := modelState{map[string]map[string]string{}, map[string]string{}}
	put := func(cells map[string]string, names *[]string, name, text string) {
		if name = excerpt.Name(name); !slices.Contains(*names, name) && len(*names) < maxRows {
			*names = append(*names, name)
		}
		cells[name] = excerpt.Message(text)
	}
	putField := func(column, field string, v tlc.Value) {
		if state.replicas[column] == nil {
			state.replicas[column] = map[string]string{}
		}
		row, text := replicaCell(field, v)
		put(state.replicas[column], &d.Rows, row, text)
	}
	single := slices.Equal(d.Columns, []string{"replica"})
	for _, b := range s.State {
		v := b.Value.Sorted()
		switch perReplica := v.Shape == tlc.Function && len(v.Keys) > 0 && slices.Contains(d.Columns, v.Keys[0].String()); {
		case b.Name == "last": // shown with the action
		case b.Name == "ghost_told":
			put(state.shared, &d.Shared, acknowledgedRow, toldMessages(v))
		case single && (b.Name == "up" || b.Name == "status"):
			putField("replica", "up", v)
		case single && b.Name == "mem":
			for k, field := range v.Keys {
				putField("replica", field.Text, v.Items[k])
			}
			disk, _ := s.Lookup("disk")
			if stored, ok := segmentsInUse(v, disk); ok {
				putField("replica", messagesRow, tlc.Value{Text: modelMessages(v, stored)})
			}
		case perReplica && b.Name == "rep":
			for r, key := range v.Keys {
				for k, field := range v.Items[r].Keys {
					putField(key.String(), field.Text, v.Items[r].Items[k])
					if field.Text == "msgs" || field.Text == "segs" {
						putField(key.String(), messagesRow, tlc.Value{Text: modelMessages(v.Items[r], v.Items[r].Items[k])})
					}
				}
			}
		case perReplica:
			for r, key := range v.Keys {
				putField(key.String(), b.Name, v.Items[r])
			}
		case v.Shape == tlc.Record && b.Name == "disk":
			for k, field := range v.Keys {
				put(state.shared, &d.Shared, "disk."+field.Text, v.Items[k].Plain())
			}
		default:
			put(state.shared, &d.Shared, b.Name, v.Plain())
		}
	}
	return state
}

var statusWords = map[string]string{"TRUE": "serving", "serve": "serving", "up": "serving", "replay": "recovering", "FALSE": "down"}

// replicaCell returns the row label and the cell text for one field of a replica in a TLC state. It
// formats the value as the page does for a simulated run.
func replicaCell(field string, v tlc.Value) (row, text string) {
	row, text = field, v.Plain()
	for _, f := range fieldRows {
		if f.field == field {
			row = f.row
		}
	}
	switch row {
	case "status":
		text = cmp.Or(statusWords[text], text)
	case "boundary":
		text = "op " + text
	case "bookmarks":
		text = cmp.Or(modelBookmarks(v), "none")
	case sessionsRow: // the offset in the reply to each session, or a set of sessions
		text = cmp.Or(strings.Trim(modelBookmarks(v), "{}[]"), "none")
	}
	return row, text
}

// modelBookmarks formats the stored consumer offsets of a TLC state. v is either one record, whose
// field o is the offset or -1 for none, or a function from keys to such records.
func modelBookmarks(v tlc.Value) string {
	if offset, ok := v.Field("o"); ok {
		return strings.TrimPrefix(offset.Text, "-1")
	}
	if v.Shape != tlc.Function {
		return strings.TrimPrefix(v.Plain(), "-1")
	}
	var list []string
	for i, key := range v.Keys {
		if offset := modelBookmarks(v.Items[i]); offset != "" {
			list = append(list, key.Plain()+"="+offset)
		}
	}
	return strings.Join(list, ", ")
}

// parameterWords labels the parameters of a TLA+ action when a counterexample is printed: n=3 becomes
// "op 3". The keys are fields of the TLA+ variable "last", which records the latest action and its
// parameters.
var parameterWords = map[string]string{"n": "op ", "g": "generation ", "o": "", "k": ""}

func (c *collector) modelStep(number int, s tlc.Step) (step, int) {
	d := &c.data
	name, a := actionOf(s)
	out := step{Number: number, Time: int64(number), Action: excerpt.Name(name), Kind: a.kind, States: map[int][]string{}}
	var facts []string
	for _, argument := range s.Arguments {
		facts = append(facts, argument.Name+"="+argument.Parsed().Plain())
	}
	if last, _ := s.Lookup("last"); last.Shape == tlc.Record && s.Back == 0 {
		last = last.Sorted()
		for i, key := range last.Keys {
			value := last.Items[i].Plain()
			word, known := parameterWords[key.Text]
			switch {
			case key.Text == "a":
			case key.Text == "r" && slices.Contains(d.Columns, value):
				out.Replica = slices.Index(d.Columns, value) + 1
			case key.Text == "step" && failedSteps[value] != "":
				facts = append(facts, failedStep(s, value))
			case known:
				facts = append(facts, word+value)
			case a.text == "":
				facts = append(facts, key.Text+"="+value)
			default:
				out.Parameters = excerpt.Message(out.Parameters + " " + key.Text + "=" + value)
			}
		}
	}
	if len(d.Columns) == 1 && number > 1 && len(s.State) > 0 {
		out.Replica = 1
	}
	if s.Back > 0 {
		facts = append(facts, fmt.Sprintf("from step %d", s.Back))
	}
	out.Text = cmp.Or(s.Caption, stepText(a, strings.Join(facts, ", ")))
	size := eventSize + len(out.Text) + len(out.Parameters)
	if len(s.State) == 0 {
		return out, size // the state stays as it is
	}
	state := c.splitState(s)
	cells := func(names []string, values map[string]string) (list []string) {
		for _, name := range names {
			list, size = append(list, values[name]), size+len(values[name])+3
		}
		return list
	}
	for i, column := range d.Columns {
		out.States[i] = cells(d.Rows, state.replicas[column])
	}
	out.Shared = cells(d.Shared, state.shared)
	return out, size
}
