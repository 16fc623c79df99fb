// Package teeth tests the checks themselves. It enables known defects one at a time and requires
// the checks to catch each of them, and to pass with none enabled. Each checking method is called a
// layer: spec (TLC), history (linearizability), trace (trace validation), boot (the invariants) and
// scenario.
//
//	table.go      the defects, and which layers must catch each
//	search.go     boot and history layers: run seeds until one fails
//	trace.go      trace layer: validate the traces of such runs
//	conditions.go the reason for which the trace of each defect must be rejected
//	spec.go       spec layer: check the model that has the defect
//	scenario.go   scenario layer: run the scenarios that name the defect
//	reasons.go    how the history checker must classify each defect
//	matrix.go     all layers together: the matrix of defects and layers
//	print.go      the matrix as text; markdown.go, as a page
//
// A layer catches a defect only by reporting a property that the table lists for it. Any other
// violation fails the check, because it is unexplained. Undecided never counts as caught. As a
// control, each layer repeats the same seeds, traces, scenarios or modules without the defect.
// testdata/matrix.md records a complete run.
//
// A layer is exempt from a defect that it cannot enable or cannot see. Three exemptions
// of the trace layer are not obvious:
//
//   - old-term-ack-before-sync: traces do not show which part of the journal is synced, except under
//     reset-record. They would show a committed op being replaced, but that takes more
//     power losses than the violation itself.
//   - boundary-kept-across-incarnations: a hidden op looks like a refused or repeated one, and all
//     replicas agree on it.
//   - install-before-sync: a replica that lacks synced data rejoins as a new member, which
//     traces allow because disks can be corrupted.
//
// chunk-of-another-offer, older-incarnation-accepted and replay-covered-ops exist only in
// the specification: the implementation's layout has no place for them.
// journaled-ops-dropped needs a snapshot offer for an op that the receiver's log holds in
// the same term, which only its scenario produces.
//
// Three properties are not in the specification. SpaceReclaimed: a disk holds no more
// files than the scenario allows. OnePurgeOutstanding: a leader never proposes the same
// purge twice. SiblingsIndependent: a deleted partition does not affect the other
// partitions of its topic.
package teeth

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/defect"
	"purgelab/internal/spelling"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
)

// Layer is one method of finding bugs, such as model checking or trace validation.
type Layer string

// The methods by which purgelab can detect a defect. They are in the column order of the table that
// shows which method catches which defect.
const (
	// Spec: TLC finds a violation in the model that has the defect.
	Spec Layer = "spec"
	// History: the client history of a simulated run is not linearizable.
	History Layer = "history"
	// Trace: the specification rejects the trace of a simulated run.
	Trace Layer = "trace"
	// Boot: an invariant fails on the replicas, usually after a restart.
	Boot Layer = "boot"
	// Scenario: a script that was written for the defect fails in the expected way.
	Scenario Layer = "scenario"
)

// Layers lists all checking methods.
var Layers = []Layer{Spec, History, Trace, Boot, Scenario}

// Tooth describes one defect (a known bug that a flag switches on), the properties that it violates
// and the checking methods that must catch it.
type Tooth struct {
	// Name is the defect's name in package defect or in spec/manifest.json.
	Name   string
	Design string
	// Property is the main property that the defect violates.
	Property string
	// Must lists the layers that must catch the defect. The others are not run.
	Must []Layer
	// Also lists other properties that the same failure may violate first.
	Also []string
	// Faults is the class of faults that triggers the defect.
	Faults faults.Class
}

// must reports whether checking method l is required to catch the defect.
func (t *Tooth) must(l Layer) bool { return slices.Contains(t.Must, l) }

// lists reports whether the defect is known to violate the property.
func (t *Tooth) lists(property string) bool {
	return property == t.Property || slices.Contains(t.Also, property)
}

// settings returns the settings of a run that can trigger the defect.
func (t *Tooth) settings(seed uint64) run.Settings {
	s := run.Settings{Seed: seed, Design: t.Design, Faults: string(t.Faults), Defect: t.Name, NoTrace: true}
	switch {
	case slices.Contains(transfers, defect.CurrentName(t.Name)):
		s.CompactOps = 4
	case t.Design == "reset-record":
		s.Replicas = 1 // in a group, this design has violations without any defect
	case t.Name == "compact-past-checkpoint":
		s.CompactOps = 60 // leaves ops between the checkpoint and the compaction
	}
	switch t.Faults {
	case faults.SyncError:
		s.Replicas = 1 // peers would restore the lost data
	case faults.PowerMinority:
		s.Replicas = 5
		fallthrough
	case faults.PowerAll:
		s.Messages, s.Bookmarks = "replicated", "replicated" // so that a power loss loses data
	}
	switch t.Property {
	case "IncarnationIsolation":
		s.Recreate = 4
	case "SiblingsIndependent":
		s.Recreate, s.Partitions, s.PurgeAck = 4, 3, "accepted"
	case "PurgeEventuallyApplied":
		s.PurgeAck = "accepted" // a waiting client would retry a forgotten purge
	}
	return s
}

// sameDefect reports whether a and b name the same defect. Either may be a former name of it.
func sameDefect(a, b string) bool { return defect.CurrentName(a) == defect.CurrentName(b) }

// Select returns the defects in table that have the given names, or all of them if names is empty.
func Select(table []Tooth, names []string) ([]Tooth, error) {
	if len(names) == 0 {
		return table, nil
	}
	var out []Tooth
	for _, name := range names {
		i := slices.IndexFunc(table, func(t Tooth) bool { return sameDefect(t.Name, name) })
		if i < 0 {
			return nil, fmt.Errorf("unknown defect %q%s: 'purgelab defects' lists the names", name, spelling.Hint(name, defect.Names()))
		}
		out = append(out, table[i])
	}
	return out, nil
}

// Outcome says whether one checking method caught one defect.
type Outcome string

const (
	Caught    Outcome = "caught"
	Missed    Outcome = "missed"
	Undecided Outcome = "undecided"
	// Other means that a property was violated that the table does not list for the
	// defect.
	Other Outcome = "red by another property"
	// NotExpected means that the layer was not run for this defect.
	NotExpected Outcome = "not expected"
)

// Cell is one entry in the table of defects against checking methods, such as model checking or trace
// validation. It says whether the method caught the defect, and gives the evidence.
type Cell struct {
	Defect  string  `json:"defect"`
	Layer   Layer   `json:"layer"`
	Outcome Outcome `json:"outcome"`
	// Property is the violated property or, in the trace layer, the rejected action.
	Property string `json:"property,omitempty"`
	// Condition is the rule of the specification that the trace breaks (trace layer only).
	Condition string `json:"condition,omitempty"`
	// Runs counts the runs or traces that were needed.
	Runs int `json:"runs,omitempty"`
	// States counts the distinct states that TLC explored.
	States int64  `json:"states,omitempty"`
	Reason string `json:"reason,omitempty"`
	Replay string `json:"replay,omitempty"` // a command that reproduces the result
}

// newCell returns a record for the result of testing one layer of checks, l, against one defect, t.
// An empty Outcome means that the test has yet to run. The Outcome is NotExpected if l is not
// selected or is not required to catch t.
func newCell(t *Tooth, l Layer, layers []Layer) Cell {
	c := Cell{Defect: t.Name, Layer: l}
	if !t.must(l) || !slices.Contains(layers, l) {
		c.Outcome = NotExpected
	}
	return c
}

// violated records that a check found a violation of property while c's defect was enabled. The first
// argument says whether the defect is known to violate that property. If so, the outcome is Caught.
// Otherwise it is Other, which does not count as catching the defect.
func (c *Cell) violated(named bool, property, reason, replay string) {
	c.Outcome, c.Property, c.Reason, c.Replay = Caught, property, reason, replay
	if !named {
		c.Outcome = Other
	}
}

// interrupted begins the explanation (Cell.Reason) of a result that is undecided because the attempt
// to catch a defect was canceled or timed out.
const interrupted = "interrupted: "

func (c *Cell) wasInterrupted() bool {
	return c.Outcome == Undecided && strings.HasPrefix(c.Reason, interrupted)
}

// undecided records that it could not be determined whether c's checking method catches c's defect,
// and why.
func (c *Cell) undecided(reason string) {
	c.Outcome, c.Reason = Undecided, reason
}
