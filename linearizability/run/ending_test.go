package run

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/impl/storage/engine"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
)

// wrapReplicas plants a bug in the methods of each replica.
func wrapReplicas(wrap func(*replica.Replica) sim.Member) opener {
	return func(c replica.Config) (sim.Member, error) {
		r, err := replica.Open(c)
		if err != nil {
			return nil, err
		}
		return wrap(r), nil
	}
}

// changeConfig plants a bug in how replicas follow their configuration.
func changeConfig(change func(*replica.Config)) opener {
	return func(c replica.Config) (sim.Member, error) {
		change(&c)
		return openReplica(c)
	}
}

func changeOutputs(change func(*replica.Output)) opener {
	return wrapReplicas(func(r *replica.Replica) sim.Member { return &tampered{Replica: r, after: change} })
}

// dropInputs makes replicas ignore some of their inputs.
func dropInputs(drop func(*replica.Input) bool) opener {
	return changeInputs(func(*replica.Replica) func(*replica.Input) {
		return func(in *replica.Input) {
			if drop(in) {
				*in = replica.Input{Now: in.Now}
			}
		}
	})
}

type closesWith struct {
	*replica.Replica
	close func() error
}

func (m *closesWith) Close() error { return m.close() }

type panicsWhenInspected struct{ *replica.Replica }

func (m panicsWhenInspected) Bookmarks() []engine.BookmarkEntry {
	if m.View().Last > 1 {
		m.Replica = nil
	}
	return m.Replica.Bookmarks()
}

// requireCaught requires that one of the first seeds fails the given check unexpectedly, and gets a directory and a
// replay command. It returns the text of the violation.
func requireCaught(t *testing.T, s Settings, open opener, check string) (text string) {
	t.Helper()
	w := Sweep{Settings: s, From: 1, To: 10, Jobs: 1, StopAtRed: true, Out: t.TempDir(), open: open}
	sum, err := w.Run(t.Context())
	require.NoError(t, err)
	require.Equal(t, verdict.Fail, sum.Verdict())
	require.NotEmpty(t, sum.Reds[0].Replay)
	record, err := ReadRecord(sum.Reds[0].Dir)
	require.NoError(t, err)
	for _, v := range record.Violations {
		if v.Check == check && v.Cause == "" {
			return v.Text
		}
	}
	t.Fatalf("no violation of %s among %v", check, record.Violations)
	return ""
}

func TestPanicInAnyPhaseFailsTheRun(t *testing.T) {
	for phase, open := range map[string]opener{
		"first boot": func(replica.Config) (sim.Member, error) { panic("broken") },
		"inspection": wrapReplicas(func(r *replica.Replica) sim.Member { return panicsWhenInspected{r} }),
		"shutdown":   wrapReplicas(func(r *replica.Replica) sim.Member { return &closesWith{r, func() error { panic("broken") }} }),
	} {
		t.Run(phase, func(t *testing.T) {
			require.Contains(t, requireCaught(t, Settings{Ops: 20}, open, "replica-panics"), "panic: ")
		})
	}
}

func TestCallThatNeverReturnsEndsTheSweep(t *testing.T) {
	defer func(polls int) { watchdogPolls = polls }(watchdogPolls)
	watchdogPolls = 10
	open := changeEvents(func(observe.Sink, observe.Event) { select {} })
	sum, err := (&Sweep{Settings: Settings{Ops: 20}, From: 1, To: 9, Jobs: 1, Out: t.TempDir(), open: open}).Run(t.Context())
	require.NoError(t, err)
	require.True(t, sum.Stopped)
	require.Equal(t, endlessCall, sum.Reds[0].Check)
	require.Contains(t, sum.Reds[0].Reason, "replica.Open")
	require.DirExists(t, sum.Reds[0].Dir)
}

func TestStuckReplicaSaysWhatItWaitsFor(t *testing.T) {
	deaf := dropInputs(func(in *replica.Input) bool { return in.Message != nil })
	require.Contains(t, requireCaught(t, Settings{Ops: 1, Clients: 1}, deaf, "no-leader"), "replica 3 waits for an election")

	// The deposed leader's own log is longer than the snapshot, and no client writes again.
	s := Settings{Ops: 20, CompactOps: 4, Tune: "final-deposal=30"}
	requirePass(t, s)
	refusesShorter := changeInputs(func(r *replica.Replica) func(*replica.Input) {
		return func(in *replica.Input) {
			if m := in.Message; m != nil && m.Transfer != nil && m.Transfer.Offer != nil && m.Transfer.Offer.Point.Applied <= r.View().Last {
				m.Transfer = new(*m.Transfer)
				m.Transfer.Offer = new(*m.Transfer.Offer)
				m.Transfer.Offer.Term++ // its checksum no longer matches
			}
		}
	})
	require.Contains(t, requireCaught(t, s, refusesShorter, "not-caught-up"), "last error: refused a snapshot")
}

func TestEndlessRepliesFailTheRun(t *testing.T) {
	requireCaught(t, Settings{Ops: 20}, changeOutputs(func(out *replica.Output) { out.Answers = slices.Repeat(out.Answers, 2) }), "replies-repeated")
	requireCaught(t, Settings{Ops: 20}, changeOutputs(func(out *replica.Output) {
		for i := range out.Answers {
			out.Answers[i].Reply = op.Reply{Code: op.BadRequest}
		}
	}), "registration-refused")
}
