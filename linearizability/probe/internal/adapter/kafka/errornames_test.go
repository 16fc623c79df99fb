package kafka

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// An error's name in a user's history means what its code means to the adapter.
func TestHistoriesKnowEveryError(t *testing.T) {
	for code := int16(-1); code < 256; code++ {
		e := kerr.TypedErrorForCode(code)
		if e == nil {
			continue
		}
		want := fields.Excused
		switch _, err := outcome(operation.Answer{}, code); {
		case err == nil:
			want = fields.OutOfRange
		case errors.Is(err, adapter.ErrNoEffect):
			want = fields.Rejected
		case adapter.IsReply(err):
			want = fields.Lasting
		}
		require.Equal(t, want, fields.KafkaErrorNamed(e.Message), e.Message)
	}
}
