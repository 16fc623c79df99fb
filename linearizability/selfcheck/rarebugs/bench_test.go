package rarebugs

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
)

var budget = flag.Int("budget", 80_000, "the budget of each search, and the number of independent seeds beside it; the default takes about a CPU hour")

// starts are the first seeds of the sweeps. The search was not tuned on them.
var starts = []uint64{61_000_001, 62_000_001, 63_000_001}

// symptoms match the reasons of the failures that each bug is known to cause. The search knows nothing of them.
var symptoms = map[string]*regexp.Regexp{
	"asked-snapshot-not-acknowledged": regexp.MustCompile(`has not received the committed ops`),
	"bookmark-two-torn-writes":        regexp.MustCompile(`flat: open: corrupt`),
	"checkpoint-before-gap-offered":   regexp.MustCompile(`transfer: offer: journal: term of op`),
	"compacted-next-op-never-skipped": regexp.MustCompile(`(still recovering|has not caught up).*no room for the leader's snapshot|got no answer`),
	"intents-lost-in-second-copy":     regexp.MustCompile(`forgotten or changed the purge intent|only up to generation`),
	"lone-damage-not-named":           regexp.MustCompile(`the machine rebooted`),
	"reset-waits-for-uncommitted-op":  regexp.MustCompile(`which the last purge overtook`),
	"set-aside-journal-not-marked":    regexp.MustCompile(`its log counts as intact and ends`),
	"torn-new-bookmark-is-corrupt":    regexp.MustCompile(`flat: open: corrupt`),
	"unfinished-install-is-intact":    regexp.MustCompile(`its log counts as intact and ends|the log on disk ends`),
}

// BenchmarkRareBugs switches on all bugs, and reports how many of them a sweep finds within an hour of processor time: as
// a search, and with independent seeds.
//
// A run seldom takes the same course with only one of the bugs, because another may change harmless messages before. A
// failure therefore counts for a bug if it has that bug's symptom, and the run loses the symptom without this bug.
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
				b.Run(fmt.Sprint(start), func(b *testing.B) {
					found := builds.countFound(b, start, flags)
					counts = append(counts, found)
					b.ReportMetric(float64(found), "bugs-found")
					b.ReportMetric(0, "ns/op")
				})
			}
			if len(counts) == len(starts) {
				fmt.Printf("%s: the median is %d bugs\n", mode, slices.Sorted(slices.Values(counts))[len(counts)/2])
			}
		})
	}
}

// builds holds the paths of programs with different bugs.
type builds struct {
	all, none string
	without   map[string]string // by the only bug that it lacks
}

func buildAll(b *testing.B) builds {
	x := builds{all: build(b, Names()...), none: build(b), without: map[string]string{}}
	for i, name := range Names() {
		x.without[name] = build(b, slices.Delete(Names(), i, i+1)...)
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
	missed := Names()
	for _, f := range s.failures {
		if len(repeat(b, x.none, &f)) > 0 {
			b.Errorf("fails without a bug: %s", f.Replay)
			continue
		}
		if !slices.ContainsFunc(missed, func(name string) bool { return hasSymptom(&f, name) }) {
			continue
		}
		name := x.blame(b, &f)
		if i := slices.Index(missed, name); i >= 0 {
			missed = slices.Delete(missed, i, i+1)
			after := s.cpu * time.Duration(f.Seed-start+1) / time.Duration(s.runs) // runs cost about the same throughout
			fmt.Printf("  %-32s after %4.0f CPU s: %s\n", name, after.Seconds(), f.Replay)
			if after <= time.Hour {
				found++
			}
		}
	}
	fmt.Printf("  missed: %v\n", missed)
	return found
}

// blame returns the bug for which a failure counts, or "" unless there is exactly one.
func (x builds) blame(b *testing.B, f *run.Failure) string {
	needed := slices.DeleteFunc(Names(), func(name string) bool {
		remains := func(again run.Failure) bool { return hasSymptom(&again, name) }
		return !hasSymptom(f, name) || slices.ContainsFunc(repeat(b, x.without[name], f), remains)
	})
	if len(needed) != 1 {
		return ""
	}
	return needed[0]
}

func hasSymptom(f *run.Failure, bug string) bool { return symptoms[bug].MatchString(f.Reason) }

// repeat makes a run of a sweep again in the given program, and returns its failure, if any.
func repeat(b *testing.B, program string, f *run.Failure) []run.Failure {
	seed, branches := f.Seed, ""
	if f.Branch != nil {
		seed, branches = f.Branch.Seed, f.Branch.Branches
	}
	return sweep(b, program, "--seeds", fmt.Sprintf("%d..%d", seed, seed), "--branches="+branches).failures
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
