package traces

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// Rule is the schema for one type of trace event, such as Commit or Boot. All events have a time, a
// replica, a partition, an action, and the replica's resulting state (gen, applied, start, end). Any
// other field must be zero unless the Rule lists it.
type Rule struct {
	Action observe.Action
	// Needs names the fields that must be nonzero, and May those that may be.
	Needs, May []string
	Kinds      []string // legal values of kind, if it has one
	// Local and Group name the fields that the trace module of each level reads, by the short
	// names in recordFields. They are nil if the event is not validated at that level.
	Local, Group []string
	Spec         string // the specification's action
	Code         string // where the implementation takes the step
}

// words splits a space-separated list, and never returns nil. The difference matters in Rule.Local and
// Rule.Group: nil means that TLC skips the trace event, and empty that TLC checks it without fields.
func words(list string) []string { return append([]string{}, strings.Fields(list)...) }

func (r *Rule) fields(l Level) []string {
	if l == Local {
		return r.Local
	}
	return r.Group
}

// These are the allowed values of the field "kind" of a trace event. effectKinds is for events that
// apply an op, and opKinds for events that commit one. bootKinds is for a replica's startup, and says
// how far the last purge on its disk had got.
var (
	effectKinds = words("append store delete advance other")
	opKinds     = words("append store delete advance purge other")
	bootKinds   = words("none begun complete")
)

// A field describes an optional field of a trace event, such as "term" or "offset", for schema
// checks. It holds the field's name, whether it is unset, and its value as text.
type field struct {
	name string
	zero bool
	text string
}

func fieldsOf(e observe.Event) []field {
	return []field{
		{"op", e.Op == 0, fmt.Sprint(e.Op)},
		{"term", e.Term == 0, fmt.Sprint(e.Term)},
		{"kind", e.Kind == "", e.Kind},
		{"key", e.Key == "", e.Key},
		{"offset", e.Offset == 0, fmt.Sprint(e.Offset)},
		{"count", e.Count == 0, fmt.Sprint(e.Count)},
		{"front", e.Front == 0, fmt.Sprint(e.Front)},
		{"last", e.Last == 0, fmt.Sprint(e.Last)},
		{"resetting", e.Resetting == 0, fmt.Sprint(e.Resetting)},
		{"boundary", e.Boundary == 0, fmt.Sprint(e.Boundary)},
	}
}

// check validates event e of the trace file whose header is h. The event's replica and partition must
// be within the counts that h declares, and its fields must match the schema for its type of event.
func (h Header) check(e observe.Event) error {
	if e.Replica < 1 || e.Replica > h.Replicas {
		return fmt.Errorf("replica %d is out of range: replicas are numbered from 1, and the header declares %d", e.Replica, h.Replicas)
	}
	if slices.Contains(h.Unrecorded, e.Replica) {
		return fmt.Errorf("replica %d has an event, but the header lists it as unrecorded", e.Replica)
	}
	if int(e.Partition) >= h.Partitions {
		return fmt.Errorf("partition %d is out of range: partitions are numbered from 0, and the header declares %d", e.Partition, h.Partitions)
	}
	d := findDesign(h.Design)
	r, ok := d.rule(e.Action)
	if !ok {
		return fmt.Errorf("unknown action %q; the design %s has %s", e.Action, d.name, d.actionNames())
	}
	if first := firstVersion(e); h.Version < first {
		name := string(e.Action)
		if e.Action == Reply && first > ReplyVersion {
			name = withKind(e)
		}
		return fmt.Errorf("%s needs version %d in the header", name, first)
	}
	if e.Action.Stateless() && (e.Applied != 0 || e.Start != 0 || e.End != 0) {
		return fmt.Errorf("%s has applied=%d start=%d end=%d, but all must be 0 because it reports no state", e.Action, e.Applied, e.Start, e.End)
	}
	for _, f := range fieldsOf(e) {
		switch {
		case f.zero && slices.Contains(r.Needs, f.name):
			return missingField(string(e.Action), f.name)
		case !f.zero && !slices.Contains(r.Needs, f.name) && !slices.Contains(r.May, f.name):
			return unusedField(string(e.Action), f.name, f.text)
		}
	}
	if err := h.checkRequest(e); err != nil {
		return err
	}
	if r.leavesDown() && (e.Generation != 0 || e.Applied != 0 || e.Start != 0 || e.End != 0) {
		return fmt.Errorf("%s has gen=%d applied=%d start=%d end=%d, but all must be 0 because the replica is down", e.Action, e.Generation, e.Applied, e.Start, e.End)
	}
	if slices.Contains(r.Needs, "gen") && e.Generation == 0 {
		return missingField(string(e.Action), "gen")
	}
	if r.Kinds != nil && !slices.Contains(r.Kinds, e.Kind) {
		return fmt.Errorf("%s: kind %q: must be one of %s", e.Action, e.Kind, strings.Join(quoted(r.Kinds), ", "))
	}
	if e.Action == NewIncarnation {
		if _, err := op.ParsePosition(e.Key); err != nil {
			return fmt.Errorf("%s: %w", e.Action, err)
		}
		if e.Count > int(e.Incarnation) {
			return fmt.Errorf("%s: count %d names an incarnation later than the event's own, %d", e.Action, e.Count, e.Incarnation)
		}
	}
	switch {
	case r.isRequest() && e.Kind == "append" && e.Offset != 0:
		return fmt.Errorf("%s of kind %s must have offset 0, not %d: Materialize assigns the offset", e.Action, e.Kind, e.Offset)
	case r.hasOpKind():
		return checkEffect(e)
	case e.Action == Answer:
		return checkAnswer(e)
	}
	return nil
}

func withKind(e observe.Event) string { return fmt.Sprintf("%s of kind %s", e.Action, e.Kind) }

// missingField is the error for a required field that is absent or zero.
func missingField(event, name string) error {
	switch name {
	case "kind", "key":
		return fmt.Errorf("%s requires the field %q", event, name)
	case "op", "front", "last":
		return fmt.Errorf("%s requires a nonzero %q (%s)", event, name, opNumbering)
	}
	return fmt.Errorf("%s requires a nonzero %q", event, name)
}

// unusedField is the error for a value in a field that the event does not have.
func unusedField(event, name, value string) error {
	return fmt.Errorf("%s does not use the field %q, but it is set to %s", event, name, value)
}

// refusals lists the names of the errors that a replica can return to a client. The trace event for a
// failed read carries one of these names in place of the kind of read.
var refusals = func() (out []string) {
	for c := op.OK + 1; c <= op.BadRequest; c++ {
		out = append(out, c.String())
	}
	return out
}()

// checkAnswer validates a trace event that reports a replica's reply to a client read. e.Kind must
// name a type of read or an error code, and the fields key and count must suit that type.
func checkAnswer(e observe.Event) error {
	switch {
	case e.Kind == "poll":
	case e.Kind == "get-bookmark" && e.Key == "":
		return missingField(withKind(e), "key")
	case e.Kind == "list-offsets" && e.Key != "":
		return unusedField(withKind(e), "key", e.Key)
	case e.Kind != "get-bookmark" && e.Kind != "list-offsets" && !slices.Contains(refusals, e.Kind):
		return fmt.Errorf("%s: kind %q: must be poll, get-bookmark, list-offsets, or one of the error codes %s", e.Action, e.Kind, strings.Join(refusals, ", "))
	case e.Count != 0 && e.Kind != "gone":
		return unusedField(withKind(e), "count", fmt.Sprint(e.Count))
	}
	return nil
}

// leavesDown reports whether the replica is down after the event, and so reports no state.
func (r *Rule) leavesDown() bool {
	return r.Action == ProcessCrash || r.Action == PowerLoss || r.Action == BeginSequence
}

// isRequest reports whether trace events with schema r describe a client's request, as Commit does.
// Such events come before the op is applied, so they lack its results, such as an append's offset.
func (r *Rule) isRequest() bool {
	return slices.Contains([]observe.Action{Commit, Hold, Release, Refuse}, r.Action)
}

// hasOpKind reports whether trace events with schema r use their field "kind" for a kind of op, such
// as "append". That kind then decides which other fields the event has.
func (r *Rule) hasOpKind() bool { return len(r.Kinds) > 0 && r.Kinds[0] == effectKinds[0] }

// checkEffect returns an error if an event's offset, count and key do not fit its kind of op.
func checkEffect(e observe.Event) error {
	takes := map[string][]string{
		"append": {"offset", "count"}, "store": {"key", "offset"}, "delete": {"key"}, "advance": {"offset"},
		observe.Poll: {"offset", "count"}, Gone: {"offset", "count"},
	}[e.Kind]
	for _, f := range fieldsOf(e) {
		if f.name != "offset" && f.name != "count" && f.name != "key" {
			continue
		}
		allowed := slices.Contains(takes, f.name)
		if !allowed && !f.zero {
			return unusedField(withKind(e), f.name, f.text)
		}
		if allowed && f.zero && f.name != "offset" && e.Kind != observe.Poll { // a poll may be empty
			return missingField(withKind(e), f.name)
		}
	}
	return nil
}
