package behaviours

import (
	"context"
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/dustin/go-humanize"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

const (
	mostStates = 50000 // of a model of which every transition is taken
	mostActs   = 3     // for each transition, on the average
)

var states = flag.Int("states", 5000, "take models of at most that many states")

// The behaviours that cover all transitions of a single-replica model have few steps in total.
func TestCoversAreShort(t *testing.T) {
	suite.Nightly(t)
	list, err := models.Load("../../spec")
	require.NoError(t, err)
	tool, err := tlc.Find(context.Background(), "../../.tools", os.Stderr)
	require.NoError(t, err)
	page, err := os.ReadFile("testdata/covers.md")
	require.NoError(t, err)
	covered := map[string]bool{}
	for _, m := range list {
		if modules[m.Module].Design == "" || m.Mode != "check" {
			continue
		}
		require.LessOrEqual(t, m.Distinct, int64(mostStates), m.Name)
		if m.Distinct > int64(*states) {
			continue
		}
		covered[modules[m.Module].Design] = true
		t.Run(m.Name, func(t *testing.T) {
			t.Parallel()
			g, err := Explore(context.Background(), tool, "../../spec", m)
			require.NoError(t, err)
			acts, behaviours := 0, 0
			require.NoError(t, g.Cover(func(b *Behaviour) error {
				acts += len(b.Acts) - 1
				behaviours++
				return nil
			}))
			row := fmt.Sprintf("| `%s` | %s | %s | %s | %s | %.1f |\n", m.Name,
				humanize.Comma(int64(g.States())), humanize.Comma(int64(g.Transitions())), humanize.Comma(int64(behaviours)), humanize.Comma(int64(acts)), float64(acts)/float64(g.Transitions()))
			t.Log(row)
			require.EqualValues(t, m.Distinct, g.States(), "the graph has the states that TLC counts")
			require.LessOrEqual(t, acts, mostActs*g.Transitions())
			require.Contains(t, string(page), row)
		})
	}
	require.Len(t, covered, 3, "designs")
}
