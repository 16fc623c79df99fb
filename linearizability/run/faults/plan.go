// Package faults generates and injects fault plans. A plan is generated from a seed or
// read from a JSON file, and Write and Parse round-trip it.
//
// docs/reference/faults.md describes the format. Its tables are generated from the comments of the constants of Kind and
// Class, and from those of the fields of Plan and Fault. Regenerate them with
//
//	go test ./linearizability/run/faults -run TestReference -update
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
	// At is the time at which the fault begins.
	At int64 `json:"at"`
	// For is the duration of the fault. For a crash, that is how long the machine stays down.
	For int64 `json:"for"`
	// Kind is the kind of fault. It is required.
	Kind Kind `json:"kind"`
	// When is a cue. The fault waits from `at` until a replica gives it.
	When sim.Cue `json:"when,omitempty"`
	// By is the replica that must give the cue. By default any replica may.
	By int `json:"by,omitempty"`
	// Replicas lists the replicas that the fault hits, which count from 1. The number 0 means the leader of partition 0
	// when the fault begins, or replica 1 if there is no leader.
	Replicas []int `json:"replicas,omitempty"`
	// OneWay is the direction of a `partition` or an `isolate`: `in` cuts the messages to the listed replicas, and `out`
	// those from them. By default both are cut.
	OneWay string `json:"oneWay,omitempty"`
	// Network is the network during a `storm`, which requires it.
	Network *sim.Network `json:"network,omitempty"`
	// Transfers holds the probabilities of a `spoil-transfer`, which requires it.
	Transfers *sim.Spoil `json:"transfers,omitempty"`

	// Label is a prefix of the labels of the disk calls that a `crash-at` counts. By default every call counts.
	Label string `json:"label,omitempty"`
	// Call is the number of the counted call at which a `crash-at` strikes, from 1. That kind requires it.
	Call int `json:"call,omitempty"`
	// After lets that call take effect before the crash, if it is `true`.
	After bool `json:"after,omitempty"`
	// Power makes the crash of a `crash-at`, a `crash-amid-topic` or a `rot-at-rest` a power loss, if it is `true`.
	Power bool `json:"power,omitempty"`
	// Again is the number of a disk call of the recovery after a `crash-at`. The replica crashes once more at that call.
	Again int `json:"again,omitempty"`
	// Within is a timeout. After it, a `crash-at` strikes at the next disk call, whatever its label, and a `crash-amid-topic`
	// or a `rot-at-rest` is cancelled.
	Within int64 `json:"within,omitempty"`

	// Trigger makes a `pause` wait until the replica has sent a message: `read-index` for a request to confirm its
	// leadership, `entries` for log entries, or `transfer` for a part of a snapshot transfer.
	Trigger sim.Trigger `json:"trigger,omitempty"`

	// Rule is the disk rule of a `disk-fault` or a `lie`, which require it.
	//
	// Package faultfs parses it.
	Rule string `json:"rule,omitempty"`
	// Record is a pattern for the names of small metadata files, such as `marker` or `*`. A `rot` flips a bit of such a
	// file, or cuts off its second half.
	Record string `json:"record,omitempty"`
	// Draw is the seed of the fault's own choices, such as the byte or the file that it corrupts.
	Draw uint64 `json:"draw,omitempty"`
	// Live keeps the process running after a `rot`, `misdirect`, `flip-read`, `rot-plane-disk` or `rot-base`, if it is `true`.
	// By default the process is restarted, so that its recovery meets the damage.
	Live bool `json:"live,omitempty"`
	// Whose is the owner of a `foreign-disk`, which requires it: another `cluster`, `partition` or `replica`.
	Whose sim.Whose `json:"whose,omitempty"`
}

// Plan is the faults of one run.
type Plan struct {
	// Shows describes the failure that a stored plan reproduces. Its settings become the defaults of the run.
	Shows *Shows `json:"shows,omitempty"`
	// Network is the network outside a `storm`.
	Network sim.Network `json:"network"`
	// RushOps is the number of requests over which `--tune rushes` spreads its episodes evenly. The
	// default is the length of the workload.
	RushOps int `json:"rushOps,omitempty"`
	// Faults lists the faults. They may overlap.
	Faults []Fault `json:"faults"`
}

// Shows is the expected result that is stored with a saved fault schedule.
type Shows struct {
	// Says is a description of the failure.
	Says string `json:"says"`
	// Class is the profile under which the guarantee matrix lists the failure.
	Class Class `json:"class"`
	// Properties lists the properties that the run violates.
	Properties []string `json:"properties"`
	// Settings holds the settings of the run as `run.json` has them, without the defaults.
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
	if err := f.checkCue(n); err != nil {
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
