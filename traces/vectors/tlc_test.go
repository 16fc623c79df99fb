package vectors

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// A specification that an earlier release exported yields version 2 only if its Version is replaced.
func TestConfigOfAnExportedSpecification(t *testing.T) {
	cfg, err := plannedConfig("../../spec/vectors", modules[PurgeSuite])
	require.NoError(t, err)
	require.NotContains(t, string(cfg), "Version")

	home := t.TempDir()
	for name, text := range map[string]string{"PurgeVectors.cfg": "", "Outcomes.tla": "", "Vectors.tla": "\nVersion      == 1\n"} {
		require.NoError(t, os.WriteFile(filepath.Join(home, name), []byte(text), 0o666))
	}
	cfg, err = plannedConfig(home, modules[PurgeSuite])
	require.NoError(t, err)
	require.Contains(t, string(cfg), "Version <- Two")
	require.NotContains(t, string(cfg), "Generating")
}
