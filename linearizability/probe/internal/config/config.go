// Package config turns a user's options into the configuration of one probe. It validates them, draws
// those that --vary leaves open, and takes those that a script holds.
package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/spelling"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/adapter/external"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/script/source"
)

// targets lists the kinds of broker.
var targets []adapter.Target

// Register adds kinds of broker, and must be called during initialization. This package imports none of their
// clients, so that package logtest can use the stages without linking them.
func Register(kinds ...adapter.Target) { targets = append(targets, kinds...) }

// Config holds options that are valid and complete.
type Config struct {
	Options
	// DataOwnerIDs is nil unless DataOwner is set.
	DataOwnerIDs *cluster.Owner
	Adapter      adapter.Target
	// Script is nil unless the probe is a replay. Repeated is set if the script has been replayed before.
	Script   *script.Script
	Repeated bool
	// Attempt is the value of Result.Attempts.
	Attempt int
	// Chosen holds the settings as the user gave them. Unlike Settings, it keeps those with default values.
	Chosen map[string]string
	// Waived holds the deviations that a search has reported at its start, and accepts in all further scripts.
	Waived []adapter.Deviation
	// MaxTimeout and Replied are as in traffic.Options.
	MaxTimeout time.Duration
	Replied    func(time.Duration)
}

// New validates the options, and fills in those that follow from the others or from the seed.
func New(options Options) (o Config, err error) {
	options = WithPrivateLogs(options)
	o.Options, o.Chosen = options, options.Settings
	switch err = o.findTarget(); {
	case err != nil:
	case o.Replay != "":
		sources, several, err := source.Find(o.Replay)
		if err != nil {
			return o, fmt.Errorf("--replay: %w", err)
		} else if several {
			return o, fmt.Errorf("--replay %s: this probe takes one script, not a directory of them", o.Replay)
		}
		return NewReplay(options, &sources[0])
	case o.Vary:
		err = o.vary()
	default:
		err = o.complete()
	}
	return o, err
}

// FindTarget returns the kind of broker with a name.
func FindTarget(name string) (adapter.Target, error) {
	if i := slices.Index(TargetNames(), name); i >= 0 {
		return targets[i], nil
	}
	return adapter.Target{}, fmt.Errorf("unknown target %q%s; the targets are %s", name, spelling.Hint(name, TargetNames()), strings.Join(TargetNames(), ", "))
}

// WithTarget returns options that probe a broker which FindTarget does not know. It is no method, because other
// programs can use Options.
func WithTarget(o Options, t adapter.Target) Options {
	o.Target, o.target = t.Name, &t
	return o
}

// TargetOf returns the kind of broker that the options probe.
func TargetOf(o Options) (adapter.Target, error) {
	if o.target != nil {
		return *o.target, nil
	}
	return FindTarget(o.Target)
}

func (o *Config) findTarget() (err error) {
	if o.Adapter, err = TargetOf(o.Options); err != nil || o.NodeCommand == "" {
		return err
	}
	o.Adapter.Launch = external.Target.Launch
	if !o.External() {
		o.Adapter.ServerKey = func(*adapter.Config) string { return "" } // no option reaches the command
	}
	if o.Adapter.ManyServers {
		o.Adapter.Nodes, o.Adapter.SlowStart = external.Target.Nodes, false
	}
	return nil
}

// TargetNames lists the names of the kinds of broker.
func TargetNames() (names []string) {
	for _, t := range targets {
		names = append(names, t.Name)
	}
	return names
}

// Optional lists the values of Options.Without.
func Optional() (names []string) {
	for _, f := range slices.Concat(adapter.Omittable, adapter.CompactionFeatures) {
		names = append(names, string(f))
	}
	return append(names, adapter.OmittableChecks...)
}

// Local reports whether the probe starts the broker itself, instead of connecting to a running one.
func (o *Config) Local() bool { return len(o.Addrs) == 0 && (!o.External() || o.NodeCommand != "") }

// configuresNodes reports whether the probe also chooses the nodes' configuration.
func (o *Config) configuresNodes() bool { return o.Local() && o.NodeCommand == "" }

// External reports whether the adapter is a user's program.
func (o *Config) External() bool { return o.Target == external.Target.Name }

// Needs reports whether one of the probe's faults has a need. A fault at a call needs no disk if the calls go to a
// store, or if its races have only skews.
func (o *Config) Needs(need fault.Need) bool {
	return fault.First(o.Faults, func(f *fault.Fault) bool {
		if f.AtCall && o.Store != "" || f.Holds && o.OnlySkews() {
			return need&fault.Script != 0
		}
		return f.Needs&need != 0
	}) != nil
}

// HasDataDirectory reports whether --node-command names the data directory.
func (o *Config) HasDataDirectory() bool { return strings.Contains(o.NodeCommand, "{data}") }

// KnowsPorts reports whether the nodes that the probe starts listen at the addresses that it has chosen.
func (o *Config) KnowsPorts() bool {
	return o.NodeCommand == "" || clientAddress.MatchString(o.NodeCommand)
}

// HasRealDisk reports whether the user has chosen a real file system in place of the FUSE disk.
func (o *Config) HasRealDisk() bool { return o.Disk != "" && o.Disk != powerfs.FUSE }

// DiskKind returns the kind of disk that holds the nodes' data, or "" if no fault needs one.
func (o *Config) DiskKind() string {
	if !o.Needs(fault.Disk) {
		return ""
	}
	return cmp.Or(o.Disk, powerfs.FUSE)
}

// Waivers returns the values of --allow and --without that a script does not hold: the user's allowances, and the
// waivers of all deviations but that of one case.
func (o *Config) Waivers(exceptCase string) (allow, without []string) {
	allow = slices.Clone(o.Allow)
	for _, d := range o.Waived {
		switch {
		case d.Case == exceptCase:
		case d.Waiver.IsAllowance():
			allow = append(allow, string(d.Waiver))
		default:
			without = append(without, string(d.Waiver))
		}
	}
	return allow, without
}
