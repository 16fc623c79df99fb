package purgelabd

import (
	"context"
	"net/http"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// Offers implements adapter.Declaring.
func (b *broker) Offers(f operation.Feature) bool { return f != adapter.Elects || len(b.Addrs) > 1 }

// Elect implements adapter.Electing.
func (b *broker) Elect(ctx context.Context, node int) error {
	return b.call(ctx, node, http.MethodPost, b.partitionPath(b.probed(), "elect"), nil, nil)
}
