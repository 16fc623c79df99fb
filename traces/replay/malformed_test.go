package replay

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/traces/behaviours"
)

// exampleRead reads the example behaviour from testdata.
func exampleRead(t *testing.T) *behaviours.Behaviour {
	var out *behaviours.Behaviour
	require.NoError(t, behaviours.Read(strings.NewReader(example(t)), "example", func(b *behaviours.Behaviour) error { out = b; return nil }))
	return out
}

// A missing variable is reported as a malformed file, with its name and line.
func TestMisread(t *testing.T) {
	for i, a := range exampleRead(t).Acts {
		require.NotEmpty(t, a.State)
		for name := range a.State {
			b := exampleRead(t)
			delete(b.Acts[i].State, name)
			_, err := Replay(b, 0)
			var misread *MisreadError
			if name == "mem" && a.State["up"] == "down" {
				require.NoError(t, err)
				continue
			}
			require.ErrorAs(t, err, &misread)
			require.Equal(t, i+2, misread.Line)
			require.EqualError(t, misread.Err, "malformed action: state."+name+" is missing")
		}
	}
}

// A TLA+ record in a behaviour must have exactly the fields of the Go struct that it is decoded into.
// Otherwise the comparison could skip a field, or read a missing one as zero.
func TestMalformedFields(t *testing.T) {
	for _, c := range []struct{ was, is, want string }{
		{`"settled":0,"start":0}}`, `"settled":0}}`, "state.mem.start is missing"},
		{`"settled":0,"start":0}}`, `"settled":0,"start":null}}`, "state.mem.start is missing"},
		{`"settled":0,"start":0}}`, `"settled":0,"start":0,"stop":0}}`, "state.mem.stop is unknown"},
		{`"settled":0,"start":0}}`, `"settled":0,"start":"x"}}`, "state.mem.start cannot be x"},
		{`"settled":0,"start":0}}`, `"settled":0,"start":0.5}}`, "state.mem.start cannot be 0.5"},
		{`"settled":0,"start":0}}`, `"settled":0,"start":4294967296}}`, "state.mem.start cannot be 4294967296"},
		{`"segs":[{"base":0,"n":1,"op":1}]`, `"segs":[{"base":0,"op":1}]`, "state.disk.dirs.0.segs[0].n is missing"},
		{`"segs":[{"base":0,"n":1,"op":1}]`, `"segs":{"n":1}`, "state.disk.dirs.0.segs cannot be [n |-> 1]"},
		{`"with":{"g":1`, `"with":{"g":-1`, "with.g cannot be -1"},
	} {
		text := example(t)
		require.Contains(t, text, c.was)
		err := behaviours.Read(strings.NewReader(strings.Replace(text, c.was, c.is, 1)), "example", func(b *behaviours.Behaviour) error {
			_, err := Replay(b, 0)
			return err
		})
		require.ErrorContains(t, err, "malformed action: "+c.want)
	}
}

// If a behaviour has an action for a replica that is down, replay reports a malformed file, not a
// deviation of the implementation.
func TestDown(t *testing.T) {
	b := exampleRead(t)
	b.Acts = slices.Delete(b.Acts, 1, 3) // Boot and Serve
	diff, err := Replay(b, 0)
	require.Nil(t, diff)
	var misread *MisreadError
	require.ErrorAs(t, err, &misread)
	require.EqualError(t, err, "behaviour 1, action 1 (Materialize): the action requires a running replica, but the replica is down")
	require.Equal(t, 3, misread.Line)

	for _, table := range Table {
		for _, row := range table.Rows {
			if row.Action == observe.Boot || slices.Contains(whileDown, row.Action) {
				continue
			}
			design, err := replica.ParseDesign(table.Name)
			require.NoError(t, err)
			d, err := newDriver(design, 0)
			require.NoError(t, err)
			err = d.perform(&table, &localAct{Action: row.Action})
			require.ErrorIs(t, err, errDown, "%s of %s", row.Action, table.Name)
		}
	}
	for _, table := range Groups {
		design, err := replica.ParseDesign(table.Name)
		if table.Name != agreedName {
			require.NoError(t, err)
		}
		g, err := newGroup(3, design, replica.Variants{}, replica.Policy{}, 0, false)
		require.NoError(t, err)
		if table.Name == agreedName {
			g.useAgreedLog()
		}
		for _, row := range table.Rows {
			if slices.Contains(ofAny, row.Action) {
				continue
			}
			g.members[2].Replica = nil
			want := errDown
			if g.wantsDown(row.Action) {
				want = errUp
				g.members[2].Replica = g.members[1].Replica
			}
			err = g.perform(&table, &groupAct{Action: row.Action, Replica: 2, R: "r2"})
			require.ErrorIs(t, err, want, "%s of %s", row.Action, table.Name)
		}
	}
}

// Single-replica replay refuses the action PowerLoss in the reset-record design if writes are
// acknowledged without an fsync. The one machine then stands for all machines, and the specification
// has a separate action for a power loss of all.
func TestPowerOfAll(t *testing.T) {
	d, err := newDriver(replica.ResetRecord, 0)
	require.NoError(t, err)
	require.NoError(t, d.checkEnabled(observe.PowerLoss))
	d.policy = replica.Policy{Messages: replica.Replicated, Bookmarks: replica.Replicated}
	require.ErrorIs(t, d.checkEnabled(observe.PowerLoss), errAll)
}

// Replay reports a panic in the replica as a deviation from the specification, not as a malformed
// behaviour file.
func TestPanicOfTheImplementation(t *testing.T) {
	b := exampleRead(t)
	diff, err := each(b, func(int) (*Difference, error) {
		return nil, json.Unmarshal(nil, map[string]any(nil)["x"].(json.Unmarshaler))
	})
	require.Nil(t, diff)
	require.ErrorContains(t, err, "malformed action")
	diff, err = each(b, func(int) (*Difference, error) {
		json.NewEncoder(nil).Encode(1) // raised elsewhere
		return nil, nil
	})
	require.NoError(t, err)
	require.Contains(t, diff.Error(), "the implementation has panic: ")
}

// If a purge has begun but not completed, a boot opens the directory of the newest generation that is
// older than the purge's and still exists.
func TestOpenedAtBoot(t *testing.T) {
	var s orderedState
	s.Disk.Marker = marker{State: "begun", Generation: 11}
	s.Disk.Dirs, s.Disk.Gone = map[int]directory{1: {}, 10: {}, 11: {}}, []int{10}
	require.Equal(t, 1, s.openedAtBoot())
	s.Disk.Gone = nil
	require.Equal(t, 10, s.openedAtBoot())
}

// Every action that can be taken from text declares its parameters.
func TestParameters(t *testing.T) {
	for _, table := range Table {
		for _, row := range table.Rows {
			require.Contains(t, Parameters(table.Name, false), row.Action)
		}
	}
	for _, table := range Groups {
		for _, row := range table.Rows {
			require.Contains(t, Parameters(table.Name, true), row.Action)
		}
	}
}
