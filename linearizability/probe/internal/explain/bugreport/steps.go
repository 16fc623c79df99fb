package bugreport

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/operation"
)

// catchUpPause is how long a report's reader waits where the probe waited for the broker to catch up.
const catchUpPause = time.Second

// stepList turns a replay into the steps of a bug report. It spells out what the script leaves to the
// probe: the end of each fault, and those of the probe's own requests that the violation may need.
type stepList struct {
	adapter.Reproducer
	probe
	ops map[int]*operation.Op // by line
	// cited holds the lines of the violation's evidence. The steps end with the line last.
	cited []int
	last  int
	// fault is the step of the active fault, or nil. settled identifies the latest settled period.
	fault   *script.Step
	settled int64
	// placed is the number of the script's steps whose faults have had placeConsumers.
	placed int
}

// reportSteps returns the steps of the probe's replay, up to the last of the cited requests.
func (p probe) reportSteps(cited []*operation.Op) *adapter.Reproducer {
	l := &stepList{probe: p, ops: map[int]*operation.Op{}, last: math.MaxInt}
	l.Reproducer.PayloadBytes, l.Jitter = p.PayloadBytes(), p.Repeated
	for i := range p.History.Foreign {
		l.ops[p.History.Foreign[i].Line] = &p.History.Foreign[i]
	}
	for _, o := range cited {
		l.cited = append(l.cited, o.Line)
	}
	if len(l.cited) > 0 {
		l.last = slices.Max(l.cited)
	}
	played := p.Played
	for i := range played {
		racing := p.Script.RaceEnd(i) > i+1
		if !racing && slices.ContainsFunc(played[:i+1], func(s script.Played) bool { return slices.Contains(s.Lines, l.last) }) {
			played = played[:i+1]
			break
		}
	}
	l.findConsumers(len(played))
	if first := slices.IndexFunc(p.Script.Steps, func(s script.Step) bool { return s.IsFault() }); first >= 0 && first < len(played) {
		l.placeConsumers(first) // a change of leader just before the fault would reset what the steps have built up
	}
	for i := range played {
		l.addStep(i)
	}
	return &l.Reproducer
}

// findConsumers sets the consumers that the evidence or the first n steps of the script name.
func (l *stepList) findConsumers(n int) {
	steps := l.Script.Steps[:min(n, len(l.Script.Steps))]
	for _, key := range adapter.Keys {
		if slices.ContainsFunc(steps, func(s script.Step) bool { return s.Ask.Key == key }) ||
			slices.ContainsFunc(l.cited, func(line int) bool { return l.ops[line] != nil && l.ops[line].Ask.Key == key }) {
			l.Consumers = append(l.Consumers, key)
		}
	}
}

func (l *stepList) add(s adapter.ReportStep) {
	if s.Number = len(l.Steps) + 1; s.Races && len(l.Steps) > 0 {
		l.Steps[len(l.Steps)-1].Raced = true
	}
	l.Steps = append(l.Steps, s)
}

// addStep adds the script's step i or, after the last, the probe's final reads.
func (l *stepList) addStep(i int) {
	played := l.Played[i]
	if i == len(l.Script.Steps) {
		l.endFault()
		l.addOwnRequests(played.Lines)
		return
	}
	// A fault ends the previous one before the requests that it races begin.
	s := &l.Script.Steps[i]
	for k := i; !s.Races && k < len(l.Script.Steps) && (k == i || l.Script.Steps[k].Races); k++ {
		if next := &l.Script.Steps[k]; next.IsFault() && !next.Replaces(l.fault, l.Nodes) {
			l.endFault()
			l.addOwnRequests(l.Played[k].Lines)
			l.placeConsumers(k)
		}
	}
	step := adapter.ReportStep{Races: s.Races, Delay: s.Delay}
	switch {
	case s.IsFault():
		l.fault = s
		l.addCommitDelay(s)
		step.Text, step.Action = describeFault(s, l.victims(s.Role)), s.Fault().Report.Action
		if step.Role = string(s.Role); l.Nodes == 1 {
			step.Role = string(fault.All)
		}
		l.add(step)
	case s.IsRequest():
		if step.Requests = l.requests(played.Lines, func(*operation.Op) bool { return true }); len(step.Requests) == 0 {
			step.Text = code(s.String())
		}
		if played.Skipped == "" || len(step.Requests) > 0 {
			l.add(step)
		}
	case s.Verb == script.Clean:
		l.addPasses(i)
	default:
		l.addControl(s)
		l.addOwnRequests(played.Lines)
	}
}

func (l *stepList) addControl(s *script.Step) {
	switch s.Verb {
	case script.Wait:
		l.add(adapter.ReportStep{Text: fmt.Sprintf("Wait %s.", s.Delay), Action: adapter.Sleep, Pause: s.Delay})
	case script.WriteBack:
		l.add(adapter.ReportStep{Text: "Let the kernel write everything to the disk, as `sync` does."})
	case script.NoWriteBack:
		l.add(adapter.ReportStep{Text: "Begin directly after the topic's creation, before the kernel writes its files to the disk."})
	case script.Bystander:
		l.add(adapter.ReportStep{Text: "Before all other steps, create a second topic and append two messages to it. Read it after the last step."})
	case script.CheckSpace:
		l.add(adapter.ReportStep{Text: fmt.Sprintf("Append large messages, purge them, and watch the size of the data directories for %s.", s.Delay)})
	case script.Close:
		l.add(adapter.ReportStep{Text: "Close the consumer's connection."})
	case script.Heal, script.CatchUp: // the next request that needs it shows the wait
		l.endFault()
	case script.Elect:
		l.endFault()
		l.add(l.election())
	case script.Snapshot:
		l.add(l.snapshot())
	case script.KillCatchUp:
		l.add(adapter.ReportStep{Text: "Start that node again, and kill it with SIGKILL while it catches up."})
	}
}

func (l *stepList) victims(role fault.Role) string {
	if l.Nodes == 1 {
		return "the server"
	}
	return map[fault.Role]string{fault.All: "all nodes", fault.Leader: "the leader", fault.Follower: "a follower"}[role]
}

func (l *stepList) endFault() {
	if l.fault == nil {
		return
	}
	texts, who := l.fault.Fault().Report, l.victims(l.fault.Role)
	if l.Nodes > 1 && l.fault.Role != fault.All {
		who = "that node"
	}
	reboot := ""
	if l.fault.Target.Kind == powerfs.Fsync {
		reboot = "reboot its machine, "
	}
	step := adapter.ReportStep{Text: strings.NewReplacer("{}", who, "{reboot}", reboot).Replace(texts.End) + ", and wait until the broker answers."}
	if texts.Action != adapter.Manual {
		step.Action = adapter.Resume
	}
	l.fault = nil
	l.add(step)
}

// addOwnRequests adds, each as a step, the probe's own requests that are evidence or may have led to it.
func (l *stepList) addOwnRequests(lines []int) {
	for _, line := range lines {
		requests := l.requests([]int{line}, func(o *operation.Op) bool {
			unused := slices.Contains(adapter.Keys, o.Ask.Key) && !slices.Contains(l.Consumers, o.Ask.Key)
			idle := o.Outcome == operation.NoEffect || o.F == operation.Poll && o.HasAnswer() && len(o.Answer.Records) == 0
			// The probe creates each consumer again before it reads, in case the script has deleted it.
			idle = idle || o.F == operation.CreateConsumer && !l.Sends(operation.DeleteConsumer)
			return slices.Contains(l.cited, line) || line < l.last && o.Writes() && !unused && !idle
		})
		if len(requests) > 0 {
			l.add(adapter.ReportStep{Requests: requests})
		}
	}
}

// requests returns the selected operations of some lines. If they rely on the broker having caught up,
// it first adds a step that waits for that.
func (l *stepList) requests(lines []int, selected func(*operation.Op) bool) (requests []adapter.Request) {
	for _, line := range lines {
		o := l.ops[line]
		if o == nil || !selected(o) {
			continue
		}
		lags := l.Topic.Contract.AllowsLateReads() || l.Topic.Contract.AllowsLatePurges()
		if o.Settled() && o.Under().Settled != l.settled && len(requests) == 0 && lags && (o.F == operation.Poll || !o.Writes()) {
			l.settled = o.Under().Settled
			l.addCatchUp()
		}
		requests = append(requests, adapter.Request{Op: o, ErrorReply: l.History.Availability.ErrorReplies[line].Text, TimeOf: l.timeOf(o)})
	}
	return requests
}

// timeOf returns the message that a poll has read with the timestamp that o asks for, or else with one next to it, or nil.
func (l *stepList) timeOf(o *operation.Op) (near *operation.Record) {
	for _, poll := range l.History.Foreign {
		for i, r := range poll.Answer.Records {
			if o.Ask.Timestamp == nil || r.Timestamp == nil || o.F == operation.Append {
				continue
			}
			switch *o.Ask.Timestamp - *r.Timestamp {
			case 0:
				return &poll.Answer.Records[i]
			case -1, 1:
				near = &poll.Answer.Records[i]
			}
		}
	}
	return near
}

func (l *stepList) addCatchUp() {
	text := fmt.Sprintf("Wait until the broker has caught up; %s is usually enough.", catchUpPause)
	l.add(adapter.ReportStep{Text: text, Action: adapter.Sleep, Pause: catchUpPause})
}

// describeReply returns the outcome of a request as Markdown.
func (p probe) describeReply(o *operation.Op) string {
	reply, note := p.History.Availability.ErrorReplies[o.Line].Text, p.Errors[o.Line]
	switch {
	case reply != "" || o.HasAnswer():
		return code(cmp.Or(reply, o.DescribeAnswer()))
	case note != "":
		return "the error " + code(withoutClusterDir(note))
	}
	return "no reply"
}
