package traces

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

// Explain describes the rejection in a few lines. The line "state" shows the specification's state
// before the rejected event, and "enabled" lists the actions that the specification allows in that
// state.
//
//	FILE:112: the specification (Ordered) does not allow this event
//	  reason   the append starts at offset 4, but the end offset is 3
//	  event    {"t":160,"replica":1,…}
//	  action   Ordered!Materialize(op 12, kind append, offset 4, count 1, applied 12, …)
//	  state    up      serve
//	           now     applied=11 gen=2 start=0 end=3 …
//	  enabled  Checkpoint, Materialize, PowerLoss, ProcessCrash
//	  piece    partition 0, replica 1; steps accepted: 45, ending with Materialize on line 110
//	  replay   purgelab run --seed 7 --faults all
func (r Rejection) Explain(file string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "  %s:%d: the specification (%s) does not allow this event\n", file, r.Line, r.Spec)
	line := func(name, text string) { fmt.Fprintf(&b, "    %-8s %s\n", name, text) }
	event, err := json.Marshal(r.Event)
	if err != nil {
		event = []byte(err.Error())
	}
	line("reason", r.Reason)
	line("event", string(event))
	line("action", r.Nearest)
	for i, s := range stateLines(r.State) {
		line([]string{"state", ""}[min(i, 1)], s)
	}
	line("enabled", strings.Join(r.Enabled, ", "))
	piece := fmt.Sprintf("%s; steps accepted: %d", r.Piece, r.Matched)
	if r.Matched > 0 {
		piece += fmt.Sprintf(", ending with %s on line %d", r.Last.Action, r.Last.Number)
	}
	line("piece", piece)
	if r.Replay != "" {
		line("replay", strings.ReplaceAll(r.Replay, "\n", `\n`))
	}
	return b.String()
}

// stateLines formats a state with one field on each line.
func stateLines(state tlc.Value) []string {
	var out []string
	for i, k := range state.Keys {
		out = append(out, fmt.Sprintf("%-7s %s", k.Text, fieldText(state.Items[i])))
	}
	return out
}

// fieldText prints a record as a=1 b=2, anything else as TLC does.
func fieldText(v tlc.Value) string {
	if v.Shape != tlc.Record {
		return strings.Trim(v.String(), `"`)
	}
	var parts []string
	for i, k := range v.Keys {
		text := strings.Trim(v.Items[i].String(), `"`)
		if k.Text == "bm" {
			text = bookmarksText(v.Items[i])
		}
		parts = append(parts, k.Text+"="+text)
	}
	return strings.Join(parts, " ")
}

// bookmarksText prints the bookmarks that are set: {consumer-1:4 group-2:0}.
func bookmarksText(v tlc.Value) string {
	var parts []string
	for i, k := range v.Keys {
		if o, ok := v.Items[i].Field("o"); ok && o.Text != "-1" {
			parts = append(parts, strings.Trim(k.Text, `"`)+":"+o.Text)
		}
	}
	return "{" + strings.Join(parts, " ") + "}"
}

// recordFields maps the abbreviated field names in the TLA+ record of a trace step to readable
// names, for the message that explains why TLC rejected a trace.
var recordFields = map[string]string{
	"op": "op", "r": "replica", "t": "term", "o": "offset", "n": "count", "g": "gen", "f": "front", "l": "last",
	"b": "boundary", "x": "resetting", "ap": "applied", "st": "start", "en": "end", "q": "requested-gen",
	"u": "inferred", "ai": "common-incarnation", "ag": "common-gen", "ao": "common-offset",
}

// actionText formats a trace step as a call of its TLA+ action, for the message that explains a
// rejected trace. An example is "Ordered!Materialize(op 12, kind append, ...)".
func (s *step) actionText(j *traceModule) string {
	name, ok := s.action(j)
	if !ok {
		name = j.root + "!" + string(s.Action) // the specification has no such action
	}
	var parts []string
	for _, f := range s.reads {
		switch {
		case f == "k":
			parts = append(parts, "kind "+s.Kind)
		case f == "key":
			if s.Key != "" {
				parts = append(parts, "key "+s.Key)
			}
		case f == "s":
			if s.Request.Session != 0 {
				parts = append(parts, fmt.Sprintf("session %d", s.Request.Session))
			}
		case f == "does":
			parts = append(parts, "does "+s.does)
		default:
			parts = append(parts, fmt.Sprintf("%s %d", recordFields[f], s.number(f)))
		}
	}
	return name + "(" + strings.Join(parts, ", ") + ")"
}

// stateFields maps the fields of a replica's state to their short names.
var stateFields = map[string]string{"applied": "ap", "gen": "g", "start": "st", "end": "en"}

// compares reports whether trace validation checks the named field of the replica's state after this
// trace step.
//
// Some events, such as PurgeBegin, use the field "gen" for the purge's target generation and not for
// the replica's current one. For those events, "gen" is not checked.
func (s *step) compares(name string) bool {
	if name == "gen" {
		switch s.Action {
		case PurgeBegin, PurgeSwitch, PurgeDuplicate, Reclaim, ResetFrontier, RecordNotSynced, RetryPurge, Commit, OfferTransfer:
			return false
		}
	}
	return slices.Contains(s.reads, stateFields[name])
}

// after predicts the state of a replica after trace step s, starting from the specification's state
// f. The result holds the number of the last applied op, the generation, and the log's start and end
// offsets. Most actions leave these unchanged.
func (f specState) after(s step) (out struct{ applied, gen, start, end int64 }) {
	out.applied, out.gen = f.number("now", "applied"), f.number("now", "gen")
	out.start, out.end = f.number("now", "start"), f.number("now", "end")
	if f.text("then") != "" {
		out.applied, out.gen = f.number("then", "applied"), f.number("then", "gen")
		out.start, out.end = f.number("then", "start"), f.number("then", "end")
		return out
	}
	switch s.Action {
	case Materialize:
		out.applied = int64(s.Op)
		switch s.Kind {
		case "append":
			out.end += int64(s.Count)
		case "advance":
			out.start = int64(s.Offset)
		}
	case Rejoin:
		out.applied, out.gen, out.start, out.end = firstOp, 0, 0, 0
	case Filtered, PurgeDuplicate:
		out.applied = int64(s.Op)
	case PurgeComplete:
		if f.text("purge", "step") != "" {
			break // under reset-record, ResetRecord has already reset the offsets
		}
		out.applied, out.gen, out.start, out.end = int64(s.Op), int64(s.Generation), 0, 0
	case ResetRecord:
		out.gen, out.start, out.end = int64(s.Generation), 0, 0
	}
	return out
}
