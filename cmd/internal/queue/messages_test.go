package queue

import (
	"archive/tar"
	"bytes"
	"crypto/rand"
	"encoding/json"
	"io/fs"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/sim"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
)

func TestParseURL(t *testing.T) {
	server, name, err := parseURL("tls://[::1]:4443/night-1")
	require.NoError(t, err)
	require.Equal(t, []string{"tls://[::1]:4443", "night-1"}, []string{server, name})
	for _, bad := range []string{"", "secret:4222", "http://secret", "nats://u:secret@h", "nats://h?secret", "nats://h/secret.>", "nats://h/a/secret", "nats://a,secret"} {
		_, _, err := parseURL(bad)
		require.ErrorIs(t, err, ErrRefused, bad)
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestNewerVersionIsUnsupported(t *testing.T) {
	err := decode([]byte(`{"seeds":"1..9","version":2}`), new(task), "a")
	require.ErrorIs(t, err, ErrRefused)
	require.ErrorContains(t, err, "version 2 is unsupported")
}

func TestJobsAreValidated(t *testing.T) {
	w := Worker{queue: &Queue{build: "a"}, Validator: func() (*run.TraceJudge, error) { return &run.TraceJudge{Spec: t.TempDir()}, nil }}
	for want, j := range map[string]job{
		"names the fault plan": {Settings: run.Settings{Faults: "messages_test.go"}},
		"names the workload":   {Settings: run.Settings{Workload: "messages_test.go"}},
		"replicas 4":           {Settings: run.Settings{Replicas: 4}},
		"faults: ":             {Plan: "{"},
		"but this worker has":  {Traces: "another TLC"},
	} {
		j.header = header{version, "a", rand.Text()}
		data, err := json.Marshal(j)
		require.NoError(t, err)
		_, err = w.parseJob(data)
		require.ErrorContains(t, err, want)
	}
}

// The user runs a replay command where the coordinator ran, so it must not name a worker's files.
func TestReplayHasTheFlagsOfTheCoordinator(t *testing.T) {
	own := &run.TraceJudge{Spec: t.TempDir(), SpecFlag: "worker"}
	fingerprint, err := own.Fingerprint()
	require.NoError(t, err)
	sent := &run.Sweep{Settings: run.Settings{Checker: "fast", Explore: true}, Traces: &run.TraceJudge{SpecFlag: "my spec"}}
	data, err := encodeJob(header{version, "a", rand.Text()}, sent, fingerprint)
	require.NoError(t, err)
	w := Worker{queue: &Queue{build: "a"}, Validator: func() (*run.TraceJudge, error) { return own, nil }}
	got, err := w.parseJob(data)
	require.NoError(t, err)
	require.Equal(t, "purgelab sweep --seeds 0..0 --traces --explore --checker fast --spec 'my spec'", got.Traces.Replay(&got.Settings))
}

func TestResultsAreValidated(t *testing.T) {
	failure := func(seed uint64, v verdict.Verdict) *run.Failure { return &run.Failure{Seed: seed, Verdict: v} }
	for name, outcomes := range map[string][]*run.Outcome{
		"none":           nil,
		"null":           {nil},
		"repeated":       {{Seed: 7}, {Seed: 7}},
		"negative":       {{Seed: 7, Effects: sim.Effects{Lost: -1}}},
		"short counters": {{Seed: 7, Effects: sim.Effects{Moves: sim.Moves{Refused: []int{}}}}},
		"long counters":  {{Seed: 7, Effects: sim.Effects{Moves: sim.Moves{Refused: make([]int, 99)}}}},
		"other seed":     {{Seed: 7, Red: failure(8, verdict.Fail)}},
		"passed":         {{Seed: 7, Red: failure(7, verdict.Pass)}},
	} {
		_, err := (&result{Outcomes: outcomes, Archive: rand.Text()}).check([]uint64{7})
		require.Error(t, err, name)
	}
	r := result{Outcomes: []*run.Outcome{{Seed: 7, Red: failure(7, verdict.Undecided)}}, Archive: "../x"}
	_, err := r.check([]uint64{7})
	require.ErrorContains(t, err, "no archive")
	r.Archive = rand.Text()
	failed, err := r.check([]uint64{7})
	require.NoError(t, err)
	require.Equal(t, []uint64{7}, failed)
}

func TestExtractWritesOnlyExpectedFiles(t *testing.T) {
	root := t.TempDir()
	w := &run.Sweep{Out: filepath.Join(root, "a", "out")}
	var good []tar.Header
	for _, name := range []string{run.RecordFile, run.HistoryFile, run.TraceFile, run.PlanFile, run.ScriptFile} {
		good = append(good, tar.Header{Name: "seed-7/" + name, Size: 1})
	}
	archive := func(headers ...tar.Header) *bytes.Buffer {
		var b bytes.Buffer
		out := tar.NewWriter(&b)
		for _, h := range headers {
			require.NoError(t, out.WriteHeader(&h))
			_, err := out.Write(make([]byte, h.Size))
			require.NoError(t, err)
		}
		require.NoError(t, out.Close())
		return &b
	}
	for _, h := range []tar.Header{
		{Name: "../run.json"}, {Name: "seed-7/../../run.json"}, {Name: filepath.Join(root, "run.json")},
		{Name: "sweep.json"}, {Name: "seed-8/run.json"}, {Name: "seed-7/report.html"}, good[0],
		{Name: "seed-7/" + run.RejectedFile, Typeflag: tar.TypeSymlink, Linkname: root},
	} {
		require.ErrorContains(t, extract(archive(append(good, h)...), w, []uint64{7}), "unexpected entry", h.Name)
	}
	require.ErrorContains(t, extract(archive(good[1:]...), w, []uint64{7}), "run.json is missing")
	truncated := archive(good...)
	truncated.Truncate(512)
	err := extract(truncated, w, []uint64{7})
	require.Error(t, err)
	require.NotErrorAs(t, err, new(*fs.PathError), "the archive is at fault, not the disk")

	require.NoError(t, extract(archive(good...), w, []uint64{7}))
	files := 0
	require.NoError(t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if !d.IsDir() {
			require.Equal(t, w.RunDir(7), filepath.Dir(path))
			files++
		}
		return err
	}))
	require.Equal(t, len(good)+1, files, "the files, and their checksums")
}
