// Package teeth tests the checks themselves. It enables known defects one at a time and
// requires the checks to catch each of them, and to pass with none enabled.
//
//	table.go      the defects, and which layers must catch each
//	hunt.go       boot and history layers: run seeds until one fails
//	trace.go      trace layer: validate the traces of such runs
//	conditions.go the reason for which the trace of each defect must be rejected
//	spec.go       spec layer: check the model that has the defect
//	script.go     scenario layer: run the scenarios that name the defect
//	reasons.go    how the history checker must classify each defect
//	matrix.go     all layers together: the matrix of defects and layers
//	print.go      the matrix as text; document.go, as Markdown
//
// A layer catches a defect only by reporting a property that the table lists for it. Any
// other violation fails the check, because it is unexplained. Undecided never counts as
// caught. The controls repeat the same seeds, traces, scenarios and modules without the
// defect. testdata/matrix.md records a complete run.
//
// A layer is exempt from a defect that it cannot enable or cannot see. Three exemptions
// of the trace layer are not obvious:
//
//   - ack-carried: traces do not show which part of the journal is synced, except under
//     reset-record. They would show a committed op being replaced, but that takes more
//     power losses than the violation itself.
//   - boundary-outlives: a hidden op looks like a refused or repeated one, and all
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

	"purgelab/linearizability/faults"
	"purgelab/linearizability/run"
)

// Layer is a way to find a bug.
type Layer string

// The layers, in the order in which the matrix shows them.
const (
	// Spec: TLC finds that the model with the bug violates the property.
	Spec Layer = "spec"
	// History: what clients saw in a simulated run is not linearizable.
	History Layer = "history"
	// Trace: TLC finds that the specification does not allow what replicas did.
	Trace Layer = "trace"
	// Boot: a named invariant does not hold on replicas, after boots above all.
	Boot Layer = "boot"
	// Scenario: a script that retells how it went wrong goes wrong that way.
	Scenario Layer = "scenario"
)

// Layers lists them.
var Layers = []Layer{Spec, History, Trace, Boot, Scenario}

// Tooth is one named defect.
type Tooth struct {
	// Name is that of the switch in package defect, or in spec/manifest.json.
	Name   string
	Design string
	// Property is the promise that it breaks, by its name in the specification or in
	// package invariant.
	Property string
	// Must are the layers that have to catch it. In the others it is not looked
	// for: either they cannot see it, or nothing there switches it on.
	Must []Layer
	// Also are properties that may be seen violated before, or instead: the same
	// harm seen earlier, later or from another side.
	Also []string
	// Faults are those of the runs in which it shows.
	Faults faults.Class
}

// must tells whether the layer has to catch the defect.
func (t *Tooth) must(l Layer) bool { return slices.Contains(t.Must, l) }

// names tells whether the property is one that the defect is known to break.
func (t *Tooth) names(property string) bool {
	return property == t.Property || slices.Contains(t.Also, property)
}

// settings of a run that looks for the defect. A reset record keeps its promises
// only where the replica is alone: among several each chooses its own floor; but only
// among several is there a state to be moved.
// Incarnations meet only where partitions are created again, siblings in a topic
// of several, an intent is forgotten only if no client waits for it, and state is
// moved only where logs are compacted.
func (t *Tooth) settings(seed uint64) run.Settings {
	s := run.Settings{Seed: seed, Design: t.Design, Faults: string(t.Faults), Defect: t.Name, NoTrace: true}
	moved := slices.Contains(transfers, t.Name)
	if t.Design == "reset-record" && !moved {
		s.Replicas = 1
	}
	switch t.Faults {
	case faults.SyncError: // where others hold it, too, what is lost is soon there again
		s.Replicas = 1
	}
	switch t.Faults { // of power that take what need not be durable
	case faults.PowerMinority:
		s.Replicas = 5
		fallthrough
	case faults.PowerAll:
		s.Messages, s.Bookmarks = "replicated", "replicated"
	}
	if moved {
		s.CompactOps = 4
	}
	if t.Name == "compact-past-checkpoint" { // seldom enough that there is something between
		s.CompactOps = 60
	}
	switch t.Property {
	case "IncarnationIsolation":
		s.Recreate = 4
	case "SiblingsIndependent":
		s.Recreate, s.Partitions, s.PurgeAck = 4, 3, "accepted"
	case "PurgeEventuallyApplied":
		s.PurgeAck = "accepted"
	}
	return s
}

// Select picks teeth by name; without names, all.
func Select(table []Tooth, names []string) ([]Tooth, error) {
	if len(names) == 0 {
		return table, nil
	}
	var out []Tooth
	for _, name := range names {
		i := slices.IndexFunc(table, func(t Tooth) bool { return t.Name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown defect %q: 'purgelab defects' lists the names", name)
		}
		out = append(out, table[i])
	}
	return out, nil
}

// Outcome is what came of one defect in one layer.
type Outcome string

const (
	Caught    Outcome = "caught"
	Missed    Outcome = "missed"
	Undecided Outcome = "undecided"
	// Other: red, but by a property that the table does not name.
	Other Outcome = "red by another property"
	// NotExpected: the layer does not have to catch it, and was not asked.
	NotExpected Outcome = "not expected"
)

// Cell is one place of the kill matrix.
type Cell struct {
	Defect  string  `json:"defect"`
	Layer   Layer   `json:"layer"`
	Outcome Outcome `json:"outcome"`
	// Property that is violated; of the layer trace, the action that the
	// specification does not allow there.
	Property string `json:"property,omitempty"`
	// Condition of the specification that is broken, as the reason names it; of the layer
	// trace alone.
	Condition string `json:"condition,omitempty"`
	// Runs made, or traces judged, until it was caught or given up.
	Runs int `json:"runs,omitempty"`
	// States that TLC generated until then.
	States int64  `json:"states,omitempty"`
	Reason string `json:"reason,omitempty"`
	Replay string `json:"replay,omitempty"` // the command that shows it again
}

// start is the cell of a layer that is about to look, if it is among those asked
// for and has to catch the defect.
func start(t *Tooth, l Layer, layers []Layer) Cell {
	c := Cell{Defect: t.Name, Layer: l}
	if !t.must(l) || !slices.Contains(layers, l) {
		c.Outcome = NotExpected
	}
	return c
}

// red ends the search of a layer.
func (c *Cell) red(named bool, property, reason, replay string) {
	c.Outcome, c.Property, c.Reason, c.Replay = Caught, property, reason, replay
	if !named {
		c.Outcome = Other
	}
}

// interrupted begins the reason of a cell that was cut off.
const interrupted = "interrupted: "

// cutOff tells that an interrupt came before the answer.
func (c *Cell) cutOff() bool {
	return c.Outcome == Undecided && strings.HasPrefix(c.Reason, interrupted)
}

// fail ends it without an answer.
func (c *Cell) fail(reason string) {
	c.Outcome, c.Reason = Undecided, reason
}
