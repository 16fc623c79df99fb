package run

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"

	"purgelab/internal/batch"
	"purgelab/internal/output"
	"purgelab/internal/strictjson"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/search"
)

// This file keeps a sweep's directory: its progress, a line per run, and the runs that did not pass.

// stateFile holds a sweep's progress, so that an interrupted sweep can resume. It is rewritten at the
// end, and at intervals of stateEvery runs or 1% of the seeds, whichever is more.
const (
	stateFile  = "sweep.json"
	stateEvery = 50
)

// The directory of a run has one of these prefixes, and the run's number.
const seedPrefix, branchPrefix = "seed-", "branch-"

var (
	stateKind = output.Beginning("the progress of a sweep", `\x{feff}?\{\s*"flags":`)
	linesKind = output.Beginning("a sweep's list of runs", `\x{feff}?\{"seed":\d+,"verdict":`)
)

// ReadSweep returns the progress that is saved in dir, or nil if there is none.
func ReadSweep(dir string) (*Summary, error) {
	name := filepath.Join(dir, stateFile)
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	saved := &Summary{Faults: map[faults.Kind]int{}, Checkers: map[string]int{}}
	if err := strictjson.DecodeOwn(text, saved); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return saved, nil
}

// ClearSweep removes the results of a sweep from dir, if it holds one. It leaves every file that the
// sweep did not write, and the directories of runs whose files were edited.
func ClearSweep(dir string) error {
	state, lines := filepath.Join(dir, stateFile), filepath.Join(dir, RunsFile)
	if _, err := os.Lstat(state); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := checkSweepFiles(dir); err != nil {
		return err
	}
	runs, err := runDirs(dir)
	if err != nil {
		return err
	}
	for _, run := range runs {
		if CheckDir(run.dir) != nil {
			continue
		}
		if err := ClearDir(run.dir); err != nil {
			return err
		}
		output.RemoveIfEmpty(run.dir)
	}
	return errors.Join(output.Remove(lines, linesKind), output.Remove(state, stateKind))
}

type seedDir struct {
	seed uint64
	dir  string
}

// runDirs returns the entries of dir that are named as Sweep.RunDir names them.
func runDirs(dir string) ([]seedDir, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var runs []seedDir
	for _, e := range entries {
		for _, prefix := range []string{seedPrefix, branchPrefix} {
			seed, _ := strconv.ParseUint(strings.TrimPrefix(e.Name(), prefix), 10, 64)
			if e.Name() == fmt.Sprint(prefix, seed) {
				runs = append(runs, seedDir{seed, filepath.Join(dir, e.Name())})
			}
		}
	}
	return runs, nil
}

// claim checks that a new sweep can write the directory of each of its seeds.
func (w *Sweep) claim() error {
	runs, err := runDirs(w.Out)
	if err != nil {
		return err
	}
	for _, run := range runs {
		if run.seed < w.From || run.seed > w.lastNumber() {
			continue
		}
		if err := CheckDir(run.dir); errors.Is(err, output.ErrEdited) { // it names its remedy
			return fmt.Errorf("sweep: %w", err)
		} else if err != nil {
			return fmt.Errorf("sweep: %w; move it, or choose another directory", err)
		}
	}
	return checkSweepFiles(w.Out)
}

// checkSweepFiles returns an error unless the progress and the list of runs in dir may be replaced.
func checkSweepFiles(dir string) error {
	return errors.Join(output.Check(filepath.Join(dir, stateFile), stateKind), output.Check(filepath.Join(dir, RunsFile), linesKind))
}

// resume returns the saved progress of the sweep, or else an empty summary.
func (w *Sweep) resume() (*Summary, error) {
	fresh := &Summary{
		Flags: w.Settings.Flags(), Versions: Versions(), From: w.From, To: w.To,
		Traces: w.Traces != nil, Done: make([]bool, w.To-w.From+1), Faults: map[faults.Kind]int{}, Checkers: map[string]int{},
	}
	if w.Budget > 0 {
		fresh.Done, fresh.Search = nil, search.New(w.From, w.listed(), w.Budget)
	}
	inputs, err := w.hashInputs()
	if err != nil {
		return nil, fmt.Errorf("sweep: %w", err)
	}
	fresh.Build, fresh.Inputs = batch.Build(), inputs
	if w.Out == "" {
		return fresh, nil
	}
	old, err := ReadSweep(w.Out)
	const remedy = "start over with --fresh, or choose another directory"
	switch {
	case err != nil:
		return nil, fmt.Errorf("sweep: %w", err)
	case old == nil:
		return fresh, w.claim()
	case !slices.Equal(old.Flags, fresh.Flags) || old.From != w.From || old.lastSeed() != w.To || uint64(len(old.Done)) != old.To-old.From+1:
		return nil, fmt.Errorf("sweep: %s holds a sweep of seeds %d..%d with flags %v, not of seeds %d..%d with flags %v: choose another directory",
			w.Out, old.From, old.lastSeed(), old.Flags, w.From, w.To, fresh.Flags)
	case old.budget() != w.Budget:
		return nil, fmt.Errorf("sweep: %s holds a sweep with --search %d, not --search %d: choose another directory", w.Out, old.budget(), w.Budget)
	case old.Traces != fresh.Traces:
		return nil, fmt.Errorf("sweep: %s holds a sweep with --traces=%t, not --traces=%t: choose another directory", w.Out, old.Traces, fresh.Traces)
	case old.Build != fresh.Build:
		return nil, fmt.Errorf("sweep: %s was started by another build of this program, of revision %s: %s", w.Out, revision(old.Versions), remedy)
	case old.Inputs != fresh.Inputs:
		return nil, fmt.Errorf("sweep: %s was started with another fault plan, workload, specification or TLC: %s", w.Out, remedy)
	}
	if err := checkSweepFiles(w.Out); err != nil {
		return nil, fmt.Errorf("sweep: %w", err)
	}
	old.Stopped = false
	if old.Faults == nil {
		old.Faults = map[faults.Kind]int{}
	}
	return old, nil
}

// hashInputs hashes the files that the results depend on, whose names alone are in the flags.
func (w *Sweep) hashInputs() (string, error) {
	h := xxhash.New()
	var err error
	if plan := w.Settings.Plan; plan != nil {
		err = plan.Write(h)
	}
	if script := w.Settings.Script; script != nil {
		err = errors.Join(err, script.Write(h))
	}
	if w.Traces != nil {
		spec, specErr := w.Traces.Fingerprint()
		fmt.Fprint(h, spec)
		err = errors.Join(err, specErr)
	}
	return fmt.Sprintf("%016x", h.Sum64()), err
}

func revision(v map[string]string) string {
	if v["modified"] != "" {
		return v["purgelab"] + ", modified"
	}
	return v["purgelab"]
}

// save replaces the state file atomically.
func (w *Sweep) save(sum *Summary) error {
	if w.Out == "" {
		return nil
	}
	text, err := json.Marshal(sum)
	if err != nil {
		return err
	}
	if err := w.writeLines(); err != nil {
		return err
	}
	if err := output.Write(filepath.Join(w.Out, stateFile), stateKind, output.Bytes(text)); err != nil {
		return fmt.Errorf("sweep: %w", err)
	}
	return nil
}
