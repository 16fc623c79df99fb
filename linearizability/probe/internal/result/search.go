package result

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"purgelab/internal/output"
)

// SearchFile holds the summary of a search. Each probe or script that it keeps has a directory beside it.
const SearchFile = "probes.json"

var probeDirName = regexp.MustCompile(`^(seed|script)-[0-9]+$`)

// SeedDir is the directory of one probe of a sweep.
func SeedDir(out string, seed uint64) string { return filepath.Join(out, fmt.Sprintf("seed-%d", seed)) }

// ScriptDir is the directory of one script of an exhaustive probe.
func ScriptDir(out string, number uint64) string {
	return filepath.Join(out, fmt.Sprintf("script-%d", number))
}

// ClaimSearch creates the output directory. It removes only the probes of an earlier
// sweep, and only if force is set.
func ClaimSearch(dir string, force bool) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	swept := slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() == SearchFile })
	if swept && !force {
		return fmt.Errorf("--out %s holds earlier probes; choose another directory, or replace them with --force", dir)
	}
	page := filepath.Join(dir, ReportFile)
	if _, err := os.Lstat(page); err == nil && !swept && !(force && has(dir, FaultsFile)) {
		return fmt.Errorf("--out %s already holds %s, which no sweep of probes wrote; choose another directory", dir, ReportFile)
	}
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return !probeDirName.MatchString(e.Name()) })
	for _, e := range entries {
		if _, err := os.Stat(filepath.Join(dir, e.Name(), FaultsFile)); !swept || err != nil {
			return fmt.Errorf("--out %s already holds %s, which no sweep of probes wrote; choose another directory", dir, e.Name())
		}
	}
	for _, e := range entries {
		if err := Remove(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return output.Remove(page, output.Claimed)
}

// Within reports whether a file lies below the directory of one of the probes of the search in out.
func Within(out, file string) bool {
	parent, err := os.Stat(out)
	dir, _ := filepath.Abs(file) // after an error, the loop ends at once
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if above, err := os.Stat(filepath.Dir(dir)); err == nil && os.SameFile(parent, above) && probeDirName.MatchString(filepath.Base(dir)) {
			return true
		}
	}
	return false
}
