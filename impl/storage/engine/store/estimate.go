package store

import (
	"context"

	"purgelab/model/op"
)

// EstimateBytes estimates the size of those batches of a log whose end offset is in (after, upTo].
// It assumes that all their records are as large as the first remaining ones.
func EstimateBytes(ctx context.Context, s Store, log string, after, upTo op.Offset) (int64, error) {
	if after >= upTo {
		return 0, nil
	}
	batches, err := s.Read(ctx, log, after, upTo, 1)
	if err != nil || len(batches) == 0 || batches[0].End > upTo {
		return 0, err
	}
	b := &batches[0]
	return int64(float64(len(b.Data)) * float64(upTo-b.Base) / float64(max(b.End-b.Base, 1))), nil
}

// EstimateLog estimates the size in bytes of all batches of a log, as EstimateBytes does for a range.
func EstimateLog(ctx context.Context, s Store, log string) (int64, error) {
	state, err := s.Load(ctx, log)
	if err != nil {
		return 0, err
	}
	return EstimateBytes(ctx, s, log, 0, state.End)
}
