package run

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"purgelab/internal/strictjson"
	"purgelab/linearizability/run/faults"
)

// Kept decodes the simulator settings that were saved in a fault plan file. The plan of a failed run
// carries that run's settings in shows, so that the file alone reproduces the failure. The saved
// settings omit default values and the plan itself.
func Kept(shows *faults.Shows) (Settings, error) {
	var s Settings
	if err := strictjson.Decode(shows.Settings, &s); err != nil {
		return s, fmt.Errorf("settings: %w", errors.Unwrap(err)) // the line is not that of the file
	}
	return s, nil
}

// KeptFlags reads the simulator settings that were saved in a fault plan file, and converts them to
// command-line flags, including --seed. It returns nil if the file has no settings.
func KeptFlags(file string) ([]string, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, fmt.Errorf("faults: %w", err)
	}
	defer f.Close()
	plan, err := faults.Parse(file, f, maxReplicas)
	if err != nil || plan.Shows == nil {
		return nil, err
	}
	s, err := Kept(plan.Shows)
	if err != nil {
		return nil, fmt.Errorf("faults: %s: %w", file, err)
	}
	s.Plan = plan
	if err := s.Complete(); err != nil {
		return nil, fmt.Errorf("faults: %s: settings: %w", file, err)
	}
	return append([]string{"--seed", fmt.Sprint(s.Seed)}, s.Flags()...), nil
}

// flagsOfPlan returns the names of the flags that the settings in the plan file would set. A replay
// command must give these flags even if they have their default values.
func (s *Settings) flagsOfPlan() (names []string) {
	if s.Plan == nil || s.Plan.Shows == nil || slices.Contains(faults.Classes, faults.Class(s.Faults)) {
		return nil
	}
	kept, err := Kept(s.Plan.Shows)
	if kept.Workload != "" {
		// A plan may come from a queue, so the file that it names is not opened.
		names, kept.Workload = []string{"workload"}, ""
	}
	if kept.Plan = s.Plan; err != nil || kept.Complete() != nil {
		return nil // the command refuses such a file
	}
	for _, word := range kept.Flags() {
		if name, ok := strings.CutPrefix(word, "--"); ok {
			names = append(names, name)
		}
	}
	return names
}

// maxReplicas is the size of the largest cluster.
const maxReplicas = 5
