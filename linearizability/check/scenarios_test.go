package check

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/verdict"
)

// TestScenarios checks behaviour observed in real brokers. Each file holds a history with
// several endings: the observed ones must fail, and the expected one must pass.
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txtar")
	require.NoError(t, err)
	require.Len(t, files, 11)
	for _, file := range files {
		a, err := txtar.ParseFile(file)
		require.NoError(t, err)
		require.Equal(t, "history", a.Files[0].Name)
		rejected := 0
		for _, end := range a.Files[1:] {
			t.Run(strings.TrimSuffix(filepath.Base(file), ".txtar")+"/"+end.Name, func(t *testing.T) {
				text := string(a.Files[0].Data) + string(end.Data)
				v, all, err := History(context.Background(), parse(t, text), Options{})
				require.NoError(t, err)
				if end.Name == "expected" {
					require.Equal(t, verdict.Pass, v.Verdict, v.Reason)
					return
				}
				rejected++
				require.Equal(t, verdict.Fail, v.Verdict)
				require.Greater(t, all[0].Line, strings.Count(string(a.Files[0].Data), "\n"), "the fault lies in the end: %s", v.Reason)
				t.Log(v.Reason)
			})
		}
		require.NotZero(t, rejected, file)
	}
}
