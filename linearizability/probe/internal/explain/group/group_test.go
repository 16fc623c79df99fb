package group

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/model/broker"
)

const lost = "lost append: ; "

// failure parses classes of violation and steps, with "; " for a line break.
func failure(t *testing.T, text string) *triage.Failure {
	classes, steps, _ := strings.Cut(strings.ReplaceAll(text, "; ", "\n"), ": \n")
	s, err := script.Parse("script.txt", "purgelab script 1\n"+steps)
	require.NoError(t, err)
	f := &triage.Failure{Script: s, KnownSettings: []adapter.Setting{{Name: "max-msgs", Limit: true}, {Name: "max-bytes", Limit: true}}}
	for class := range strings.SplitSeq(classes, ", ") {
		f.Classes = append(f.Classes, broker.Class(class))
	}
	return f
}

func TestGroupsFollowTheReadAndTheConditions(t *testing.T) {
	var findings []*Finding
	for _, c := range [][2]string{
		{"poll", "set max-msgs=2; append m1; purge; kill all"},
		{"poll", "set max-bytes=900; set payload-bytes=300; append m1; erase-message at=m1; purge keep=1; restart all"},
		{"count", "set max-msgs=2; append m1; purge; kill all"},
		{"poll", "append m1; purge; kill all"},
		{"poll", "set max-msgs=2; append m1; purge"},
	} {
		f := &Finding{Failure: *failure(t, lost+c[1]), Count: 1}
		f.Reads, f.Reproduction = []string{c[0]}, result.Reproducing(f.Script)
		f.Reproduction.Reproduced, findings = 1, append(findings, f)
	}
	groups, _ := Of(findings, nil)
	require.Len(t, groups, 4)
	require.Equal(t, "lost append in poll after purge and kill, on one node, with the setting max-msgs", groups[0].Title())
	require.Len(t, groups[0].Scripts, 2)
}

func TestGroupHasItsWorstHarmAsTitle(t *testing.T) {
	var findings []*Finding
	for _, text := range []string{"deletion had no effect: ; append m1 m2; purge keep=1; kill all", "purged message returned, wrong purge count: ; append m1; purge subject=a; kill all"} {
		f := &Finding{Failure: *failure(t, text), Count: 1}
		f.Reproduction = result.Reproducing(f.Script)
		f.Reproduction.Reproduced, findings = 1, append(findings, f)
	}
	groups, _ := Of(findings, nil)
	require.Len(t, groups, 1)
	require.Equal(t, "purged message returned after purge and kill, on one node", groups[0].Title())
	require.Equal(t, []string{"deletion had no effect", "wrong purge count"}, groups[0].Also)
	require.Equal(t, []*result.Reproduction{findings[1].Reproduction, findings[0].Reproduction}, groups[0].Scripts)
}

func TestCounterRanksBelowAMessageThatWasNotShrunk(t *testing.T) {
	counter, message := &Group{Class: string(broker.WrongCounter), Scripts: []*result.Reproduction{{}}}, &Group{Class: "duplicate"}
	require.Equal(t, []*Group{message, counter}, WorstFirst([]*Group{counter, message}))
}

func TestTitleRepeatsNoWords(t *testing.T) {
	g := &Group{
		Class: string(broker.WrongLookup), Read: "list-offsets by time", Outline: []string{"delete-records"},
		Settings: []string{"retention-bytes", "timestamps"}, Reproduced: true,
	}
	require.Equal(t, "wrong look-up by time in list-offsets after delete-records, on one node, with the settings retention-bytes and timestamps", g.Title())
	g = &Group{Class: "lost append", Read: "poll by time", Outline: []string{"purge", "kill", "purge"}, Cluster: true, Topics: 2}
	require.Equal(t, "lost append in poll by time after purge, kill and purge, on a cluster with 2 topics (not shrunk)", g.Title())
}

func TestOnlyAReplayCanFailToReproduce(t *testing.T) {
	require.Contains(t, (&Group{Scripts: []*result.Reproduction{{}}}).Title(), "not shrunk")
	require.Contains(t, (&Group{Scripts: []*result.Reproduction{{Replays: 2}}}).Title(), "not reproduced")
}

func TestGroupNamesItsRowOfTheTrackRecord(t *testing.T) {
	record, err := triage.LoadKnown([]string{"nats-nak-after-purge"})
	require.NoError(t, err)
	groups, _ := Of([]*Finding{{Failure: record[0].Failure, Recorded: record}}, nil)
	require.Equal(t, "nats-nak-after-purge in the track record, fixed in nats-server 2.15.4", groups[0].Precedent())
}
