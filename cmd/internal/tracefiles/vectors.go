package tracefiles

import (
	"context"
	"fmt"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/traces/replay"
	"purgelab/traces/vectors"
)

// replayVector runs the test vector in a file on the implementation.
func replayVector(ctx context.Context, file string, defects defect.Set) (Replayed, error) {
	out := Replayed{File: file}
	if err := ctx.Err(); err != nil {
		return out, err
	}
	c, err := vectors.ReadFile(file, nil)
	if err != nil {
		return out, err
	}
	out.Behaviours, out.Actions = 1, len(c.Steps)-1
	if out.Difference, err = replay.Vector(c, replica.Variants{}, defects); err != nil {
		return out, fmt.Errorf("%s: %w", file, err)
	}
	return out, nil
}
