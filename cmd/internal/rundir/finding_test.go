package rundir

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/report"
	"purgelab/linearizability/run/invariant"
)

func TestFindingIsOneClause(t *testing.T) {
	const failure = "suspect: rebooted\nopen: corrupt"
	trial := invariant.Violation{Replica: 1, Trial: "a power loss", Error: failure, Text: "after a power loss at this point: would not recover: " + failure}
	const wrapped = "it would not recover from its shutdown: journal: entries 4 to 5"
	shutdown := invariant.Violation{Replica: 2, Trial: "a power loss", Error: wrapped, Text: "after a power loss at this point: " + wrapped}
	lost := &report.LostWrites{Writes: []report.LostWrite{{Text: "the removal of x"}}}
	for _, c := range []struct {
		seen invariant.Violation
		lost *report.LostWrites
		want string
	}{
		{trial, nil, "after a power loss, replica 1 would not recover"},
		{trial, lost, "replica 1 would not recover, because its disk had lost the removal of x"},
		{invariant.Violation{Replica: 2, Text: "its log does not count (readable; ends at op 4)"}, nil, "on replica 2, its log does not count"},
		{shutdown, lost, "replica 2 would not recover from its shutdown, because its disk had lost the removal of x"},
		{invariant.Violation{Replica: 2, Text: "recovered op 3 after acknowledging op 4"}, lost, "replica 2 recovered op 3 after acknowledging op 4"},
		{invariant.Violation{Replica: 2, Error: "its log is cut", Text: "its log is cut; its last fault was a crash"}, nil, "on replica 2, its log is cut"},
	} {
		require.Equal(t, c.want, finding(&report.Violation{Lost: c.lost}, &c.seen))
	}
}
