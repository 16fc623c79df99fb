package engine

import "purgelab/model/op"

// Cut returns the start offset after a deletion up to cutoff. A cutoff of -1 means the end, and
// one from 0 to the start changes nothing. Any other cutoff outside the log is a *RangeError. All
// engines validate deletions here.
func Cut(f Facts, cutoff op.Offset) (op.Offset, error) {
	if cutoff == -1 {
		cutoff = f.End
	}
	if cutoff < 0 || cutoff > f.End {
		return f.Start, &RangeError{From: cutoff, Start: f.Start, End: f.End}
	}
	return max(f.Start, cutoff), nil
}
