package replica

import (
	"slices"

	"purgelab/impl/replica/internal/discard"
	"purgelab/model/op"
)

// removal.go frees the journal files that hold only removed messages and are worth removing. With Config.PromptRemoval, any
// other file with a removed message goes too, in two rounds that are eraseTicks apart:
//
//	close   begin a new journal file, if the message is in the one that is being written
//	drop    checkpoint the ops of its file, and compact the journal beyond them
//
// The readable messages of that file remain in the segments or the store. A follower has the time between the rounds to fetch
// them from the log, and needs a snapshot afterwards. One round serves all deletions so far, so however frequent
// they are, they add one journal file per round.

// eraseTicks is the time between two rounds, which is 3 s at the server's tick.
const eraseTicks = 300

// erasure tracks the journal files that hold the bytes of removed messages.
type erasure struct {
	files   []journalFile // those with applied appends, in order
	ticks   int           // since the last round, or since a removed message was found
	closing uint32        // the last file that held a removed message at the last round, or 0
}

// journalFile says that no applied append in a file of the journal has a message below lowest.
type journalFile struct {
	number uint32
	lowest discard.Cut
}

// noteAppend is called after append n was applied. The entry of a retry or a refusal holds messages too, although it has stored none.
func (u *upkeep) noteAppend(n op.Number, reply *op.Reply) {
	switch reply.Code {
	case op.OK: // a retry has the position of its original
		u.noteMessages(n, discard.Cut{Generation: reply.Position.Generation, Offset: reply.Position.Offset})
	case op.Mismatch: // a producer's batch has overtaken another, so only a later op can store it
	default: // it may repeat any earlier append
		u.noteMessages(n, discard.Cut{})
	}
}

// noteMessages records that the journal may hold messages from lowest on, up to the applied op n.
func (u *upkeep) noteMessages(n op.Number, lowest discard.Cut) {
	e, number := &u.erasure, u.ops.jr.FileOf(u.ops.indexOf(n))
	if number == 0 || !u.cfg.dropsObsolete() {
		return
	}
	if k := len(e.files); k == 0 || e.files[k-1].number != number {
		e.files = append(e.files, journalFile{number, lowest})
	} else if last := &e.files[k-1]; lowest.Below(last.lowest) {
		last.lowest = lowest
	}
}

// findRemoved returns the last journal file that may hold a removed message, or 0, and whether the base log may hold one that
// no checkpoint lets it drop.
func (u *upkeep) findRemoved() (file uint32, inBase bool) {
	if !u.cfg.dropsObsolete() {
		return 0, false
	}
	facts := u.eng.Facts()
	start := discard.StartOf(&facts)
	if start == (discard.Cut{}) {
		return 0, false
	}
	file = u.ops.jr.SupersededIn() // an entry that an election has dropped may be a copy of any message
	for _, f := range u.erasure.files {
		if f.lowest.Below(start) && u.ops.jr.Keeps(f.number) {
			file = max(file, f.number)
		}
	}
	return file, u.ops.base != nil && u.durable < u.ops.baseLast()
}

// tickErasure runs a round when it is due. closeJournalFile and the steps of removal.go do the disk work.
func (u *upkeep) tickErasure() {
	e, jr := &u.erasure, u.ops.jr
	e.files = slices.DeleteFunc(e.files, func(f journalFile) bool { return !jr.Keeps(f.number) })
	file, inBase := u.findRemoved()
	if file == 0 && !inBase {
		e.ticks, e.closing = 0, 0
		return
	}
	e.ticks++
	if e.ticks < eraseTicks {
		return
	}
	last := u.ops.baseLast()
	if jr.Keeps(e.closing) && !jr.Writes(e.closing) {
		last = u.ops.opOf(jr.LastIn(e.closing))
	}
	u.removal.obsolete = max(u.removal.obsolete, min(last, u.ops.applied))
	e.ticks, e.closing = 0, file
}

// closeJournalFile begins a new journal file if the last round has found a removed message in the current one. It must not be
// called during a batch of Raft work. It waits while the disk lacks the room, because a failure stops the replica.
func (u *upkeep) closeJournalFile() error {
	if !u.ops.jr.Writes(u.erasure.closing) || u.cfg.Space != nil && u.cfg.Space().aboveMargin() <= 0 {
		return nil
	}
	u.out.Synced = true
	return u.ops.jr.Roll()
}
