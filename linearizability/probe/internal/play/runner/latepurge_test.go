package runner

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// lateLog is a log of the contract iggy whose purge applies only when the probe waits for it.
type lateLog struct {
	faultyLog
	// hidesAppend makes it lose the first append after a fault. If guesses is set, it cannot tell when a purge has applied.
	hidesAppend, guesses bool
	purging              bool
}

func (l *lateLog) Connect(context.Context, int) (adapter.Client, error) { return l, nil }

func (l *lateLog) Do(ctx context.Context, o *operation.Op) (operation.Answer, error) {
	switch {
	case o.F == operation.Purge:
		l.purging = true
		return operation.Answer{}, nil
	case o.F == operation.Append && l.healed && l.hidesAppend:
		l.hidesAppend = false
		return operation.Answer{}, nil
	case o.F == operation.Append && l.purging && l.guesses:
		defer l.purge()
	}
	return l.faultyLog.Do(ctx, o)
}

func (l *lateLog) purge() { l.messages, l.purging = []op.Payload{}, false }

func (l *lateLog) AwaitPurges(context.Context, time.Time) error {
	if l.guesses {
		return errors.ErrUnsupported
	}
	if l.purging {
		l.purge()
	}
	return nil
}

func (l *lateLog) play(t *testing.T, steps string) Checked {
	l.fails = func(*faultyLog, *operation.Op) error { return nil }
	profile := &adapter.Profile{Semantics: "iggy", Allow: []string{"stale-reads"}, Features: []operation.Feature{operation.FeaturePollFirst, operation.FeaturePurge}}
	_, c := l.playAs(t, l, profile, 3, "nodes 3\n"+steps)
	return c
}

func TestAppliedPurgeExplainsNoLaterLoss(t *testing.T) {
	for _, steps := range []string{"purge\nrestart all\n", "purge\nread\nrestart all\nheal\nappend m1\n"} {
		c := (&lateLog{hidesAppend: true}).play(t, steps)
		require.Equal(t, verdict.Fail, c.Verdict, "%s%v", steps, c.Err)
		require.Contains(t, c.Violations[0].Reason, "lost append")

		c = new(lateLog).play(t, steps)
		require.Equal(t, verdict.Pass, c.Verdict, "%s%v", steps, c.Err)
	}
}

func TestFixedWaitDoesNotBoundAPurge(t *testing.T) {
	c := (&lateLog{guesses: true}).play(t, "purge\nread\nappend m1\n")
	require.Equal(t, verdict.Pass, c.Verdict, c.Err)
}
