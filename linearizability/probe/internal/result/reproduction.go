package result

import (
	"fmt"
	"maps"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/script"
)

// Reproduction describes the script that repeats a violation.
type Reproduction struct {
	// Script and Report are the paths of ScriptFile and BugFile. The report describes a replay that showed the
	// violation or, if none did, the original run.
	Script string `json:"script"`
	Report string `json:"report,omitempty"`
	Steps  int    `json:"steps"`
	// Reproduced counts the replays that showed a violation, out of Replays, each on a new broker.
	Reproduced int `json:"reproduced"`
	Replays    int `json:"replays"`
	// DiskReplay is set if those replays lost power on the FUSE disk.
	DiskReplay *DiskReplay `json:"disk_replay,omitempty"`
	// Command replays the script.
	Command string `json:"command"`
	Cause
	// Title is that of the report. Violations are those of the run that it describes, the worst first, and
	// Check is the command that finds them in that run's history, if one does.
	Title      string            `json:"title,omitempty"`
	Violations []check.Violation `json:"violations,omitempty"`
	Check      string            `json:"check,omitempty"`

	script *script.Script
}

// Reproducing returns the description of a script that no replay has confirmed yet.
func Reproducing(s *script.Script) *Reproduction {
	r := &Reproduction{Steps: len(s.Steps), script: s, Cause: Cause{
		Nodes: s.Nodes, Settings: slices.Sorted(maps.Keys(s.Settings)), Outline: s.Outline(), Purges: s.Purges(),
	}}
	for i, other := range s.Others {
		r.Steps, r.Topics = r.Steps+len(other.Steps), i+2
	}
	return r
}

// ScriptOf returns the script of a Reproduction. It is no method, because other programs can use that type.
func ScriptOf(r *Reproduction) *script.Script { return r.script }

// StepLines returns the steps of the script as its file has them. It returns nil for a Reproduction that
// was decoded from JSON.
func (r *Reproduction) StepLines() []string {
	if r.script == nil {
		return nil
	}
	return r.script.Lines()
}

// Cause lists the nodes, settings and steps that a script needs to show a violation.
type Cause struct {
	// Class is that of the worst violation, or empty if it has none. Also lists the classes of the others.
	Class string   `json:"class"`
	Also  []string `json:"also,omitempty"`
	// Read names the request whose reply shows the worst violation. It is empty if no reply does.
	Read  string `json:"read,omitempty"`
	Nodes int    `json:"nodes"`
	// Topics is set if the script has more than one.
	Topics int `json:"topics,omitempty"`
	// Settings names the settings that differ from their defaults.
	Settings []string `json:"settings,omitempty"`
	// Outline lists the faults and the requests other than appends and reads, in order.
	Outline []string `json:"outline,omitempty"`
	// Purges lists the kinds of purge with the names of their arguments.
	Purges []string `json:"purges,omitempty"`
}

// DiskReplay is the result of replaying, on a real file system, a script that failed on the FUSE disk.
// That disk loses more than common file systems do, so its violations may not occur on them.
type DiskReplay struct {
	Disk string `json:"disk"`
	// Reproduced counts the replays that showed a violation, out of the Replays that were decided.
	Reproduced int `json:"reproduced"`
	Replays    int `json:"replays"`
	// Skipped says why there are no Replays.
	Skipped string `json:"skipped,omitempty"`
	// OnlyPOSIX says whether the state that the FUSE disk was left in is one that ext4's ordering rules exclude. It
	// is nil if no power loss dropped anything.
	OnlyPOSIX *bool `json:"only_posix,omitempty"`
}

// Unlikely reports whether nothing suggests that a real file system shows the failure. r may be nil.
func (r *DiskReplay) Unlikely() bool {
	return r != nil && r.Reproduced == 0 && r.OnlyPOSIX != nil && *r.OnlyPOSIX
}

// Caveats says what a reader must know unless the real file system has shown the failure too.
func (r *DiskReplay) Caveats() []string {
	if r.Reproduced > 0 || r.OnlyPOSIX == nil {
		return nil
	}
	state := "by its ordering rules, ext4 can leave this state in its default mode"
	if *r.OnlyPOSIX {
		state = "POSIX allows this state; by its ordering rules, ext4 does not leave it in its default mode"
	} else if r.Replays > 0 {
		state = "POSIX allows this state; the replays on " + r.Disk + " did not leave it"
	}
	return []string{state}
}

func (r *DiskReplay) String() string {
	switch {
	case r.Replays == 0:
		return fmt.Sprintf("not replayed on %s: %s", r.Disk, r.Skipped)
	case r.Reproduced == 0:
		return fmt.Sprintf("not reproduced on %s in %d replays; it may need a file system that keeps no more than POSIX promises", r.Disk, r.Replays)
	}
	return fmt.Sprintf("also reproduced on %s, in %d of %d replays", r.Disk, r.Reproduced, r.Replays)
}
