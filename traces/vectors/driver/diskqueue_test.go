package driver_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/fill"
	"purgelab/traces/vectors/driver/play"
)

// diskQueue builds the adapter on a copy of go-diskqueue, in which pairs of an old and a new text have been replaced.
func diskQueue(t *testing.T, edits ...string) string {
	const module = "github.com/nsqio/go-diskqueue"
	prepare(t, "go", "-C", "testdata/libraries", "mod", "download", module)
	original := strings.TrimSpace(outputIn(t, "testdata/libraries", "go", "list", "-m", "-f", "{{.Dir}}", module))
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/libraries/diskqueue")))
	require.NoError(t, os.CopyFS(filepath.Join(dir, "queue"), os.DirFS(original)))
	replaceIn(t, filepath.Join(dir, "queue", "diskqueue.go"), edits)
	goMod := "module adapter\ngo 1.27\nrequire " + module + " v1.2.0\nreplace " + module + " => ./queue\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte(goMod), 0o666))
	prepare(t, "go", "-C", dir, "build", "-buildvcs=false", "-o", "adapter", ".")
	return filepath.Join(dir, "adapter")
}

// TestDiskQueue follows docs/ci.md as the maintainer of go-diskqueue would.
func TestDiskQueue(t *testing.T) {
	suite.Nightly(t)
	needFUSE(t)
	cases := slices.Concat(quick(generated(t, vectors.DeleteRecordsSuite)), segmentCases(vectors.DeleteRecordsSuite))
	o := play.Options{Smoke: true, SegmentLimit: fill.DefaultSegmentLimit}
	job := func(t *testing.T, edits ...string) *explain.Report {
		report := runCommand(t, cases, o, diskQueue(t, edits...), "64")
		t.Log(report)
		require.Empty(t, report.Undecided)
		return report
	}

	first := job(t)
	require.Subset(t, causes(first), []string{
		// The queue takes and hands out one message at a time.
		"append is interrupted after write q.diskqueue.<n>.dat",
		"deleteRecords is interrupted after rename q.diskqueue.meta.dat.*.tmp",
		// These are in the track record.
		"the log depends on the rename of q.diskqueue.meta.dat.<n>.tmp before an fsync has made it durable",
		"a power loss tears a write of q.diskqueue.<n>.dat",
		"the log relies on changes of q.diskqueue.<n>.dat that an interrupted or failed request has not made durable",
		// The queue only logs a failed fsync.
		"append succeeds although a call on q.diskqueue.<n>.dat has failed",
		"deleteRecords succeeds although a call on q.diskqueue.<n>.dat has failed",
	})
	require.Less(t, first.Runs, 2500, "a job of one CPU minute has room for about 2,500 runs")
	o.Known = knownFailures(t, first)

	t.Run("the fix passes", func(t *testing.T) {
		const rename = "		err = os.Rename(tmpFileName, fileName)\n"
		report := job(t, rename, rename+`		if dir, openErr := os.Open(d.dataPath); err == nil && openErr == nil {
			err = dir.Sync()
			dir.Close()
		}
`)
		require.Equal(t, play.VerdictPass, report.Verdict)
		require.Equal(t, play.Held, status(report, vectors.Opens))
		require.Contains(t, strings.Join(report.Gone, "\n"), "durable-removal; power-loss after deleteRecords; ")
	})
	t.Run("renamed files and a truncation pass", func(t *testing.T) {
		const advance = "	d.writePos += totalBytes\n"
		report := job(t, "%s.diskqueue.meta.dat", "%s.state", "%s.diskqueue.%06d.dat", "%s.%08d.segment",
			advance, advance+"	d.writeFile.Truncate(d.writePos)\n")
		require.Equal(t, play.VerdictPass, report.Verdict)
	})
	o.FailFast = true
	for name, edits := range map[string][]string{
		"no fsync of the messages": {"err := d.writeFile.Sync()", "var err error"},
		"no fsync of the metadata": {"err = f.Sync()", "_ = f"},
		"a file too many removed":  {"d.removeReadFile(oldReadFileNum)", "d.removeReadFile(oldReadFileNum + 1)"},
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, play.VerdictFail, job(t, edits...).Verdict) })
	}
}
