package guards

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// Each of these wrong rules does harm only beyond the bounds of its module's main model. The smoke tier
// has another model whose bounds reach that harm.
func TestBoundsReachTheRules(t *testing.T) {
	suite.Integration(t)
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	tool, err := tlc.Find(t.Context(), filepath.Join(root, ".tools"), os.Stderr)
	require.NoError(t, err)
	w, err := newWorkspace(root, t.TempDir(), tool, nil)
	require.NoError(t, err)
	texts, paths, err := modulesOf(root)
	require.NoError(t, err)
	manifest, err := models.Load(w.in("spec"))
	require.NoError(t, err)

	for _, c := range []struct{ name, module, right, wrong, model string }{
		{"an op of an earlier term commits alone", "AgreedLog", `log[m].t = term /\ `, "", "agreed-log-elections"},
		{"a vote compares the first terms", "AgreedLog", "j[Len(j)].t", "j[1].t", "agreed-log-elections-two-ops"},
		{"half of the replicas are a quorum", "AgreedLog", "2 * Cardinality(Q) >", "2 * Cardinality(Q) >=", "agreed-log-even"},
		{"an incarnation starts without a stopped member", "AgreedLog", `TwoIncarnations \/ down = {}`, "TRUE", "agreed-log-stops"},
		{"only the latest incarnation makes a position stale", "Contract", `j \in p.i .. c.inc - 1`, `j \in Max(p.i, c.inc - 1) .. c.inc - 1`, "partition-incarnations"},
	} {
		t.Run(c.name, func(t *testing.T) {
			text, path := texts[c.module], paths[c.module]
			require.Equal(t, 1, strings.Count(text, c.right))
			require.NoError(t, w.put(path, strings.Replace(text, c.right, c.wrong, 1)))
			t.Cleanup(func() { require.NoError(t, w.put(path, text)) })

			named, err := models.Select(manifest, "full", []string{c.model})
			require.NoError(t, err)
			require.True(t, models.Within(named[0].Tier, "smoke"))
			result, err := checkProperties(t.Context(), w, named[0])
			require.NoError(t, err)
			require.Contains(t, result, violates)
		})
	}
}
