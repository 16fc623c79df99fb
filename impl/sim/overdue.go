package sim

import (
	"fmt"
	"path"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// Clients do not notice a replica that stops writing checkpoints or compacting its journal, but its disk fills up
// and its recovery takes ever longer. This file derives from the settings how far both must have come.

// journalProgress follows a replica's checkpoints and journal files since its last boot or install.
type journalProgress struct {
	checkpoint op.Number // the last op that its checkpoint covers
	// The files before newest held no op after last.
	newest string
	last   op.Number
	// Compaction must drop the files before needed.
	needed string
}

func (p *journalProgress) follow(e *observe.Event) {
	switch e.Action {
	case observe.Boot:
		*p = journalProgress{checkpoint: e.Applied}
	case observe.Checkpoint:
		p.checkpoint = e.Op
	case observe.PurgeComplete:
		p.checkpoint = e.Applied
	}
}

// followJournal notes the journal files that the checkpoint has left behind by more than Options.Compact allows.
func (k *inspector) followJournal(m *machine, h int, v *replica.View) {
	p, limit := &m.members[h].journal, k.o.Compact
	if limit.Ops == 0 || v.Home == "" || p.checkpoint <= p.last+op.Number(limit.Ops+limit.Keep) {
		return
	}
	if files := k.journalFiles(m, h, v); len(files) > 0 {
		p.needed = p.newest
		p.newest, p.last = files[len(files)-1], v.Last
	}
}

func (k *inspector) journalFiles(m *machine, h int, v *replica.View) []string {
	return m.List(path.Join(k.runningShard(m, h).dir(), v.Home, "journal"), "0")
}

// overdue describes a checkpoint or a compaction that an idle replica has left out, or returns "".
func (k *inspector) overdue(m *machine, h int, v *replica.View) string {
	p := &m.members[h].journal
	if v.Facts.Applied >= p.checkpoint+op.Number(k.o.CheckpointOps) {
		return fmt.Sprintf("has applied op %d, but has written no checkpoint since op %d", v.Facts.Applied, p.checkpoint)
	}
	if v.Erasing {
		return "has not erased the removed messages from its journal"
	}
	if files := k.journalFiles(m, h, v); len(files) > 0 && files[0] < p.needed {
		return fmt.Sprintf("has not compacted its journal: it keeps %s, although its checkpoint covers op %d", files[0], p.checkpoint)
	}
	return ""
}
