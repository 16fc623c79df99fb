package scenario

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Each of these leaves something to the replica that would otherwise fail the scenario, and no more than that.
func TestWhatAScenarioLeavesOpen(t *testing.T) {
	const (
		single = "replicas: 1\ndesign: ordered\n"
		// Replica 3 lacks the append when it learns of the purge.
		floorsDiffer = "\nisolate r3\nappend a -> ?\npurge -> ?\nheal\n"
		deletion     = "defect: start-not-stored\nred: Linearizable\n\nappend a b -> ?\ndelete-records 1 -> ?\n"
	)
	for _, c := range []struct{ name, text, trouble string }{
		{"wrong answer", single + "\nappend a -> 7\n", `expected "7", got "0"`},
		{"any answer", single + "\nappend a -> ?", ""},
		{"retry of a conditional purge", single + "\npurge expecting g0:7 -> ?\npurge again -> ?\n", ""},
		{"crash that never happens", single + "\narm r1 crash before purge.\n", "never fired"},
		{"optional crash", single + "\narm r1 crash before purge. nth=2 optional\n", ""},
		{"optional fault", single + "\nfault r1 fail-before label=purge. optional at-once\n", ""},
		{"optional crash that happens", single + "\narm r1 crash before purge. optional\npurge -> ?\nlook r1 -> down\n", ""},
		{"known weakness", "design: reset-record\n" + floorsDiffer, "violated: BoundaryAgreement"},
		{"allowed weakness", "design: reset-record\ncauses: allowed\n" + floorsDiffer, ""},
		{"stall despite allowed causes", single + "causes: allowed\n\nappend a -> ?\nreplace-disk r1\n", "violated: NoStuckReplica"},
		{"defect despite open answers", single + "causes: allowed\n" + deletion, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, err := Parse("open.txt", "scenario: open\nsays: It passes.\n"+c.text)
			require.NoError(t, err)
			trouble := Play(t.Context(), s, s.Ways()[0], s.Defect != "").Trouble()
			if c.trouble == "" {
				require.Empty(t, trouble)
			} else {
				require.Contains(t, trouble, c.trouble)
			}
		})
	}
}
