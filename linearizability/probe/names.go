package probe

import (
	"slices"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	_ "purgelab/linearizability/probe/internal/config/builtin" // the targets
	"purgelab/linearizability/probe/internal/explain/group"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script/source"
	"purgelab/linearizability/probe/internal/search"
	"purgelab/linearizability/probe/internal/traffic"
)

// The options and results. The packages that define them document their fields.
type (
	// Options describe a probe. The fields match the flags of "purgelab probe".
	Options = config.Options
	// Login holds the credentials for a running broker.
	Login = adapter.Login
	// Server configures the target purgelabd.
	Server = adapter.Server
	// Setting is an option of a broker or of its topic.
	Setting = adapter.Setting

	// Result is the outcome of a probe.
	Result = result.Result
	// Counts summarize the operations of a history.
	Counts = traffic.Counts
	// Fault is one entry of the fault timeline. Its times are those of the history.
	Fault = fault.Event
	// Space shows whether a purge frees disk space.
	Space = result.Space
	// Reproduction describes the script that repeats a violation.
	Reproduction = result.Reproduction
	// Cause lists the nodes, settings and steps that a script needs to show a violation.
	Cause = result.Cause
	// Baseline is the result of a failing script on Options.Baseline.
	Baseline = result.Baseline
	// DiskReplay is the result of replaying, on a real file system, a script that failed on the FUSE disk.
	DiskReplay = result.DiskReplay

	// Sweep runs one probe for each seed in a range.
	Sweep = search.Sweep
	// Exhaustive runs every short script.
	Exhaustive = search.Exhaustive
	// SweepResult is the outcome of a sweep, or of an exhaustive probe.
	SweepResult = search.SweepResult
	// Group is a set of failed probes that probably hit the same bug.
	Group = group.Group
	// Undecided is a probe without a verdict.
	Undecided = search.Undecided
	// Scope says which scripts of one theme an exhaustive probe has decided.
	Scope = search.Scope
)

// The files of a probe's output directory, and the one that holds a SweepResult.
const (
	ResultFile  = result.File
	HistoryFile = result.HistoryFile
	ReducedFile = result.ReducedFile
	FaultsFile  = result.FaultsFile
	ReportFile  = result.ReportFile
	LogsDir     = result.LogsDir
	ScriptFile  = result.ScriptFile
	BugFile     = result.BugFile
	SweepFile   = result.SearchFile
)

const (
	MaxClients           = config.MaxClients           // bounds Options.Clients
	MaxJobs              = search.MaxJobs              // bounds Sweep.Jobs
	MaxSteps             = search.MaxSteps             // bounds Exhaustive.Steps
	DefaultTimeLimit     = search.DefaultTimeLimit     // of an exhaustive probe that has no other bound
	DefaultShrinkTimeout = search.DefaultShrinkTimeout // the commands' value of Options.ShrinkTimeout
	TrackRecord          = source.TrackRecord          // names all scripts that are part of this program
)

// ErrUsage marks an error in the options, or in the responses of an adapter program.
var ErrUsage = play.ErrUsage

// Defaults returns the default options for a target. The caller must set Out.
func Defaults(name string) Options { return config.Defaults(name) }

// Targets lists the brokers that Run can probe.
func Targets() []string { return config.TargetNames() }

// Faults lists the faults for a broker that the probe starts.
func Faults() []string { return fault.Names() }

// Disks lists the values of Options.Disk. The first is the default.
func Disks() []string { return slices.Clone(powerfs.Kinds) }

// Mechanisms lists Kafka's SASL mechanisms. The first is the default.
func Mechanisms() []string { return slices.Clone(adapter.Mechanisms) }

// Optional lists the kinds of request that Options.Without can exclude. Only append cannot be excluded.
func Optional() []string { return config.Optional() }

// Settings lists what Options.Settings can name for a target.
func Settings(name string) []Setting {
	t, err := config.FindTarget(name)
	if err != nil {
		return nil
	}
	return (&config.Config{Adapter: t}).KnownSettings()
}

// SeedDir is the directory of one probe of a sweep.
func SeedDir(out string, seed uint64) string { return result.SeedDir(out, seed) }

// ScriptDir is the directory of one script of an exhaustive probe.
func ScriptDir(out string, number uint64) string { return result.ScriptDir(out, number) }
