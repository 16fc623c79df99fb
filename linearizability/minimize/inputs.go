package minimize

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"

	"purgelab/internal/output"
	"purgelab/linearizability/run"
)

// writeInputs writes the minimized run to dir, and returns the command that replays its fault plan
// and workload.
func (r *Result) writeInputs(dir string) (replay string, err error) {
	stored := *r.Run
	s := &stored.Settings
	s.Faults, s.Workload = filepath.Join(dir, run.PlanFile), filepath.Join(dir, run.ScriptFile)
	if r.Faults == 0 && r.Run.Plan.RushOps == 0 {
		s.Faults = "none"
	}
	if err := r.adopt(dir); err != nil {
		return "", fmt.Errorf("minimize: %w", err)
	}
	if err := stored.Write(dir); err != nil {
		return "", fmt.Errorf("minimize: %w", err)
	}
	return s.Replay(), nil
}

// adopt removes from dir the plan and the workload that it would write there. Earlier releases wrote
// only those two files, without a record that shows whose they are.
func (r *Result) adopt(dir string) error {
	for name, write := range map[string]func(io.Writer) error{run.PlanFile: r.Run.Plan.Write, run.ScriptFile: r.Run.Workload.Write} {
		var text bytes.Buffer
		if err := write(&text); err != nil {
			return err
		}
		// Result.Write decides about a file with other contents.
		_ = output.Remove(filepath.Join(dir, name), output.CopyOf(name, text.Bytes()))
	}
	return nil
}
