// Package scenario runs short scripts that reproduce bugs of real brokers. A scenario is a
// text file (docs/simulation.md) with a header and one step per line, each with its expected
// answer.
//
// A scenario passes if every step gives that answer, the invariants hold and the client
// history is linearizable. With its defect enabled, it must instead give the answers on the
// lines that start with !!, if any, and violate the property that the file names. A line that starts
// with ~~ records the answer that a bug report observed. The header fields listed, causes and refuses
// are described at Scenario. A file that was cut off between two lines cannot be detected.
//
// The language:
//
//	scenario.go        the parsed file
//	parse.go           the header and the structure of a step; reader.go, its words
//	verbs.go           all verbs, and the steps about machines
//	requests.go        the steps that send requests; answer.go, their answers
//	labels.go          the disk call labels that a fault can target
//
// Running a script. Nothing is random: messages arrive in order, disk calls take no time,
// and time passes only while a step waits.
//
//	play.go            runs a scenario and checks the result
//	cluster.go         its machines and replicas; scheduler.go, its clock and elections
//	client.go          its clients and their history
//	fault.go           crashes and inspection; fired.go, which faults fired
//	trials.go          recoveries from copies of a disk
//	plane.go           new incarnations; sequence.go, restarted op numbers
//	observed.go        the history as a bug report describes it
//
// Scenarios made from counterexamples of the specification:
//
//	counterexample.go  the conversion; contract.go, that of the client contract
//	driven.go          "take" steps on one replica; drivengroup.go, on a group
package scenario

import (
	"fmt"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/linearizability/run/invariant"
	"purgelab/traces/behaviours"
)

// Scenario is a parsed scenario file: a script of requests and faults, with the expected answers.
type Scenario struct {
	File string // the name used in errors
	Name string
	// Says states the expected behaviour in one sentence.
	Says string
	// Origin names the public bug reports, if there are any.
	Origin   string
	Replicas int
	// Partitions is the number of partitions, all in one topic.
	Partitions int
	Designs    []replica.Design
	Variants   replica.Variants
	// Policies lists the durability policies under which it is run.
	Policies []replica.Policy
	// Checkpoint is the number of ops between checkpoints. Segment and Journal are file
	// sizes.
	Checkpoint, Segment, Journal int
	// Compact is the journal length, in ops, that triggers compaction; 0 disables it.
	Compact int
	// Slack is replica.Config.BookmarkSlack.
	Slack int
	// Defect reproduces the bug and violates the property Red. Both may be empty.
	Defect string
	Red    string
	// Listed holds the violations that are expected of the design. Without the defect, the
	// first must occur, and no unlisted one may.
	Listed []string
	// CausesAllowed is set if a violation that a documented cause explains (invariant.Causes) may occur, listed or not.
	CausesAllowed bool
	// Refuses lists the replicas that must end by refusing their corrupt disks.
	Refuses []int
	Steps   []Step

	clients  []string // in the order in which they appear
	recreate int      // the number of recreate steps
	replaces bool     // some step replaces a disk
	powers   bool     // some step causes a power loss
	damages  bool     // some step destroys fsynced data
	driven   bool     // the steps are actions of the specification
}

// Way is one combination of purge design and durability policy under which a scenario runs.
type Way struct {
	Design replica.Design
	Policy replica.Policy
}

func (w Way) String() string {
	m, b := w.Policy.Messages.String(), w.Policy.Bookmarks.String()
	switch {
	case w.Policy == replica.Policy{}:
		return w.Design.String()
	case m == b:
		return w.Design.String() + ", " + m
	}
	return fmt.Sprintf("%s, messages %s, bookmarks %s", w.Design, m, b)
}

// checker returns an invariant checker for w's purge design and durability policy. With sound=true,
// the checker assumes that no disk loses fsynced data.
func (w Way) checker(replicas, partitions, clients int, sound bool) *invariant.Checker {
	c := invariant.New(replicas, partitions, clients)
	c.Design(w.Design)
	c.Promises(w.Policy.Messages == replica.Persisted, w.Policy.Bookmarks == replica.Persisted)
	c.Policy(w.Policy)
	if sound {
		c.Sound()
	}
	return c
}

// Ways returns the configurations under which the scenario runs: every combination of its purge
// designs and its durability (fsync) policies.
func (s *Scenario) Ways() []Way {
	var out []Way
	for _, d := range s.Designs {
		for _, p := range s.Policies {
			out = append(out, Way{d, p})
		}
	}
	return out
}

// mayLoseWrites reports whether replicas can lose acknowledged writes in this scenario, so that
// they may have to rejoin, or restart the partition from a surviving log.
func (s *Scenario) mayLoseWrites(w Way) bool {
	return w.Design != replica.ResetRecord && (s.replaces || w.Policy != replica.Policy{})
}

// Step is one step of a scenario: one line of its file.
type Step struct {
	Line int
	// Text is the step as written, without its answer.
	Text string
	// Want is the expected answer, and Wrong the answer under the defect. They are equal
	// unless a !! line follows the step. Either may be AnyAnswer.
	Want, Wrong string
	// Seen is the answer on a ~~ line: one that a bug report describes but no defect
	// reproduces.
	Seen string

	verb      string
	request   string // verb of the request that the step sends, if any
	client    string
	partition int

	optional bool // its fault need not fire

	asks   bool // the answer is a reply to a client
	counts bool // the answer is a number of files
	do     func(*partition) string
	act    *behaviours.Act // the action of a take step
}

// AnyAnswer, as a step's expected answer, leaves the answer to the invariants and the check of the history.
const AnyAnswer = "?"

// Defects returns the scenario's defect as a set.
func (s *Scenario) Defects() defect.Set {
	d, err := defect.Parse(s.Defect)
	if err != nil {
		panic(err) // Parse has validated the name
	}
	return d
}

// Reclaimed is the name of the property that obsolete files get deleted. It is violated if a
// scenario's "files" step counts more files on a disk than it expects.
const Reclaimed = "SpaceReclaimed"

// Error is a syntax or validation error in a scenario file.
type Error struct {
	File         string
	Line, Column int // from 1
	Text         string
}

func (e *Error) Error() string {
	return fmt.Sprintf("%s:%d:%d: %s", e.File, e.Line, e.Column, e.Text)
}
