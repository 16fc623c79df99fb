package play

import (
	"errors"
	"fmt"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/judge"
)

// fullMessageBytes lists the lengths of the messages. The first lets most appends begin in one page and end in the next.
// A log that refuses it gets the next.
var fullMessageBytes = []int{3000, 300, 30, 6}

const (
	// storedMessages is the number of messages that the log has got when the disk fills.
	storedMessages = 24
	// These end the appends of a log that has preallocated their room.
	maxBytesWhenFull, maxAppendsWhenFull = 48_000, 400
)

// errStaysDown skips the remaining steps on the full disk.
var errStaysDown = errors.New("the log does not open on the full disk")

// A fullRun takes the replica through a fullCase. It has one message in each append, and no power loss, so a few bounds
// describe all allowed views. It counts offsets on across a purge.
type fullRun struct {
	*run
	capacity int64 // of the disk, or 0
	down     bool  // the replica has stopped
	behind   bool  // it lacks a committed op, and replays its journal

	sent     int      // the messages so far
	messages []string // by offset
	// unsettled is the message of a failed append, which a restart may bring to the end of the log.
	unsettled string
	// The offsets that the replica has acknowledged or shown, and those that it has checkpointed.
	acknowledged, durable struct{ start, end int }
	removal               *vectors.Op // the one that has been sent, if any
	cut                   int         // its offset
	earlierCut            int         // that of the removal before the disk has filled, or 0
	generation            vectors.Int
	removalAcknowledged   bool
	bookmarks             []int // the allowed ones
}

func (r *run) takeFullCase() error {
	f := &fullRun{run: r, bookmarks: []int{judge.NoBookmark}}
	if err := r.createSubject(); err != nil {
		return err
	}
	r.step++
	if err := f.prepare(); err != nil {
		return err
	}
	for _, step := range r.full.steps {
		r.step++
		err := f.take(step)
		if err == errStaysDown {
			break
		} else if err != nil {
			return err
		}
	}
	r.step = len(r.Steps) - 1
	return f.finish()
}

// prepare stores what the disk holds when it fills.
func (f *fullRun) prepare() (err error) {
	switch {
	case f.full.atOnce:
	case f.plan.removesFirst:
		err = f.storeAndRemove()
	default:
		err = f.store(storedMessages)
	}
	if err == nil && slices.Contains(f.full.steps, moveBookmark) {
		err = f.storeBookmark(1)
	}
	if err == nil {
		err = f.checkpoint()
	}
	if err != nil || f.plan.Fault != FullDisk {
		return err
	}
	used, err := f.limit(0)
	if err == nil {
		_, err = f.limit(used + f.plan.free)
	}
	return err
}

func (f *fullRun) store(messages int) (err error) {
	for i := 0; i < messages && err == nil; i++ {
		_, err = f.append()
	}
	return err
}

// storeAndRemove stores the messages, and removes the first half. A purge must precede the second half.
func (f *fullRun) storeAndRemove() error {
	const half = storedMessages / 2
	before, after := storedMessages, 0
	if f.Suite == vectors.PurgeSuite {
		before, after = half, half
	}
	if err := f.store(before); err != nil {
		return err
	}
	f.planRemoval(half)
	if _, err := f.sendRemoval(); err != nil {
		return err
	}
	f.earlierCut, f.generation, f.removal, f.removalAcknowledged = f.cut, f.removal.Generation, nil, false
	return f.store(after)
}

// planRemoval sets the op that removes the messages below an offset.
func (f *fullRun) planRemoval(cut int) {
	f.cut, f.removal = cut, &vectors.Op{Kind: vectors.DeleteRecords, Offset: vectors.Int(cut)}
	if f.Suite == vectors.PurgeSuite {
		f.removal = &vectors.Op{Kind: vectors.Purge, Generation: f.generation + 1}
	}
}

// limit sets the capacity of the disk, and returns the bytes that are in use.
func (f *fullRun) limit(capacity int64) (used int64, _ error) {
	reply, err := f.must(adapter.Request{Do: adapter.Limit, Bytes: &capacity})
	if err != nil {
		return 0, err
	} else if reply.Used == nil || *reply.Used <= 0 {
		return 0, &client.ProtocolError{Request: adapter.Limit, Cause: `the field "used" must be above 0`}
	}
	f.story[len(f.story)-1].keepsCapacity = capacity == f.capacity
	f.capacity, f.diskIsFull = capacity, capacity > 0
	return *reply.Used, nil
}

func (f *fullRun) take(step fullStep) (err error) {
	if step == appendWithRoom {
		if _, err := f.limit(0); err != nil {
			return err
		}
	}
	if f.down || step == restartWhenFull {
		if err := f.restart(); err != nil {
			return err
		}
	}
	switch step {
	case appendUntilRefused:
		// The control makes none, because its removal must not free more than that on the full disk can.
		most := min(maxBytesWhenFull/f.plan.messageBytes, maxAppendsWhenFull)
		for i, stored := 0, f.diskIsFull; stored && err == nil && i < most; i++ {
			stored, err = f.append()
		}
	case appendWithRoom:
		_, err = f.append()
	case removeHalf:
		err = f.remove((f.earlierCut + len(f.messages)) / 2)
	case removeAll:
		err = f.remove(len(f.messages))
	case moveBookmark:
		err = f.storeBookmark(2)
	}
	if err != nil || f.down {
		return err
	}
	return f.check(false)
}

// finish requires that the log works again once it has room.
func (f *fullRun) finish() error {
	if _, err := f.limit(0); err != nil {
		return err
	}
	if err := f.restart(); err != nil {
		return err
	}
	if f.removal != nil { // a retry, unless the removal has failed
		if _, err := f.sendRemoval(); err != nil {
			return err
		}
	}
	if _, err := f.append(); err != nil {
		return err
	}
	if err := f.checkpoint(); err != nil {
		return err
	}
	return f.restart()
}

// try sends a request that may fail only on the full disk.
func (f *fullRun) try(q adapter.Request) (adapter.Reply, error) {
	reply, err := f.ask(q)
	if err == nil && reply.Result != adapter.OK && !f.diskIsFull {
		err = f.failed(q, reply)
	}
	f.down = reply.Result == adapter.Stopped
	return reply, err
}

// apply commits an op. A replica that is behind gets it in its journal.
func (f *fullRun) apply(o vectors.Op) (adapter.Reply, error) {
	o.Incarnation = 1
	if o.Messages == nil {
		o.Messages = []string{}
	}
	q := adapter.Request{Do: adapter.Apply, Op: &f.commit([]vectors.Op{o})[0]}
	if f.behind {
		q = adapter.Request{Do: adapter.Replay, Journal: f.journal}
	}
	reply, err := f.try(q)
	if q.Op != nil && o.Kind == vectors.Append && reply.Result == adapter.Refused { // as a leader does, before it commits
		f.journal = f.journal[: len(f.journal)-1 : len(f.journal)-1]
		return reply, err
	}
	f.behind = reply.Result != adapter.OK && f.declared.Has(adapter.Replays)
	return reply, err
}

func (f *fullRun) append() (stored bool, _ error) {
	message := fmt.Sprint("m", f.sent, "x")
	f.sent++
	f.shown.Messages = f.messages
	reply, err := f.apply(vectors.Op{Kind: vectors.Append, Messages: []string{message}})
	switch {
	case reply.Result == adapter.OK:
		f.messages, f.unsettled = append(f.messages, message), ""
		f.acknowledged.end = len(f.messages)
	case f.behind:
		f.messages = append(f.messages, message)
	case reply.Result != adapter.Refused:
		f.unsettled = message
	}
	return reply.Result == adapter.OK, err
}

func (f *fullRun) checkpoint() error {
	reply, err := f.try(adapter.Request{Do: adapter.Checkpoint})
	if reply.Result == adapter.OK && !f.behind {
		f.durable = f.acknowledged
		f.noteCheckpoint()
	}
	return err
}

// storeBookmark counts its offset from the first message that the log has.
func (f *fullRun) storeBookmark(offset int) error {
	if f.Suite == vectors.DeleteRecordsSuite {
		offset += f.earlierCut
	}
	f.bookmarks = append(f.bookmarks, offset)
	reply, err := f.apply(vectors.Op{Kind: vectors.StoreBookmark, Generation: f.generation, Offset: vectors.Int(offset)})
	if err != nil || reply.Result != adapter.OK {
		return err
	}
	err = f.checkpoint()
	if f.checkpointed == len(f.journal) {
		f.bookmarks = []int{offset}
	}
	return err
}

// remove removes the messages below an offset, and lets the log clean up in a checkpoint.
func (f *fullRun) remove(cut int) error {
	f.planRemoval(cut)
	before, err := f.limit(f.capacity)
	if err != nil {
		return err
	}
	reply, err := f.sendRemoval()
	if err != nil {
		return err
	} else if reply.Result != adapter.OK {
		f.note(vectors.FreesWhenFull, "a removal fails on the full disk", "ok", client.ResultText(reply))
		return nil
	}
	if err := f.checkpoint(); err != nil {
		return err
	}
	after, err := f.limit(f.capacity)
	f.freedSpace = after < before
	if err == nil && f.plan.mustFree {
		f.tested[vectors.FreesWhenFull] = true
		if !f.freedSpace {
			f.note(vectors.FreesWhenFull, "a removal frees no space on the full disk",
				fmt.Sprintf("less than %d bytes in use, as on a disk with room", before), fmt.Sprint(after, " bytes"))
		}
	}
	return err
}

func (f *fullRun) sendRemoval() (adapter.Reply, error) {
	reply, err := f.apply(*f.removal)
	switch {
	case reply.Result != adapter.OK:
		return reply, err
	case !f.inexact:
		f.acknowledged.start = f.cut
	case reply.Start != nil:
		f.acknowledged.start = max(f.acknowledged.start, min(*reply.Start, f.cut))
	}
	f.acknowledged.end, f.removalAcknowledged = len(f.messages), true
	return reply, err
}

// restart kills the replica, and checks what it recovers.
func (f *fullRun) restart() error {
	if err := f.crash(client.Subject, false); err != nil {
		return err
	}
	reply, err := f.try(adapter.Request{Do: adapter.Recover, Journal: f.recoveryJournal(), Lost: new(false)})
	if err != nil {
		return err
	}
	if f.diskIsFull {
		f.tested[vectors.OpensWhenFull] = true
	}
	if reply.Result != adapter.OK {
		f.note(vectors.OpensWhenFull, "the log does not open on the full disk", "ok", client.ResultText(reply))
		return errStaysDown
	}
	f.behind = f.declared.Has(adapter.Replays)
	return f.check(true)
}

// check compares the replica's view with the bounds, which then follow it.
func (f *fullRun) check(restarted bool) error {
	reply, err := f.try(adapter.Request{Do: adapter.GetView})
	switch {
	case err != nil:
		return err
	case reply.Result != adapter.OK && restarted:
		f.note(vectors.OpensWhenFull, "the log serves no view on the full disk", "ok", client.ResultText(reply))
		return errStaysDown
	case reply.Result != adapter.OK: // it may report an earlier error
		f.down = true
		return nil
	}
	shown, err := f.viewIn(reply)
	if err != nil {
		return err
	}
	v := shown
	if f.removal != nil && f.removal.Kind == vectors.Purge && (v.End == 0 || f.cut < len(f.messages) && v.Has(f.messages[f.cut])) {
		v.Start, v.End = v.Start+f.cut, v.End+f.cut
	} else if f.Suite == vectors.PurgeSuite {
		v.Start, v.End = v.Start+f.earlierCut, v.End+f.earlierCut
	}
	if f.unsettled != "" && v.End == len(f.messages)+1 {
		f.messages, f.unsettled = append(f.messages, f.unsettled), ""
	}
	if err := f.compare(v, shown, restarted); err != nil {
		return err
	}
	f.acknowledged.start, f.acknowledged.end = v.Start, v.End
	if v.End < len(f.messages) && !f.behind {
		f.messages, f.unsettled = f.messages[:v.End], ""
		if f.cut > v.End { // the removal was not durable either
			f.cut, f.removal = f.earlierCut, nil
		}
	}
	return nil
}

func (f *fullRun) compare(v, shown judge.View, restarted bool) error {
	least := f.acknowledged
	if restarted {
		least = f.durable
	}
	a := f.acknowledged
	expected, found := judge.View{Start: a.start, End: a.end, Messages: f.messages[a.start:a.end], Bookmark: f.bookmarks[len(f.bookmarks)-1]}.String(), shown.String()
	bounds := judge.Bounds{Log: f.messages, MinStart: min(least.start, f.cut), MaxStart: f.cut, MinEnd: least.end}
	if symptom := bounds.Check(v); symptom != "" {
		return f.stop(vectors.Messages, symptom, expected, found)
	} else if !slices.Contains(f.bookmarks, v.Bookmark) {
		return f.stop(vectors.Bookmarks, judge.WrongBookmark, expected, found)
	}
	note := func(g vectors.Guarantee) { f.note(g, judge.Symptoms[g], expected, found) }
	if v.End < a.end && f.declared.Has(adapter.DurableAppends) {
		if f.wasAcknowledged(f.messages[v.End]) {
			note(vectors.DurableAppends)
		} else {
			note(vectors.DurableReads)
		}
	}
	if v.Start < a.start && f.removalAcknowledged {
		note(vectors.DurableRemoval)
	}
	if f.earlierCut < v.Start && v.Start < f.cut && !f.inexact {
		note(vectors.AtomicRemoval)
	}
	return nil
}

func (f *fullRun) wasAcknowledged(message string) bool {
	return slices.ContainsFunc(f.story, func(x Exchange) bool {
		return x.Request.Op != nil && x.Reply.Result == adapter.OK && slices.Contains(x.Request.Op.Messages, message)
	})
}
