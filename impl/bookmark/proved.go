package bookmark

import "purgelab/impl/corrupt"

// Proved lists the byte ranges of the bookmark log that the checkpoint in o covers. They are known
// to be durable, so corruption in them must be detected.
func Proved(o Options) []corrupt.Span {
	if o.Length == 0 {
		return nil
	}
	l := &Log{o: o}
	return []corrupt.Span{{File: l.name(o.Number), To: o.Length, Of: corrupt.Bookmarks}}
}
