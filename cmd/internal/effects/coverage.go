package effects

import (
	"fmt"
	"strings"

	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
)

// Situation is one of the situations of run.Coverage, ready for printing.
type Situation struct {
	Name  string
	Count int
	// Counted says what Count counts, and Remedy which flags would make it positive.
	Counted, Remedy string
}

// Situations describes the coverage of runs with the settings s.
func Situations(s *run.Settings, c run.Coverage) []Situation {
	var aimed, transfer []string
	if s.Faults != string(faults.Aimed) && (s.Faults != "" || !s.Explore) {
		aimed = []string{"--faults aimed"}
	}
	if s.Replicas == 1 {
		transfer = append(transfer, "--replicas 3")
	}
	if s.CompactOps == 0 || s.CompactOps > shortJournal {
		transfer = append(transfer, fmt.Sprintf("--compact-ops %d", shortJournal))
	}
	var retry, retryTuning []string
	if !strings.Contains(s.Tune, "purge-retries=") || strings.Contains(s.Tune, "purge-retries=0") {
		retryTuning = []string{"purge-retries=50"}
	}
	if s.PurgeAck == "accepted" {
		retry = append(retry, "--purge-ack applied")
	}
	// Every situation needs a purge, so a run without one needs that remedy as well.
	remedy := func(flags []string, tuning ...string) string {
		needsRequests := c.Purges == 0 || len(flags)+len(tuning) == 0
		switch {
		case needsRequests && s.Workload != "":
			return "another --workload"
		case c.Purges == 0 && strings.Contains(s.Tune, "omit-requests=1"):
			tuning = append(tuning, "omit-requests=0")
		case needsRequests:
			flags = append(flags, fmt.Sprintf("--ops %d", max(1000, 2*s.Ops)))
		}
		if len(tuning) > 0 { // a second --tune would replace the first
			flags = append(flags, "--tune "+strings.Join(tuning, ","))
		}
		return strings.Join(flags, " ")
	}
	situations := []Situation{
		{"purge", c.Purges, "purges that removed messages", remedy(nil)},
		{"retry", c.Retries, "retries of a purge after a fresh append", remedy(retry, retryTuning...)},
		{"recovery", c.Recoveries, "recoveries in the middle of a purge", remedy(aimed)},
		{"state transfer", c.Installs, "snapshots installed across a purge", remedy(append(transfer, aimed...))},
	}
	// Only a sweep's choices and the parameter disk-kib lead here, so other runs do not list it as untested.
	if c.FullDiskRemovals > 0 || s.Explore || strings.Contains(s.Tune, "disk-kib=") {
		situations = append(situations, Situation{"full disk", c.FullDiskRemovals, "purges and deletions on a full disk", "--design advance --tune disk-kib=256,stores=0"})
	}
	if c.KeptFullDisks > 0 {
		situations = append(situations, Situation{"kept full", c.KeptFullDisks, "disks that had to grow, because the contract kept what a removal named", ""})
	}
	return situations
}

// shortJournal is a value of --compact-ops with which a replica soon needs a snapshot.
const shortJournal = 6

// Tested describes the coverage of one run in one line.
func Tested(s *run.Settings, c run.Coverage) string {
	var parts []string
	for _, x := range Situations(s, c) {
		if x.Count > 0 {
			parts = append(parts, fmt.Sprintf("%s %d", x.Name, x.Count))
		} else {
			parts = append(parts, fmt.Sprintf("%s not tested (try %s)", x.Name, x.Remedy))
		}
	}
	return strings.Join(parts, ", ")
}
