package engine

import "purgelab/model/op"

// Cut returns the new start offset after the records below cutoff are deleted. A cutoff of -1 means
// the end offset. A cutoff from 0 to the current start offset changes nothing, and any other cutoff
// outside the log gives a *RangeError. All engines use Cut to validate deletions.
func Cut(f Facts, cutoff op.Offset) (op.Offset, error) {
	if cutoff == -1 {
		cutoff = f.End
	}
	if cutoff < 0 || cutoff > f.End {
		return f.Start, &RangeError{From: cutoff, Start: f.Start, End: f.End}
	}
	return max(f.Start, cutoff), nil
}
