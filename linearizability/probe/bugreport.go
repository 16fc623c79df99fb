package probe

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/cluster"
	"purgelab/linearizability/probe/internal/nemesis"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/target"
	"purgelab/model/excerpt"
	"purgelab/model/operation"
)

// reportTopic stands for the topic's random name in a bug report.
const reportTopic = "test"

// bugReport describes a replayed script that showed a violation, in terms that need no knowledge of
// purgelab.
type bugReport struct {
	violation check.Violation
	version   string
	// configuration and steps are Markdown.
	configuration, steps string
	// decisive is the number of the step that shows the violation, and request its request.
	decisive int
	request  string
	// command replays the script from a file named FILE.
	command string
}

// bugReport builds the report of a replayed script that showed violation v. It reads the node's
// configuration from the log directory.
func (p *probe) bugReport(v check.Violation) *bugReport {
	b := &bugReport{violation: v, version: p.result.Version, configuration: p.describeConfiguration()}
	b.command = p.replayCommand(p.script, "FILE")
	ops := map[int]*operation.Op{}
	for i := range p.history.Foreign {
		ops[p.history.Foreign[i].Line] = &p.history.Foreign[i]
	}
	var cited []int
	for _, s := range b.violation.Shown {
		cited = append(cited, s.Line)
	}
	var steps strings.Builder
	for i, played := range p.played {
		step := &script.Step{}
		if i < len(p.script.Steps) {
			step = &p.script.Steps[i]
		}
		var requests []string
		for _, line := range played.Lines {
			// Of the probe's own requests, only the writes and the cited reads matter.
			if o := ops[line]; o != nil && (step.IsRequest() || o.F == operation.Append || slices.Contains(cited, line)) {
				requests = append(requests, fmt.Sprintf("%s → %s", p.explain(o), code(o.DescribeAnswer())))
				if len(cited) > 0 && line == cited[len(cited)-1] {
					b.decisive, b.request = i+1, requests[len(requests)-1]
				}
			}
		}
		text := describeStep(step, p.Nodes)
		switch {
		case played.Skipped != "":
			text += "Skipped: " + code(step.String())
		case step.IsRequest() && len(requests) == 1:
			text, requests = text+requests[0], nil
		case step.IsRequest():
			text += "One after the other:"
		}
		fmt.Fprintf(&steps, "%d. %s\n", i+1, text)
		for _, request := range requests {
			fmt.Fprintf(&steps, "    - %s\n", request)
		}
	}
	anonymous := strings.NewReplacer(p.result.Topic, reportTopic)
	b.steps, b.request, b.configuration = anonymous.Replace(steps.String()), anonymous.Replace(b.request), anonymous.Replace(b.configuration)
	return b
}

func (p *probe) explain(o *operation.Op) string {
	if b, ok := p.broker.(target.Explaining); ok {
		if text := b.Explain(o); text != "" {
			return text
		}
	}
	return code(o.DescribeRequest())
}

// describeStep returns the English description of a script step, for a bug report. If the step
// overlaps the previous one, the text starts by saying when it begins. Requests get no other text,
// because the caller describes them.
func describeStep(s *script.Step, nodes int) (text string) {
	if s.Races {
		text = fmt.Sprintf("%s after the previous step began, without waiting for its reply: ", s.Delay)
	}
	who := map[nemesis.Role]string{nemesis.All: "all nodes", nemesis.Leader: "the leader", nemesis.Follower: "a follower"}[s.Role]
	if nodes == 1 {
		who = "the server"
	}
	sentence := map[string]string{
		nemesis.Kill:       "Kill {} with SIGKILL.",
		nemesis.Restart:    "Stop {} with SIGTERM.",
		nemesis.Pause:      "Pause {} with SIGSTOP.",
		nemesis.Partition:  "Hold back the traffic between {} and the other nodes.",
		nemesis.Power:      "Cut the power of {}.",
		nemesis.Wipe:       "Kill {} with SIGKILL, and delete its copy of the data.",
		nemesis.FsyncError: "Make every fsync of {} fail with EIO. When the fault ends, cut its power.",
		nemesis.Command:    "Run the fault command.",
		script.Heal:        "End the fault, start what is down, and wait until the broker answers.",
		script.Elect:       "Make that node the leader.",
		script.CatchUp:     "Wait until readers and consumers have caught up.",
		script.Read:        "Read the log and the bookmarks.",
		script.Close:       "Close the consumer's connection.",
		script.Wait:        fmt.Sprintf("Wait %s.", s.Delay),
		"":                 "End any fault, and read everything back, before and after the broker has caught up.",
	}[s.Verb]
	return text + strings.ReplaceAll(sentence, "{}", who)
}

func (p *probe) describeConfiguration() string {
	var b strings.Builder
	fmt.Fprintf(&b, "- Version: %s\n- Nodes: %d\n", code(p.result.Version), p.Nodes)
	if p.local() {
		fmt.Fprintf(&b, "- Platform: %s/%s, on loopback\n", runtime.GOOS, runtime.GOARCH)
		b.WriteString(p.describeDisk())
	}
	if p.NodeCommand != "" && !p.holdsLogin(p.NodeCommand) {
		fmt.Fprintf(&b, "- Command of a node: %s\n", code(p.NodeCommand))
	}
	if size := p.Settings[target.PayloadBytes.Name]; size != "" {
		fmt.Fprintf(&b, "- Each message is padded with dots to %s bytes.\n", size)
	}
	if e, ok := p.broker.(target.Explaining); ok {
		for _, line := range e.Setup() {
			fmt.Fprintf(&b, "- %s\n", line)
		}
	}
	for _, extension := range []string{".conf", ".properties"} {
		if text, err := os.ReadFile(filepath.Join(p.path(LogsDir), cluster.NodeName(0)+extension)); err == nil {
			fmt.Fprintf(&b, "\nThe configuration of the first node:\n\n```\n%s```\n", strings.ReplaceAll(string(text), p.clusterDir, "."))
		}
	}
	return b.String()
}

// markdown renders the bug report. r is nil if the user supplied the script, and disk unless it
// failed on the FUSE disk.
func (b *bugReport) markdown(s *script.Script, r *Reproduction, disk *DiskReplay) []byte {
	var out bytes.Buffer
	v := b.violation
	fmt.Fprintf(&out, "# %s: %s\n\n", code(b.version), cmp.Or(string(v.Class), "a reply that no order of the requests explains"))
	fmt.Fprintf(&out, "## Configuration\n\n%s\n## Steps\n\nEach request is followed by its reply. A read shows each message as position=payload.\n\n%s\n", b.configuration, b.steps)
	fmt.Fprintf(&out, "## Expected\n\n%s%s.\n\n## Observed\n\n", strings.ToUpper(v.Promise[:1]), v.Promise[1:])
	if b.decisive > 0 {
		fmt.Fprintf(&out, "In step %d: %s\n\n", b.decisive, b.request)
	}
	fmt.Fprintf(&out, "%s\n\n", code(v.Reason))
	if r != nil {
		fmt.Fprintf(&out, "These steps showed a violation in %d of %d runs, each with a new topic", r.Reproduced, r.Replays)
		fmt.Fprint(&out, " and, unless the broker was already running, new servers.\n\n")
	}
	if disk != nil {
		fmt.Fprintf(&out, "The violation occurred on the simulated disk, and was %s.\n\n", oneLine(disk.String()))
	}
	fmt.Fprintf(&out, "## Script\n\n%s runs the same steps from this file:\n\n```\n%s```\n", verbatim(b.command), s)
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

// oneLine makes a broker's or a user's text safe for a line of a file or a terminal.
func oneLine(text string) string { return excerpt.Message(text) }

// code formats a broker's or a user's text as Markdown inline code, so that it cannot add markup.
func code(text string) string { return "`" + strings.ReplaceAll(oneLine(text), "`", "'") + "`" }
