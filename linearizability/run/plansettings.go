package run

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"

	"purgelab/linearizability/faults"
)

// Kept decodes the run settings that a fault plan file stores so that it can reproduce a failure.
// The stored settings omit default values and the plan itself.
func Kept(shows *faults.Shows) (Settings, error) {
	var s Settings
	d := json.NewDecoder(bytes.NewReader(shows.Settings))
	d.DisallowUnknownFields()
	if err := d.Decode(&s); err != nil {
		return s, fmt.Errorf("settings: %w", err)
	}
	return s, nil
}

// KeptFlags returns the settings that are stored in a plan file as command-line arguments,
// including the seed. It returns nil if the file has none.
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

// maxReplicas is the size of the largest cluster.
const maxReplicas = 5
