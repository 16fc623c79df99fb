// Package fault defines the faults of a probe, and injects them.
//
// A Fault is one value: its name, what it needs, how it begins and heals, and how a script and a bug
// report spell it. Other packages read those fields and do not test for names. To add a fault, define it
// in a file of its own, and list it in table.go.
//
// A Nemesis injects one fault at a time for one topic. A Group does so for many topics of one broker.
package fault

import (
	"context"
	"slices"
	"strings"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/model/operation"
)

// Role selects the nodes that a fault hits. Unlike a node's name, it keeps its meaning in a replay.
type Role string

const (
	All      Role = "all"
	Leader   Role = "leader"
	Follower Role = "follower"
)

var anyRole = []Role{All, Leader, Follower}

// Need is a set of things without which a fault cannot be injected.
type Need uint

const (
	Cluster       Need = 1 << iota // more than one node
	Proxy                          // the traffic between the nodes passes through the probe
	DataDirectory                  // the probe knows where a node keeps its data
	Disk                           // that directory lies on a disk that can lose power
	FUSE                           // that disk is the simulated one
	UserCommand                    // --fault-command; only such a fault can hit a broker that is already running
	Script                         // a script names the call to hit, so a random workload cannot have the fault
)

// Fault is one way to break a broker.
type Fault struct {
	// Name is the value of --faults. Verb is the step of a script, which faults share if they differ only
	// in their choice of nodes and timing.
	Name, Verb string
	// Says describes the fault in the manual.
	Says  string
	Needs Need
	// Feature, if not empty, is the kind of request that the fault interrupts.
	Feature operation.Feature
	// Roles lists the arguments that the step takes. It is empty if the fault chooses no node.
	Roles []Role
	// Stops is set if the fault may end a node's process, and Delays if it may hold a request back.
	Stops, Delays bool
	// ErasesNode is set if a node loses all its data. A cluster survives that only once and only without
	// other faults, because nothing shows when the node has copied everything back.
	ErasesNode bool
	// Crashes is set if the fault begins by killing its nodes.
	Crashes bool
	// AtCall is set if the step has a Target. FailsCall is set if the node lives on after that call, and Traces
	// if the fault hits none. Holds is set if it only delays the call.
	AtCall, FailsCall, Traces, Holds bool
	// NamesState is set if the step may say which unsynced changes its power loss keeps.
	NamesState bool
	// KeepsData is set if the fault needs a disk only to see its calls.
	KeepsData bool
	// OneTopic is set if the fault cannot be shared by the scripts of many topics.
	OneTopic bool
	// Simpler, if not nil, does a part of what the fault does. Shrinking tries it in the fault's place.
	Simpler *Fault
	// Resembles, if not nil, is a fault that usually shows the same bugs.
	Resembles *Fault
	Report    Report
	// Remedy, if not empty, says what the fault needs in order to have an effect.
	Remedy string

	// suspends is set if the fault's nodes answer nothing, although their processes live on.
	suspends bool
	// begin injects the fault, and sets a.heal unless starting the nodes again heals it.
	begin func(ctx context.Context, n *Nemesis, a *active) error
	// random says how a random workload uses the fault.
	random schedule
}

// Report is how a bug report spells a fault. {} stands for the nodes, and {call}, {when}, {failure} and {reboot} for
// the parts of a Target.
type Report struct {
	// Begin is a sentence, and End a clause.
	Begin, End string
	// Action is how the report's program begins the fault.
	Action adapter.Action
}

// schedule is a fault's choice of nodes and timing in a random workload.
type schedule struct {
	// oneOf, if not empty, lists the faults of which a random one takes this one's place.
	oneOf []*Fault
	// roles holds the roles to draw from.
	roles []Role
	// aims holds the kinds of write to draw from. The fault begins while such a write is in flight or,
	// if there are none, at once.
	aims []traffic.Aim
	// hold, if not nil, lets the clients run while the fault is active.
	hold func(stop context.Context, n *Nemesis)
	// lags is set if the other nodes then take a snapshot, and the node is made the leader after the fault.
	lags bool
}

var anyWrite = []traffic.Aim{traffic.AnyWrite}

// KeepsDown reports whether the fault's nodes are down until it is healed.
func (f *Fault) KeepsDown() bool { return f.Stops && !f.Delays && f.Needs&FUSE == 0 }

// variant returns a fault that has f's step, but another name, description and schedule.
func (f Fault) variant(name, says string, random schedule) *Fault {
	f.Name, f.Says, f.random = name, says, random
	return &f
}

// Named returns the fault with a name, or nil.
func Named(name string) *Fault { return byName[name] }

// OfStep returns the fault that a verb of a script begins, or nil.
func OfStep(verb string) *Fault {
	if f := Named(verb); f != nil && f.Verb == verb {
		return f
	}
	return nil
}

// First returns the first of the named faults that matches, or nil.
func First(names []string, matches func(*Fault) bool) *Fault {
	for _, name := range names {
		if f := Named(name); f != nil && matches(f) {
			return f
		}
	}
	return nil
}

// Needing returns the first of the named faults that has a need, or nil.
func Needing(names []string, need Need) *Fault {
	return First(names, func(f *Fault) bool { return f.Needs&need != 0 })
}

// HarmsDisk reports whether one of the named faults makes a disk fail or lose changes.
func HarmsDisk(names []string) bool {
	return First(names, func(f *Fault) bool { return f.Needs&Disk != 0 && !f.KeepsData }) != nil
}

// Missing returns the requested faults of which no event has taken effect.
func Missing(requested []string, events []Event) (missing []string) {
	for _, name := range requested {
		ran := func(e Event) bool {
			return e.Effect && (e.Fault == name || slices.Contains(Named(name).random.oneOf, Named(e.Fault)))
		}
		if !slices.ContainsFunc(events, ran) && !slices.Contains(missing, name) {
			missing = append(missing, name)
		}
	}
	return missing
}

// WithRemedies lists faults that have had no effect, and says what they need.
func WithRemedies(names []string) string {
	text := strings.Join(names, ", ")
	for _, name := range names {
		if remedy := Named(name).Remedy; remedy != "" {
			text += "; for " + name + ", " + remedy
		}
	}
	return text
}
