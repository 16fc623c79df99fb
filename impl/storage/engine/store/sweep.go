package store

import (
	"context"
	"fmt"
	"slices"

	"purgelab/model/op"
)

// sweepChunk is the most rows, keys or objects that Sweep removes in one call of Drop. After a
// failure the limit is divided by sweepShrink, in case the call was too large for the database.
const sweepChunk, sweepShrink = 512, 8

// Sweep garbage-collects one machine's messages of deleted partitions and earlier incarnations from
// the database s. It drops each message log that the callback (keep) does not want to retain. The
// logs are listed before the callback is consulted, so an outdated answer cannot drop a newer log.
// If Sweep fails, a later call finishes the work.
func Sweep(ctx context.Context, s Store, cluster uint64, machine int, keep func(op.Partition, op.Incarnation) bool) error {
	return SweepWatched(ctx, s, cluster, machine, keep, nil)
}

// SweepWatched drops one machine's obsolete message logs from the database, as Sweep does, and
// reports its progress. The last argument is an optional callback that receives an estimate of the
// bytes still to be removed. An estimate costs extra database calls, so none is made until a call of
// Store.Drop fails or does not remove a whole log.
func SweepWatched(ctx context.Context, s Store, cluster uint64, machine int, keep func(op.Partition, op.Incarnation) bool, left func(bytes int64)) error {
	logs, err := s.Logs(ctx, fmt.Sprintf("c%x-r%d-", cluster, machine))
	if err != nil {
		return fmt.Errorf("store: list logs: %w", err)
	}
	logs = slices.DeleteFunc(logs, func(log string) bool {
		n, ok := ParseName(log)
		return !ok || keep(n.Partition, n.Incarnation)
	})
	var from []int64 // from[i] is the estimated size of logs[i:]
	for i, limit := 0, sweepChunk; i < len(logs); {
		done, err := s.Drop(ctx, logs[i], limit)
		if done && err == nil {
			i++
		} else if from == nil && left != nil {
			from = estimateLogs(ctx, s, logs, i)
		}
		if from != nil {
			left(from[i])
		}
		switch {
		case err == nil:
			limit = min(2*limit, sweepChunk)
		case limit == 1 || ctx.Err() != nil:
			return fmt.Errorf("store: drop log %s: %w", logs[i], err)
		default:
			limit = max(limit/sweepShrink, 1)
		}
	}
	if left != nil {
		left(0)
	}
	return nil
}

// estimateLogs returns, at each index i from first on, the estimated total size of logs[i:]. It
// returns nil after an error.
func estimateLogs(ctx context.Context, s Store, logs []string, first int) []int64 {
	sums := make([]int64, len(logs)+1)
	for i := len(logs) - 1; i >= first; i-- {
		bytes, err := EstimateLog(ctx, s, logs[i])
		if err != nil {
			return nil
		}
		sums[i] = sums[i+1] + bytes
	}
	return sums
}
