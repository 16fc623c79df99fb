package run

import (
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/evidence"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/vfs/gatherfs"
	"purgelab/linearizability/run/invariant"
	"purgelab/model/op"
)

// This file plants the bugs of TestExcusesAreCheckedAndNarrow in correct replicas.

// changeReplies plants a bug that changes the successful replies in one generation, from the given time on.
func changeReplies(since invariant.Violation, change func(*op.Reply)) opener {
	return func(c replica.Config) (sim.Member, error) {
		m, err := replica.Open(c)
		if err != nil {
			return nil, err
		}
		now := int64(0)
		return &tampered{Replica: m, before: func(in *replica.Input) { now = in.Now }, after: func(out *replica.Output) {
			for i := range out.Answers {
				if reply := &out.Answers[i].Reply; now > since.At && reply.Code == op.OK && reply.Position.Generation == since.Generation {
					change(reply)
				}
			}
		}}, nil
	}
}

// inventPayloads makes polls return a payload that nobody wrote.
func inventPayloads(since invariant.Violation, done *bool) opener {
	return changeReplies(since, func(reply *op.Reply) {
		if len(reply.Records) > 0 {
			reply.Records = slices.Clone(reply.Records)
			reply.Records[0].Payload, *done = "garbage", true
		}
	})
}

// loseBookmarks makes the reads of bookmarks and offsets find none.
func loseBookmarks(since invariant.Violation, done *bool) opener {
	return changeReplies(since, func(reply *op.Reply) {
		if reply.Found {
			*reply, *done = op.Reply{}, true
		}
	})
}

// failLaterBoots makes a replica fail for another reason once it has found corruption.
func failLaterBoots(_ invariant.Violation, done *bool) opener {
	found := false
	return func(c replica.Config) (sim.Member, error) {
		if found {
			*done = true
			return nil, errors.New("a bug in the recovery")
		}
		m, err := replica.Open(c)
		if found = errors.Is(err, corrupt.ErrCorrupt); err != nil {
			return nil, err
		}
		return m, nil
	}
}

// changeInputs plants a bug that changes the inputs of each replica, with a function of its own.
func changeInputs(change func(*replica.Replica) func(*replica.Input)) opener {
	return func(c replica.Config) (sim.Member, error) {
		m, err := replica.Open(c)
		if err != nil {
			return nil, err
		}
		return &tampered{Replica: m, before: change(m)}, nil
	}
}

// postponePurges makes a follower put off a purge until its journal has grown, so that its floor differs.
func postponePurges() opener {
	return changeInputs(func(m *replica.Replica) func(*replica.Input) {
		var held []replica.Intent
		var due op.Number
		return func(in *replica.Input) {
			switch v := m.View(); {
			case in.Intents != nil && v.Leader != v.ID:
				held, due, *in = slices.Clone(in.Intents), v.Last+1, replica.Input{Now: in.Now}
			case in.Tick && held != nil && v.Facts.Applied >= due:
				*in, held = replica.Input{Now: in.Now, Intents: held}, nil
			}
		}
	})
}

// ignoreGenerations makes a replica treat every position as a bare offset.
func ignoreGenerations() opener {
	return changeInputs(func(*replica.Replica) func(*replica.Input) {
		return func(in *replica.Input) {
			if in.Request != nil && in.Request.Op.Kind == op.StoreBookmark {
				q := *in.Request
				q.Op = new(*q.Op)
				q.Op.Bare, in.Request = true, &q
			}
		}
	})
}

type sinkFunc func(observe.Event)

func (f sinkFunc) Observe(e observe.Event) { f(e) }

// changeEvents plants a bug in the events that replicas report.
func changeEvents(change func(observe.Sink, observe.Event)) opener {
	return func(c replica.Config) (sim.Member, error) {
		if sink := c.Sink; sink != nil {
			c.Sink = sinkFunc(func(e observe.Event) { change(sink, e) })
		}
		return openReplica(c)
	}
}

func openReplica(c replica.Config) (sim.Member, error) {
	m, err := replica.Open(c)
	if err != nil {
		return nil, err
	}
	return m, nil
}

// overstateFloors makes replicas report floors beyond their journals, which cover the ops of later leaders.
func overstateFloors() opener {
	return changeEvents(func(sink observe.Sink, e observe.Event) {
		if e.Action == observe.ResetFrontier || e.Action == observe.ResetRecord {
			e.Op += 100
		}
		sink.Observe(e)
	})
}

// claimFailedSyncs makes replicas report a failed fsync in each purge, although no fault was injected.
func claimFailedSyncs() opener {
	return changeEvents(func(sink observe.Sink, e observe.Event) {
		sink.Observe(e)
		if e.Action == observe.UnlinkBookmarks {
			e.Action = observe.SyncFails
			sink.Observe(e)
		}
	})
}

// loseWritesInProcessCrashes makes a replica keep unsynced writes in memory, and take every restart for a power loss.
func loseWritesInProcessCrashes() opener {
	boots := uint64(0)
	return func(c replica.Config) (sim.Member, error) {
		boots++
		c.BootID += 10 * boots
		c.FS = gatherfs.New(c.FS, 1<<20, func(string) bool { return true })
		return openReplica(c)
	}
}

// ignorePolicy makes a replica acknowledge every write before its fsync.
func ignorePolicy() opener {
	return func(c replica.Config) (sim.Member, error) {
		c.Policy = replica.Policy{Messages: replica.Replicated, Bookmarks: replica.Replicated}
		return openReplica(c)
	}
}

// claimCorruption makes every restart report corruption.
func claimCorruption() opener {
	booted := false
	return func(c replica.Config) (sim.Member, error) {
		if booted {
			return nil, fmt.Errorf("%w: a bug in the recovery", corrupt.ErrCorrupt)
		}
		booted = true
		return openReplica(c)
	}
}

// discountsDiscards is a replica that says that its log does not count once it has discarded messages.
type discountsDiscards struct {
	*replica.Replica
	discarded map[int]bool // by machine, across restarts
	id        int
}

func (m *discountsDiscards) Standing() replica.Standing {
	s := m.Replica.Standing()
	m.discarded[m.id] = m.discarded[m.id] || m.View().Discarded
	if m.discarded[m.id] {
		s.Evidence = evidence.Evidence{}
	}
	return s
}

// discountDiscards plants that bug, both in a running replica and in a sealed one.
func discountDiscards() opener {
	discarded := map[int]bool{}
	return func(c replica.Config) (sim.Member, error) {
		m, err := replica.Open(c)
		if err != nil {
			return nil, err
		}
		return &discountsDiscards{m, discarded, c.ID}, nil
	}
}
