package traffic

import (
	"context"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Disks are the data directories of a broker.
type Disks interface {
	// Save copies them, and RollBack replaces them by that copy. Both kill all nodes first, and start them afterwards.
	Save(context.Context) error
	RollBack(context.Context) error
	// Await runs f, which retries until its context is done, for as long as the broker may take to recover.
	Await(ctx context.Context, f func(context.Context) error) error
}

// rollback is the state of one call of FindOutside.
type rollback struct {
	*Player
	disks Disks
	// saved holds the messages that were appended before the copy was made.
	saved []message
}

// FindOutside names a part of the broker's state that survives a rollback of its data directories, or returns "".
// No fault of the disks can reach that part. The topic must be new.
func (p *Player) FindOutside(ctx context.Context, disks Disks) (part string, err error) {
	r := &rollback{Player: p, disks: disks}
	err = r.try(ctx, func(ctx context.Context) (err error) {
		r.saved, err = r.period.append(ctx, liveMessages)
		return err
	})
	if err == nil {
		err = r.restart(ctx, disks.Save)
	}
	var read []op.Payload
	if err == nil {
		part, read, err = r.undoWrites(ctx)
	}
	// A message that is missing anyway cannot show what became of a purge.
	if err != nil || part != "" || !r.readsLog() || !slices.Contains(read, r.saved[0].payload) || r.profile.Expires() || r.profile.RefusesPurges {
		return part, err
	}
	return r.undoPurge(ctx)
}

// undoWrites advances a consumer, appends a message, and rolls back. It also returns the messages that are then readable.
func (r *rollback) undoWrites(ctx context.Context) (part string, read []op.Payload, err error) {
	key, last := adapter.Keys[0], r.saved[len(r.saved)-1]
	var delivered map[op.Payload]bool
	var added []message
	err = r.try(ctx, func(ctx context.Context) (err error) {
		if delivered, err = r.period.drain(ctx, key, 0); err == nil {
			err = r.period.storeBookmark(ctx, key, last.at)
		}
		if err == nil {
			added, err = r.period.append(ctx, 1)
		}
		return err
	})
	if err == nil {
		read, err = r.rollBackAndRead(ctx)
	}
	switch {
	case err != nil:
		return "", nil, err
	case slices.Contains(read, added[0].payload):
		return "messages", read, nil
	}
	var advanced bool
	err = r.try(ctx, func(ctx context.Context) error {
		if r.profile.Has(operation.FeatureBookmarks) && last.at != nil {
			o := operation.Op{F: operation.GetBookmark, Ask: operation.Ask{Key: key}}
			err := r.period.do(ctx, &o)
			advanced = o.Answer.Position != nil && o.Answer.Position.Offset == last.at.Offset
			return err
		}
		if !r.readsLog() || !delivered[last.payload] || !slices.Contains(read, last.payload) {
			return nil
		}
		again, err := r.period.drain(ctx, key, 0)
		advanced = !again[last.payload]
		return err
	})
	if err == nil && advanced {
		part = "consumers' positions"
	}
	return part, read, err
}

// undoPurge removes the first saved message, and rolls back.
func (r *rollback) undoPurge(ctx context.Context) (part string, err error) {
	purge, ok := r.generator.settlingPurge(r.saved[len(r.saved)-1].at, 1)
	if !ok {
		return "", nil
	}
	err = r.try(ctx, func(ctx context.Context) error {
		o := purge
		if err := r.period.do(ctx, &o); err != nil || !r.profile.Contract().AllowsLatePurges() {
			return err
		}
		return r.period.awaitPurges(ctx, r.newWait(ctx), []op.Payload{r.saved[0].payload})
	})
	if err != nil {
		return "", err
	}
	read, err := r.rollBackAndRead(ctx)
	if err != nil || slices.Contains(read, r.saved[0].payload) {
		return "", err
	}
	return "removals", nil
}

// rollBackAndRead returns the messages that the broker has after a rollback.
func (r *rollback) rollBackAndRead(ctx context.Context) (read []op.Payload, err error) {
	if err := r.restart(ctx, r.disks.RollBack); err != nil {
		return nil, err
	}
	err = r.try(ctx, func(ctx context.Context) (err error) {
		if r.readsLog() {
			if err = r.catchUp(ctx, r.profile.Contract().AllowsLateReads()); err == nil {
				read, err = r.period.readLog(ctx, true)
			}
			return err
		}
		got, err := r.period.drain(ctx, adapter.Keys[0], 0)
		for m := range got {
			read = append(read, m)
		}
		return err
	})
	return read, err
}

func (r *rollback) restart(ctx context.Context, how func(context.Context) error) error {
	r.period.disconnect()
	if err := how(ctx); err != nil {
		return err
	}
	if b, ok := r.broker.(adapter.Rewinding); ok {
		b.Rewind()
	}
	return r.disks.Await(ctx, r.Recover)
}

func (r *rollback) try(ctx context.Context, f func(context.Context) error) error {
	return r.disks.Await(ctx, func(ctx context.Context) error {
		return r.retry(ctx, func() error { return f(ctx) })
	})
}
