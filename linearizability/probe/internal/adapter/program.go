package adapter

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// Programming is an Explaining broker that can also write the steps of a bug report as a program on
// its stock client.
type Programming interface {
	// Program returns Markdown with the program, and with the commands that run it. It returns "" if no program
	// could show the failure.
	Program(*Reproducer) (string, error)
}

// Reproducer holds the steps of a bug report.
type Reproducer struct {
	// Consumers lists the Keys that the steps use, and PayloadBytes is the size to which messages are padded.
	Consumers    []string
	PayloadBytes int
	Steps        []ReportStep
	// Jitter is set if each run draws the delay of a racing step, between 0 and twice its value.
	Jitter bool
	// Attempts is the number of runs that the failure may need, at least 1.
	Attempts int
	// Exits is set if the failure is that a node exits by itself. The replies then prove nothing.
	Exits bool
}

// Action says how a program performs a step that sends no request.
type Action string

const (
	Manual Action = ""     // asks its user to do what the step's text says
	Sleep  Action = "wait" // for ReportStep.Pause
	// These send a signal to the nodes of ReportStep.Role, and Resume undoes that.
	Kill      Action = "SIGKILL"
	Terminate Action = "SIGTERM"
	Suspend   Action = "SIGSTOP"
	Resume    Action = "resume"
)

// ReportStep is one numbered step of a bug report. It has either Requests or an Action.
type ReportStep struct {
	Number int
	// Text is a sentence, or empty if there are Requests.
	Text     string
	Requests []Request
	Action   Action
	Role     string // all, leader or follower
	Pause    time.Duration
	// Leads says, for each consumer, whether the node of Role is to lead it.
	Leads map[string]bool
	// Spares holds the messages with which each pass of Clean is caused and seen. Blocked is set if an open transaction
	// may hold the cleaner up.
	Spares  [][]op.Payload
	Blocked bool
	// Races is set if the step begins Delay after the previous one began. Raced is then set in that one.
	Races, Raced bool
	Delay        time.Duration
}

// Request is a request with its recorded outcome.
type Request struct {
	*operation.Op
	// ErrorReply is the broker's own error, or empty.
	ErrorReply string
	// TimeOf, if not nil, is the message whose timestamp a look-up asks for, give or take one unit.
	TimeOf *operation.Record
}

// Reply returns the outcome in the form that a program prints, in printable ASCII. It is "error" for an
// error reply, and "" if no reply came. Unlike DescribeAnswer, it has all messages and no timestamp.
func (r Request) Reply() string {
	switch {
	case r.ErrorReply != "":
		return "error"
	case r.Outcome != operation.Answered:
		return ""
	}
	o := *r.Op
	o.Answer.Timestamp, o.Answer.Gauges = nil, maps.Clone(o.Answer.Gauges)
	maps.DeleteFunc(o.Answer.Gauges, func(g operation.Gauge, _ int64) bool { return g.IsTime() })
	var messages []string
	for _, m := range o.Answer.Records {
		messages = append(messages, fmt.Sprintf("%s=%s", m.At, m.Payload))
	}
	text := strings.Join(messages, " ")
	if text == "" {
		text = o.DescribeAnswer()
	}
	return strings.Map(func(c rune) rune {
		if c < ' ' || c > '~' || c == '\\' {
			return '?'
		}
		return c
	}, text)
}

// Required returns the reply that a program must get to show the failure, or "" for any. In a race, a broker may create a
// consumer and still answer with an error. The consumer's own replies then show whether it exists.
func (r *Reproducer) Required(q Request) string {
	if q.F == operation.CreateConsumer && q.Reply() == "ok" && r.Races() {
		return ""
	}
	return q.Reply()
}

// Sends reports whether a step has a request of one of the given kinds.
func (r *Reproducer) Sends(fs ...string) bool {
	return r.HasRequest(func(o *operation.Op) bool { return slices.Contains(fs, o.F) })
}

// HasRequest reports whether a step has a request that matches.
func (r *Reproducer) HasRequest(matches func(*operation.Op) bool) bool {
	return slices.ContainsFunc(r.Steps, func(s ReportStep) bool {
		return slices.ContainsFunc(s.Requests, func(q Request) bool { return matches(q.Op) })
	})
}

// Has reports whether a step without requests has one of the given actions.
func (r *Reproducer) Has(actions ...Action) bool {
	return slices.ContainsFunc(r.Steps, func(s ReportStep) bool { return len(s.Requests) == 0 && slices.Contains(actions, s.Action) })
}

// Races reports whether any steps overlap.
func (r *Reproducer) Races() bool {
	return slices.ContainsFunc(r.Steps, func(s ReportStep) bool { return s.Races })
}

// Racers returns the numbers of the steps that run in the background during the race that a step begins.
func (r *Reproducer) Racers(first int) (numbers []int) {
	for n := first; r.Steps[n-1].Raced; n++ {
		numbers = append(numbers, n)
	}
	return numbers
}

// NeedsLeader reports whether a signal goes to the leader or to a follower.
func (r *Reproducer) NeedsLeader() bool {
	return slices.ContainsFunc(r.Steps, func(s ReportStep) bool { return s.Role != "" && s.Role != "all" })
}
