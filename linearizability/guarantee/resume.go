package guarantee

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"purgelab/linearizability/faults"
)

// The results of runs are saved in one file per block, so that the same build can resume
// an interrupted computation. TLC results are cached separately: see modelcache.go.

// keptBlock is the file of a block.
type keptBlock struct {
	Versions map[string]string `json:"versions"`
	Runs     int               `json:"runs"`
	Block    *Block            `json:"block"`
}

func stateFile(dir string, s Subject, c faults.Class) string {
	name := strings.Join([]string{s.Design, s.Variant, s.Positions, s.Messages, s.Bookmarks, fmt.Sprint(s.Replicas), string(c)}, "_")
	return filepath.Join(dir, strings.ReplaceAll(name, ",", "+")+".json")
}

// Clear removes the saved results of runs from dir.
func Clear(dir string) error {
	for _, s := range Subjects {
		for _, c := range faults.Matrix {
			if err := os.Remove(stateFile(dir, s, c)); err != nil && !errors.Is(err, os.ErrNotExist) {
				return fmt.Errorf("matrix: %w", err)
			}
		}
	}
	return nil
}

// ErrOther marks saved results that come from another build or other settings.
var ErrOther = errors.New("start over with --fresh, or choose another --state directory")

// resume returns the saved block, or nil.
func (j *job) resume(s Subject, c faults.Class) (*Block, error) {
	if j.o.State == "" {
		return nil, nil
	}
	file := stateFile(j.o.State, s, c)
	text, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("matrix: %w", err)
	}
	var k keptBlock
	if err := json.Unmarshal(text, &k); err != nil {
		return nil, fmt.Errorf("matrix: %s: %w: %w", file, err, ErrOther)
	}
	switch {
	case k.Block == nil:
		return nil, fmt.Errorf("matrix: %s holds no results: %w", file, ErrOther)
	case !maps.Equal(k.Versions, j.o.Versions):
		return nil, fmt.Errorf("matrix: %s was written by build %v, but this is build %v: %w", file, k.Versions, j.o.Versions, ErrOther)
	case k.Runs != j.o.Runs:
		return nil, fmt.Errorf("matrix: %s was written with --runs %d, not %d: %w", file, k.Runs, j.o.Runs, ErrOther)
	}
	return k.Block, nil
}

// save writes the results of a block.
func (j *job) save(b *Block) error {
	if j.o.State == "" {
		return nil
	}
	return writeWhole(stateFile(j.o.State, b.Subject, b.Class), keptBlock{j.o.Versions, j.o.Runs, b})
}

// writeWhole replaces file atomically, and creates its directory if needed.
func writeWhole(file string, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return fmt.Errorf("matrix: %w", err)
	}
	if err := os.WriteFile(file+".new", text, 0o644); err != nil {
		return fmt.Errorf("matrix: %w", err)
	}
	return os.Rename(file+".new", file)
}
