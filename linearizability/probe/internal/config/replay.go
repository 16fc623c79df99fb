package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/script/source"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// NewReplay is like New, but for a script that has been read already.
func NewReplay(options Options, from *source.Script) (Config, error) {
	o := Config{Options: WithPrivateLogs(options)}
	err := o.findTarget()
	if err == nil {
		err = o.loadScript(from)
	}
	if err == nil {
		err = o.complete()
	}
	return o, err
}

// ForScript returns the configuration that replays s on the same kind of broker, without output.
func (o Config) ForScript(s *script.Script) (Config, error) {
	o.Log, o.Progress, o.Force, o.Server.Design, o.MaxFreeDelay = nil, nil, false, "", 0
	o.useScript(s)
	err := o.complete()
	return o, err
}

// loadScript takes from a script the options that the user has not set.
func (o *Config) loadScript(from *source.Script) error {
	s := from.Script
	switch err := from.CheckTarget(o.Target); {
	case err != nil:
		return err
	case o.Vary || len(o.Faults) > 0:
		return errors.New("--replay takes neither --vary nor --faults, because the script has the requests and the faults")
	case !o.Local() && fault.First(s.Faults(), func(f *fault.Fault) bool { return f.Needs&fault.UserCommand == 0 }) != nil:
		return fmt.Errorf("%s has faults, which need a broker that the probe starts", o.Replay)
	case fault.Needing(s.Faults(), fault.UserCommand) != nil && o.FaultCommand == "":
		return fmt.Errorf("%s has the step command, which needs --fault-command", o.Replay)
	}
	if slices.Contains(o.Fixed, "nodes") {
		s.Nodes = o.Nodes
	}
	maps.Copy(s.Settings, o.Settings)
	if o.Server.Design != "" && s.Settings[designSetting] == "" {
		s.Settings[designSetting] = o.Server.Design // the bug report repeats the script
	}
	s.Target, s.Without = o.Target, slices.Concat(s.Without, o.Without)
	o.useScript(s)
	return nil
}

// useScript sets the options, such as nodes, settings and faults, to those that replaying s needs.
func (o *Config) useScript(s *script.Script) {
	o.Script, o.Vary, o.Clients = s, false, s.Clients()
	o.Nodes, o.Settings, o.Without, o.Faults = s.Nodes, s.Settings, s.Without, s.Faults()
	if !o.Needs(fault.UserCommand) {
		o.FaultCommand, o.HealCommand = "", ""
	}
	if !o.Local() {
		o.Faults = nil // FaultCommand implies its fault
	}
}

// Repeat adjusts the options for the nth repetition of a script's replay. It changes the seed, so
// that each repetition makes different random choices.
func (o *Config) Repeat(n int) { o.Seed, o.Repeated = o.Seed+uint64(n), n > 0 }

// ErrBaselineNeedsScripts refuses a baseline for a random workload.
var ErrBaselineNeedsScripts = errors.New("--baseline needs --exhaustive or --replay, because a random workload does not repeat on another build")

// OnBaseline returns the configuration that starts the baseline in place of the new build.
func (o Config) OnBaseline() Config {
	if o.NodeCommand != "" {
		o.NodeCommand = o.Baseline
	} else {
		o.ServerBin = o.Baseline
	}
	o.Baseline = ""
	return o
}

// EmptyScript returns a script without requests for a topic with the given settings. It has a step for each verb.
func (o *Config) EmptyScript(settings map[string]string, verbs ...string) *script.Script {
	s := &script.Script{Target: o.Target, Nodes: o.Nodes, Settings: settings, Without: o.Without, Attempts: 1}
	for _, verb := range verbs {
		s.Steps = append(s.Steps, script.Step{Verb: verb})
	}
	if slices.Contains(verbs, fault.HoldCall.Verb) && o.Local() { // a search restarts the broker after each race
		s.Steps = append(s.Steps, script.Step{Verb: fault.Restart.Verb})
	}
	return s
}

// OneAppend returns a script that any broker passes.
func (o *Config) OneAppend() *script.Script {
	s := o.EmptyScript(o.Settings, operation.Append)
	s.Steps[0].Ask.Payloads = []op.Payload{"m1"}
	return s
}
