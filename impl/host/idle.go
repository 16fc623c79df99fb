package host

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"purgelab/impl/replica"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/engine/store/memstore"
	"purgelab/model/op"
)

// Unfinished describes background work that the machine's replica in dir has not completed, or returns
// "". v is its view, and prompt its Config.PromptRemoval.
func (m *Machine) Unfinished(dir string, v *replica.View, prompt bool) string {
	switch {
	case !v.Idle:
		return "does not become idle"
	case v.Offers != 0:
		return fmt.Sprintf("still offers the snapshot of op %d", v.Offers)
	case v.Staging != "":
		return "keeps a snapshot that it no longer needs"
	case prompt && v.Removal.Bytes > 0:
		return fmt.Sprintf("has not freed %d bytes of deleted messages", v.Removal.Bytes)
	default:
		if name := m.leftover(dir, v, prompt); name != "" {
			return "has not removed " + name
		}
		return ""
	}
}

// leftover returns a file or directory that a replica no longer needs, or "".
func (m *Machine) leftover(dir string, v *replica.View, prompt bool) string {
	for _, name := range slices.Concat(m.List(dir, "h"), m.List(dir, "m"), m.List(dir, "journal")) {
		if isDir := strings.HasSuffix(name, "/"); isDir && name != v.Home+"/" && (name != "journal/" || v.Home != ".") {
			return path.Join(dir, name)
		}
	}
	dataDir, current := path.Join(dir, v.Home), fmt.Sprintf("gen-%d/", v.Facts.Generation)
	for _, name := range m.List(dataDir, "gen-") {
		if name != current {
			return path.Join(dataDir, name)
		}
	}
	if files := m.List(path.Join(dataDir, "journal"), "0"); len(files) > 0 && files[0] < fmt.Sprintf("%08d.log", v.JournalFile) {
		return path.Join(dataDir, "journal", files[0])
	}
	generation := path.Join(dataDir, current)
	if logs := m.List(generation, "bookmarks-"); len(logs) > 1 {
		return path.Join(generation, logs[0])
	}
	// A segment ends where the next one begins.
	segments, start := m.List(generation, "seg-"), fmt.Sprintf("seg-%020d.log", v.Facts.Start)
	if prompt && (len(segments) > 1 && segments[1] <= start || len(segments) == 1 && v.Facts.Start == v.Facts.End) {
		return path.Join(generation, segments[0])
	}
	return ""
}

// List returns the entries of a directory that have a prefix, bypassing injected faults.
func (m *Machine) List(dir, prefix string) []string {
	names, _ := m.Disk.FS().List(dir) // a missing directory counts as empty
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
}

// StoreAtRest describes what is wrong with the message store of an idle replica, if anything. The
// store must hold the replica's start and end offsets, and no batch that a deletion or a purge has
// made unnecessary.
func StoreAtRest(s *memstore.Store, p op.Partition, v *replica.View) string {
	ctx, f := context.Background(), &v.Facts
	logs, _ := s.Logs(ctx, store.Name{Identity: Identity(v.ID, p, v.Incarnation)}.Prefix()) // no fault is injected here
	current := 0
	for _, log := range logs {
		state, _ := s.Load(ctx, log)
		name, _ := store.ParseName(log)
		switch batches := s.Batches(log); {
		case name.Generation == f.Generation && state.Start == f.Start && state.End == f.End:
			current++
			if len(batches) > 0 && batches[0].End <= f.Start {
				return fmt.Sprintf("log %s has a batch that ends at offset %d, below the start %d", log, batches[0].End, f.Start)
			}
		case len(batches) > 0: // a delayed request may create a dropped log again, but empty
			return fmt.Sprintf("log %s has offsets %d..%d, but the replica has generation %d, offsets %d..%d", log, state.Start, state.End, f.Generation, f.Start, f.End)
		}
	}
	if current == 0 {
		return fmt.Sprintf("no log has generation %d, offsets %d..%d", f.Generation, f.Start, f.End)
	}
	return ""
}
