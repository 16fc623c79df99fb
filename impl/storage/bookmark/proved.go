package bookmark

import "purgelab/impl/storage/corrupt"

// Proved returns the byte ranges of the bookmark log that were fsynced by the last checkpoint, as
// given by o.Number and o.Length. Damage there cannot be a torn write, so a test that corrupts them
// can require the replica to detect it.
func Proved(o Options) []corrupt.Span {
	if o.Length == 0 {
		return nil
	}
	l := &Log{o: o}
	return []corrupt.Span{{File: l.name(o.Number), To: o.Length, Of: corrupt.Bookmarks}}
}
