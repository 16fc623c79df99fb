package bookmark

import "purgelab/impl/corrupt"

// Proved lists the byte ranges that the checkpoint in o proves durable, so that corruption there
// must be detected.
func Proved(o Options) []corrupt.Span {
	if o.Length == 0 {
		return nil
	}
	l := &Log{o: o}
	return []corrupt.Span{{File: l.name(o.Number), To: o.Length, Of: corrupt.Bookmarks}}
}
