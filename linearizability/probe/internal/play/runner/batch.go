package runner

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/traffic"
)

// Batch holds scripts that have the same faults. Each runs on its own topic of one broker.
type Batch struct {
	Jobs []Job
	// Order, if not empty, makes the scripts wait until all topics exist, and says when each then begins.
	Order script.Order
	// Serves must be set if the scripts have faults at calls; see fault.Group.ShareCalls.
	Serves func(context.Context) bool
	// Stuck is as in traffic.Options.
	Stuck *traffic.StuckCounters

	group atomic.Pointer[fault.Group]
	// answered is when a wait of a member last ended with an answer.
	answered atomic.Pointer[time.Time]
}

// QuietFor returns the time for which all scripts have been waiting, or 0. It may be called during PlayBatch.
func (b *Batch) QuietFor() time.Duration {
	if g := b.group.Load(); g != nil {
		return g.QuietFor()
	}
	return 0
}

// member is one script of a batch.
type member struct {
	*fault.Member
	batch *Batch
	index int
	// stop ends all scripts of the batch.
	stop context.CancelCauseFunc
}

// neighbours returns nil if m is nil.
func (m *member) neighbours() traffic.Neighbours {
	if m == nil {
		return nil
	}
	return m.Member
}

// await is fault.Member.Await, but ends the batch if the broker hangs. Each member would otherwise wait in turn.
func (m *member) await(ctx context.Context, f func(context.Context) error) error {
	err := m.Await(ctx, f)
	if err == nil {
		m.batch.answered.Store(new(time.Now()))
	} else if errors.Is(err, ErrSilent) {
		m.stop(err)
	}
	return err
}

// begin returns when the member's script may send its first request.
func (m *member) begin(ctx context.Context, s *script.Script) error {
	if fault.Needing(s.Faults(), fault.Disk) != nil {
		if err := m.WriteBack(ctx); err != nil {
			return err
		}
	}
	switch order := m.batch.Order; {
	case order == "":
		return nil
	case order == script.During:
		return m.Gather(ctx)
	case order == script.Before && m.index == 0:
		return m.TakeTurn(ctx, len(m.batch.Jobs))
	}
	return m.TakeTurn(ctx, m.index)
}

// PlayBatch returns a recording for each job. isolated is set if the broker has served the batch to its end, and
// each fault at a call has affected only its own topic.
func (t *Target) PlayBatch(ctx context.Context, b *Batch) (recordings []*Recording, isolated bool) {
	bystander, unready := t.addBystander(ctx, b.Jobs[0].Script)
	return t.playTogether(ctx, b, func(ctx context.Context, m *member) *Recording {
		var topic Topic
		job, err := b.Jobs[m.index], unready
		if err == nil {
			err = m.await(ctx, func(ctx context.Context) (err error) {
				begin, started := time.Now(), b.answered.Load() != nil
				if topic, err = job.Create(ctx); err == nil && started {
					m.Replied(time.Since(begin))
				}
				return err
			})
		}
		if err != nil {
			return Unplayed(job.Script, err)
		}
		topic.Stuck = b.Stuck
		s := t.connect(topic, job, m)
		s.recording.Bystander = bystander
		return s.Finish(ctx, adapter.Guard(func() error {
			if err := s.Begin(ctx); err != nil {
				return err
			}
			return s.play(ctx)
		}))
	})
}

// playTogether calls play for each job at the same time. If a node exits, every recording is incomplete, because
// any script may be the cause. If it hangs, those are that had not ended.
func (t *Target) playTogether(ctx context.Context, b *Batch, play func(context.Context, *member) *Recording) (recordings []*Recording, isolated bool) {
	nemesis := t.Nemesis
	nemesis.Recorder, nemesis.Record = traffic.NewRecorder(io.Discard, strings.NewReplacer()), func(fault.Event) {}
	timeout := t.Timeout
	if b.Order == script.During { // the failure that such a batch replays may need its load
		timeout = 0
	}
	group := fault.NewGroup(&nemesis, len(b.Jobs), timeout)
	if b.Serves != nil {
		group.ShareCalls(b.Serves)
	}
	b.group.Store(group)
	defer b.group.Store(nil)
	playing, stop := context.WithCancelCause(ctx)
	var members sync.WaitGroup
	recordings = make([]*Recording, len(b.Jobs))
	for i, job := range b.Jobs {
		members.Go(func() {
			m := &member{Member: group.Join(), batch: b, index: i, stop: stop}
			defer m.Leave()
			if err := adapter.Guard(func() error { recordings[i] = play(playing, m); return nil }); err != nil {
				recordings[i] = Unplayed(job.Script, err)
			}
			if hang := context.Cause(playing); errors.Is(hang, ErrSilent) {
				recordings[i].endWith(hang)
			} else if ctx.Err() != nil {
				recordings[i].noteInterrupt()
			}
		})
	}
	go func() {
		members.Wait()
		stop(nil)
	}()
	err := group.Watch(playing)
	if err != nil {
		stop(err)
	}
	members.Wait()
	if err = errors.Join(err, group.Close(ctx)); err != nil {
		for _, r := range recordings {
			r.endWith(err)
			t.noteLackingCall(r)
		}
	}
	isolated = err == nil && ctx.Err() == nil && !errors.Is(context.Cause(playing), ErrSilent)
	if i := slices.IndexFunc(recordings, func(r *Recording) bool { return r.Incomplete == nil }); isolated && i >= 0 && !b.Jobs[i].endsEarly() {
		recordings[i].Incomplete = t.checkBystander(ctx, recordings[i])
		isolated = recordings[i].Incomplete == nil
	}
	return recordings, isolated && (b.Serves == nil || group.Isolated())
}

// endWith replaces the error of a script by the one that has ended its batch. A violation stays.
func (r *Recording) endWith(err error) {
	if _, violated := errors.AsType[*adapter.Violation](r.Incomplete); violated {
		err = errors.Join(r.Incomplete, err)
	} else if errors.Is(r.Incomplete, script.ErrNoRecovery) {
		err = script.NoRecovery(err)
	}
	r.Incomplete = err
}

// noteInterrupt replaces the error of a request that an interrupt has cancelled, because it would blame the broker.
func (r *Recording) noteInterrupt() {
	if _, violated := errors.AsType[*adapter.Violation](r.Incomplete); !violated && errors.Is(r.Incomplete, context.Canceled) {
		r.Incomplete = errors.New("interrupted")
	}
}
