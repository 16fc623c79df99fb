package crashstate

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/operation"
)

// passRaces lets every script of a plan pass, on a broker whose requests all make three calls.
func passRaces(t *testing.T, p *Plan, overlap fault.Overlap) []string {
	return passRacesWhile(t, p, overlap, func() bool { return true })
}

func passRacesWhile(t *testing.T, p *Plan, overlap fault.Overlap, goOn func() bool) (scripts []string) {
	hold := fault.Event{Fault: fault.HoldCall.Name, Overlap: overlap}
	for _, kind := range powerfs.ReadKinds {
		hold.Calls = append(hold.Calls, fault.Call{Call: powerfs.Call{Kind: kind, Path: "log"}})
	}
	for goOn() {
		batch := p.Next()
		if batch == nil {
			break
		}
		r := &Run{Case: batch[0], Recording: &runner.Recording{Topic: runner.Topic{Name: "topic"}}}
		if r.HasCallFault() {
			r.Events = []fault.Event{hold}
		}
		p.Observe(r, false)
		p.Decided(r.Case)
		_, err := script.Parse("script", "purgelab script 1\n"+strings.Join(r.Lines(), "\n"))
		require.NoError(t, err)
		scripts = append(scripts, strings.Join(r.Lines(), "; "))
	}
	return scripts
}

func TestEachSideIsHeldAtEachCall(t *testing.T) {
	p := planOf(0, fault.HoldCall)
	scripts := passRaces(t, p, fault.Waited)
	for _, pair := range []string{"delete-records at=m3; append m4", "append m4; delete-records at=m3;"} {
		previous := -1
		for _, call := range []string{"read log", "open log", "close log", "read log when=after"} {
			i := slices.IndexFunc(scripts, func(s string) bool { return strings.Contains(s, call+"; "+pair) })
			require.Greater(t, i, previous, "%s; %s", call, pair)
			previous = i
		}
	}
	require.Empty(t, p.Missing())
}

func TestOneRemovalIsRequiredAtEachCallBesideEachRequest(t *testing.T) {
	p := planOf(0, fault.HoldCall)
	required := strings.Join(passRacesWhile(t, p, fault.Waited, p.RequiredLeft), "\n")
	for _, pair := range []string{"delete-records at=m3; store-bookmark", "store-bookmark at=m3 key=consumer-1; delete-records at=m3;"} {
		for _, call := range []string{"read log", "open log", "close log", "read log when=after"} {
			require.Contains(t, required, call+"; "+pair)
		}
	}
	require.Empty(t, p.Missing())
}

func TestScopeOfRacesIsEmptyUntilTheyHaveRun(t *testing.T) {
	p := planOf(0, fault.HoldCall)
	require.NotEmpty(t, p.Missing())
	require.Zero(t, p.Scopes()[0].Steps)
	passRaces(t, p, fault.Waited)
	require.Equal(t, raceLength, p.Scopes()[0].Steps)
}

func TestRacesThatNeverOverlapDoNotPass(t *testing.T) {
	for _, skews := range []bool{false, true} {
		p := planOf(0, fault.HoldCall)
		p.OnlySkews = skews
		require.Equal(t, !skews, strings.Contains(strings.Join(passRaces(t, p, ""), " "), fault.HoldCall.Verb))
		require.Equal(t, []string{"a trial of hold-call in which the two requests overlapped"}, p.Missing())
	}
}

func TestBothSidesAreSentAgainBeforeTheRestart(t *testing.T) {
	require.Regexp(t, `delete-records at=m3; delete-records at=m3\+1; .*heal; .*delete-records at=m5; .*delete-records at=m6\+1; .*restart all`,
		strings.Join(passRaces(t, planOf(0, fault.HoldCall), fault.Waited), "\n"))
}

func TestHeldFollowerIsElected(t *testing.T) {
	p := planOf(0, fault.HoldCall)
	p.scripts.Nodes = 3
	require.Contains(t, strings.Join(passRaces(t, p, fault.Overtook), "\n"), "hold-call follower read log; delete-records at=m3; append m4; read; heal; elect")
}

func TestLoweredLimitRacesTheOtherRemovals(t *testing.T) {
	p := planOf(0, fault.HoldCall)
	limited := exhaustive.Topic{Faultless: true, Profile: adapter.Profile{
		Semantics: "nats", LowersLimit: true, Features: []operation.Feature{operation.FeaturePurge, operation.FeatureSubjects, operation.FeatureDeleteMessage},
	}}
	limited.Profile.Select(nil)
	p.scripts.RaceShapes = []exhaustive.Topic{limited}
	scripts := strings.Join(passRaces(t, p, fault.Waited), "\n")
	for _, other := range []string{"purge", "purge keep=1 subject=a", "purge subject=b", "delete-message at=m2"} {
		require.Contains(t, scripts, "log; purge keep=1; "+other+"; read; heal")
		require.Contains(t, scripts, "log; "+other+"; purge keep=1; read; heal")
	}
}
