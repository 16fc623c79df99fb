package driver_test

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/internal/suite"
	"purgelab/traces/replay"
	"purgelab/traces/tlc"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/play"
)

// wantDigest identifies the text of both suites. After changing them on purpose, take the new value from the
// failure, copy the cases of testdata/cases and testdata/more again, and update the figures in docs/vectors.md.
const wantDigest = "81695206832dc2e0"

// cacheDir keeps the generated files, so that the end-to-end tests need not run TLC again.
func cacheDir() string { return suite.ToolPath("vectors-2") }

func load(t *testing.T, paths ...string) []play.Case {
	files, err := driver.Files(paths)
	require.NoError(t, err)
	cases, err := driver.Load(files, func(*vectors.Case) bool { return true })
	require.NoError(t, err)
	return cases
}

func textOf(t *testing.T, c play.Case) string {
	var text bytes.Buffer
	require.NoError(t, c.Write(&text))
	return text.String()
}

func digest(t *testing.T, cases []play.Case) string {
	hash := sha256.New()
	for _, c := range cases {
		require.NoError(t, c.Write(hash))
	}
	return fmt.Sprintf("%x", hash.Sum(nil)[:8])
}

// bothSuites holds the cases of the cache once a test has read them.
var bothSuites []play.Case

// generate writes both suites into the cache. If deleteRecords is not empty, it is a directory that already has that suite.
func generate(t *testing.T, deleteRecords string) {
	tool, err := tlc.Find(t.Context(), suite.ToolPath(), os.Stderr)
	require.NoError(t, err)
	require.NoError(t, os.RemoveAll(cacheDir()))
	require.NoError(t, os.MkdirAll(cacheDir(), 0o777))
	for _, name := range client.Suites {
		if name == vectors.DeleteRecordsSuite && deleteRecords != "" {
			err = os.CopyFS(cacheDir(), os.DirFS(deleteRecords))
		} else {
			gen := vectors.Generator{Tool: tool, Spec: "../../../spec"}
			_, err = gen.WriteSuite(t.Context(), name, cacheDir())
		}
		require.NoError(t, err)
		require.Less(t, cachedBytes(t, name), int64(3<<20), "a suite must stay small enough to commit")
	}
	bothSuites = load(t, cacheDir())
	require.Equal(t, wantDigest, digest(t, bothSuites))
}

func cachedBytes(t *testing.T, suite string) (total int64) {
	files, err := filepath.Glob(filepath.Join(cacheDir(), suite+"-*"))
	require.NoError(t, err)
	for _, file := range files {
		info, err := os.Stat(file)
		require.NoError(t, err)
		total += info.Size()
	}
	return total
}

// generated returns all cases of a suite.
func generated(t *testing.T, name string) []play.Case {
	if bothSuites == nil {
		if files, err := driver.Files([]string{cacheDir()}); err == nil {
			bothSuites, _ = driver.Load(files, func(*vectors.Case) bool { return true })
		}
		if digest(t, bothSuites) != wantDigest {
			generate(t, "")
		}
	}
	return only(name, bothSuites)
}

func only(name string, cases []play.Case) []play.Case {
	return slices.DeleteFunc(slices.Clone(cases), func(c play.Case) bool { return c.Suite != name })
}

func quick(cases []play.Case) []play.Case {
	return slices.DeleteFunc(slices.Clone(cases), func(c play.Case) bool { return !c.Quick })
}

// every returns every nth case.
func every(n int, cases []play.Case) []play.Case {
	var some []play.Case
	for i := n / 2; i < len(cases); i += n {
		some = append(some, cases[i])
	}
	return some
}

// sample returns every nth case, or all of them in the nightly suite.
func sample(n int, cases []play.Case) []play.Case {
	if suite.Exhaustive() {
		return cases
	}
	return every(n, cases)
}

// testSegmentLimit keeps the search for a roll short in the logs that have none.
const testSegmentLimit = 128 << 10

func run(t *testing.T, cases []play.Case, o play.Options, adapters ...client.Adapter) *explain.Report {
	return runAnnouncing(t, cases, o, nil, adapters...)
}

// runAnnouncing passes each new kind of failure to found.
func runAnnouncing(t *testing.T, cases []play.Case, o play.Options, found func(explain.Kind), adapters ...client.Adapter) *explain.Report {
	declared, err := client.Hello(t.Context(), adapters[0])
	require.NoError(t, err)
	o.SegmentLimit = cmp.Or(o.SegmentLimit, testSegmentLimit)
	report, err := driver.Run(t.Context(), adapters, declared, cases, o, found)
	require.NoError(t, err)
	return report
}

// timeout is the time that an adapter has for each reply.
const timeout = 5 * time.Minute

func runCommand(t *testing.T, cases []play.Case, o play.Options, command ...string) *explain.Report {
	report, _ := runPrinting(t, cases, o, command...)
	return report
}

// runPrinting also returns the kinds of failure that a user would have seen during the run.
func runPrinting(t *testing.T, cases []play.Case, o play.Options, command ...string) (_ *explain.Report, printed []explain.Kind) {
	process := &client.Process{Command: command, Timeout: timeout}
	defer process.Close()
	report := runAnnouncing(t, cases, o, func(k explain.Kind) { printed = append(printed, k) }, process)
	return report, printed
}

func ownReplica(t *testing.T, variants replica.Variants, bug string) client.Func {
	defects, err := defect.Parse(bug)
	require.NoError(t, err)
	return replay.NewVectorAdapter(variants, defects)
}

func TestGeneratedSuites(t *testing.T) {
	suite.Integration(t)
	// TLC takes a minute for the suite that the guide generates, so the other tests use the same files.
	reader := t.TempDir()
	t.Run("the guide works", func(t *testing.T) { followGuide(t, reader) })
	written := filepath.Join(reader, "vectors")
	if _, err := os.Stat(written); err != nil { // the flag -run has left out the guide
		written = ""
	}
	generate(t, written)

	t.Run("stored cases are current", func(t *testing.T) {
		for _, stored := range load(t, storedCases, moreCases) {
			fresh := load(t, filepath.Join(cacheDir(), stored.Name+vectors.Extension+".gz"))
			require.Equal(t, textOf(t, fresh[0]), textOf(t, stored))
		}
	})
	t.Run("every outcome leads back", func(t *testing.T) {
		for _, c := range bothSuites {
			checkRedo(t, c)
		}
	})
	t.Run("waivers cover a lazy log", func(t *testing.T) {
		for _, name := range client.Suites {
			checkLazyLog(t, sample(5, generated(t, name)))
		}
	})
	t.Run("the replica passes", func(t *testing.T) {
		for _, name := range client.Suites {
			cases, variants := sample(59, generated(t, name)), []replica.Variants{{}}
			if name == vectors.PurgeSuite && suite.Exhaustive() {
				variants = append(variants, replica.Variants{InPlace: true})
			}
			for _, v := range variants {
				report := run(t, cases, play.Options{}, ownReplica(t, v, ""), ownReplica(t, v, ""))
				require.Equal(t, play.VerdictPass, report.Verdict, "%+v\n%s", v, report)
			}
		}
	})
	for bug, name := range map[string]string{
		"duplicate-purge-wipes":                vectors.PurgeSuite,
		"local-boundary":                       vectors.PurgeSuite,
		"marker-no-dirsync":                    vectors.PurgeSuite,
		"replay-below-boundary":                vectors.PurgeSuite,
		"old-generation-bookmarks-transferred": vectors.PurgeSuite,
		"start-not-stored":                     vectors.DeleteRecordsSuite,
		"whole-batch-deleted":                  vectors.DeleteRecordsSuite,
	} {
		t.Run(bug, func(t *testing.T) {
			a := withoutFaults(t, ownReplica(t, replica.Variants{}, bug))
			require.True(t, slices.ContainsFunc(quick(generated(t, name)), func(c play.Case) bool {
				return run(t, []play.Case{c}, play.Options{}, a).Verdict == play.VerdictFail
			}), "the quick run passes")
		})
	}
}
