// Package outcome turns the outcomes of scripts into a verdict. Searches, sweeps and package logtest have no other way
// to one.
package outcome

import (
	"fmt"
	"strings"

	"purgelab/linearizability/check"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
)

// Status is the outcome of a script. A script with several runs has the greatest status that one of them led to.
type Status int

const (
	// Open means that there is no outcome yet.
	Open Status = iota
	// Skipped means that the script did not run, because it would repeat a node's failure that is already reported.
	Skipped
	Passed
	// Old means that the baseline fails in the same way, and Known that a script of --known describes the failure.
	Old
	Known
	Undecided
	Failed
)

// Tally counts outcomes by their status.
type Tally [Failed + 1]int

// Ran counts the scripts that have run.
func (t Tally) Ran() int { return t[Passed] + t[Old] + t[Known] + t[Undecided] + t[Failed] }

// Basis is what a pass needs besides the outcomes.
type Basis struct {
	Interrupted bool
	// Obstacle, if not nil, says why the scripts could not run as planned.
	Obstacle *undecided.Reason
	// Missing names the required scripts that are not decided.
	Missing []string
	// Evidence is what the right replies of all scripts show. It is nil for workloads, each of which needs its own.
	Evidence *check.Evidence
	// Retention is set if the contract lets messages vanish at any time, so that no reply can show a purge's effect.
	Retention bool
	// OnlyCompacted is set if the topics take no purge. A reply must then show that the cleaner has run.
	OnlyCompacted bool
}

// shownMissing bounds the required scripts that a reason names.
const shownMissing = 3

// Verdict returns the verdict so far. The reason is nil if the outcomes or an interrupt explain it.
func (t Tally) Verdict(b Basis) (_ verdict.Verdict, reason *undecided.Reason) {
	switch {
	case t[Failed] > 0:
		return verdict.Fail, nil
	case b.Interrupted || b.Obstacle != nil:
		reason = b.Obstacle
	case len(b.Missing) > 0:
		names := strings.Join(b.Missing[:min(len(b.Missing), shownMissing)], "; ")
		if len(b.Missing) > shownMissing {
			names += fmt.Sprintf("; and %d more", len(b.Missing)-shownMissing)
		}
		reason = undecided.RequiredScripts.Because("a pass needs these scripts, which were not decided: %s", names)
	case t[Undecided] > 0:
	case b.Evidence == nil && t.Ran() > 0:
		return verdict.Pass, nil
	case t[Passed] == 0:
		reason = undecided.NoScriptPassed.Because("no script passed")
	case b.Evidence.Messages == 0:
		reason = undecided.NoMessageRead.Because("no message was read back")
	case b.OnlyCompacted && b.Evidence.Expiries == 0:
		reason = undecided.CompactionNotSeen.Because("no reply shows that the cleaner removed a message")
	case b.Evidence.PurgesSeen == 0 && !b.Retention && !b.OnlyCompacted:
		reason = undecided.NoPurgeEffect.Because("no reply shows that a purge took effect")
	default:
		return verdict.Pass, nil
	}
	return verdict.Undecided, reason
}
