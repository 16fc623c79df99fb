package storage_test

import (
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"purgelab/cmd/purgelabd/internal/storage/storagetest"
	"purgelab/internal/suite"
)

// row is one test that runs on every storage engine, and one row of the table of results.
type row struct {
	name string
	run  func(t *testing.T, e, other storagetest.Engine)
	pass string // what the table shows for a pass
}

var rows = []row{
	scenario("cutoff", cutoff),
	scenario("cutoff -1", highWatermark),
	scenario("too high", refused(21, math.MaxInt64)),
	scenario("negative", refused(-2, math.MinInt64)),
	scenario("no-op", noOp),
	scenario("unknown topic", besideSibling(cut{"unknown", 0, 4})),
	scenario("unknown partition", besideSibling(cut{topic, 2, 4})),
	scenario("straddling batch", straddlingBatch),
	scenario("opposite orders", oppositeOrders),
	scenario("failed removal", failedRemoval(false)),
	scenario("failed removal, restart", failedRemoval(true)),
	scenario("restart", restart),
	scenario("outage", outage),
	scenario("second server", secondServer),
	scenario("second writer", secondWriter),
	scenario("older directory", olderCopy),
	scenario("empty database", emptyDatabase),
	scenario("newer schema", newerSchema),
	scenario("purge, delete topic", purge),
	{"state transfer in", func(t *testing.T, e, other storagetest.Engine) { stateTransfer(t, other, e) }, "ok"},

	mistake("reversed-range", cutoff, "lost from the storage"),
	mistake("start-not-stored", restart, "wrong Earliest"),
	mistake("whole-batch-deleted", straddlingBatch, "wrong response|wrong Earliest|lost from the storage"),
	mistake("earliest-from-records", straddlingBatch, "wrong response|wrong Earliest"),
	mistake("end-from-records", highWatermark, "wrong Latest"),
}

// TestEngines runs every test of the suite on every storage engine. The end-to-end suite prints
// a table of the results.
func TestEngines(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	engines := append([]storagetest.Engine{segments}, storagetest.Engines()...)
	// The in-memory engine never compacts its journal, so it sends no snapshots.
	senders := slices.DeleteFunc(slices.Clone(engines), func(e storagetest.Engine) bool { return e.Name == "memory" })
	var results sync.Map
	var group errgroup.Group
	group.SetLimit(12) // the tests mostly wait, so -parallel would be too low
	for _, r := range rows {
		for _, e := range engines {
			i := slices.IndexFunc(senders, func(s storagetest.Engine) bool { return s.Name == e.Name })
			other := senders[(i+1)%len(senders)]
			group.Go(func() error {
				t.Run(r.name+"/"+e.Name, func(t *testing.T) {
					t.Cleanup(func() {
						result := r.pass
						if t.Failed() {
							result = "FAIL"
						}
						results.Store(r.name+e.Name, result)
					})
					r.run(t, e, other)
				})
				return nil
			})
		}
	}
	require.NoError(t, group.Wait())
	if len(suite.Servers()) > 0 {
		printTable(engines, &results)
	}
}

func printTable(engines []storagetest.Engine, results *sync.Map) {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer w.Flush()
	line := func(first string, cell func(storagetest.Engine) any) {
		fmt.Fprint(w, first)
		for _, e := range engines {
			fmt.Fprint(w, "\t", cell(e))
		}
		fmt.Fprintln(w)
	}
	line("scenario", func(e storagetest.Engine) any { return e.Name })
	for _, r := range rows {
		line(r.name, func(e storagetest.Engine) any {
			result, _ := results.LoadOrStore(r.name+e.Name, "not run")
			return result
		})
	}
}

func scenario(name string, run func(*fixture)) row {
	return row{name, func(t *testing.T, e, _ storagetest.Engine) { run(newFixture(t, t, e)) }, "ok"}
}

// mistake returns a test that switches on a known bug, and requires the scenario run to fail with
// an error that matches message.
func mistake(defect string, run func(*fixture), message string) row {
	return row{"mistake: " + defect, func(t *testing.T, e, _ storagetest.Engine) {
		var failure expectedFailure
		defer func() {
			if p := recover(); p != nil && p != &failure {
				panic(p)
			}
			require.Regexp(t, message, failure.String(), "the scenario must catch the mistake")
		}()
		run(newFixture(t, &failure, e, "--defect", defect))
	}, "caught"}
}

// expectedFailure records the first failed check of a scenario, and ends the scenario.
type expectedFailure struct{ strings.Builder }

func (f *expectedFailure) Errorf(format string, args ...any) { fmt.Fprintf(f, format, args...) }
func (f *expectedFailure) FailNow()                          { panic(f) }
