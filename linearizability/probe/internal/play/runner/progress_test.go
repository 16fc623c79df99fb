package runner

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// faultyLog is a correct log, and the injector of its faults. Its function fails decides which requests it does not serve.
type faultyLog struct {
	adapter.Broker
	script.Injector
	recorder *traffic.Recorder
	fails    func(l *faultyLog, o *operation.Op) error

	// nodes is nil unless the test needs a node that is down.
	nodes          *cluster.Cluster
	silentRefusals bool

	active, healed bool
	messages       []op.Payload
	start          int64
	// leadersAsked counts the calls of Leaders.
	leadersAsked int
}

var errHangs = errors.New("the request gets no reply")

func (l *faultyLog) Connect(context.Context, int) (adapter.Client, error) { return l, nil }
func (l *faultyLog) Close()                                               {}
func (l *faultyLog) Approach(context.Context) error                       { return nil }
func (l *faultyLog) WatchIdle(context.Context) error                      { return nil }
func (l *faultyLog) Choose(context.Context, fault.Role) []int             { return []int{0} }
func (l *faultyLog) Active() bool                                         { return l.active }

func (l *faultyLog) AwaitCall(context.Context, func(context.Context) error) error { return nil }

func (l *faultyLog) Begin(_ context.Context, _ []int, e fault.Event) error {
	l.recorder.Fault(e.Fault, "")
	l.active = true
	return nil
}

func (l *faultyLog) Heal(context.Context) error {
	l.active, l.healed = false, l.healed || l.active
	return nil
}

func (l *faultyLog) Leaders(context.Context) ([]int, error) {
	l.leadersAsked++
	return []int{1}, nil
}

func (l *faultyLog) Do(ctx context.Context, o *operation.Op) (a operation.Answer, err error) {
	if err := l.fails(l, o); err == errHangs {
		<-ctx.Done()
		return a, ctx.Err()
	} else if err != nil {
		return a, err
	}
	switch end := int64(len(l.messages)); o.F {
	case operation.Append:
		a.Position, l.messages = operation.At(end), append(l.messages, o.Ask.Payloads...)
	case operation.DeleteRecords:
		l.start = max(l.start, o.Ask.At.Offset)
	case operation.GetBookmark:
		a.Found = new(false)
	case operation.Poll:
		a.Position, a.Records = operation.At(l.start), []operation.Record{}
		for _, m := range l.messages[l.start:min(end, l.start+int64(*o.Ask.Max))] {
			a.Records = append(a.Records, operation.Record{Payload: m})
		}
	}
	return a, nil
}

// play returns the recording of some steps on the log, and its verdict. The time is simulated.
func (l *faultyLog) play(t *testing.T, nodes int, steps string) (*Recording, Checked) {
	profile := &adapter.Profile{
		Semantics: "continue", Features: []operation.Feature{operation.FeaturePollFirst, operation.FeatureDeleteRecords, operation.FeatureBookmarks},
		SilentRefusals: l.silentRefusals,
	}
	return l.playAs(t, l, profile, nodes, steps)
}

// playAs is play for a broker that embeds the log.
func (l *faultyLog) playAs(t *testing.T, b adapter.Broker, profile *adapter.Profile, nodes int, steps string) (r *Recording, c Checked) {
	s, err := script.Parse("script", "purgelab script 1\n"+steps)
	require.NoError(t, err)
	s.Nodes = nodes
	options := traffic.Options{Clients: 1, Replicas: nodes, Timeout: time.Second, SettleTimeout: 10 * time.Second, Contract: new(profile.Contract())}
	target := &Target{
		Nemesis:  fault.Nemesis{Cluster: l.nodes},
		Patience: Patience{Start: patience, Refusals: patience, Recovery: func() Limit { return patience }},
		Inject:   func(n *fault.Nemesis) script.Injector { l.recorder = n.Recorder; return l },
	}
	synctest.Test(t, func(t *testing.T) {
		r = target.Play(t.Context(), Job{Script: s, Create: func(context.Context) (Topic, error) {
			return Topic{Broker: b, Profile: profile, Options: options}, nil
		}})
	})
	return r, r.Judge(t.Context())
}

// failsAfterHeal fails the first n requests with a name that follow the fault.
func failsAfterHeal(f string, n int, failure error) *faultyLog {
	return &faultyLog{fails: func(l *faultyLog, o *operation.Op) error {
		if !l.healed || o.F != f || n == 0 {
			return nil
		}
		n--
		return failure
	}}
}

func TestBrokerMustServeEveryKindOfRequestAfterAFault(t *testing.T) {
	const forGood = -1
	refusal := adapter.Reply(errors.New("broken"))
	for _, steps := range []string{"append m1 m2\ndelete-records at=m2\nkill all\n", "append m1\nkill all\n"} {
		for _, f := range []string{operation.Append, operation.DeleteRecords} {
			_, c := failsAfterHeal(f, forGood, refusal).play(t, 1, steps)
			require.Equal(t, verdict.Fail, c.Verdict, "%s: %v", f, c.Err)
			require.Contains(t, c.Violations[0].Reason, "valid request keeps failing")

			r, c := failsAfterHeal(f, forGood, errHangs).play(t, 1, steps)
			require.Equal(t, verdict.Undecided, c.Verdict, f)
			require.Equal(t, strings.Contains(steps, f), errors.Is(r.Incomplete, traffic.ErrStuck), "only a request that was served before hangs: %v", r.Incomplete)

			_, c = failsAfterHeal(f, 4, errHangs).play(t, 1, steps)
			require.Equal(t, verdict.Pass, c.Verdict, "a slow %s: %v", f, c.Err)
		}
	}
}

func TestServedFinalRemovalIsNotRecorded(t *testing.T) {
	removals := 0
	l := &faultyLog{fails: func(_ *faultyLog, o *operation.Op) error {
		if o.Removes() {
			removals++
		}
		return nil
	}}
	r, c := l.play(t, 1, "append m1 m2\ndelete-records at=m2\nkill all\n")
	require.Equal(t, verdict.Pass, c.Verdict, c.Err)
	require.Equal(t, []int{2, 1}, []int{removals, r.Counts.Purges})
}

func TestBrokerMayRefuseButNotHangAfterAFailedCall(t *testing.T) {
	const forGood = 1000
	refusal := adapter.Reply(errors.New("read-only"))
	for f, step := range map[string]string{operation.Append: "append m3", operation.Poll: "read", operation.DeleteRecords: "delete-records at=m2"} {
		for name, c := range map[string]struct {
			// timeouts is the number of requests that get no reply, and then is the error of the later ones.
			timeouts int
			then     error
		}{"refuses": {0, refusal}, "is slow": {4, nil}, "refuses late": {4, refusal}, "hangs": {forGood, nil}} {
			left := c.timeouts
			l := &faultyLog{fails: func(l *faultyLog, o *operation.Op) error {
				switch {
				case !l.active || o.F != f:
					return nil
				case left == 0:
					return c.then
				}
				left--
				return errHangs
			}}
			r, checked := l.play(t, 1, "append m1 m2\nerror-call all write meta\nget-bookmark key=consumer-1\n"+step+"\n")
			hangs := c.timeouts == forGood
			require.Equal(t, c.timeouts > 0, r.Played[3].Hang != nil, "%s %s", f, name)
			require.Equal(t, hangs, errors.Is(r.Incomplete, traffic.ErrHangsAfterCall), "%s %s: %v", f, name, r.Incomplete)
			require.Equal(t, !hangs, checked.Verdict == verdict.Pass, "%s %s: %v", f, name, checked.Err)
			require.NotEmpty(t, r.Played[4].Lines, "the final reads follow a hang too")
		}
	}
}

func TestSilentRefusalsExcuseOnlyAppends(t *testing.T) {
	for f, want := range map[string]verdict.Verdict{operation.Append: verdict.Pass, operation.DeleteRecords: verdict.Undecided} {
		l := &faultyLog{silentRefusals: true, fails: func(l *faultyLog, o *operation.Op) error {
			if l.active && o.F == f {
				return errHangs
			}
			return nil
		}}
		_, c := l.play(t, 1, "append m1 m2\nerror-call all write meta\ndelete-records at=m2\nappend m3\n")
		require.Equal(t, want, c.Verdict, "%s: %v", f, c.Err)
	}
}

func TestWriteMayWaitWhileItsTopicRefusesReads(t *testing.T) {
	l := &faultyLog{fails: func(l *faultyLog, o *operation.Op) error {
		switch {
		case !l.active:
			return nil
		case o.Writes():
			return errHangs
		}
		return errors.New("the replica is down")
	}}
	_, c := l.play(t, 1, "append m1 m2\nerror-call all write meta\ndelete-records at=m2\n")
	require.Equal(t, verdict.Pass, c.Verdict, c.Err)
}

// Some clients wait for their timeout when their server has exited.
func TestExitAfterAFailedCallIsNoHang(t *testing.T) {
	l := &faultyLog{nodes: &cluster.Cluster{Nodes: []*cluster.Node{{}}}, fails: func(l *faultyLog, _ *operation.Op) error {
		if l.active {
			return errHangs
		}
		return nil
	}}
	_, c := l.play(t, 1, "append m1\nerror-call all write meta\nappend m2\n")
	require.Equal(t, verdict.Pass, c.Verdict, c.Err)
}

func TestOnlyAConsumerAfterAReadWaitsForElections(t *testing.T) {
	for steps, want := range map[string]int{
		"read\nget-bookmark key=consumer-1\n":       1,
		"read\ndelete-records at=m1\n":              0,
		"get-bookmark key=consumer-1\n":             0,
		"read\nheal\nget-bookmark key=consumer-1\n": 0,
	} {
		l := failsAfterHeal("", 0, nil)
		_, c := l.play(t, 3, "nodes 3\nappend m1\nkill follower\n"+steps)
		require.Equal(t, verdict.Pass, c.Verdict, c.Err)
		require.Equal(t, want, l.leadersAsked, steps)
	}
}
