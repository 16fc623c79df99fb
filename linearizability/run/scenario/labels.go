package scenario

import (
	"slices"
	"strings"
)

// labelGroups lists the labels, such as "journal.sync", by which a scenario names the disk call at
// which to inject a fault. Within a group, every stem combines with every suffix to form a label.
// TestLabelsMatchTheImplementation keeps the list current.
var labelGroups = []struct{ suffixes, stems []string }{
	{ // single calls
		suffixes: []string{""},
		stems: []string{
			"bookmark.append.write", "bookmark.create", "bookmark.create.write",
			"bookmark.cut.remove", "bookmark.reclaim", "bookmark.rewrite.create",
			"bookmark.rewrite.discard", "bookmark.rewrite.sync", "bookmark.rewrite.write",
			"bookmark.sync", "bookmark.write", "checkpoint.bookmarks", "checkpoint.names",
			"checkpoint.segments", "engine.open.dirsync", "flat.open.dirsync",
			"journal.append.undo", "journal.append.write", "journal.cut.dirsync",
			"journal.cut.remove", "journal.cut.truncate", "journal.open.dirsync",
			"journal.open.sync", "journal.reclaim",
			"journal.roll.create", "journal.roll.dirsync", "journal.roll.room", "journal.roll.sync",
			"journal.roll.sync-old", "journal.roll.trim", "journal.roll.write", "journal.sync",
			"member.opened.remove", "member.opened.remove.dirsync",
			"overflow.discard", "overflow.open.dirsync", "overflow.reclaim",
			"purge.bookmark.dirsync", "purge.bookmark.unlink", "purge.reclaim.file",
			"purge.reclaim.folder", "purge.segment.dirsync", "purge.segment.unlink",
			"purge.switch.clear", "purge.switch.clear-sync", "purge.switch.dirsync",
			"purge.switch.mkdir", "replica.doubt.remove", "replica.member.mkdir",
			"replica.member.mkdir.dirsync", "replica.member.remove", "replica.sequence.dirsync",
			"segment.append.undo", "segment.append.write", "segment.cut.dirsync",
			"segment.cut.remove", "segment.reclaim", "segment.roll.create", "segment.roll.write",
			"segment.sync", "transfer.bookmark.create", "transfer.bookmark.sync",
			"transfer.bookmark.write", "transfer.bookmarks.create", "transfer.bookmarks.sync",
			"transfer.bookmarks.write", "transfer.chunk.create", "transfer.chunk.sync",
			"transfer.chunk.write", "transfer.home.clean", "transfer.intake.cut",
			"transfer.intake.discard", "transfer.names", "transfer.reclaim",
		},
	},
	{ // record.Write
		suffixes: []string{".discard", ".create", ".write", ".sync", ".rename", ".dirsync"},
		stems: []string{
			"checkpoint.record", "engine.open.forget", "engine.store", "engine.store.checkpoint",
			"journal.begin", "journal.clear",
			"journal.compact", "journal.prove", "member.opened", "overflow.commit",
			"purge.begin", "purge.complete", "purge.frontier", "purge.gen",
			"purge.reset", "purge.switch.checkpoint", "replica.base", "replica.boot",
			"replica.doubt", "replica.member", "replica.seal", "replica.stop",
			"transfer.checkpoint", "transfer.gen", "transfer.marker", "transfer.offer",
			"transfer.reset",
		},
	},
	{ // durable.Mkdir
		suffixes: []string{".mkdir", ".mkdir-sync"},
		stems: []string{
			"engine.open", "flat.open", "journal.begin", "journal.open", "transfer.home",
		},
	},
	{ // framed.Cut
		suffixes: []string{".truncate", ".sync"},
		stems: []string{
			"bookmark.cut", "segment.cut",
		},
	},
	{ // engine.Clear
		suffixes: []string{"", "-sync"},
		stems: []string{
			"engine.store.discard", "transfer.discard",
		},
	},
}

// completions returns the disk call labels that begin with prefix, each cut at the next dot, as a
// shell completes a path. For example, "journal.ro" gives "journal.roll".
func completions(prefix string) []string {
	var found []string
	for _, group := range labelGroups {
		for _, stem := range group.stems {
			for _, suffix := range group.suffixes {
				if rest, ok := strings.CutPrefix(stem+suffix, prefix); ok {
					component, _, _ := strings.Cut(rest, ".")
					found = append(found, prefix+component)
				}
			}
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// checkLabel validates a label in a scenario file that says where to inject a fault. Each disk call
// in the replica has a dot-separated name, and the label must be a prefix of one. If it is not, the
// error lists the valid choices for the first part of the label that does not match.
func (r *reader) checkLabel(label word) error {
	if len(completions(label.text)) > 0 {
		return nil
	}
	known := ""
	for component := range strings.SplitAfterSeq(label.text, ".") {
		if len(completions(known+component)) == 0 {
			break
		}
		known += component
	}
	return r.bad(label.column, "unknown fault label %q: must be one of %s",
		label.text, strings.Join(completions(known), ", "))
}
