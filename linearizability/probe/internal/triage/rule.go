// Package triage decides which failures are one bug, and which are known.
//
// Compare is the only rule that excuses a failure. A broker's CI relies on --known, so a failure is new when
// in doubt: only the relation Same lets a failure count under a cause without a replay.
//
// Two steps match if their positions are of the same kind: the same number, the first message, a later one, the end, or
// beyond the end. The numbers in settings may differ.
package triage

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/broker"
	"purgelab/model/operation"
)

// backlog is the number of messages above which a script's size is one of its conditions.
const backlog = 16

// Failure is a script with the violations that it showed, and the conditions of its run.
type Failure struct {
	*script.Script
	// Classes lists the classes of the violations, the worst first. If it is empty, the harm is not stated.
	Classes []broker.Class
	// Reads names the requests whose replies showed them, that of the worst first; see script.ReadName. If it is
	// empty, they are not stated.
	Reads []string
	// Version is that of the broker.
	Version string
	// Disk says where a power loss did the harm.
	Disk Disk
	// KnownSettings lists the settings of the target.
	KnownSettings []adapter.Setting

	// covers is what the comments of a known script add or restrict.
	covers coverage
}

// Read returns the first of Reads, or "".
func (f *Failure) Read() string {
	if len(f.Reads) == 0 {
		return ""
	}
	return f.Reads[0]
}

// Merge adds the violations of another run of the same script, which has done no worse harm.
func (f *Failure) Merge(other *Failure) {
	f.Classes = Ranked(slices.Concat(f.Classes, other.Classes))
	for _, read := range other.Reads {
		if !slices.Contains(f.Reads, read) {
			f.Reads = append(f.Reads, read)
		}
	}
}

// Disk says which disks show a failure.
type Disk int

const (
	AnyDisk  Disk = iota // the failure needs no disk, or nothing says which
	FUSEOnly             // it was not seen on a real file system
	RealDisk
)

// Relation is the result of Compare.
type Relation int

const (
	Different Relation = iota
	// Contains means that the failure has the cause's harm, failing read and conditions, but also other steps or
	// settings. Only replays of the scripts that Reduced and Without return can tell whether the cause explains it.
	Contains
	// Same means that the failure has the cause's harm, failing read and conditions, and no others.
	Same
)

// Compare says how a failure relates to a cause. Appends, reads and pauses that only the failure has do not count.
func Compare(cause, f *Failure) Relation {
	if !cause.mayExplain(f) || cause.Disk == FUSEOnly && f.Disk == RealDisk || cause.Nodes > 1 && f.Nodes == 1 ||
		len(cause.Reads) > 0 && len(f.Reads) > 0 && !slices.Contains(cause.Reads, f.Read()) || !f.hasSettings(cause) ||
		cause.Messages() > max(f.Messages(), backlog) || f.Messages() < cause.covers.messages {
		return Different
	}
	matched := f.match(cause, false)
	switch {
	case matched == nil:
		return Different
	case (cause.Nodes > 1) != (f.Nodes > 1) || len(cause.Others) != len(f.Others) || len(cause.conditions(f)) != len(f.conditions(cause)):
		return Contains
	}
	for i, kind := range f.Kinds() {
		if isChange(kind) && !slices.Contains(matched, i) && !cause.absorbs(&f.Steps[i]) {
			return Contains
		}
	}
	return Same
}

// mayExplain reports whether the cause f is one of the other failure's broker, and does all of its harm.
func (f *Failure) mayExplain(other *Failure) bool {
	worse := func(c broker.Class) bool { return !Shows(f.Classes, c) && !FollowsFrom(c, other.Classes[0]) }
	return (f.Target == "" || f.Target == other.Target) && f.covers.hasVersion(other.Version) && (len(f.Classes) == 0 || !slices.ContainsFunc(other.Classes, worse))
}

// Harm returns that of the worst violation, or "".
func (f *Failure) Harm() broker.Class {
	if len(f.Classes) == 0 {
		return ""
	}
	return f.Classes[0].Harm()
}

// setting returns the description of a setting, which f or the other failure has.
func (f *Failure) setting(name string, other *Failure) adapter.Setting {
	for _, s := range slices.Concat(f.KnownSettings, other.KnownSettings) {
		if s.Name == name {
			return s
		}
	}
	return adapter.Setting{}
}

// conditions names the settings that are conditions of the failure. A setting that only enables a request is
// none, and neither is the size of the messages if it only makes another setting take effect.
func (f *Failure) conditions(other *Failure) []string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(f.Settings)), func(name string) bool { return f.setting(name, other).Enables })
	if len(names) > 1 {
		return slices.DeleteFunc(names, func(name string) bool { return name == adapter.PayloadBytes.Name })
	}
	return names
}

// hasSettings reports whether f has each setting of the cause, or one that may take its place. Numbers may differ.
// A wildcard in a purge counts as a setting.
func (f *Failure) hasSettings(cause *Failure) bool {
	if slices.ContainsFunc(cause.Steps, hasWildcard) && !slices.ContainsFunc(f.Steps, hasWildcard) {
		return false
	}
	for _, name := range cause.conditions(f) {
		own, ok := f.Settings[name]
		_, err := strconv.Atoi(own)
		replaced := slices.ContainsFunc(cause.covers.settings[name], func(other string) bool { return f.Settings[other] != "" })
		if !replaced && (!ok || own != cause.Settings[name] && err != nil) {
			return false
		}
	}
	return true
}

func hasWildcard(step script.Step) bool {
	return step.Removes() && strings.ContainsAny(step.Ask.Subject, "*>")
}

// isChange reports whether a kind of step changes the broker's state, and is no append.
func isChange(kind string) bool { return kind != "" && kind != operation.Append }

// essentialSteps returns the indexes of the steps that a failure must have to contain the cause f.
func (f *Failure) essentialSteps() (steps []int) {
	kinds := f.Kinds()
	for i, kind := range kinds {
		if n := len(steps); kind != "" && (kind != operation.Append || n == 0 || kinds[steps[n-1]] != kind) {
			steps = append(steps, i)
		}
	}
	return steps
}

// match returns the indexes of steps of f that stand for the cause's steps, in their order. It takes
// the earliest such steps, or the latest. It returns nil if there are none.
func (f *Failure) match(cause *Failure, latest bool) []int {
	wanted, causes := cause.essentialSteps(), cause.Kinds()
	steps, matched := slices.All(f.Kinds()), []int{}
	if latest {
		steps = slices.Backward(f.Kinds())
		slices.Reverse(wanted)
	}
	for i, kind := range steps {
		if n := len(matched); n < len(wanted) && (kind == causes[wanted[n]] || cause.covers.replaces(&cause.Steps[wanted[n]], &f.Steps[i], kind)) {
			matched = append(matched, i)
		}
	}
	if len(matched) < len(wanted) {
		return nil
	}
	return matched
}

// absorbs reports whether a cause covers a further step, which matches none of its own.
func (f *Failure) absorbs(step *script.Step) bool { return f.covers.furtherRemovals && step.Removes() }
