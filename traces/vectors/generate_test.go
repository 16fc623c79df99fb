package vectors_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/vectors"
)

func TestGenerateNeedsModules(t *testing.T) {
	_, err := vectors.Generator{Spec: t.TempDir()}.Generate(t.Context(), vectors.PurgeSuite)
	require.ErrorIs(t, err, vectors.ErrNoModule)
}

func TestGenerateRefusesVersion1(t *testing.T) {
	_, err := vectors.Generator{Spec: "../../spec", Version: 1}.Generate(t.Context(), vectors.PurgeSuite)
	require.ErrorContains(t, err, "only version 2 is generated")
}
