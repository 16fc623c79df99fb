package traffic

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// sizeLog is a broker and its client, which notes the size of each appended message.
type sizeLog struct {
	adapter.Broker
	sizes []int
}

func (l *sizeLog) Connect(context.Context, int) (adapter.Client, error) { return l, nil }
func (l *sizeLog) Close()                                               {}

func (l *sizeLog) Do(_ context.Context, o *operation.Op) (operation.Answer, error) {
	l.sizes = append(l.sizes, len(o.Ask.Payloads[0]))
	return operation.Answer{}, nil
}

func TestFillKeepsToTheLargestMessage(t *testing.T) {
	profile := adapter.Profile{Semantics: "restart", Features: []operation.Feature{operation.FeaturePurge}, MaxMessageBytes: 1024}
	var log sizeLog
	clients := New(&log, &profile, NewRecorder(io.Discard, strings.NewReplacer()), Options{Clients: 1, Timeout: time.Second})
	bytes, _, err := clients.Fill(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 2<<20, bytes)
	require.Equal(t, slices.Repeat([]int{1024}, 2048), log.sizes)
}
