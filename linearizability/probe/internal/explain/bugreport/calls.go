package bugreport

import (
	"cmp"
	"fmt"
	"strings"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/excerpt"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
)

var failureTexts = map[powerfs.Failure]string{
	powerfs.ShortWrite:  "a short write of half its bytes",
	powerfs.FailsBefore: "an error before it takes effect",
	powerfs.FailsAfter:  "an error after it takes effect",
	powerfs.Aborts:      "an SQL error that aborts its transaction",
	powerfs.SlowsDown:   "the status 503 (SlowDown)",
	powerfs.FailsKeys:   "the status 200 and an error for each of its keys",
}

// callsTitle returns the heading of describeCalls.
func (p probe) callsTitle() string {
	if p.Store != "" {
		return "Calls to the store"
	}
	return "File system calls"
}

// describeFault returns the sentence of a bug report that begins a fault on some nodes.
func describeFault(s *script.Step, nodes string) string {
	t, failure := s.Target, cmp.Or(failureTexts[s.Target.Failure], string(s.Target.Failure))
	kind, of := t.Kind, "of"
	if name, ok := map[string]string{powerfs.SQL: "SQL statement", powerfs.HTTP: "HTTP request"}[kind]; ok {
		kind, of = name, "that matches"
	}
	call := fmt.Sprintf("the next %s %s %s", kind, of, code(t.Pattern))
	if t.Nth > 1 {
		call = fmt.Sprintf("%s number %d %s %s, counted from now", kind, t.Nth, of, code(t.Pattern))
	}
	text := strings.NewReplacer("{}", nodes, "{call}", call, "{when}", t.When(), "{failure}", failure).Replace(s.Fault().Report.Begin)
	if s.Fault().NamesState {
		text += describeState(t.State)
	}
	if t.Recovery {
		return fmt.Sprintf("Kill %s with SIGKILL. %s Start %[1]s again.", nodes, text)
	}
	return text
}

// describeState returns the sentence that says which unsynced changes a power loss keeps, or "".
func describeState(s powerfs.State) string {
	change := fmt.Sprintf("the %s of %s", s.Change.Kind, code(s.Change.Pattern))
	if s.Change.Nth > 1 {
		change = fmt.Sprintf("%s number %d of %s", s.Change.Kind, s.Change.Nth, code(s.Change.Pattern))
	}
	outcome, named := map[powerfs.Rule]string{
		powerfs.KeepAll:       "all are kept",
		powerfs.KeepNone:      "none is kept",
		powerfs.KeepJournaled: "only those that ext4 has committed to its journal are kept",
		powerfs.KeepOne:       "only " + change + " is kept",
		powerfs.DropOne:       "only " + change + " is lost",
		powerfs.TearOne:       "only the second half of " + change + " is lost",
		powerfs.ZeroOne:       "only the data of " + change + " and of later writes to that file is lost, and the file keeps its new length",
	}[s.Rule]
	if !named {
		return ""
	}
	return " Of the changes that were not fsynced, " + outcome + "."
}

// describeCalls returns the text of fault.Account for the probe.
func (p probe) describeCalls() string {
	var b strings.Builder
	for _, line := range fault.Account(p.Result.Faults, p.operations()) {
		b.WriteString(excerpt.Escape(strings.ReplaceAll(line, p.Result.Topic, reportTopic)) + "\n")
	}
	return b.String()
}
