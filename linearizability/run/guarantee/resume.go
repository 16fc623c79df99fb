package guarantee

import (
	"errors"
	"fmt"
	"path/filepath"

	"purgelab/internal/batch"
	"purgelab/internal/output"
	"purgelab/linearizability/run/faults"
)

// stateFile holds the finished simulation results, so that the same build can resume an interrupted
// computation of the matrix. TLC results are cached separately; see modelcache.go.
const stateFile = "runs.jsonl"

// ErrOther marks saved simulation results that come from another build of this program, or from
// other settings.
var ErrOther = errors.New("start over with --fresh, or choose another --state directory")

func openState(o *Options) (*batch.Store[*Block], error) {
	file := ""
	if o.State != "" {
		file = filepath.Join(o.State, stateFile)
	}
	saved, err := batch.Open[*Block](file, fmt.Sprintf("--runs %d by build %s", o.Runs, o.Build))
	switch {
	case errors.Is(err, batch.ErrUnusable):
		return nil, fmt.Errorf("matrix: %w: %w", err, ErrOther)
	case err != nil:
		return nil, fmt.Errorf("matrix: %w", err)
	}
	return saved, nil
}

func blockKey(s Subject, c faults.Class) string { return s.Name() + ": " + string(c) }

// Clear removes the saved results of runs from dir.
func Clear(dir string) error {
	if err := output.Remove(filepath.Join(dir, stateFile), batch.Kind); err != nil {
		return fmt.Errorf("matrix: %w", err)
	}
	return nil
}
