package bugreport

import (
	"fmt"
	"strings"

	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/powerfs"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/excerpt"
	"purgelab/model/operation"
)

// shownCalls bounds each list of calls or dropped changes. The call that was hit is always shown.
const shownCalls = 200

// describeFault returns the sentence of a bug report that begins a fault on some nodes.
func describeFault(s *script.Step, nodes string) string {
	t, failure := s.Target, string(s.Target.Failure)
	call := fmt.Sprintf("the next %s of %s", t.Kind, code(t.Pattern))
	if t.Nth > 1 {
		call = fmt.Sprintf("%s number %d of %s, counted from now", t.Kind, t.Nth, code(t.Pattern))
	}
	if t.Failure == powerfs.ShortWrite {
		failure = "a short write of half its bytes"
	}
	text := strings.NewReplacer("{}", nodes, "{call}", call, "{failure}", failure).Replace(s.Fault().Report.Begin)
	if t.Recovery {
		return fmt.Sprintf("Kill %s with SIGKILL. %s Start %[1]s again.", nodes, text)
	}
	return text
}

// describeCalls lists the file system calls that the probe's faults have seen, with the reply among them,
// and what each power loss has dropped. It returns "" if no fault was at a call.
func (p probe) describeCalls() string {
	var b strings.Builder
	line := func(format string, args ...any) {
		b.WriteString(excerpt.Escape(strings.ReplaceAll(fmt.Sprintf(format, args...), p.Result.Topic, reportTopic)) + "\n")
	}
	for _, e := range p.Result.Faults {
		f := fault.Named(e.Fault)
		if f == nil {
			continue
		}
		if f.AtCall {
			p.listCalls(&e, line)
		}
		if e.Loss != nil {
			for text := range strings.Lines(strings.Join(e.Loss.Account(), "\n")) {
				line("%s", strings.TrimSuffix(text, "\n"))
			}
		}
	}
	return b.String()
}

func (p probe) listCalls(e *fault.Event, line func(string, ...any)) {
	request := p.requestAfter(e)
	if request == nil {
		line("Calls of the recovery, under %s:", e.Fault)
	} else {
		line("Calls of %s, under %s:", request.DescribeRequest(), e.Fault)
	}
	replied := request == nil
	reply := func() {
		if !replied && request.HasAnswer() {
			line("     the client has the reply: %s", request.DescribeAnswer())
		} else if !replied {
			line("     the request has failed")
		}
		replied = true
	}
	for i, c := range e.Calls {
		if !replied && request.HasAnswer() && request.Return < c.At {
			reply()
		}
		if i < shownCalls || c.Hit {
			line("%3d  %s", i+1, describeCall(c, e))
		} else if i == shownCalls {
			line("     and further calls")
		}
	}
	reply()
}

// requestAfter returns the request whose calls a fault has watched, or nil for a recovery.
func (p probe) requestAfter(e *fault.Event) *operation.Op {
	for i := 0; !e.Target.Recovery && p.History != nil && i < len(p.History.Foreign); i++ {
		if o := &p.History.Foreign[i]; o.Call > e.From {
			return o
		}
	}
	return nil
}

func describeCall(c fault.Call, e *fault.Event) string {
	text := fmt.Sprintf("%-9s %s", c.Kind, c.Path)
	if c.To != "" {
		text += " to " + c.To
	} else if c.Kind == powerfs.Write {
		text += fmt.Sprintf(", %d bytes", c.Bytes)
	}
	switch {
	case !c.Hit:
		return text
	case e.Target.Failure != "":
		return text + "   <== FAILED: " + string(e.Target.Failure)
	}
	return text + "   <== STOPPED before this call"
}
