// Package bugreport writes the files that describe a probe: its result, its failure page, and the report for
// a broker's maintainers.
package bugreport

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/fault/powerfs"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/run"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/model/broker"
	"purgelab/model/excerpt"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// reportTopic stands for the topic's random name in a bug report.
const reportTopic = "test"

// Report describes a replayed script that showed a violation, in terms that need no knowledge of
// purgelab.
type Report struct {
	// violation is the one that the steps lead to, and others holds those that the replay showed besides.
	violation check.Violation
	others    []check.Violation
	version   string
	// configuration, steps, observed and program are Markdown. Only some brokers have a program.
	configuration, steps, observed, program string
	// baseline is Markdown too, and empty unless the replay was compared with one.
	baseline string
	// calls is plain text, and empty unless a fault was at a file system call.
	calls string
	// command replays the script from a file named FILE.
	command string
}

// historyLine matches the mention of a line of the history in a violation's reason.
var historyLine = regexp.MustCompile(`\bline (\d+)\b`)

// probe is a probe that has ended.
type probe struct{ *run.Probe }

// New builds the report of a replayed script, which leads to its worst violation. It reads the nodes'
// configurations from the log directory.
func New(replay *run.Probe) *Report {
	p, v := probe{replay}, triage.Harms(replay.Result.Violations)[0]
	r := p.reportSteps(v)
	b := &Report{violation: v, version: p.Result.Version, configuration: p.describeConfiguration(r.Consumers)}
	b.others = slices.DeleteFunc(slices.Clone(p.Result.Violations), func(other check.Violation) bool { return other.Class == v.Class })
	b.others = slices.CompactFunc(b.others, func(x, y check.Violation) bool { return x.Class == y.Class })
	b.command, b.calls = p.ReplayCommand(p.Script, "FILE"), p.describeCalls()
	var steps strings.Builder
	stepOf := map[string]string{} // by the mention of a line
	for _, s := range r.Steps {
		var requests []string
		for _, q := range s.Requests {
			requests, stepOf[fmt.Sprint("line ", q.Line)] = append(requests, p.explain(q.Op)+describeTime(q)+" → "+p.describeReply(q.Op)), fmt.Sprint("step ", s.Number)
			if len(v.Shown) > 0 && q.Line == v.Shown[len(v.Shown)-1].Line {
				b.observed = fmt.Sprintf("In step %d: %s\n\n", s.Number, requests[len(requests)-1])
			}
		}
		steps.WriteString(describeStep(s, requests, r.Jitter))
	}
	b.steps, b.baseline = steps.String()+p.describeOtherTopics(), p.describeBaseline(r)
	if conforming, ok := p.Topic.Broker.(adapter.Conforming); ok && p.Script.Case() != "" {
		if len(v.Shown) == 0 && len(p.Script.Steps) == 1 { // the other requests are only the probe's final reads
			b.steps = ""
		}
		b.steps += "\n" + conforming.ExplainCase(p.Script.Case())
	}
	b.observed += code(historyLine.ReplaceAllStringFunc(v.Reason, func(line string) string { return cmp.Or(stepOf[line], line) }))
	if triage.ClassOf(v) == broker.NodeFailed {
		b.observed += p.describeLogs()
	}
	for _, note := range p.AdapterNotes {
		b.observed += "\n\nDuring the run, the client also noted: " + code(p.withoutClusterDir(note))
	}
	// A program compares no timestamps, because they differ in each run.
	if programming, ok := p.Topic.Broker.(adapter.Programming); ok && p.Script.Others == nil && triage.ClassOf(v) != broker.WrongBoundaryTime {
		var err error
		if b.program, err = programming.Program(r); err != nil {
			p.Warn("could not write the program of %s: %v", result.BugFile, err)
		}
	}
	for _, text := range []*string{&b.configuration, &b.steps, &b.observed, &b.baseline, &b.program} {
		*text = strings.ReplaceAll(*text, p.Result.Topic, reportTopic)
	}
	return b
}

func (p probe) explain(o *operation.Op) string {
	if b, ok := p.Topic.Broker.(adapter.Explaining); ok {
		if text := b.Explain(o); text != "" {
			return text
		}
	}
	return code(o.DescribeRequest())
}

// describeOtherTopics says what a script's further topics do, or returns "" if it has none.
func (p probe) describeOtherTopics() string {
	if p.Script.Others == nil {
		return ""
	}
	return fmt.Sprintf("\nThe failure needs %d topics on the broker, all created first. The others send their requests %s these steps; the script below lists them.\n",
		1+len(p.Script.Others), p.Script.Order)
}

func describeTime(r adapter.Request) string {
	if r.TimeOf == nil {
		return ""
	}
	relation := map[op.Timestamp]string{-1: "1 less than ", 1: "1 more than "}[*r.Ask.Timestamp-*r.TimeOf.Timestamp]
	return " (the time is " + relation + "that of " + code(string(r.TimeOf.Payload)) + ")"
}

// describeStep returns a step as an item of a Markdown list, given the descriptions of its requests.
func describeStep(s adapter.ReportStep, requests []string, jitter bool) string {
	text := fmt.Sprintf("%d. ", s.Number)
	if s.Races && jitter {
		text += fmt.Sprintf("At a random time up to %s after the previous step began, without waiting for its reply: ", 2*s.Delay)
	} else if s.Races {
		text += fmt.Sprintf("%s after the previous step began, without waiting for its reply: ", s.Delay)
	}
	if len(requests) > 1 {
		return text + "One after the other:\n    - " + strings.Join(requests, "\n    - ") + "\n"
	}
	return text + s.Text + strings.Join(requests, "") + "\n"
}

func (p probe) describeConfiguration(consumers []string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "- Version: %s\n- Nodes: %d\n", code(p.Result.Version), p.Nodes)
	if p.Local() {
		fmt.Fprintf(&b, "- Platform: %s/%s, on loopback\n", runtime.GOOS, runtime.GOARCH)
		b.WriteString(p.describeDisk())
	}
	if p.NodeCommand != "" && !p.HoldsLogin(p.NodeCommand) {
		fmt.Fprintf(&b, "- Command of a node: %s\n", code(p.NodeCommand))
	}
	if size := p.Settings[adapter.PayloadBytes.Name]; size != "" {
		fmt.Fprintf(&b, "- Each message is padded with random text to %s bytes.\n", size)
	}
	if e, ok := p.Topic.Broker.(adapter.Explaining); ok {
		for _, line := range e.Setup(consumers) {
			fmt.Fprintf(&b, "- %s\n", line)
		}
	} else {
		for _, s := range p.KnownSettings() {
			if value := p.Settings[s.Name]; value != "" && s.Name != adapter.PayloadBytes.Name {
				fmt.Fprintf(&b, "- Setting %s (%s)\n", code(s.Name+"="+value), s.Help)
			}
		}
	}
	if p.Needs(fault.Proxy) {
		b.WriteString("- The nodes reach each other through proxies, which hold the traffic back. Replace their addresses with those of the nodes.\n")
	}
	for node := range p.Nodes {
		for _, extension := range []string{".conf", ".properties"} {
			name := cluster.NodeName(node) + extension
			if text, err := p.ReadLog(name); err == nil {
				fmt.Fprintf(&b, "\n`%s`:\n\n```\n%s```\n", name, p.withoutClusterDir(string(text)))
			}
		}
	}
	return b.String()
}

// describeLogs returns the end of each node's log.
func (p probe) describeLogs() (text string) {
	const shownLines = 40
	for node := range p.Nodes {
		name := cluster.NodeName(node) + ".log"
		log, _ := p.ReadLog(name) // a missing log is shown as empty
		lines := slices.Collect(strings.Lines(p.withoutClusterDir(string(log))))
		text += fmt.Sprintf("\n\n`%s` ends with:\n", name)
		for _, line := range lines[max(len(lines)-shownLines, 0):] {
			text += "\n    " + excerpt.Message(strings.TrimRight(line, "\r\n"))
		}
	}
	return text
}

// withoutClusterDir makes the paths in a text relative to the temporary directory of the nodes.
func (p probe) withoutClusterDir(text string) string {
	if p.ClusterDir == "" {
		return text
	}
	return strings.ReplaceAll(text, p.ClusterDir, ".")
}

// Markdown renders the bug report. r is nil if the user supplied the script, and disk unless it
// failed on the FUSE disk.
func (b *Report) Markdown(s *script.Script, r *result.Reproduction, disk *result.DiskReplay) []byte {
	var out bytes.Buffer
	v := b.violation
	fmt.Fprintf(&out, "# %s: %s\n\n", code(b.version), cmp.Or(string(v.Class), "a reply that no order of the requests explains"))
	fmt.Fprintf(&out, "## Configuration\n\n%s\n## Steps\n\nEach request is followed by its reply. A read shows each message as position=payload.\n\n%s\n", b.configuration, b.steps)
	fmt.Fprintf(&out, "## Expected\n\n%s%s.\n\n## Observed\n\n", strings.ToUpper(v.Promise[:1]), v.Promise[1:])
	fmt.Fprintf(&out, "%s\n\n", b.observed)
	for _, other := range b.others {
		fmt.Fprintf(&out, "The same run broke another guarantee (%s): %s.\n\n", cmp.Or(string(other.Class), "no class"), other.Promise)
	}
	if s.Attempts > 1 {
		fmt.Fprintf(&out, "The violation depends on timing, and may need %d runs or more.\n\n", s.Attempts)
	}
	if r != nil {
		fmt.Fprintf(&out, "These steps showed a violation in %d of %d runs, each with a new topic", r.Reproduced, r.Replays)
		fmt.Fprint(&out, " and, unless the broker was already running, new servers.\n\n")
	}
	if disk != nil {
		fmt.Fprintf(&out, "The violation occurred on the simulated disk, and was %s.\n\n", excerpt.Message(disk.String()))
	}
	if b.baseline != "" {
		fmt.Fprintf(&out, "## Baseline\n\n%s\n", b.baseline)
	}
	if b.calls != "" {
		fmt.Fprintf(&out, "## File system calls\n\n    %s\n\n", strings.ReplaceAll(strings.TrimSpace(b.calls), "\n", "\n    "))
	}
	if b.program != "" {
		fmt.Fprintf(&out, "## Program\n\n%s\n", b.program)
	}
	fmt.Fprintf(&out, "## Script\n\n%s runs these steps from the file below. It also makes further reads, with further consumers, "+
		"which this report leaves out.\n\n```\n%s```\n", verbatim(b.command), s)
	return out.Bytes()
}

// verbatim formats a command as the subject of a Markdown sentence. Unlike code, it alters no
// character, so a command that inline code cannot hold becomes an indented block.
func verbatim(command string) string {
	if !strings.ContainsAny(command, "`\r\n") {
		return "`" + command + "`"
	}
	indent := strings.NewReplacer("\r\n", "\r\n    ", "\n", "\n    ", "\r", "\r    ")
	return "    " + indent.Replace(command) + "\n\nThat command"
}

// code formats a broker's or a user's text as Markdown inline code, so that it cannot add markup.
func code(text string) string { return "`" + strings.ReplaceAll(excerpt.Message(text), "`", "'") + "`" }

// describeDisk returns the line of a bug report that names the disk, or "" if no fault needs one.
func (p probe) describeDisk() string {
	switch disk := p.DiskKind(); disk {
	case "":
		return ""
	case powerfs.FUSE:
		return "- Disk: simulated. A power loss may drop each write whose file was not fsynced, and each new name, rename or removal whose directory was not. " +
			"The disk does not see `syncfs`, so disregard such a loss if the broker relies on that call.\n"
	default:
		return fmt.Sprintf("- Disk: %s on a loop device. A power loss drops what the kernel has not yet written to that device.\n", disk)
	}
}
