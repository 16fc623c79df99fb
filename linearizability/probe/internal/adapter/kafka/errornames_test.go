package kafka

import (
	"errors"
	"fmt"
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
		if e == nil || e.Code != code {
			continue
		}
		known := fields.KafkaErrorNumbered(fmt.Sprint(code))
		require.Equal(t, known, fields.KafkaErrorNamed(e.Error()), e.Message)
		_, err := outcome(operation.Answer{}, code)
		require.Equal(t, err == nil, known == fields.KafkaOutOfRange, e.Message)
		require.Equal(t, errors.Is(err, adapter.ErrNoEffect), known.PromisesNoEffect(), e.Message)
		require.True(t, known.Cause(operation.Append) != fields.Broker || adapter.IsReply(err), e.Message)
	}
}
