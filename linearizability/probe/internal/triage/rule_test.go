package triage

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/script/source"
	"purgelab/model/broker"
)

// failure parses the text of a script file, with "; " for a line break.
func failure(t *testing.T, text string) *Failure {
	t.Helper()
	comments, steps, _ := strings.Cut(strings.ReplaceAll(text, "; ", "\n"), ": \n")
	text = breaks + comments + "\npurgelab script 1\n" + steps
	s, err := script.Parse("script.txt", text)
	require.NoError(t, err)
	f := &readComments(&source.Script{Script: s, Text: text}).Failure
	f.KnownSettings = []adapter.Setting{{Name: "max-msgs", Limit: true}, {Name: "max-bytes", Limit: true}}
	return f
}

const (
	lost     = "lost append: ; "
	returned = "purged message returned: ; "
	ignored  = "deletion had no effect: ; "
)

func TestCompare(t *testing.T) {
	for _, c := range []struct {
		name, cause, failure string
		want                 Relation
	}{
		{"equal", lost + "append m1; purge", lost + "append m1; purge", Same},
		{"more appends and reads", lost + "append m1; purge; kill all", lost + "append m1 m2; purge; read; wait 1s; append m3; kill all; heal", Same},
		{"fewer appends in a row", lost + "append m1; append m2; purge", lost + "append m1 m2; purge", Same},
		{"another number", lost + "set max-msgs=2; append m1; purge", lost + "set max-msgs=9; append m1; purge", Same},
		{"a weaker sign", returned + "append m1; purge", ignored + "append m1; purge", Same},

		{"a gauge beside the harm", lost + "append m1; purge", "lost append, " + string(broker.WrongSize) + ": ; append m1; purge", Same},
		{"only a gauge", lost + "append m1; purge", string(broker.WrongSize) + ": ; append m1; purge", Different},

		{"a second purge", ignored + "append m1; delete-records at=-1", ignored + "append m1; delete-records at=-1; delete-records at=0", Contains},
		{"a fault", lost + "append m1; purge", lost + "append m1; purge; kill all", Contains},
		{"a setting", lost + "append m1; purge", lost + "set blocks=small; append m1; purge", Contains},
		{"a cluster", lost + "append m1; purge", lost + "nodes 3; append m1; purge", Contains},

		{"a stronger sign", ignored + "append m1; purge", returned + "append m1; purge", Different},
		{"a further harm", lost + "append m1; purge", "lost append, duplicate: ; append m1; purge", Different},
		{"another cutoff", ignored + "append m1; delete-records at=-1", ignored + "append m1; delete-records at=m1+1", Different},
		{"a cutoff within the log", lost + "append m1 m2; purge at=m2+2", lost + "append m1 m2; purge at=m2", Different},
		{"another argument", lost + "append m1; purge subject=a", lost + "append m1; purge keep=1", Different},
		{"a keep that removes some", lost + "append m1; purge keep=1", lost + "append m1 m2; purge keep=1", Different},
		{"no append after the purge", lost + "append m1; purge; append m2; kill all", lost + "append m1; purge; kill all", Different},
		{"no backlog", returned + "append m1..m259; purge", returned + "append m1; purge", Different},
		{"no setting", lost + "set blocks=small; append m1; purge", lost + "append m1; purge", Different},
		{"another word", lost + "set design=ordered; append m1; purge", lost + "set design=advance; append m1; purge", Different},
		{"another limit", lost + "set max-msgs=2; append m1; purge", lost + "set max-bytes=900; append m1; purge", Different},
		{"a clean restart", lost + "append m1; purge; kill all", lost + "append m1; purge; restart all", Different},
		{"an erasure", lost + "append m1; delete-message at=m1", lost + "append m1; erase-message at=m1", Different},
		{"no race", lost + "append m1; purge; +1ms kill all", lost + "append m1; purge; kill all", Different},
		{"one node of the cluster", lost + "nodes 3; append m1; purge; kill all", lost + "nodes 3; append m1; purge; kill leader", Different},

		{"another harm", returned + "append m1; purge; power all", lost + "append m1; purge; power all", Different},
		{"a minor cause", "wrong purge count: ; append m1; purge", returned + "append m1; purge", Different},
		{"another order", lost + "append m1; purge; kill all", lost + "append m1; kill all; purge", Different},
		{"no fault", lost + "append m1; purge; kill all", lost + "append m1; purge", Different},
		{"no cluster", lost + "nodes 3; append m1; purge", lost + "append m1; purge", Different},
		{"another target", lost + "target nats; append m1; purge", lost + "target kafka; append m1; purge", Different},
	} {
		require.Equal(t, c.want, Compare(failure(t, c.cause), failure(t, c.failure)), c.name)
	}
}

func TestControls(t *testing.T) {
	cause := failure(t, lost+"append m1; purge subject=a; kill all")
	f := failure(t, lost+"nodes 3; set blocks=small; append m1; purge subject=a; purge; append m2; purge subject=a; kill all; heal; restart all")
	var reduced []string
	for _, s := range f.Reduced(cause) {
		reduced = append(reduced, s.String())
	}
	require.Equal(t, []string{
		failure(t, lost+"append m1; append m2; purge subject=a; kill all; heal").String(),
		failure(t, lost+"append m1; purge subject=a; append m2; kill all; heal").String(),
	}, reduced)
	require.Equal(t, failure(t, lost+"nodes 3; set blocks=small; append m1; purge; append m2; kill all; heal; restart all").String(), f.Without(cause).String())
	require.Nil(t, f.Without(failure(t, lost+"append m1")))
}

func TestControlLosesTheTimestampsWithTheirSetting(t *testing.T) {
	const timed = lost + "set timestamps=unordered; append m1 timestamp=500; delete-records at=-1"
	plain, f := failure(t, lost+"append m1; delete-records at=-1"), failure(t, timed)
	require.Equal(t, plain.String(), f.Reduced(plain)[0].String())
	require.Equal(t, f.String(), f.Reduced(failure(t, timed))[0].String())
}

func TestTrackRecordExcusesOnlyOpenFindings(t *testing.T) {
	known, err := LoadKnown([]string{source.TrackRecord})
	require.NoError(t, err)
	const blocks = "target nats; set blocks=small; set payload-bytes=12000; "
	const pulsar, redis = "target pulsar; kill all; append m1; power all", "target exec; set payload-bytes=3000; append m1; fsync-error all; append m2"
	for _, c := range []struct {
		text, version string
		disk          Disk
		want          []string
	}{
		{"fresh message skipped: ; target nats; append m1 m2 subject=a; append m3 subject=b; purge subject=b; append m4 subject=a", "nats-server 2.14.7", AnyDisk, nil},
		{"fresh message skipped: ; target nats; append m1 m2 subject=a; append m3 subject=b; purge subject=b; append m4 subject=a", "nats-server 2.14.6", AnyDisk, []string{"nats-8571"}},
		// A regression of NATS 7387 resembles the second of these, which needs one more message.
		{returned + blocks + "append m1 m2 subject=a; append m3 subject=b; delete-message at=m2; purge subject=b; kill all", "nats-server 2.15.3", AnyDisk, nil},
		{returned + blocks + "append m1 m2 subject=a; append m3 subject=b; delete-message at=m2; purge subject=b; kill all", "nats-server 2.15.4", AnyDisk, nil},
		{
			returned + blocks + "append m1 m2 subject=a; append m3 m4 subject=b; erase-message at=m2; purge subject=b; kill all", "nats-server 2.15.3", AnyDisk,
			[]string{"variants/nats-second-purge-deletion-first", "variants/nats-subject-purge-undone-delete"},
		},
		{lost + "target nats; append m1 subject=a; purge subject=a", "nats-server 2.15.4", AnyDisk, nil},
		{lost + pulsar, "Pulsar 4.2.4", FUSEOnly, []string{"pulsar-power"}},
		{lost + pulsar, "Pulsar 4.2.4", RealDisk, nil},
		{returned + "target nats; append m1; purge; power all", "nats-server 2.15.4", RealDisk, []string{"nats-power-purge"}},
		{"lost append, purged message returned: ; target nats; append m1; purge; power all", "nats-server 2.15.4", RealDisk, nil},
		{"unexpected message: ; " + redis, "Redis 8.8.0", FUSEOnly, []string{"redis-torn-entry"}},
		{"unexpected message: ; " + redis, "SQLite 3.40.1", FUSEOnly, nil},
	} {
		f := failure(t, c.text)
		f.Version, f.Disk = c.version, c.disk
		var files []string
		for _, k := range Recognize(known, f) {
			files = append(files, k.File)
		}
		require.Equal(t, c.want, files, "%s on %s", c.text, c.version)
	}
}

// Earlier releases wrote only the class of the first violation, which may understate the harm.
func TestTitleStandsForItsHarm(t *testing.T) {
	k := readComments(&source.Script{Script: &script.Script{}, Text: "# deletion had no effect on SQLite 3: 2 of 2 replays\n"})
	require.Equal(t, []broker.Class{broker.PurgedReturned}, k.Classes)

	f := &Failure{Classes: []broker.Class{broker.IgnoredDeletion, ""}, Reads: []string{"poll", "count", ""}, Disk: FUSEOnly}
	k = readComments(&source.Script{Script: &script.Script{}, Text: Comments(f, &result.Reproduction{})})
	require.Equal(t, []any{f.Classes, f.Reads, f.Disk}, []any{k.Classes, k.Reads, k.Disk})
}

func TestKnownScriptComparesTheReadAndTheRelease(t *testing.T) {
	known := failure(t, "lost append; # reads: poll, count; # since nats-server 2.9.0; # fixed in nats-server 2.15.4: ; append m1; purge")
	for _, c := range []struct {
		read, version string
		want          Relation
	}{
		{"poll", "nats-server 2.15.3", Same},
		{"count", "nats-server 2.9.0", Same},
		{"poll by time", "nats-server 2.15.3", Different},
		{"poll", "nats-server 2.8.12", Different},
		{"poll", "nats-server 2.15.4-RC.1", Different},
		{"poll", "nats-server 2.15.10", Different},
		{"poll", "another server 2.10.0", Different},
		{"poll", "nats-server", Different},
	} {
		f := failure(t, lost+"append m1; purge")
		f.Reads, f.Version = []string{c.read}, c.version
		require.Equal(t, c.want, Compare(known, f), c)
	}
}

func TestKnownScriptStatesWhatItCovers(t *testing.T) {
	const two = "set max-msgs=2 # or: max-bytes; append m1 m2; purge at=m2 # or: purge keep; purge subject=b # or: any removal; kill all"
	for _, c := range []struct {
		known, failure string
		want           Relation
	}{
		{two, "set max-msgs=2; append m1 m2; purge at=m2; purge subject=b; kill all", Same},
		{two, "set max-bytes=900; set payload-bytes=300; append m1 m2; purge keep=1; erase-message at=m2; kill all", Same},
		{two, "set max-msgs=2; append m1 m2; delete-message at=m1; purge subject=b; kill all", Different},
		{two, "set max-msgs=2; append m1 m2; purge keep=1; kill all", Different},
		{two, "set max-msgs=2; append m1 m2; purge keep=1; purge; purge; kill all", Contains},
		{"append m1; purge # or: any removals", "append m1 m2; purge keep=1; delete-message at=m2", Same},
		{"append m1; purge # or: any removals", "append m1 m2; purge keep=1; kill all", Contains},
	} {
		require.Equal(t, c.want, Compare(failure(t, lost+c.known), failure(t, lost+c.failure)), c)
	}
}

func TestReducedScriptGetsThePausesOfItsCause(t *testing.T) {
	of := func(steps string) *Failure {
		s, err := script.Parse("test", "purgelab script 1\n"+steps)
		require.NoError(t, err)
		return &Failure{Script: s}
	}
	f := of("append m1\npurge\nappend m2\nstore-bookmark at=m2 key=consumer-1")
	var reduced [][]string
	for _, s := range f.Reduced(of("append m1\nwait 700ms\npurge\nappend m2")) {
		reduced = append(reduced, s.Lines())
	}
	require.Equal(t, [][]string{{"append m1", "purge", "append m2"}, {"append m1", "wait 700ms", "purge", "append m2"}}, reduced)
	require.Len(t, f.Steps, 4)
}

func TestDifferentRacesDoNotResembleEachOther(t *testing.T) {
	const held = lost + "append m1; hold-call all open *; "
	races := []string{
		"recreate-topic; create-topic", "append m2; recreate-topic", "purge; append m2", "purge; recreate-topic", "append m2; append m3",
		"delete-consumer key=consumer-1; create-consumer key=consumer-1", "append m2; seek-consumer key=consumer-1 at=m1",
	}
	for _, a := range races {
		for _, b := range races {
			require.Equal(t, a == b, failure(t, held+a+"; heal; restart all").Resembles(failure(t, held+b)), "%s, and %s", a, b)
		}
	}
	require.Equal(t, failure(t, held+"purge; append m2").Description(), failure(t, held+"delete-message at=m1; read").Description())
}

func TestReducedScriptsKeepEachOfSeveralPulls(t *testing.T) {
	const pull = "poll key=consumer-%d max=1 strategy=next"
	f := failure(t, lost+fmt.Sprintf("append m1; "+pull+"; "+pull+"; "+pull+"; purge", 1, 2, 3))
	var kept []string
	for _, s := range f.Reduced(failure(t, lost+fmt.Sprintf("append m1; "+pull+"; purge", 1))) {
		require.Len(t, s.Steps, 3)
		kept = append(kept, s.Lines()[1])
	}
	require.Equal(t, []string{fmt.Sprintf(pull, 3), fmt.Sprintf(pull, 1), fmt.Sprintf(pull, 2)}, kept)
}
