package bookmark

import (
	"purgelab/impl/defect"
	"purgelab/model/op"
)

// This file holds the defects of this package; see package defect.

// defectExposeUnreplayed reports whether an injected bug is on that makes bookmark changes visible
// too early after a restart. Changes newer than the checkpoint then apply at Open, instead of when
// journal replay reaches their ops.
func (l *Log) defectExposeUnreplayed() bool { return l.o.Defects.Has(defect.FutureBookmarks) }

// Overwrite changes a bookmark in memory without writing to the log file. Only the storage engine's
// injected bugs use it.
func (l *Log) Overwrite(k op.Key, p op.Position) {
	if i, ok := l.find(k); ok {
		l.table[i].Position = p
	}
}

// Adopt copies into l the bookmarks of another log, including those written after that log's
// checkpoint, and labels them with generation g. Only the engine's injected bugs use it.
func (l *Log) Adopt(old *Log, g op.Generation) {
	for _, f := range old.ahead {
		if f.flags&tombstone != 0 {
			old.unset(f.Key)
		} else {
			old.set(f.Entry)
		}
	}
	for _, e := range old.table {
		if _, ok := l.find(e.Key); !ok {
			e.Position.Generation = g
			l.set(e)
		}
	}
}
