package bugreport

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/internal/secrets"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/report"
	"purgelab/model/operation"
)

// exit returns the first event of a node that exited by itself and was started again, or nil.
func (p probe) exit() *fault.Event {
	if i := slices.IndexFunc(p.Result.Faults, func(e fault.Event) bool { return e.Fault == fault.Exit }); i >= 0 {
		return &p.Result.Faults[i]
	}
	return nil
}

// calledAt returns the time of a request on the clock of the faults.
func (p probe) calledAt(o *operation.Op) int64 {
	t, _ := strconv.ParseInt(p.History.TimeText(o.Call), 10, 64) // the probe has written it
	return t
}

// fatalRequest returns the first request that a failed node left without a reply, or nil. Only the requests between the
// last injected fault and the node's exit count.
func (p probe) fatalRequest() (first *operation.Op) {
	exit, ops := p.exit(), p.operations()
	var healed int64
	for _, e := range p.Result.Faults {
		if exit == nil || e.From < exit.From {
			healed = max(healed, e.To)
		}
	}
	for i := range ops {
		o := &ops[i]
		replied := o.HasAnswer() || p.History.Availability.ErrorReplies[o.Line].Text != ""
		switch at := p.calledAt(o); {
		case at < healed || exit != nil && at > exit.From:
		case !replied:
			first = cmp.Or(first, o)
		case p.Nodes == 1: // the node was still running
			first = nil
		}
	}
	return first
}

// logs returns the panic in each node's log. With all set, it also returns the end of each log that has none.
// Unless the user shares the logs, it only says where they are.
func (p probe) logs(all bool) (sections []report.Section) {
	const shownLines = 40
	if !p.ShareLogs {
		where := fmt.Sprintf("The logs of this run may hold passwords, so they are only in the private directory %s. With %s, a report quotes a node that has failed.",
			code(p.LogsDir()), code("--share-logs"))
		if _, err := p.ReadLog(secrets.WithheldLog); err == nil {
			where += fmt.Sprintf(" The log %s has the words in place of %s.", code(secrets.WithheldLog), code(secrets.Private))
		}
		return []report.Section{{Paragraphs: []string{where}}}
	}
	for node := range p.Nodes {
		name := cluster.NodeName(node) + ".log"
		log, _ := p.ReadLog(name) // a missing log is shown as empty
		lines := slices.Collect(strings.Lines(p.anonymous(string(log))))
		s, from := report.Section{Paragraphs: []string{code(name) + " ends with:"}}, max(len(lines)-shownLines, 0)
		if i := slices.IndexFunc(lines, panicLine.MatchString); i >= 0 { // a long stack or a restart may follow
			s.Paragraphs[0], from = fmt.Sprintf("%s has, from line %d:", code(name), i+1), i
		} else if !all {
			continue
		}
		for _, line := range lines[from:min(from+shownLines, len(lines))] {
			s.Listing += excerpt.Message(strings.ReplaceAll(strings.TrimRight(line, "\r\n"), "\t", "    ")) + "\n"
		}
		sections = append(sections, s)
	}
	return sections
}

// panicLine matches the first line of a panic in Go or Rust.
var panicLine = regexp.MustCompile(`^(panic: |fatal error: |thread .* panicked at )`)
