// Package faults generates and injects fault plans. A plan is generated from a seed or
// read from a JSON file, and Write and Parse round-trip it:
//
//	{
//	  "network": {"loss": 0.01, "duplicate": 0.01, "slow": 0.02},
//	  "faults": [
//	    {"at": 120, "for": 400, "kind": "partition", "replicas": [0], "oneWay": "in"},
//	    {"at": 600, "for": 250, "kind": "power-loss", "replicas": [1, 2, 3]},
//	    {"at": 900, "for": 100, "kind": "crash-at", "replicas": [2], "label": "purge.", "call": 3, "after": true, "power": true},
//	    {"at": 950, "for": 900, "kind": "disk-fault", "replicas": [0], "rule": "sync-forget label=journal nth=3"},
//	    {"at": 999, "for": 500, "kind": "lie", "replicas": [3], "rule": "stale-read path=p0/gen-*/seg-*.log times=2"},
//	    {"at": 999, "for": 500, "kind": "rot", "replicas": [1], "draw": 7, "live": true},
//	    {"at": 2000, "for": 300, "kind": "foreign-disk", "replicas": [2], "whose": "cluster"},
//	    {"at": 2000, "for": 900, "kind": "spoil-transfer", "transfers": {"chunk": 0.1, "manifest": 0.2, "late": 0.5}}
//	  ]
//	}
//
// Times are simulated milliseconds. Replica 0 means the leader of partition 0 at the time
// when the fault begins. The object network holds probabilities per message, and optionally
// minDelay, maxDelay and slowDelay in microseconds. If the plan has an object shows, its
// settings become the run's defaults. The table in table.go describes the kinds of fault, and
// Fault describes their fields. Package transfer lists the labels of a snapshot's disk calls.
package faults

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"purgelab/impl/sim"
	"purgelab/internal/strictjson"
	"purgelab/internal/textfile"
)

// Fault is one entry of a Plan, the fault schedule of a simulation: what goes wrong, when, for how
// long and on which replicas.
type Fault struct {
	At   int64 `json:"at"`
	For  int64 `json:"for"` // duration
	Kind Kind  `json:"kind"`
	// When, if not empty, delays the fault until a replica gives this cue, at or after At.
	When sim.Cue `json:"when,omitempty"`
	// Replicas are the affected replicas; 0 is the leader.
	Replicas []int `json:"replicas,omitempty"`
	// OneWay is the direction of a partition: "in" cuts messages to Replicas, "out" cuts
	// messages from them, and empty cuts both.
	OneWay string `json:"oneWay,omitempty"`
	// Network configures a storm, and Transfers a spoil-transfer.
	Network   *sim.Network `json:"network,omitempty"`
	Transfers *sim.Spoil   `json:"transfers,omitempty"`

	// These fields configure crash-at. The first of Replicas crashes at its Call-th disk
	// call whose label starts with Label, and the others go down with it. The crash comes
	// before the call takes effect unless After is set, and is a power loss if Power is.
	// Again, if not 0, crashes it once more at that call of its recovery. Within, if not
	// 0, is a timeout after which any call triggers the crash.
	//
	// Crash-amid-topic and rot-at-rest use Power, and Within as a timeout that cancels them.
	Label  string `json:"label,omitempty"`
	Call   int    `json:"call,omitempty"`
	After  bool   `json:"after,omitempty"`
	Power  bool   `json:"power,omitempty"`
	Again  int    `json:"again,omitempty"`
	Within int64  `json:"within,omitempty"`

	// Trigger makes a pause wait until the replica has sent such a message.
	Trigger sim.Trigger `json:"trigger,omitempty"`

	// Rule configures a disk-fault or a lie, in the syntax of package faultfs.
	Rule string `json:"rule,omitempty"`
	// Record is a file name pattern that restricts a rot to small records.
	Record string `json:"record,omitempty"`
	// Draw seeds the choices of a fault, such as the bytes or the file that it corrupts or removes. Live
	// keeps the replica's process running; otherwise it is restarted.
	Draw uint64 `json:"draw,omitempty"`
	Live bool   `json:"live,omitempty"`
	// Whose is the origin of a foreign disk: another cluster, partition or replica.
	Whose sim.Whose `json:"whose,omitempty"`
}

// Plan is the faults of one run.
type Plan struct {
	// Shows describes the failure that a stored plan reproduces. A run ignores it.
	Shows   *Shows      `json:"shows,omitempty"`
	Network sim.Network `json:"network"`
	// RushOps, if not 0, is the number of requests that the parameter rushes divides into equal parts. The
	// default is the length of the workload.
	RushOps int     `json:"rushOps,omitempty"`
	Faults  []Fault `json:"faults"`
}

// Shows is the expected result that is stored with a saved fault schedule. A simulation with that
// schedule and the given Settings violates the listed Properties. Class says which set of faults,
// such as network or power faults, the schedule belongs to.
type Shows struct {
	Says       string   `json:"says"`
	Class      Class    `json:"class"`
	Properties []string `json:"properties"`
	// Settings has the form that run.json uses, without the defaults.
	Settings json.RawMessage `json:"settings"`
}

// maxPlanMiB limits the size of a plan file. It leaves room for the plans that
// runs of millions of operations write.
const maxPlanMiB = 256

// maxRushOps is far above the length of any workload.
const maxRushOps = 1 << 30

// maxListed limits the entries of Fault.Replicas, which may repeat a replica.
const maxListed = 16

// Parse reads a fault plan for a cluster of n replicas. The argument file is the name that appears
// in errors.
func Parse(file string, r io.Reader, n int) (*Plan, error) {
	text, err := textfile.ReadAll(r, maxPlanMiB)
	if err != nil {
		return nil, fmt.Errorf("faults: %s: %w", file, err)
	}
	p := new(Plan)
	var invalid error
	// Each fault is checked as it is read, so that invalid ones take no memory.
	add := func(f Fault) error {
		if err := f.check(n); err != nil {
			invalid = fmt.Errorf("faults: %s: fault %d: %w", file, len(p.Faults)+1, err)
		}
		p.Faults = append(p.Faults, f)
		return invalid
	}
	fields := struct {
		*Plan
		Faults strictjson.Each[Fault] `json:"faults"`
	}{p, add}
	err = strictjson.Decode(text, &fields)
	if invalid != nil {
		return nil, invalid
	}
	if e, ok := errors.AsType[*strictjson.Error](err); ok {
		return nil, fmt.Errorf("faults: %s:%d: %w", file, e.Line, e.Err)
	}
	if p.RushOps < 0 || p.RushOps > maxRushOps {
		return nil, fmt.Errorf("faults: %s: rushOps %d: expected 0 to %d", file, p.RushOps, maxRushOps)
	}
	return p, nil
}

func (f *Fault) check(n int) error {
	if _, err := path.Match(f.Record, ""); err != nil {
		return fmt.Errorf("record %q: %w", f.Record, err)
	}
	if f.At < 0 || f.For < 0 {
		return fmt.Errorf("at %d, for %d: times cannot be negative", f.At, f.For)
	}
	if err := f.checkCue(); err != nil {
		return err
	}
	k := f.Kind.spec()
	if k.name == "" {
		return fmt.Errorf("kind %q: expected one of %v", f.Kind, Kinds)
	}
	if len(f.Replicas) > maxListed {
		return fmt.Errorf("replicas has %d entries, and the limit is %d", len(f.Replicas), maxListed)
	}
	for _, r := range f.Replicas {
		if r < 0 || r > n {
			return fmt.Errorf("replica %d: expected 0 (the leader) to %d", r, n)
		}
	}
	switch {
	case k.replicas != noReplicas && len(f.Replicas) == 0:
		return fmt.Errorf("kind %s: replicas must list at least one replica", f.Kind)
	case f.OneWay != "" && f.OneWay != "in" && f.OneWay != "out":
		return fmt.Errorf("oneWay %q: expected in or out; omit it to cut both directions", f.OneWay)
	case k.replicas == oneReplica && len(f.Replicas) != 1:
		return fmt.Errorf("kind %s: replicas must list exactly one replica, not %d", f.Kind, len(f.Replicas))
	case k.check != nil:
		return k.check(f)
	}
	return nil
}

func (f *Fault) checkStorm() error {
	if f.Network == nil {
		return errors.New("kind storm: the field network is required")
	}
	return nil
}

func (f *Fault) checkTransfers() error {
	if f.Transfers == nil {
		return errors.New("kind spoil-transfer: the field transfers is required")
	}
	return nil
}

func (f *Fault) checkWhose() error {
	if !slices.Contains(sim.Whoses, f.Whose) {
		return fmt.Errorf("kind foreign-disk: whose %q: expected one of %v", f.Whose, sim.Whoses)
	}
	return nil
}

func (f *Fault) checkCall() error {
	if f.Call < 1 || f.Within < 0 {
		return fmt.Errorf("kind crash-at: call must be at least 1 and within cannot be negative, got call %d and within %d", f.Call, f.Within)
	}
	return nil
}

// Storage reports whether the plan has disk faults.
func (p *Plan) Storage() bool {
	for i := range p.Faults {
		if p.Faults[i].Kind.spec().storage {
			return true
		}
	}
	return false
}

// Write writes the plan in the format that Parse reads, one fault per line.
func (p *Plan) Write(w io.Writer) error {
	var b strings.Builder
	network, err := json.Marshal(p.Network)
	if err != nil {
		return err
	}
	b.WriteString("{\n")
	if p.Shows != nil {
		shows, err := json.Marshal(p.Shows)
		if err != nil {
			return err
		}
		fmt.Fprintf(&b, "  \"shows\": %s,\n", shows)
	}
	if p.RushOps > 0 {
		fmt.Fprintf(&b, "  \"rushOps\": %d,\n", p.RushOps)
	}
	fmt.Fprintf(&b, "  \"network\": %s,\n  \"faults\": [", network)
	for i := range p.Faults {
		line, err := json.Marshal(&p.Faults[i])
		if err != nil {
			return err
		}
		if i > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(&b, "\n    %s", line)
	}
	b.WriteString("\n  ]\n}\n")
	_, err = io.WriteString(w, b.String())
	return err
}
