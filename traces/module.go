package traces

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// dataModule is the name of the generated TLA+ module that holds the trace events for TLC.
const dataModule = "TraceData"

// firstOp is the number of the bootstrap op, with which every partition starts.
const firstOp = 1

// writeModule generates TraceData.tla, which holds the trace steps that one TLC run will validate.
// The parameter "batch" lists the traces of that run. All of them must be checked against the same
// specification, which the parameter "module" describes.
func writeModule(w io.Writer, module *traceModule, batch []*job) error {
	b := bufio.NewWriterSize(w, 1<<16)
	fmt.Fprintf(b, "---- MODULE %s ----\n\\* Written from traces; see %s.\nEXTENDS Integers, Sequences, TLC\nTraceFirst == %d\n", dataModule, module.root, firstOp)
	fmt.Fprintf(b, "TraceKeys == {%s}\n", strings.Join(quoted(batch[0].kind.keys), ", "))
	fmt.Fprintf(b, "TraceReplicas == 1 .. %d\n", batch[0].kind.replicas)
	for _, c := range module.constants {
		fmt.Fprintf(b, "%s == %s\n", c.name, tlaBool(batch[0].hasVariant(c.variant)))
	}
	fmt.Fprintf(b, "TraceFrom == <<%s>>\n", strings.Join(reachedOf(batch), ", "))
	fmt.Fprintf(b, "TraceGoesOn == <<%s>>\n", strings.Join(continued(batch), ", "))
	fmt.Fprintf(b, "TracePolicies == <<%s>>\n", strings.Join(policiesOf(batch), ", "))
	fmt.Fprintf(b, "TraceLineage == <<%s>>\n", strings.Join(lineagesOf(batch), ",\n"))
	if module.starts != nil {
		b.WriteString("TraceStarts == <<")
		for i, j := range batch {
			if i > 0 {
				b.WriteString(",\n")
			}
			fmt.Fprintf(b, "<<%s>>", j.starts)
		}
		b.WriteString(">>\n")
	}
	encode(batch).write(b)
	b.WriteString("====\n")
	return b.Flush()
}

// reachedOf returns, for each trace in one TLC run, how far TLC has already got through its steps in
// earlier runs. The count is relative to this run's first step. When TLC is run again to explain a
// rejection, it prints states only from that point on.
func reachedOf(batch []*job) []string {
	out := make([]string, len(batch))
	for i, j := range batch {
		out[i] = strconv.Itoa(max(j.reached-j.from, 0))
	}
	return out
}

// continued returns a TLA+ Boolean for each trace that one TLC run validates. It is TRUE if the run
// covers only a part of the trace, so that a later run must continue it.
func continued(batch []*job) []string {
	out := make([]string, len(batch))
	for i, j := range batch {
		out[i] = tlaBool(!j.last())
	}
	return out
}

func lineagesOf(batch []*job) []string {
	out := make([]string, len(batch))
	for i, j := range batch {
		out[i] = "{" + j.lineage + "}"
	}
	return out
}

func tlaBool(b bool) string { return strings.ToUpper(strconv.FormatBool(b)) }

// policiesOf returns a TLA+ record of each job's settings: the durability policies, where writes are
// buffered, the offset that means "none", and whether the replicas elect leaders. They elect none if a
// test driver decides which ops commit.
func policiesOf(batch []*job) []string {
	out := make([]string, len(batch))
	for i, j := range batch {
		var stores []string
		for _, r := range j.stores {
			stores = append(stores, strconv.Itoa(r))
		}
		out[i] = fmt.Sprintf("[messages |-> %s, bookmarks |-> %s, elects |-> %s, buffered |-> %s, stores |-> {%s}, absent |-> %d, accepts |-> %s, sessions |-> %d, unrecorded |-> %d]",
			tlaBool(j.messages), tlaBool(j.bookmarks), tlaBool(j.elects()), tlaBool(j.buffered), strings.Join(stores, ", "), j.absent, tlaBool(j.accepts), j.sessions, j.unrecorded)
	}
	return out
}

func (j *job) elects() bool {
	return slices.ContainsFunc(j.steps, func(s step) bool { return s.Action == BecomeLeader })
}

func quoted(words []string) []string {
	out := make([]string, len(words))
	for i, w := range words {
		out[i] = `"` + w + `"`
	}
	return out
}

// keysOf returns the sorted bookmark keys (consumers and consumer groups) that occur in the traces
// that the given jobs validate.
func keysOf(batch []*job) []string {
	seen := map[string]bool{}
	var out []string
	for _, j := range batch {
		for i := range j.steps {
			for _, k := range append([]string{j.steps[i].Key}, j.steps[i].keys...) {
				if k != "" && !seen[k] {
					seen[k] = true
					out = append(out, k)
				}
			}
		}
	}
	slices.Sort(out)
	return out
}

// number returns a numeric field of a trace step, given the short name that the field has in TLA+.
// For example, "o" is the offset and "g" is the generation.
func (s *step) number(field string) int64 {
	switch field {
	case "op":
		return int64(s.Op)
	case "o":
		return int64(s.Offset)
	case "n":
		return int64(s.Count)
	case "g":
		return int64(s.Generation)
	case "q":
		return int64(s.requested)
	case "s":
		return int64(s.session)
	case "r":
		return int64(s.Replica)
	case "t":
		return int64(s.Term)
	case "f":
		return int64(s.Front)
	case "l":
		return int64(s.Last)
	case "b":
		return int64(s.Boundary)
	case "x":
		return int64(s.Resetting)
	case "ai":
		return int64(s.common.Incarnation)
	case "ag":
		return int64(s.common.Generation)
	case "ao":
		return int64(s.common.Offset)
	case "u":
		if s.inferred || s.moved {
			return 1
		}
		return 0
	case "ap":
		return int64(s.Applied)
	case "st":
		return int64(s.Start)
	case "en":
		return int64(s.End)
	}
	panic("traces: no field " + field + " of a record")
}
