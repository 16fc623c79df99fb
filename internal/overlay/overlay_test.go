package overlay

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// replacing returns a patch of this package's first import, whose hunk has a wrong line number.
func replacing(before, after string) []byte {
	return fmt.Appendf(nil, `A description.

--- a/internal/overlay/overlay.go
+++ b/internal/overlay/overlay.go
@@ -40,3 +40,3 @@
 import (
-	%q
+	%q
 	"encoding/json"
`, before, after)
}

func TestPatchesChangeACopyInOrder(t *testing.T) {
	repository := t.TempDir()
	require.NoError(t, exec.Command("git", "init", repository).Run())
	dir := filepath.Join(repository, "inside")
	require.NoError(t, os.Mkdir(dir, 0o755))

	file, err := Write(dir, replacing("bytes", "first"), replacing("first", "second"))
	require.NoError(t, err)
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	var overlay struct{ Replace map[string]string }
	require.NoError(t, json.Unmarshal(text, &overlay))
	require.Len(t, overlay.Replace, 1)
	for original, copied := range overlay.Replace {
		for name, want := range map[string]string{original: "import (\n\t\"bytes\"", copied: "import (\n\t\"second\""} {
			text, err := os.ReadFile(name)
			require.NoError(t, err)
			require.Contains(t, string(text), want)
		}
	}
}

func TestStalePatchIsRefused(t *testing.T) {
	_, err := Write(t.TempDir(), replacing("absent", "other"))
	require.ErrorContains(t, err, "internal/overlay/overlay.go")
}
