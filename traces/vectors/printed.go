package vectors

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"purgelab/traces/tlc"
)

// This file converts the records that TLC prints.

func edgeOf(v tlc.Value) edge {
	return edge{
		from: text(field(v, "from")), to: text(field(v, "to")), move: text(field(v, "move")),
		situation: text(field(v, "situation")), simple: field(v, "simple").Text == "TRUE",
		recreates: field(v, "recreates").Text == "TRUE", removes: field(v, "removes").Text == "TRUE",
	}
}

func stepOf(v tlc.Value) Step {
	return Step{
		Action: Action(text(field(v, "action"))), Situation: text(field(v, "situation")),
		Ops: each(field(v, "ops"), opOf),
	}
}

// addOutcomes adds the reply, the faults and the outcomes to a step. The journal includes the step's ops.
func addOutcomes(s *Step, v tlc.Value, journal []Op) {
	reply := field(v, "reply")
	s.Resend = []Op{}
	s.Reply, s.Faults = Reply{text(field(reply, "result")), number(reply, "start")}, number(v, "faults")
	if s.writes() {
		s.Faults, s.WriteFaults = 0, s.Faults
	}

	// TLC prints an op to send again as its number, the count of messages to leave out, and its offset.
	indexes := map[[3]Int]Int{}
	resend := func(printed tlc.Value) Int {
		key := [3]Int(each(printed, integer))
		if _, listed := indexes[key]; !listed {
			o := journal[key[0]-1]
			o.Messages, o.Offset = o.Messages[key[1]:], key[2]
			indexes[key] = Int(len(s.Resend))
			s.Resend = append(s.Resend, o)
		}
		return indexes[key]
	}
	outcomes := func(set tlc.Value) []Outcome {
		type printed struct {
			Outcome
			redo tlc.Value
		}
		all := each(set, func(o tlc.Value) printed { return printed{outcomeOf(o), field(o, "redo")} })
		// The order in which TLC prints a set is not defined.
		slices.SortFunc(all, func(a, b printed) int { return compareOutcomes(a.Outcome, b.Outcome) })
		sorted := make([]Outcome, len(all))
		for i, o := range all {
			sorted[i] = o.Outcome
			sorted[i].Redo = each(o.redo, resend)
		}
		return sorted
	}
	s.Retry = each(field(v, "retry"), resend)
	s.Outcomes, s.Interrupted = outcomes(field(v, "outcomes")), outcomes(field(v, "interrupted"))
}

// outcomeOf converts all fields of an outcome but Redo.
func outcomeOf(v tlc.Value) Outcome {
	needs := each(field(v, "needs"), func(name tlc.Value) Guarantee { return Guarantee(text(name)) })
	slices.Sort(needs)
	return Outcome{
		Start: number(v, "start"), MaxStart: number(v, "maxStart"), End: number(v, "end"),
		Messages: each(field(v, "messages"), payload), Bookmark: number(v, "bookmark"), Needs: needs,
	}
}

func compareOutcomes(a, b Outcome) int {
	return cmp.Or(
		cmp.Compare(len(a.Needs), len(b.Needs)), slices.Compare(a.Needs, b.Needs), cmp.Compare(a.Start, b.Start),
		cmp.Compare(a.End, b.End), cmp.Compare(a.Bookmark, b.Bookmark), slices.Compare(a.Messages, b.Messages),
		cmp.Compare(a.MaxStart, b.MaxStart))
}

func opOf(v tlc.Value) Op {
	return Op{
		Number: number(v, "number"), Kind: Kind(text(field(v, "kind"))), Messages: each(field(v, "messages"), payload),
		Generation: number(v, "generation"), Offset: number(v, "offset"), Incarnation: number(v, "incarnation"),
	}
}

// payload returns the text of a message that the specification knows by its number. The lengths vary,
// so that a stale index does not happen to point at the start of a new message.
func payload(v tlc.Value) string {
	n, _ := strconv.Atoi(v.Text)
	return "m" + v.Text + strings.Repeat("x", n*n%7)
}

// each converts the elements of a sequence. The result is not nil, because ITF has no null.
func each[T any](sequence tlc.Value, convert func(tlc.Value) T) []T {
	out := make([]T, len(sequence.Items))
	for i, item := range sequence.Items {
		out[i] = convert(item)
	}
	return out
}

func field(record tlc.Value, name string) tlc.Value {
	v, _ := record.Field(name)
	return v
}

func number(record tlc.Value, name string) Int { return integer(field(record, name)) }

func integer(v tlc.Value) Int {
	n, _ := strconv.Atoi(v.Text)
	return Int(n)
}

func text(v tlc.Value) string { return strings.Trim(v.Text, `"`) }

func texts(sequence tlc.Value) []string { return each(sequence, text) }
