// Package result defines the outcome of a probe, and its output directory.
package result

import (
	"fmt"
	"time"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
)

// Format is the version of the JSON files.
const Format = 1

// Result is the outcome of a probe.
type Result struct {
	Format    int      `json:"format"`
	Target    string   `json:"target"`
	Version   string   `json:"version,omitempty"` // of the broker
	Topic     string   `json:"topic"`
	Nodes     int      `json:"nodes"`
	Clients   int      `json:"clients"`
	Seed      uint64   `json:"seed"`
	Semantics string   `json:"semantics,omitempty"`
	Allow     []string `json:"allow,omitempty"`
	Without   []string `json:"without,omitempty"`
	// Settings holds the broker settings that differ from their defaults.
	Settings map[string]string `json:"settings,omitempty"`
	// Contract describes Semantics, Allow and the contract's settings in a line.
	Contract string `json:"contract,omitempty"`
	traffic.Counts
	Faults []fault.Event `json:"faults"`
	// Disk is the kind of disk that held the nodes' data, if a fault needed one. DiskReplay is set if
	// a script failed on the FUSE disk.
	Disk       string      `json:"disk,omitempty"`
	DiskReplay *DiskReplay `json:"disk_replay,omitempty"`
	// Transfers is a lower bound of the state transfers, if the broker counts them.
	Transfers *int `json:"transfers,omitempty"`

	Verdict verdict.Verdict `json:"verdict"`
	// Reason is the first violation, or the cause of an undecided probe.
	Reason string `json:"reason,omitempty"`
	// ReasonName says which kind of cause that is. "purgelab help" explains each.
	ReasonName undecided.Name    `json:"reason_name,omitempty"`
	Violations []check.Violation `json:"violations,omitempty"`
	Checker    string            `json:"checker,omitempty"`
	// Evidence is what a pass rests on, and NotJudged what the history could not show.
	Evidence  *check.Evidence      `json:"evidence,omitempty"`
	NotJudged []contract.NotJudged `json:"not_judged,omitempty"`
	contract.Findings
	// Space is set if the probe has measured the data directories around a purge.
	Space *Space `json:"space,omitempty"`
	// Reduced is the number of operations in ReducedFile.
	Reduced int `json:"reduced,omitempty"`
	// Reproduction is set after a violation if the workload was shrunk. Further holds the scripts of other
	// violations that a search has followed up in the same history.
	Reproduction *Reproduction   `json:"reproduction,omitempty"`
	Further      []*Reproduction `json:"further_reproductions,omitempty"`
	// Baseline is set if the script has failed, and has been replayed on Options.Baseline.
	Baseline *Baseline `json:"baseline,omitempty"`
	// Attempts is how often a replay ran its script. The other fields describe the last attempt.
	Attempts int `json:"attempts,omitempty"`
	// BugReport is the path of BugFile, and Title its title, if the probe has failed and has no Reproduction.
	Title     string `json:"title,omitempty"`
	BugReport string `json:"bug_report,omitempty"`
	// Warnings name what the user may have to clean up or look at.
	Warnings []string `json:"warnings,omitempty"`
	// Check is the command that checks the history again. It is empty if the history cannot show the probe's failure.
	Check string `json:"check,omitempty"`
	Out   string `json:"out"`
	// Logs is the directory of the logs, which is private unless Options.ShareLogs is set.
	Logs string `json:"logs,omitempty"`
}

// Baseline is the result of a failing script on the older build.
type Baseline struct {
	Version string          `json:"version,omitempty"`
	Verdict verdict.Verdict `json:"verdict"`
	// Shared holds the new build's violations if the baseline has them all. They then do not fail the probe.
	Shared []check.Violation `json:"shared_violations,omitempty"`
	// Comparison says how often each build showed the violation if both did, or why that is undecided.
	Comparison string `json:"comparison,omitempty"`
}

// Conclude sets a verdict without a new violation. The reason is nil for a pass.
func (r *Result) Conclude(v verdict.Verdict, reason *undecided.Reason) {
	r.Verdict, r.Reason, r.ReasonName = v, reason.String(), reason.Name()
}

// Effective counts the faults that took effect, by name.
func (r *Result) Effective() map[string]int {
	counts := map[string]int{}
	for _, f := range r.Faults {
		if f.Effect {
			counts[f.Fault]++
		}
	}
	return counts
}

// DescribeEvidence says in a line what a pass rests on. It returns "" for another verdict.
func (r *Result) DescribeEvidence() string {
	switch {
	case r.Evidence == nil:
		return ""
	case r.Space == nil:
		return r.Evidence.String()
	}
	return fmt.Sprintf("%s; %s", r.Evidence, r.Space)
}

// Space shows whether a purge frees disk space. After the history has ended, the probe appends
// large messages and purges them. The sizes are those of all nodes' data directories together.
type Space struct {
	Appended int64 `json:"appended_bytes"`
	// Initial is the size before those appends, Before the largest size since, and After the last.
	Initial int64 `json:"initial_bytes"`
	Before  int64 `json:"before_bytes"`
	After   int64 `json:"after_bytes"`
	// AfterMillis is the time from the purge's acknowledgement to the measurement of After.
	AfterMillis int64 `json:"after_ms"`
}

func (s *Space) String() string {
	return fmt.Sprintf("data directory %s before a purge of %s of messages, %s at %s after it",
		Kibibytes(s.Before), Kibibytes(s.Appended), Kibibytes(s.After), time.Duration(s.AfterMillis)*time.Millisecond)
}

// Kibibytes formats a size, rounded up.
func Kibibytes(n int64) string { return fmt.Sprintf("%d KiB", (n+1023)/1024) }

// CatchUps counts the snapshots that the probe has forced, and those from which a follower was seen to catch up.
func (r *Result) CatchUps() (c fault.CatchUps) {
	c.Add(r.Faults)
	return c
}
