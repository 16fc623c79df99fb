package driver_test

import (
	"bytes"
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/internal/suite"
	"purgelab/traces/replay"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/play"
	"purgelab/traces/vectors/shipped"
)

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

// shippedCases holds the suites that a test has read.
var shippedCases = map[string][]play.Case{}

// generated returns all cases of a suite.
func generated(t *testing.T, name string) []play.Case {
	if shippedCases[name] == nil {
		cases, err := driver.LoadShipped(shipped.Files(name), func(*vectors.Case) bool { return true })
		require.NoError(t, err)
		shippedCases[name] = cases
	}
	return slices.Clone(shippedCases[name])
}

// writtenSuites returns a new directory with the files of both suites.
func writtenSuites(t *testing.T) string {
	dir := t.TempDir()
	for _, name := range client.Suites {
		_, err := shipped.WriteSuite(t.Context(), name, dir)
		require.NoError(t, err)
	}
	return dir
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
	t.Run("the guide works", func(t *testing.T) { followGuide(t, t.TempDir()) })
	bothSuites := slices.Concat(generated(t, vectors.PurgeSuite), generated(t, vectors.DeleteRecordsSuite))

	// After changing the suites on purpose, copy these cases again, and update the figures in docs/vectors.md.
	t.Run("stored cases are current", func(t *testing.T) {
		for _, stored := range load(t, storedCases, moreCases) {
			fresh := bothSuites[slices.IndexFunc(bothSuites, func(c play.Case) bool { return c.Name == stored.Name })]
			require.Equal(t, textOf(t, fresh), textOf(t, stored))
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
