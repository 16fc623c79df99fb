// Package run executes one simulated run, or a sweep of many seeds. A run builds a
// cluster, lets clients work on it under faults, waits for quiescence, reads everything
// once more, and checks what was recorded.
//
//	settings.go  the inputs of a run; the same flags reproduce it byte for byte
//	replay.go    those flags, and the replay commands
//	vary.go      settings chosen by the seed; parameters.go and tuning.go have the low-level ones
//	explore.go   the choices of the default sweep
//	run.go       the phases of a run
//	script.go    the clients and their history
//	tracer.go    the trace
//	coverage.go  which situations a run reached
//	verdict.go   the verdicts, and which violations are expected
//	validate.go  trace validation with TLC
//	files.go     run.json, history.jsonl, trace.ndjson
//	sweep.go     many seeds in parallel, resumable
//	search.go    a sweep that branches runs at rare states; branches.go applies the branches
//
// A run fails if its history is not linearizable, if an invariant is violated, if a
// replica refuses its own undamaged disk, or if the cluster does not become quiescent
// after the last fault. It is undecided if it was interrupted, the check timed out, or no
// request got a reply.
package run

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/workload"
)

const defaultTimeout = 30 * time.Second

// Settings are the inputs of a run. Complete replaces each zero field with its default.
type Settings struct {
	Seed       uint64 `json:"seed"`
	Replicas   int    `json:"replicas"`           // 1, 3 (default) or 5
	Partitions int    `json:"partitions"`         // default 1
	Design     string `json:"design"`             // ordered (default), reset-record or advance
	Messages   string `json:"messages"`           // persisted (default) or replicated
	Bookmarks  string `json:"bookmarks"`          // persisted (default) or replicated
	Positions  string `json:"positions"`          // tagged (default) or bare
	Clients    int    `json:"clients"`            // default 4
	Ops        int    `json:"ops"`                // total for all clients; default 300
	PurgeAck   string `json:"purgeAck"`           // applied (default), accepted or mixed
	Hold       bool   `json:"hold,omitempty"`     // hold admission while a purge is outstanding
	Recreate   int    `json:"recreate,omitempty"` // how many times a partition is re-created
	// CompactOps is the number of ops at which a journal is compacted; 0 means never. With
	// compaction, a replica that lags or has lost its data needs a state transfer.
	CompactOps int `json:"compactOps,omitempty"`
	// Faults is a fault class or the path of a plan. The default is none.
	Faults string `json:"faults"`
	// Branches, if not empty, change the plan that the seed generates from some moments on; see search.Branch.
	Branches string `json:"branches,omitempty"`
	Defect   string `json:"defect,omitempty"`
	// Variant is a comma-separated list of variants of the design; see replica.Variants.
	Variant string `json:"variant,omitempty"`

	// Workload is the path of a fixed workload, which also determines Ops and Clients. If
	// it is empty, the seed generates the workload.
	Workload string `json:"workload,omitempty"`

	// Tune sets low-level parameters, as in "async-fsync=1,sessions=4"; see TuningNames.
	Tune string `json:"tune,omitempty"`
	// Vary leaves the zero fields above, and the parameters that Tune omits, for the seed to
	// choose; see Draw. Fixed names the flags whose zero value is meant, as in "hold,recreate".
	Vary  bool   `json:"vary,omitempty"`
	Fixed string `json:"fixed,omitempty"`
	// Explore is Vary over every design, with short runs whose faults aim at the steps of a purge. It implies
	// Vary, and its choices may change between releases. A Sweep counts runs with only expected violations apart.
	Explore bool `json:"explore,omitempty"`

	// Plan, if not nil, is used instead of what Faults names.
	Plan *faults.Plan `json:"-"`
	// Script, if not nil, is used instead of what Workload names.
	Script *workload.Script `json:"-"`
	// Timeout bounds the linearizability check. The default is 30 s.
	Timeout time.Duration `json:"timeout"`
	// NoTrace turns off recording of the trace and the workload.
	NoTrace bool `json:"-"`
	// Checker is one of check.Checkers; empty selects auto. The digest does not depend on it.
	Checker string `json:"-"`
}

// Complete fills in the defaults and validates every value. Its errors name the legal values. If
// Vary is set, it leaves zero the settings that each seed will choose.
func (s *Settings) Complete() error {
	if s.Vary = s.Vary || s.Explore; s.Vary {
		return s.completeVaried()
	}
	if err := s.loadScript(); err != nil {
		return err
	}
	num := func(v *int, d int) {
		if *v == 0 {
			*v = d
		}
	}
	word := func(v *string, d string) {
		if *v == "" {
			*v = d
		}
	}
	num(&s.Replicas, 3)
	num(&s.Partitions, 1)
	num(&s.Clients, 4)
	num(&s.Ops, 300)
	word(&s.Design, "ordered")
	word(&s.Messages, "persisted")
	word(&s.Bookmarks, "persisted")
	word(&s.Positions, "tagged")
	word(&s.PurgeAck, "applied")
	word(&s.Faults, string(faults.None))
	if s.Timeout == 0 {
		s.Timeout = defaultTimeout
	}
	if s.Replicas != 1 && s.Replicas != 3 && s.Replicas != 5 {
		return fmt.Errorf("replicas %d: expected 1, 3 or 5", s.Replicas)
	}
	for _, n := range []struct {
		name     string
		v, limit int
	}{{"partitions", s.Partitions, 64}, {"clients", s.Clients, 64}, {"ops", s.Ops, 10_000_000}} {
		if n.v < 1 || n.v > n.limit {
			return fmt.Errorf("%s %d: expected 1 to %d", n.name, n.v, n.limit)
		}
	}
	if s.Script != nil && s.Script.Partitions() > s.Partitions {
		return fmt.Errorf("partitions %d: the workload needs at least %d", s.Partitions, s.Script.Partitions())
	}
	if s.Recreate < 0 || s.Recreate > 64 {
		return fmt.Errorf("recreate %d: expected 0 to 64", s.Recreate)
	}
	if s.CompactOps < 0 || s.CompactOps > 1_000_000 {
		return fmt.Errorf("compact-ops %d: expected 0 to 1000000", s.CompactOps)
	}
	for _, w := range []struct {
		name, v string
		legal   []string
	}{
		{"design", s.Design, []string{"ordered", "reset-record", "advance"}},
		{"messages", s.Messages, []string{"persisted", "replicated"}},
		{"bookmarks", s.Bookmarks, []string{"persisted", "replicated"}},
		{"positions", s.Positions, []string{"tagged", "bare"}},
		{"purge-ack", s.PurgeAck, []string{"applied", "accepted", "mixed"}},
	} {
		if !slices.Contains(w.legal, w.v) {
			return fmt.Errorf("%s %q: expected %s", w.name, w.v, strings.Join(w.legal, " or "))
		}
	}
	if s.Design == "advance" && s.PurgeAck != "applied" {
		return fmt.Errorf("purge-ack %q: design advance has no purge intents and supports only applied", s.PurgeAck)
	}
	variants, err := replica.ParseVariants(s.Variant)
	if err != nil {
		return err
	}
	design, err := replica.ParseDesign(s.Design)
	if err != nil {
		return err
	}
	if err := variants.Check(design); err != nil {
		return err
	}
	s.Variant = variants.String()
	tune, err := parseTuning(s.Tune)
	if err != nil {
		return err
	}
	if s.Tune = tune.String(); tune["compact-bytes"] > 0 && s.CompactOps == 0 {
		return errors.New("tune compact-bytes: requires compact-ops, which switches compaction on")
	}
	if s.inPlace() && tune["stores"] > 0 {
		return errors.New("tune stores: the in-place variant keeps its messages in segment files")
	}
	if _, err := defect.Parse(s.Defect); err != nil {
		return err
	}
	if s.volatile() && s.Recreate > 0 {
		return fmt.Errorf("recreate %d: design %s cannot recreate partitions under a replicated policy", s.Recreate, s.Design)
	}
	if err := s.checkBranches(); err != nil {
		return err
	}
	if err := s.loadPlan(); err != nil || s.Plan == nil {
		return err
	}
	if k := s.Plan.Losing(); len(k) > 0 && !s.rejoins() {
		return fmt.Errorf("faults: design %s does not support the fault kinds %v, because its replicas cannot rejoin after losing their state", s.Design, k)
	}
	if !s.volatile() {
		return nil
	}
	if kept, _ := s.Plan.Together(s.Replicas); len(kept.Faults) < len(s.Plan.Faults) {
		return fmt.Errorf("faults: under design %s with a replicated policy, a power loss must hit all %d replicas at once, and disk faults are not supported", s.Design, s.Replicas)
	}
	return nil
}

// volatile reports whether log indexes restart after a power loss. They do in the purge design
// "reset-record" if writes are acknowledged before fsync. The simulator models that restart only for
// the whole cluster at once, so every power loss in a fault plan must then hit all machines.
func (s *Settings) volatile() bool {
	return s.Design == "reset-record" && (s.Messages == "replicated" || s.Bookmarks == "replicated")
}

// inPlace reports whether the run uses the in-place variant of the ordered design.
func (s *Settings) inPlace() bool { return s.Variant == replica.VariantInPlace }

// rejoins reports whether a replica that lost its state can rejoin.
func (s *Settings) rejoins() bool { return s.Design != "reset-record" }

// draw generates a fault plan of the given class for the run.
func (s *Settings) draw(seed uint64, class faults.Class) (p *faults.Plan, err error) {
	if r := sim.Split(seed, "faults"); class == faults.Aimed {
		p = faults.DrawAimed(s.target(), span(s), r)
	} else if class == faults.Rare {
		p = faults.DrawRare(s.target(), span(s), r)
	} else if p, err = faults.Draw(class, s.Replicas, span(s), r); err != nil {
		return nil, err
	}
	if s.CompactOps > 0 {
		p.SpoilTransfers(class, span(s), sim.Split(seed, "transfers"))
	}
	if !s.rejoins() {
		return p.Keeping(), nil
	}
	p.LoseMemory(class, s.Replicas, span(s), sim.Split(seed, "memory"))
	p.LoseBases(class, span(s), sim.Split(seed, "bases"))
	p.FailSteps(s.tuning()["failing-steps"], s.Replicas, span(s), sim.Split(seed, "steps"))
	p.RotAtRest(s.tuning()["rot-at-rest"], s.Replicas, span(s), sim.Split(seed, "rest"))
	p.ForgetNames(sim.Split(seed, "names"))
	p.LoseProposals(class, s.Replicas, span(s), sim.Split(seed, "proposals"))
	return p, nil
}

// FaultKinds returns the kinds of fault that can occur.
func (s *Settings) FaultKinds() []faults.Kind {
	if s.Plan != nil {
		return s.Plan.Kinds()
	}
	if s.Vary {
		return nil // they differ by seed
	}
	kinds := faults.Class(s.Faults).Kinds(s.Replicas)
	if s.CompactOps == 0 {
		kinds = slices.DeleteFunc(kinds, func(k faults.Kind) bool { return k == faults.SpoilTransfer })
	}
	if !s.rejoins() {
		kinds = slices.DeleteFunc(kinds, func(k faults.Kind) bool { return k.Forgets() || k == faults.DropProposals })
	}
	if p, err := s.policy(); !s.rejoins() || err == nil && p == (replica.Policy{}) {
		kinds = slices.DeleteFunc(kinds, func(k faults.Kind) bool { return k == faults.LoseBase })
	}
	return kinds
}

func (s *Settings) policy() (p replica.Policy, err error) {
	if p.Messages, err = replica.ParseDurability(s.Messages); err == nil {
		p.Bookmarks, err = replica.ParseDurability(s.Bookmarks)
	}
	return p, err
}

// loadPlan reads the plan that Faults names, if it names a file.
func (s *Settings) loadPlan() error {
	if s.Plan != nil {
		return nil
	}
	for _, c := range faults.Classes {
		if s.Faults == string(c) {
			return nil
		}
	}
	f, err := os.Open(s.Faults)
	if errors.Is(err, os.ErrNotExist) && !strings.ContainsAny(s.Faults, "./") {
		return fmt.Errorf("faults %q: expected one of %v, or a file", s.Faults, faults.Classes)
	}
	if err != nil {
		return fmt.Errorf("faults: %w", err)
	}
	defer f.Close()
	s.Plan, err = faults.Parse(s.Faults, f, s.Replicas)
	return err
}

// loadScript reads the fixed workload from the file that s.Workload names.
func (s *Settings) loadScript() error {
	if s.Script == nil && s.Workload != "" {
		f, err := os.Open(s.Workload)
		if err != nil {
			return fmt.Errorf("workload: %w", err)
		}
		defer f.Close()
		if s.Script, err = workload.Parse(s.Workload, f); err != nil {
			return err
		}
	}
	if s.Script != nil {
		s.Ops, s.Clients = len(s.Script.Steps), s.Script.Clients()
	}
	return nil
}
