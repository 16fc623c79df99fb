package replay

import (
	"maps"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/engine"
	"purgelab/model/op"
	"purgelab/traces/behaviours"
)

// This file holds the parts of an action and of a state that the single-replica designs share.

// A localAct is an action of a single replica. Its parameters are named as in the specification's
// variable "last", which records the latest action.
type localAct struct {
	//lint:ignore U1000 recordtype.go reads this marker by reflection
	sparse
	Action observe.Action `tla:"-"`
	// The specification's states around the action. Both are nil in a scenario.
	before, after localState

	N          int // an op number
	G          op.Generation
	Floor      int
	O          operation
	Q          query
	Reply      reply `tla:"r"`
	Start, End int   // the reply to ListOffsets
	Step       string
	K          string // a subdirectory of a cleanup in place: segs or bms
	X          *snapshotPoint

	// These fields select what survives a power loss; see the PowerLoss rows in Table.
	// A scenario sets only Keep.
	Batches   int    `tla:"s"`
	Bookmarks int    `tla:"b"`
	Marker    marker `tla:"m"`
	Back      []int
	Keep      string
}

func parseLocalAct(a *behaviours.Act) (*localAct, error) {
	act := &localAct{Action: a.Action}
	return act, decode("with", a.With, act)
}

// A localState is a decoded state of the TLA+ module that specifies a single replica of one purge design.
type localState interface {
	common() *commonState
	// view projects the state to what the implementation exposes. docs/traces.md lists what
	// it omits.
	view() localView
}

// commonState holds the variables that the single-replica modules of all designs share.
type commonState struct {
	//lint:ignore U1000 recordtype.go reads this marker by reflection
	partial
	Log []operation
	Up  string  // down, replay, serve or, in place, fenced
	Mem *memory // nil while the replica is down

	// Stage is nil, and the others are zero, unless the module has snapshot transfers.
	Stage *stageState
	Kept  int `tla:",optional"` // the number of durable chunks while Stage.Synced is false
	Root  *struct {
		N     int    // the op of the last installed snapshot
		There string // "gone" if a defect has lost the snapshot's data directory
	}
	// The ops in the journal: First under reset-record, and Journal otherwise.
	First   int `tla:",optional"`
	Journal *struct{ First, Held int }
}

// decodeState decodes the TLA+ state that TLC recorded after action a, from JSON into the Go struct
// for purge design t.
func (t *Design) decodeState(a *behaviours.Act) (localState, error) {
	variables := a.State
	if up := variables["up"]; up == "down" || up == nil { // mem is then a placeholder with other fields
		variables = maps.Clone(variables)
		delete(variables, "mem")
	}
	s := t.newState()
	if err := decode("state", variables, s); err != nil {
		return nil, err
	}
	switch c := s.common(); {
	case c.Up != "down" && c.Mem == nil:
		return nil, missing("state.mem")
	case c.Stage != nil && c.Root == nil:
		return nil, missing("state.root")
	}
	return s, nil
}

func (s *commonState) common() *commonState { return s }

// memory is the in-memory state of a replica.
type memory struct {
	Applied, Gen, Boundary, Start, End, Settled int

	Bookmarks map[string]bookmark `tla:"bm"`
	Orphan    bool                `tla:",optional"` // exists only in ResetRecord.tla; never compared
	Synced    ignored             `tla:",optional"` // the progress of a cleanup in place
}

// A bookmark is an offset and the op that stored it. Offset -1 means that there is none.
type bookmark struct {
	Op     int
	Offset int `tla:"o"`
}

// view normalizes a replica's in-memory state, so that the specification's and the real one can be
// compared. It drops the consumers that have no stored offset. It also clears Orphan, a variable that
// only the specification has.
func (m memory) view() memory {
	stored := map[string]bookmark{}
	for key, b := range m.Bookmarks { //purgelab:unordered each goes under its own key
		if b.Offset >= 0 {
			stored[key] = b
		}
	}
	m.Bookmarks, m.Orphan = stored, false
	return m
}

// memoryOf returns a replica's in-memory state. number converts its op numbers to the
// specification's.
func memoryOf(r *replica.Replica, f *engine.Facts, number func(op.Number) int) memory {
	m := memory{
		Applied: number(f.Applied), Gen: int(f.Generation), Boundary: number(f.Boundary),
		Start: int(f.Start), End: int(f.End), Settled: int(f.Settled), Bookmarks: map[string]bookmark{},
	}
	for _, b := range r.Bookmarks() {
		m.Bookmarks[keyName(b.Key)] = bookmark{number(b.Op), int(b.Position.Offset)}
	}
	return m
}

// A localView is the part of a single replica's state that is compared with the TLA+ specification
// after every step of a replay. One is built from the specification, and one from the real replica.
type localView struct {
	Disk any // an orderedDisk, an advanceDisk or a resetDisk
	Up   string
	Log  *int    // the length of the journal; nil while the replica is down
	Mem  *memory // nil while the replica is down

	// These are zero unless the behaviour has snapshot transfers.
	Root  int // the op of the last installed snapshot
	First int // the op after which the journal begins
	Stage stageView
}

// viewWith returns the state that a real replica should have in specification state s. The caller
// supplies the expected disk contents, and the highest op number on that disk (front). A restarted
// replica should serve clients once it has applied that op.
func (s *commonState) viewWith(disk any, front int) localView {
	v := localView{Disk: disk, Up: s.Up}
	if s.Up == "replay" && s.Mem.Applied >= front {
		v.Up = "serve"
	}
	journal := len(s.Log)
	if s.Stage != nil {
		v.Root, v.First, v.Stage = s.Root.N, s.First, s.Stage.view(s.Kept)
	}
	if s.Stage != nil && s.Journal != nil {
		// This journal is shorter than the log if other members have committed more. It still
		// includes the ops from before an install.
		v.First, journal = max(s.Journal.First, s.Root.N), s.Journal.Held
	}
	if s.Up != "down" {
		v.Log, v.Mem = &journal, new(s.Mem.view())
	}
	return v
}

// view reads the actual state of the replica under test, for comparison with the specification. It
// covers the disk contents, journal length and in-memory state and, if transfers is true, snapshots.
func (d *driver) view(t *Design, transfers bool) (localView, error) {
	disk, err := t.readDisk(d)
	if err != nil {
		return localView{}, err
	}
	out := localView{Disk: disk, Up: "down"}
	if transfers {
		if err := d.readTransfers(&out); err != nil {
			return localView{}, err
		}
	}
	if d.Replica == nil {
		return out, nil
	}
	v := d.Replica.View()
	if out.Up = "replay"; v.Serving {
		out.Up = "serve"
	}
	out.Log, out.Mem = new(number(v.Last)-d.cut), new(memoryOf(d.Replica, &v.Facts, number))
	if disk, ok := disk.(resetDisk); ok && disk.resetting() {
		out.Mem.Bookmarks = nil
	}
	return out, nil
}

// number converts a single replica's op number to the specification's, which does not count the op
// that creates the partition.
func number(n op.Number) int { return max(int(n)-1, 0) }

// trackPurge updates the progress of the current purge from the replica's events.
func (d *driver) trackPurge() {
	if d.Replica == nil {
		d.purged = progress{}
		return
	}
	for _, e := range d.events {
		switch e.Action {
		case observe.PurgeBegin:
			d.purged.steps = 1
		case observe.PurgeSwitch:
			d.purged.steps = 2
		case observe.PurgeComplete:
			d.purged.steps = 0
		}
	}
	d.events = d.events[:0]
}
