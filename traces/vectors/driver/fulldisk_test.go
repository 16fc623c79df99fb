package driver_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/play"
)

// onAFullDisk returns the options of a run that adds the cases on a full disk.
func onAFullDisk(waive ...vectors.Guarantee) play.Options {
	return play.Options{Waive: waive, Smoke: true, FullDisk: true}
}

// runOnAFullDisk runs testdata/logs/segments.py. Only the recovery of the generated case has faults.
func runOnAFullDisk(t *testing.T, arguments string, o play.Options) *explain.Report {
	suite.Integration(t)
	needFUSE(t)
	o.Waive = append(o.Waive, vectors.FailedFsync)
	return runCommand(t, stored(t, "delete-records-013"), o, pythonLog(t, "segments.py", arguments)...)
}

func TestLogWithABallastFreesAFullDisk(t *testing.T) {
	for _, design := range []string{"30 refuses-pages", "16384"} {
		report := runOnAFullDisk(t, design+" frees has-ballast", onAFullDisk())
		require.Equal(t, play.VerdictPass, report.Verdict, report.String())
		require.Equal(t, play.Held, status(report, vectors.OpensWhenFull))
		require.Equal(t, play.Held, status(report, vectors.FreesWhenFull))
	}
}

func TestGuaranteesOfTheFullDiskCanBeWaived(t *testing.T) {
	const log = "30 frees writes-at-open"
	report := runOnAFullDisk(t, log, onAFullDisk())
	require.Equal(t, []vectors.Guarantee{vectors.OpensWhenFull, vectors.FreesWhenFull}, violated(report), report.String())
	require.ElementsMatch(t, []string{
		"the disk has no room for write note in recover", "the disk has no room for write <n>.seg in deleteRecords",
	}, causes(report))
	require.Equal(t, play.VerdictPass, runOnAFullDisk(t, log, onAFullDisk(vectors.OpensWhenFull, vectors.FreesWhenFull)).Verdict)

	without := runOnAFullDisk(t, log, play.Options{Smoke: true})
	require.Equal(t, play.VerdictPass, without.Verdict)
	require.NotContains(t, without.String(), "full")
}

func TestNoWaiverExcusesALossOnTheFullDisk(t *testing.T) {
	for log, want := range map[string]vectors.Guarantee{
		"30 acks-when-full":            vectors.DurableAppends,
		"1000000 keeps-partial-record": vectors.DurableAppends,
		"30 erases-when-full":          vectors.Messages,
	} {
		t.Run(log, func(t *testing.T) {
			report := runOnAFullDisk(t, log, onAFullDisk(play.Waivable...))
			require.Contains(t, violated(report), want, report.String())
			for _, k := range report.Kinds {
				require.Equal(t, []string{"full-disk"}, k.Faults, report.String())
			}
		})
	}
}

func TestRemovalThatNeverFreesSpaceIsNotTested(t *testing.T) {
	report := runOnAFullDisk(t, "1000000 has-ballast", onAFullDisk())
	require.Equal(t, play.NotTested, status(report, vectors.FreesWhenFull), report.String())
	require.Contains(t, report.String(), "; no removal has freed a full disk")
}

func TestReplicaNeedsItsReserveOnAFullDisk(t *testing.T) {
	suite.Integration(t)
	o := onAFullDisk()
	o.TrustsPowerLoss = true
	for _, name := range []string{"purge-009", "delete-records-013"} {
		report := run(t, stored(t, name), o, ownReplica(t, replica.Variants{}, ""))
		require.Equal(t, play.VerdictPass, report.Verdict, report.String())
		require.Equal(t, play.Held, status(report, vectors.OpensWhenFull))
		require.Equal(t, play.Held, status(report, vectors.FreesWhenFull))

		// Another program has taken the ballast.
		const ballastBytes = 64 << 10
		log := ownReplica(t, replica.Variants{}, "")
		report = run(t, stored(t, name), o, client.Func(func(q adapter.Request) adapter.Reply {
			reply := log(q)
			if reply.Used != nil {
				*reply.Used -= ballastBytes
			}
			return reply
		}))
		require.Contains(t, violated(report), vectors.FreesWhenFull, report.String())
		require.Subset(t, []vectors.Guarantee{vectors.OpensWhenFull, vectors.FreesWhenFull}, violated(report), report.String())
	}
}

func TestStoreToAHoleOfTheFullDiskGivesNoVerdict(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	o := onAFullDisk(vectors.FailedFsync)
	report := runCommand(t, stored(t, "delete-records-013"), o, recordLog(t, "maps")...)
	require.Equal(t, play.VerdictUndecided, report.Verdict, report.String())
	require.Contains(t, report.Undecided[0], "SIGBUS")
	require.Equal(t, play.Undecided, status(report, vectors.OpensWhenFull))

	report = runCommand(t, stored(t, "delete-records-013"), o, recordLog(t, "maps allocates-mapping")...)
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
}

func TestOldRemovalMustSurviveAShortWrite(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	_, cases := play.WrittenCases(vectors.DeleteRecordsSuite, client.Declaration{Features: []adapter.Feature{adapter.Directory}})
	report := runCommand(t, cases[3:4], play.Options{}, pythonLog(t, "segments.py", "1000000 forgets-start-at-tear")...)
	require.Equal(t, 1, report.Cases)
	require.Equal(t, []vectors.Guarantee{vectors.Messages}, violated(report), report.String())
	require.Regexp(t, `delete records below 12; checkpoint; the disk fills; append 1 message \[only [1-9]\d* bytes written, result stopped\]`, report.String())
}
