package lostwrite

import (
	"slices"

	"purgelab/impl/vfs"
)

// An fsync that was not called has no line. The report names only those that were seen to make a like change durable.

// A kind holds what like changes share: the source file that makes them and, unless a write buffer has
// replaced it, their label.
type kind struct {
	file     string
	label    vfs.Label
	buffered bool
}

func (r *recorder) kindOf(c *call) kind {
	k, known := r.kinds[c.stack]
	if !known {
		s := c.site()
		k.buffered = s.Buffered
		if len(s.Stack) > 0 {
			k.file = s.Stack[0].File
		}
		r.kinds[c.stack] = k
	}
	if !k.buffered {
		k.label = c.Label
	}
	return k
}

// syncs holds the fsyncs that have made each kind of change durable.
type syncs map[kind][]coverage

// coverage counts the changes that the fsyncs with one label have made durable.
type coverage struct {
	first   *call
	changes int
}

func (s syncs) find(k kind, sync *call) int {
	return slices.IndexFunc(s[k], func(c coverage) bool { return c.first.Label == sync.Label })
}

func (s syncs) add(k kind, sync *call) {
	if i := s.find(k, sync); i >= 0 {
		s[k][i].changes++
	} else {
		s[k] = append(s[k], coverage{sync, 1})
	}
}

// usualSync returns the fsync that covers the most changes like c, or nil. If the run has a defect, correct holds the
// fsyncs without it, and one that the defect suppresses has priority.
func (r *recorder) usualSync(c *call, correct syncs) (*Site, Seen) {
	k := r.kindOf(c)
	list, seen := slices.DeleteFunc(slices.Clone(correct[k]), func(x coverage) bool { return r.syncs.find(k, x.first) >= 0 }), Correct
	if len(list) == 0 {
		list = correct[k]
	}
	if len(list) == 0 {
		list, seen = r.syncs[k], Elsewhere
	}
	if len(list) == 0 {
		return nil, ""
	}
	return new(slices.MaxFunc(list, func(a, b coverage) int { return a.changes - b.changes }).first.site()), seen
}
