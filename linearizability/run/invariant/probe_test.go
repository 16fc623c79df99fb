package invariant

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/model/op"
)

func TestProbedRecoveries(t *testing.T) {
	rejoined := func(kept op.Number) func(*sim.Recovery, *remembering) {
		return func(_ *sim.Recovery, m *remembering) { m.v = replica.View{Member: 9, Joining: true, Kept: kept} }
	}
	for _, x := range []struct {
		name   string
		change func(*sim.Recovery, *remembering)
		want   string // empty: no violation
	}{
		{"nothing lost", func(*sim.Recovery, *remembering) {}, ""},
		{"startup fails", func(r *sim.Recovery, _ *remembering) { r.Err = errors.New("torn") }, "after a power loss at this point: would not recover: torn"},
		{"vote", func(_ *sim.Recovery, m *remembering) { m.vote = 0 }, "after a power loss at this point: recovered without its vote"},
		{"session", func(_ *sim.Recovery, m *remembering) { m.sessions = nil }, "without session 2"},
		{"boundary", func(_ *sim.Recovery, m *remembering) { m.v.Facts.Boundary = 3 }, "the boundary of generation 1"},
		{"entry of a restart", func(r *sim.Recovery, _ *remembering) { r.Restarted = &replica.View{Last: 8} }, "the restart had recovered op 8"},
		{"new member with the whole log", rejoined(7), ""},
		{"new member without a log", rejoined(0), "no log that a new incarnation could use"},
		{"new member without a persisted op", rejoined(5), "but op 6, purge (generation 1), was acknowledged"},
	} {
		t.Run(x.name, func(t *testing.T) {
			c, m := promising()
			r := &sim.Recovery{Failure: "a power loss", Member: m, Live: m.v}
			x.change(r, m)
			c.Probed(9, 1, 0, r)
			if x.want == "" {
				require.Empty(t, c.Violations())
				return
			}
			require.Len(t, c.Violations(), 1)
			require.Contains(t, c.Violations()[0].Text, x.want)
		})
	}
}
