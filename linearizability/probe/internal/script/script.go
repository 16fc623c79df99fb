// Package script defines the scripts that reproduce a broker's bug: a short list of requests
// and faults. It reads and prints them, makes one from a probe's history, shrinks it, and
// plays it against a broker.
//
// A script names a position by the message that was stored there, so it keeps its meaning when
// steps are removed and on a broker that numbers its messages differently. docs/probe.md
// describes the format.
package script

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"purgelab/linearizability/internal/jsonl"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// header is the first line of a script.
const header = "purgelab script 1"

// The upper limits on a script's steps, replay attempts, waits and concurrent steps.
const (
	MaxSteps    = 5000
	maxAttempts = 10_000
	maxWait     = 10 * time.Minute
	// MaxRacers bounds the steps that run at the same time, and so the connections.
	MaxRacers = 4
)

// The steps that are neither requests nor faults.
const (
	Heal      = "heal"     // ends the fault, and waits until the broker answers
	Elect     = "elect"    // makes the node of the latest fault the leader
	CatchUp   = "catch-up" // begins a settled period
	Wait      = "wait"
	WriteBack = "write-back" // makes everything on the disks durable
	Read      = "read"       // reads the log and the bookmarks
	Close     = "close"      // closes the connection that polls the consumers
	Case      = "case"       // runs the protocol case Step.Name
	Clean     = "clean"      // makes the cleaner pass over the log Step.Passes times
	// These need a node that is down.
	Snapshot    = fault.Snapshot
	KillCatchUp = fault.KillCatchUp
	// The runner performs these around the script, wherever they stand in it.
	Bystander   = "bystander"     // a second topic gets messages before the first step, and is read after the last
	NoWriteBack = "no-write-back" // the disks are written back before the topic's creation, and not after it
	CheckSpace  = "check-space"   // after the last step, a purge must free the space of large messages within Step.Delay
)

// requestVerbs lists the values of Step.Verb that are requests.
var requestVerbs = operation.BrokerFunctions()

// verbs maps the history's names "settle" and "return", which would mislead in a script, to the
// words that a script uses for those requests.
var verbs = map[string]string{operation.Settle: "ack", operation.Return: "nak"}

// Script is a broker's configuration and the steps to run against a new topic. Its methods
// return changed copies.
type Script struct {
	Target   string
	Nodes    int
	Settings map[string]string
	// Without names the requests that the probe's own reads must not use.
	Without []string
	// Attempts is how often a replay runs the steps before it accepts a pass.
	Attempts int
	Steps    []Step
	// Others holds the settings and steps of further topics on the same broker, which have the same faults.
	Others []*Script
	Order  Order
}

// Step is one line of a script: a request, a fault, or a control step such as heal or wait.
type Step struct {
	// Verb is the F of a request, the verb of a fault, or a constant above.
	Verb string
	// Races is set if the step begins Delay after the previous one began, and not when that ended.
	Races bool
	// Delay is also the length of a Wait.
	Delay  time.Duration
	Role   fault.Role    // of a fault
	Target fault.Target  // of a fault at a call
	Ask    operation.Ask // of a request
	Name   string        // of a protocol case
	Passes int           // of Clean
	// At and Time, if they name a message, replace Ask.At and Ask.Timestamp.
	At, Time Reference
	// Own is set for a step that only spells out what the probe does by itself after the script. It is no
	// condition of the script's failure.
	Own bool
	// Line is the step's line in the script file, or its request's line in the source history.
	Line int
}

// Reference is a log position or a timestamp in a script, expressed relative to a message because
// absolute values differ between replays. A replay looks up the position or timestamp that the
// broker gave to Message, and adds Offset.
type Reference struct {
	Message op.Payload
	Offset  int64
}

func (r Reference) String() string {
	if r.Offset == 0 {
		return string(r.Message)
	}
	return fmt.Sprintf("%s%+d", r.Message, r.Offset)
}

// Fault returns the fault that the step begins, or nil.
func (s *Step) Fault() *fault.Fault { return fault.OfStep(s.Verb) }

// IsFault reports whether the step begins a fault.
func (s *Step) IsFault() bool { return s.Fault() != nil }

// IsRequest reports whether the step is a request.
func (s *Step) IsRequest() bool { return slices.Contains(requestVerbs, s.Verb) }

// ofFault reports whether the step injects a fault, continues or heals one, or is the election that follows one.
func (s *Step) ofFault() bool {
	return s.IsFault() || s.inOutage() || s.Verb == Heal || s.Verb == Elect
}

func (s *Step) isAck() bool { return s.Verb == operation.Settle || s.Verb == operation.Return }

func (s *Step) isPull() bool { return s.Verb == operation.Poll && s.Ask.Strategy == op.Next }

func (s *Step) isPlainAppend() bool {
	return s.Verb == operation.Append && !s.isPurge() && s.compactionKind() == ""
}

func (s *Step) isPurge() bool {
	o := s.request()
	return o.Removes()
}

// isRead reports whether the step is a request that changes nothing.
func (s *Step) isRead() bool {
	o := s.request()
	return s.IsRequest() && !o.Writes()
}

// request returns the step's request without executing the script. Positions and timestamps that
// are relative to a message are known only during a replay, so they are set to 0.
func (s *Step) request() operation.Op {
	o := operation.Op{F: s.Verb, Ask: s.Ask}
	if s.At.Message != "" {
		o.Ask.At = operation.At(0)
	}
	if s.Time.Message != "" {
		o.Ask.Timestamp = new(op.Timestamp(0))
	}
	return o
}

// fields returns the fields of a request other than its payloads, as a history names them.
func (s *Step) fields() map[string]string {
	o := s.request()
	o.Ask.Payloads = nil
	var raw map[string]json.RawMessage
	_ = json.Unmarshal(jsonl.AppendRequest(nil, &o), &raw) // the writer makes valid JSON
	fields := map[string]string{}
	for name, value := range raw {
		fields[name] = strings.Trim(string(value), `"`)
	}
	for name, r := range map[string]Reference{"at": s.At, "timestamp": s.Time} {
		if r.Message != "" {
			fields[name] = r.String()
		}
	}
	return fields
}

// String prints the step as a line of a script.
func (s *Step) String() string {
	var words []string
	if s.Races {
		words = append(words, "+"+duration(s.Delay))
	}
	words = append(words, s.name())
	switch {
	case s.Verb == Wait || s.Verb == CheckSpace:
		words = append(words, duration(s.Delay))
	case s.Verb == Clean:
		words = append(words, fmt.Sprint(s.Passes))
	case s.Role != "":
		words = append(append(words, string(s.Role)), s.targetWords()...)
	case s.IsRequest():
		words = append(words, listMessages(s.Ask.Payloads)...)
		fields := s.fields()
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			words = append(words, name+"="+fields[name])
		}
	}
	return strings.Join(words, " ")
}

func (s *Step) name() string {
	if s.Verb == Case {
		return Case + " " + s.Name
	}
	if verb, ok := verbs[s.Verb]; ok {
		return verb
	}
	return s.Verb
}

func duration(d time.Duration) string { return strings.Replace(d.String(), "µ", "u", 1) }

// String prints the script as Parse reads it.
func (s *Script) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\ntarget %s\nnodes %d\n", header, s.Target, s.Nodes)
	attempts := ""
	if s.Attempts > 1 {
		attempts = fmt.Sprintf("attempts %d\n", s.Attempts)
	}
	s.writeTopic(&b, attempts+"\n")
	for _, other := range s.Others {
		fmt.Fprintf(&b, "\n%s %s\n", otherTopic, s.Order)
		other.writeTopic(&b, "")
	}
	return b.String()
}

// Faults lists the faults of the script, each once.
func (s *Script) Faults() (names []string) {
	for i := range s.Steps {
		if step := &s.Steps[i]; step.IsFault() && !slices.Contains(names, step.Verb) {
			names = append(names, step.Verb)
		}
	}
	return names
}

// Find returns the first step with a verb, or nil.
func (s *Script) Find(verb string) *Step {
	if i := slices.IndexFunc(s.Steps, func(step Step) bool { return step.Verb == verb }); i >= 0 {
		return &s.Steps[i]
	}
	return nil
}

// Case returns the name of the script's first protocol case, or "".
func (s *Script) Case() string {
	if step := s.Find(Case); step != nil {
		return step.Name
	}
	return ""
}

// Clients returns the largest number of the script's requests that run concurrently.
func (s *Script) Clients() int {
	clients, racers := 1, 0
	for i := range s.Steps {
		if !s.Steps[i].Races {
			racers = 0
		}
		if s.Steps[i].IsRequest() {
			racers++
		}
		if clients = max(clients, racers); s.Steps[i].Holds() {
			clients = max(clients, 2)
		}
	}
	return clients
}

// Purges returns the distinct purge variants that the script uses, sorted. A variant is the
// request's name followed by the names of its arguments. For example, a purge with a subject filter
// is "purge subject". Tombstones and the ends of transactions count too.
func (s *Script) Purges() (kinds []string) {
	for i := range s.Steps {
		if s.Steps[i].isPurge() || s.Steps[i].leavesRemoval() {
			kinds = append(kinds, s.Steps[i].kind())
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(kinds)))
}

// Outline summarizes the script by the names of its faults and state-changing requests, in order. It
// omits appends and, if it would be long, repeated names. A consumer's poll is named "pull". A step that
// overlaps the previous one gets the prefix "racing", as in "racing kill".
func (s *Script) Outline() []string {
	const short = 8
	var names, distinct []string
	for i := range s.Steps {
		step, name := &s.Steps[i], s.Steps[i].name()
		if step.isPull() || step.Verb == operation.Append || step.Verb == operation.EndTransaction {
			name = step.kind()
		}
		if s.isRetry(i) {
			name = "retry"
		}
		if step.Target.Recovery {
			name += " in recovery"
		}
		if step.Races {
			name = "racing " + name
		}
		if !step.changes() || step.isPlainAppend() && !s.isRetry(i) || step.Own {
			continue
		}
		if names = append(names, name); !slices.Contains(distinct, name) {
			distinct = append(distinct, name)
		}
	}
	if len(names) > short {
		return distinct
	}
	return names
}

// Kind returns the step's name with the names of a removal's arguments, as in "purge keep".
func (s *Step) Kind() string { return s.kind() }

// Writes reports whether the step is a request that can change the broker's state.
func (s *Step) Writes() bool { return s.IsRequest() && !s.isRead() }

// Removes reports whether the step asks for the removal of messages.
func (s *Step) Removes() bool { return s.isPurge() }

// kind returns the step's name without its arguments. For a purge it adds the names of the
// arguments, as in "purge keep".
func (s *Step) kind() string {
	switch {
	case s.Verb == operation.Purge:
		return strings.Join(append([]string{s.Verb}, slices.Sorted(maps.Keys(s.fields()))...), " ")
	case s.compactionKind() != "":
		return s.compactionKind()
	case s.isPull():
		return "pull"
	case s.Ask.Rollup != operation.NoRollup:
		return "rollup " + s.Ask.Rollup.String()
	}
	return s.name()
}
