package script

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTrimRemovesASettingThatOnlyTheTimestampsNeed(t *testing.T) {
	s, err := Parse("script.txt", "purgelab script 1\nset timestamps=unordered\nappend m1 timestamp=500\ndelete-records at=-1\n")
	require.NoError(t, err)
	k := &Shrinker{Jobs: 1, Fails: func(_ context.Context, s *Script) bool {
		return len(s.Steps) == 2 && (s.Steps[0].Ask.Timestamp == nil || len(s.Settings) > 0)
	}}
	require.Empty(t, k.Trim(t.Context(), s, 1).Settings)
}
