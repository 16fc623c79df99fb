package lostwrite

import (
	"slices"

	"purgelab/impl/vfs"
)

// An fsync that was not called has no line. The report names only those that were seen to make a like change durable.

// A kind holds what like changes share: the source file that makes them, and their label.
type kind struct {
	file  string
	label vfs.Label
}

func (r *recorder) kindOf(c *call) kind {
	file, known := r.files[c.stack]
	if !known {
		if frames := c.site().Stack; len(frames) > 0 {
			file = frames[0].File
		}
		r.files[c.stack] = file
	}
	return kind{file, c.Label}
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
