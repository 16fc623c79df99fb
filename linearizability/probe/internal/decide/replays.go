package decide

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/model/broker"
)

// watchedReplays is the player of the replays that compare, excuse or shrink a failure. Each of those looks for one
// harm, and may meet another. watchedReplays keeps the first replay of each harm until that harm has been decided.
type watchedReplays struct {
	play.Player
	settleTimeout time.Duration

	mu   sync.Mutex
	kept []*play.Recording
	// seen holds the harms of the replays that have been kept, and decided those of the runs that have reached Decide.
	seen, decided []broker.Class
}

// Play implements play.Player.
func (w *watchedReplays) Play(ctx context.Context, c play.Conditions, scripts ...*script.Script) []*play.Recording {
	runs := w.Player.Play(ctx, c, scripts...)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range runs {
		// A broker that was not given its time to catch up may be right.
		rushed := r.Overdue && r.SettleTimeout < w.settleTimeout
		if c.Build == play.UnderTest && !rushed && addHarms(&w.seen, r) {
			w.kept = append(w.kept, r)
		}
	}
	return runs
}

// addHarms adds the harms of a run to a set, and reports whether one was new. A wrong counter is not new beside a harm
// that makes counters wrong. A hang is none, because a replay may have had little patience.
func addHarms(set *[]broker.Class, r *play.Recording) (added bool) {
	classes := r.Classes()
	if r.NodeFailure() != nil && !errors.Is(r.Incomplete, runner.ErrSilent) {
		classes = append(classes, broker.NodeFailed)
	}
	for _, c := range classes {
		if !slices.ContainsFunc(*set, func(harm broker.Class) bool { return harm == c.Harm() || triage.FollowsFrom(c, harm) }) {
			*set, added = append(*set, c.Harm()), true
		}
	}
	return added
}

func (w *watchedReplays) noteDecided(r *play.Recording) {
	w.mu.Lock()
	defer w.mu.Unlock()
	addHarms(&w.decided, r)
}

// Unexamined returns, once, each replay that has shown a harm which no decided run has. The caller must Decide those
// before it gives a verdict, and then ask again.
func (j *Judge) Unexamined() (runs []*play.Recording) {
	w := j.replays
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range w.kept {
		if addHarms(&w.decided, r) {
			runs = append(runs, r)
		}
	}
	w.kept = nil
	return runs
}
