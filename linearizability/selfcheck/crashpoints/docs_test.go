package crashpoints

import (
	"cmp"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
)

// steps returns the distinct labels of a purge's disk calls, in order. The calls that
// write one record count as one step.
func steps(t *testing.T, o Options) (out []string) {
	d := o.Design
	m := newCluster(&o, find(t, d.String()+", 1 replicas, small files: append m1; store-bookmark consumer-1 at 0; purge"), nil)
	m.recording = true
	m.run()
	seen := map[string]bool{}
	for _, c := range m.log {
		name := string(c.Label)
		for _, part := range []string{".create", ".write", ".sync", ".rename", ".dirsync"} {
			if whole := strings.TrimSuffix(name, part); seen[whole] || part == ".create" {
				name = whole
			}
		}
		purge := strings.HasPrefix(name, "purge.")
		if d == replica.Advance {
			purge = name == "checkpoint.record" || name == "segment.reclaim"
		}
		if purge && !seen[name] {
			seen[name] = true
			out = append(out, name)
		}
	}
	return out
}

// TestDocumentedSteps checks that docs/purge.md lists the disk calls of each design in order.
func TestDocumentedSteps(t *testing.T) {
	raw, err := os.ReadFile("../../../docs/purge.md")
	require.NoError(t, err)
	for _, o := range designs {
		name := cmp.Or(o.Variants.String(), o.Design.String())
		_, section, ok := strings.Cut(string(raw), "## "+name+"\n")
		require.True(t, ok, name)
		section, _, _ = strings.Cut(section, "\n## ")
		section, _, _ = strings.Cut(section, "\n### ")
		var shown []string
		for _, row := range regexp.MustCompile("(?m)^\\| `([a-z.`, -]+)` \\|").FindAllStringSubmatch(section, -1) {
			shown = append(shown, strings.Split(row[1], "`, `")...)
		}
		require.Equal(t, steps(t, o), shown, name)
	}
}

// TestDocumentedVariants checks that docs/purge.md explains each variant of the purge designs.
func TestDocumentedVariants(t *testing.T) {
	raw, err := os.ReadFile("../../../docs/purge.md")
	require.NoError(t, err)
	for _, name := range replica.VariantNames {
		require.Contains(t, string(raw), "\n| `"+name+"` |")
	}
}
