package minimize

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/sim"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/workload"
	"purgelab/model/op"
)

// This file renders operations in the scenario language (docs/simulation.md). An operation
// that the language cannot express gets a description that the parser rejects.

// stepText renders a workload step in the syntax of a scenario script, without its client and
// partition. valid is false if a script cannot express the step, so that the text is only for
// reading.
func stepText(s *workload.Step) (words string, valid bool) {
	r := s.Request
	switch {
	case s.Recreate:
		return "recreate", true
	case r.Kind == op.Purge && s.Topic:
		return "purge-topic", true
	}
	at, valid := positionText(r)
	switch r.Kind {
	case op.Append:
		words = "append"
		for _, p := range r.Payloads {
			words += " " + string(p)
			valid = valid && !strings.ContainsAny(string(p), " \t")
		}
		return words, valid
	case op.Poll:
		return pollText(r, at, valid)
	case op.StoreBookmark:
		return "store " + keyText(r.Key) + " " + at, valid
	case op.DeleteBookmark:
		return "delete-bookmark " + keyText(r.Key), true
	case op.GetBookmark:
		return "bookmark " + keyText(r.Key), true
	case op.ListOffsets:
		if r.Which == op.OffsetForTimestamp {
			return fmt.Sprintf("offset of timestamp %d", r.Timestamp), false
		}
		return r.Which.String(), true
	case op.DeleteRecords:
		if r.At.Offset == -1 && (r.Bare || r.At.Generation == 0 && r.At.Incarnation <= 1) {
			at = "end"
		}
		return "delete-records " + at + expecting(r), r.Expected == nil && valid
	case op.Purge:
		return "purge" + expecting(r), true
	}
	return r.Kind.String(), false
}

func pollText(r *op.Request, at string, valid bool) (string, bool) {
	words := "poll " + r.Strategy.String()
	switch r.Strategy {
	case op.Next:
		words += " " + keyText(r.Key)
	case op.AtOffset:
		words = "poll at " + at
	case op.AtTimestamp:
		words += fmt.Sprintf(" %d", r.Timestamp)
		valid = false
	}
	if r.Max != 100 {
		words += fmt.Sprintf(" max=%d", r.Max)
	}
	if r.Strategy == op.Next && r.Reset != op.Earliest {
		words += " reset=" + r.Reset.String()
	}
	if r.AutoCommit {
		words += " commit"
		valid = valid && r.Strategy == op.Next
	}
	return words, valid
}

func keyText(k op.Key) string {
	if k.Kind == op.Group {
		return fmt.Sprintf("g%d", k.ID)
	}
	return fmt.Sprintf("c%d", k.ID)
}

// positionText formats the log position that request r refers to, such as the offset to poll from.
// It prints only the offset if the client sent no generation.
func positionText(r *op.Request) (string, bool) {
	if r.Bare {
		return fmt.Sprint(r.At.Offset), true
	}
	return tagged(r.At), true
}

func tagged(p op.Position) string {
	words := fmt.Sprintf("g%d:%d", p.Generation, p.Offset)
	if p.Incarnation > 1 {
		words = fmt.Sprintf("i%d:%s", p.Incarnation, words)
	}
	return words
}

func expecting(r *op.Request) string {
	if r.Expected == nil {
		return ""
	}
	return " expecting " + tagged(*r.Expected)
}

// Lines describes the faults and operations of a run for a reader, in time order.
func Lines(plan *faults.Plan, script *workload.Script) []string {
	type line struct {
		at   int64 // microseconds
		text string
	}
	var lines []line
	if plan.Network != (sim.Network{}) {
		lines = append(lines, line{0, fmt.Sprintf("the network loses %g, duplicates %g and delays %g of its messages", plan.Network.Loss, plan.Network.Duplicate, plan.Network.Slow)})
	}
	for i := range plan.Faults {
		f := &plan.Faults[i]
		lines = append(lines, line{f.At * sim.Millisecond, faultText(f)})
	}
	for i := range script.Steps {
		s := &script.Steps[i]
		words, _ := stepText(s)
		if s.Request.Partition > 0 {
			words += fmt.Sprintf(" on p%d", s.Request.Partition)
		}
		for _, x := range []struct {
			is   bool
			says string
		}{{s.NoAck, "does not wait for the reply"}, {s.Accepted, "waits only until it is accepted"}, {s.Patience > 0, fmt.Sprintf("times out after %d ms", s.Patience/sim.Millisecond)}} {
			if x.is {
				words += ", " + x.says
			}
		}
		lines = append(lines, line{s.At, fmt.Sprintf("client %d: %s", s.Client, words)})
	}
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(a.at, b.at) })
	var out []string
	for _, l := range lines {
		out = append(out, fmt.Sprintf("%6d ms  %s", l.at/sim.Millisecond, l.text))
	}
	return out
}

// faultText describes a fault.
func faultText(f *faults.Fault) string {
	var w []string
	for _, id := range f.Replicas {
		if id == 0 {
			w = append(w, "the leader")
		} else {
			w = append(w, fmt.Sprintf("r%d", id))
		}
	}
	words := string(f.Kind)
	if len(w) > 0 {
		words += " of " + strings.Join(w, ", ")
	}
	switch {
	case f.Kind == faults.CrashAt:
		words += fmt.Sprintf(", power %t, after %t, at call %d of %q", f.Power, f.After, f.Call, f.Label)
		if f.Again > 0 {
			words += fmt.Sprintf(", and again at call %d of its recovery", f.Again)
		}
	case f.Rule != "":
		words += ": " + f.Rule
	case f.Record != "":
		words += ": " + f.Record
	case f.OneWay != "":
		words += ", one way: " + f.OneWay
	case f.Network != nil:
		words += fmt.Sprintf(": loses %g, duplicates %g and delays %g of the messages", f.Network.Loss, f.Network.Duplicate, f.Network.Slow)
	}
	if f.When != "" {
		words += ", at the next " + string(f.When)
	}
	if f.By != 0 {
		words += fmt.Sprintf(" of replica %d", f.By)
	}
	if slices.Contains([]faults.Kind{faults.RepeatMessages, faults.Seal, faults.StayDown, faults.StopRequests, faults.PurgeNext, faults.Reseed}, f.Kind) {
		return words
	}
	return fmt.Sprintf("%s, for %d ms", words, f.For)
}
