package queue

import (
	"path/filepath"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
)

// failing is a sweep of one seed, whose archive has several hundred KiB.
var failing = run.Sweep{Settings: run.Settings{Defect: "bookmark-unbounded"}, From: 1, To: 1}

func TestArchiveFitsASmallMaxPayload(t *testing.T) {
	t.Parallel()
	f := newFixtureWith(t, &server.Options{MaxPayload: 64 << 10})
	f.work()
	w := failing
	w.Out = t.TempDir()
	sum, err := f.coordinate(w)()
	require.NoError(t, err)
	require.Equal(t, verdict.Fail, sum.Verdict())
	require.FileExists(t, filepath.Join(w.RunDir(1), run.HistoryFile))
}

func requireSweepFails(t *testing.T, wait func() (*run.Summary, error), pattern string) {
	t.Helper()
	sum, err := wait()
	require.Error(t, err)
	require.Regexp(t, pattern, err.Error())
	require.Equal(t, verdict.Undecided, sum.Verdict())
}

func TestSweepEndsIfTheServerRefusesAnArchive(t *testing.T) {
	t.Parallel()
	f := newFixtureWith(t, &server.Options{JetStreamMaxStore: 256 << 10})
	f.work()
	requireSweepFails(t, f.coordinate(failing), `seeds 1\.\.1, attempt \d+: store the runs that did not pass: .*resources`)
}

func TestSweepEndsIfTheServerRefusesTasks(t *testing.T) {
	t.Parallel()
	f := newFixtureWith(t, &server.Options{JetStreamMaxStore: 4 << 10})
	requireSweepFails(t, f.coordinate(run.Sweep{From: 1, To: 1000}), `insufficient resources`)
}

// Not even a result with the error can be stored.
func TestSweepEndsIfTheServerRefusesResults(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	wait := f.coordinate(run.Sweep{Settings: small.Settings, From: 1, To: 1})
	q := f.connect("a")
	_, m := take(t.Context(), q)
	stream, err := q.js.Stream(t.Context(), q.stream())
	require.NoError(t, err)
	config := stream.CachedInfo().Config
	config.MaxMsgSize = 1
	_, err = q.js.UpdateStream(t.Context(), config)
	require.NoError(t, err)
	require.NoError(t, m.Nak())
	f.work()
	requireSweepFails(t, wait, `attempt \d+: store the result: .*exceeds maximum`)
}

// A worker may be unable to report anything, for example because the task kills it.
func TestSweepEndsIfATaskAlwaysComesBack(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	f := newFixture(t)
	wait := f.coordinate(run.Sweep{From: 1, To: 1})
	q := f.connect("a")
	go func() {
		for _, m := take(t.Context(), q); m != nil; _, m = take(t.Context(), q) {
			_ = m.Nak()
		}
	}()
	requireSweepFails(t, wait, errLost.Error())
}
