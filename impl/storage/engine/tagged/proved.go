package tagged

import (
	"purgelab/impl/internal/codec"
	"purgelab/impl/storage/bookmark"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/purge"
	"purgelab/impl/storage/record"
	"purgelab/impl/storage/segment"
	"purgelab/model/op"
)

// Proved lists the byte ranges of the current generation that are known to be fsynced. Damage there
// cannot be a torn write, so a test that corrupts them can require Open or Check to detect it. They are
// the file that records the last purge, the checkpoint, and the checkpointed messages and bookmarks.
func Proved(o engine.Options) ([]corrupt.Span, error) {
	m, err := purge.Read(o.FS, o.Dir, o.Identity)
	if err != nil {
		return nil, err
	}
	var out []corrupt.Span
	var present op.Generation
	if m.State != purge.None {
		out = append(out, record.Span(purge.File(o.Dir), m.Encode()))
		if present = m.Before; m.State == purge.Complete {
			present = m.Generation
		}
	}
	cp, found, err := readCheckpoint(o.FS, o.Dir, o.Identity, present)
	if err != nil || !found {
		return out, err
	}
	out = append(out, record.Span(checkpointFile(o.Dir, present), cp.encode()))
	var messages []corrupt.Span
	if !cp.InStore {
		messages, err = segment.Proved(segmentOptions(o, &cp))
	} else if b, found, e := readBinding(o, o.Dir); found {
		messages, err = []corrupt.Span{record.Span(bindingFile(o.Dir), codec.Encode(&b))}, e
	}
	if err != nil {
		return nil, err
	}
	return append(append(out, messages...), bookmark.Proved(bookmarkOptions(o, &cp))...), nil
}
