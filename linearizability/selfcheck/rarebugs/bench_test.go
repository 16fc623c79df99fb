package rarebugs

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
)

var budget = flag.Int("budget", 60_000, "the budget of each search, and the number of independent seeds beside it")

// starts are the first seeds of the sweeps. The search was not tuned on them.
var starts = []uint64{41_000_001, 42_000_001, 43_000_001}

// BenchmarkRareBugs switches on all bugs, and reports how many of them a sweep finds within an hour of processor time: as
// a search, and with independent seeds. A bug counts as found when a run of that sweep also fails with only this bug,
// and passes without it.
func BenchmarkRareBugs(b *testing.B) {
	builds := buildAll(b)
	for _, mode := range []string{"search", "seeds"} {
		b.Run(mode, func(b *testing.B) {
			var counts []int
			for _, start := range starts {
				flags := []string{"--seeds", fmt.Sprintf("%d..%d", start, start+uint64(*budget)-1)}
				if mode == "search" {
					flags = []string{"--seeds", fmt.Sprint(start), "--search", strconv.Itoa(*budget)}
				}
				counts = append(counts, builds.countFound(b, start, flags))
			}
			b.ReportMetric(float64(slices.Sorted(slices.Values(counts))[len(counts)/2]), "bugs-found")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// builds holds the paths of programs with different bugs.
type builds struct {
	all, none string
	only      map[string]string // by bug
}

func buildAll(b *testing.B) builds {
	x := builds{all: build(b, Names()...), none: build(b), only: map[string]string{}}
	for _, name := range Names() {
		x.only[name] = build(b, name)
	}
	return x
}

func build(b *testing.B, bugs ...string) (program string) {
	file, err := Overlay(b.TempDir(), bugs...)
	require.NoError(b, err)
	program = filepath.Join(b.TempDir(), "purgelab")
	out, err := exec.CommandContext(b.Context(), "go", "build", "-overlay", file, "-o", program, "purgelab/cmd/purgelab").CombinedOutput()
	require.NoError(b, err, "%s", out)
	return program
}

// countFound makes a sweep with all bugs, prints when it has found each, and returns the number of those within an hour.
func (x builds) countFound(b *testing.B, start uint64, flags []string) (found int) {
	s := sweep(b, x.all, flags...)
	fmt.Printf("sweep %v: %d runs and %d failures in %.0f CPU s\n", flags, s.runs, len(s.failures), s.cpu.Seconds())
	missed := maps.Clone(x.only)
	for _, f := range s.failures {
		if repeats(b, x.none, &f) {
			b.Errorf("fails without a bug: %s", f.Replay)
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(missed)) {
			if !repeats(b, missed[name], &f) {
				continue
			}
			delete(missed, name)
			after := s.cpu / time.Duration(s.runs) * time.Duration(f.Seed-start+1)
			fmt.Printf("  %s after about %.0f CPU s: %s\n", name, after.Seconds(), f.Replay)
			if after <= time.Hour {
				found++
			}
		}
	}
	fmt.Printf("  missed: %v\n", slices.Sorted(maps.Keys(missed)))
	return found
}

// repeats reports whether a run of a sweep also fails in the given program.
func repeats(b *testing.B, program string, f *run.Failure) bool {
	seed, branches := f.Seed, ""
	if f.Branch != nil {
		seed, branches = f.Branch.Seed, f.Branch.Branches
	}
	return len(sweep(b, program, "--seeds", fmt.Sprintf("%d..%d", seed, seed), "--branches="+branches).failures) > 0
}

type sweepResult struct {
	runs     int
	cpu      time.Duration
	failures []run.Failure // in the order of their runs
}

func sweep(b *testing.B, program string, flags ...string) (s sweepResult) {
	cmd := exec.CommandContext(b.Context(), program, append([]string{"sweep", "--explore", "--json", "--out", b.TempDir()}, flags...)...)
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		require.Contains(b, []int{1, 2}, exit.ExitCode(), "%s", exit.Stderr)
	} else {
		require.NoError(b, err)
	}
	lines := slices.Collect(bytes.Lines(out))
	require.NotEmpty(b, lines, "%v: %v", cmd, err)
	for _, line := range lines[:len(lines)-1] {
		var f run.Failure
		require.NoError(b, json.Unmarshal(line, &f))
		if f.Verdict == verdict.Fail {
			s.failures = append(s.failures, f)
		}
	}
	var totals struct{ Runs, NotMade int }
	require.NoError(b, json.Unmarshal(lines[len(lines)-1], &totals))
	require.Zero(b, totals.NotMade, "%v ended early", cmd)
	s.runs, s.cpu = totals.Runs, cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()
	return s
}
