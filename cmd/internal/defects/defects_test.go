package defects

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/defect"
)

func TestEveryDefectIsDescribedOnce(t *testing.T) {
	var names []string
	for _, d := range All() {
		require.NotEmpty(t, d.Description, d.Name)
		names = append(names, d.Name)
	}
	require.ElementsMatch(t, defect.Names(), names)
}
