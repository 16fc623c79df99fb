package fault

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/vfs/powerfs"
	"purgelab/model/operation"
)

// shownCalls bounds each list of calls. The call that was hit is always shown.
const shownCalls = 200

// Account lists the file system calls that faults have seen, with the replies to the history's operations among
// them, and what each power loss has kept and dropped. It returns no lines if the events have none of that.
func Account(events []Event, history []operation.Op) (lines []string) {
	for _, e := range events {
		if race := e.DescribeRace(history); race != "" {
			lines = append(lines, race)
		}
		if f := Named(e.Fault); f != nil && f.AtCall {
			lines = append(lines, e.listCalls(e.request(history))...)
		}
		if e.Overlap != "" && slices.ContainsFunc(history, func(o operation.Op) bool { return o.F == operation.RecreateTopic && o.Call > e.From && o.Call < e.To }) {
			lines = append(lines, "A request that overlapped the re-creation may have reached either topic. A violation counts only if neither fits.")
		}
		if e.Loss != nil {
			lines = append(lines, strings.Split(strings.Join(e.Loss.Account(), "\n"), "\n")...)
		}
	}
	return lines
}

// DescribeRace says in a sentence which request stopped at which call, and what ran meanwhile. It returns "" unless
// the event has an Overlap.
func (e *Event) DescribeRace(history []operation.Op) string {
	first, hit := e.request(history), slices.IndexFunc(e.Calls, func(c Call) bool { return c.Hit })
	if e.Overlap == "" || first == nil || hit < 0 {
		return ""
	}
	var others []string
	for _, o := range history {
		repeated := o.F == operation.RecreateTopic && o.Again
		if o.Call > first.Call && o.Call < e.To && !repeated && (others == nil || o.Writes()) {
			others = append(others, fmt.Sprintf("%q", o.DescribeRequest()))
		}
	}
	verb, call := map[Overlap]string{Waited: "began", Overtook: "ran"}[e.Overlap], e.Calls[hit]
	return fmt.Sprintf("The request %q stopped %s its call \"%s %s\", while %s %s.",
		first.DescribeRequest(), e.Target.When(), call.Kind, call.Path, strings.Join(others, " and "), verb)
}

// request returns the request whose calls a fault has watched, or nil for a recovery.
func (e *Event) request(history []operation.Op) *operation.Op {
	for i := 0; !e.Target.Recovery && i < len(history); i++ {
		if o := &history[i]; o.Call > e.From {
			return o
		}
	}
	return nil
}

func (e *Event) listCalls(request *operation.Op) []string {
	watched, reply := "the recovery", ""
	if request != nil {
		if watched, reply = request.DescribeRequest(), "     the request has failed"; request.HasAnswer() {
			reply = "     the client has the reply: " + request.DescribeAnswer()
		}
	}
	if !Named(e.Fault).Traces {
		watched += ", under " + e.Fault
	}
	lines := []string{"Calls of " + watched + ":"}
	for i, c := range e.Calls {
		if reply != "" && request.HasAnswer() && request.Return < c.At {
			lines, reply = append(lines, reply), ""
		}
		if i < shownCalls || c.Hit {
			lines = append(lines, fmt.Sprintf("%3d  %s", i+1, e.describeCall(c)))
		} else if i == shownCalls {
			lines = append(lines, "     and further calls")
		}
	}
	if reply != "" {
		lines = append(lines, reply)
	}
	return lines
}

func (e *Event) describeCall(c Call) string {
	text := fmt.Sprintf("%-9s %s", c.Kind, c.Path)
	if c.To != "" {
		text += " to " + c.To
	} else if c.Kind == powerfs.Write {
		text += fmt.Sprintf(", %d bytes", c.Bytes)
	}
	switch {
	case !c.Hit:
		return text
	case Named(e.Fault).Holds:
		return text + "   <== HELD " + e.Target.When() + " this call; the calls of both sides follow"
	case e.Target.Failure != "":
		return text + "   <== FAILED: " + string(e.Target.Failure)
	}
	return text + "   <== STOPPED before this call"
}

// OnlyPOSIX reports whether a power loss among the events has left a state that ext4 cannot leave. It returns nil
// if none has dropped anything on the FUSE disk.
func OnlyPOSIX(events []Event) (only *bool) {
	for _, e := range events {
		if e.Loss != nil && e.Loss.DroppedCount > 0 && (only == nil || !*only) {
			only = &e.Loss.OnlyPOSIX
		}
	}
	return only
}
