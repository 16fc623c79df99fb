package purgelabd

import (
	"context"
	"net/http"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// Offers implements adapter.Declaring.
func (b *broker) Offers(f operation.Feature) bool { return f != adapter.Elects || b.elects }

// knowsElect reports whether the server has the operation elect, which earlier releases lack. The request is
// invalid, so it changes nothing: such a release answers 404, and any other 400.
func (b *broker) knowsElect(ctx context.Context) (bool, error) {
	err := b.call(ctx, 0, http.MethodPost, b.partitionPath(0, "elect"), map[string]any{"invalid": true}, nil)
	if status := adapter.Status(err); status == http.StatusBadRequest || status == http.StatusNotFound {
		return status == http.StatusBadRequest, nil
	}
	return false, err
}

// Elect implements adapter.Electing.
func (b *broker) Elect(ctx context.Context, node int) error {
	return b.call(ctx, node, http.MethodPost, b.partitionPath(b.probed(), "elect"), nil, nil)
}
