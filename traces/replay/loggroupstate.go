package replay

import (
	"cmp"

	"purgelab/impl/observe"
	"purgelab/traces/behaviours"
)

// This file compares a group with the states of OrderedGroup and of the modules that extend it.

// logGroupState is the expected state of a replica group whose purges are ops in the Raft log. It is
// decoded from a state of the TLA+ module OrderedGroup, or of a module that extends it.
type logGroupState struct {
	//lint:ignore U1000 recordtype.go reads this marker by reflection
	partial
	Log    []operation
	Commit int
	Floor  int  // the first op of the leader's term
	Due    bool // the leader is about to propose, so its journal may already hold the op
	Leader replicaSet
	Rep    map[string]logReplica

	// These are zero unless the module has membership changes.
	Member map[string]string `tla:",optional"`
	Held   map[string]int    `tla:",optional"` // the lengths of the journals
	Stale  replicaSet        `tla:",optional"` // the replicas whose journals end with an old leader's ops
	Basis  *int
	Most   *position
	Change *struct {
		N       int
		R, Step string
	}

	// These are zero unless the module has snapshot transfers.
	Given   map[string]receivedSnapshot `tla:",optional"`
	Offered map[string]int              `tla:",optional"`
	Known   map[string]int              `tla:",optional"` // the last op that each replica knows to be committed
	Lacking replicaSet                  `tla:",optional"` // the replicas that need compacted ops
	Older   replicaSet                  `tla:",optional"` // the replicas whose offer is from an earlier incarnation
}

// logReplica is the state of one replica in OrderedGroup.tla.
type logReplica struct {
	memory
	Up    bool
	Segs  []batch
	Seen  ignored            `tla:",optional"` // the session table
	Begun *struct{ partial } // the marker of an unfinished purge in place
}

// logReplicaView holds the values of a running replica that are compared with OrderedGroup.tla.
type logReplicaView struct {
	memory
	Up      bool
	Msgs    []payload // the readable messages
	Joining bool
	Held    int
	Offers  int // the op of the snapshot that it offers
	Given   stagedView
}

func (s *logGroupState) check(g *group) error {
	err := checkMembers(g, "rep", s.Rep)
	if s.Member != nil {
		err = cmp.Or(err, checkMembers(g, "member", s.Member), checkMembers(g, "held", s.Held))
		if s.Stale == nil {
			err = cmp.Or(err, missing("state.stale"))
		}
	}
	if g.transfers != nil {
		err = cmp.Or(err, checkMembers(g, "given", s.Given), checkMembers(g, "offered", s.Offered), checkMembers(g, "known", s.Known))
	}
	return err
}

func (s *logGroupState) compare(g *group) *Difference {
	want, got := newViews[logReplicaView](g, s.Leader)
	for _, m := range g.members[1:] {
		w, is := logReplicaView{Up: s.Rep[m.name()].Up}, logReplicaView{Up: m.Replica != nil}
		if w.Up && is.Up && s.Rep[m.name()].Begun == nil {
			if diff := s.viewReplica(m, &w, &is); diff != nil {
				return diff
			}
		}
		want.Rep[m.name()], got.Rep[m.name()] = w, is
	}
	if s.Basis != nil {
		want.Basis = *s.Basis
		if n := len(g.begun); n > 0 {
			got.Basis = g.begun[n-1]
		}
	}
	if want.Leader != "" && got.Leader != "" {
		v := g.members[g.lead].Replica.View()
		if !s.Due {
			want.Log, got.Log = len(s.Log), g.reached(v.Last)
		}
		if s.Commit >= s.Floor {
			want.Commit, got.Commit = s.Commit, g.reached(v.Committed)
		}
	}
	return differ("", want, got)
}

// viewReplica fills in the state of a running replica that the specification expects (want) and its
// actual state (got). It returns a difference if the actual state cannot be read.
func (s *logGroupState) viewReplica(m *member, want, got *logReplicaView) *Difference {
	g, name, v := m.g, m.name(), m.Replica.View()
	want.memory, got.memory = s.Rep[name].view(), memoryOf(m.Replica, &v.Facts, g.specOp)
	got.Applied = g.reached(v.Facts.Applied)
	for _, b := range s.Rep[name].Segs {
		for offset := max(b.Base, want.Start); offset < b.Base+b.N; offset++ {
			want.Msgs = append(want.Msgs, payloadOfOp(s.Log, b.Op))
		}
	}
	var err error
	if got.Msgs, err = m.messages(&v.Facts); err != nil {
		return m.unreadable("msgs", want.Msgs, err)
	}
	if s.Member != nil {
		// The op that starts an incarnation counts as applied once the op before it is applied.
		for want.Applied < len(s.Log) && s.Log[want.Applied].Kind == "begin" {
			want.Applied++
		}
		want.Joining, got.Joining = s.Member[name] != "voter", v.Joining
		if proposing := s.Due && s.Leader.has(name); !proposing && !s.Stale.has(name) {
			want.Held, got.Held = s.Held[name], g.reached(v.Last)
		}
	}
	if g.transfers == nil {
		return nil
	}
	if s.Leader.has(name) {
		want.Offers = s.Offered[name]
	}
	if v.Offers > 0 {
		got.Offers = g.reached(v.Offers)
	}
	// A replica that has reached the snapshot's op from the log may keep the files for a while.
	if x := s.Given[name]; x.N == 0 || x.N > s.Known[name] {
		want.Given = x.view()
		if got.Given, err = m.staged(); err != nil {
			return m.unreadable("given", want.Given, err)
		}
	}
	return nil
}

// A receivedSnapshot is the TLA+ model's state of a snapshot download. N is the snapshot's last op,
// Batches is the number of message batches in it, and Got is the number of chunks received so far.
type receivedSnapshot struct{ N, Batches, Got int }

// view returns the progress that a real replica's snapshot download should show: the snapshot's last
// op, and the number of message batches received. The TLA+ model sends every snapshot in two chunks,
// so view converts chunks to batches. Chunk 1 holds all batches but the last, and chunk 2 the last.
// Data other than messages is not counted, because it arrives before the first chunk.
func (x receivedSnapshot) view() stagedView {
	switch x.Got {
	case 1:
		return stagedView{x.N, max(x.Batches-1, 0)}
	case 2:
		return stagedView{x.N, x.Batches}
	}
	return stagedView{x.N, 0}
}

func (s *logGroupState) completeParameters(a *behaviours.Act) {
	switch name := replicaName(a.Replica); a.Action {
	case behaviours.Propose:
		set(a, "n", len(s.Log))
		if c := s.Change; c != nil && c.N == len(s.Log) {
			set(a, "of", c.R)
			set(a, "step", c.Step)
			set(a, "commit", s.Commit)
		}
	case observe.NewIncarnation:
		unset(a, "n", "rest", "o") // the metadata plane decides n and rest; o is an unconstrained hint
		if s.Most != nil {
			set(a, "most", s.Most)
		}
	case observe.PowerLoss:
		if s.Held != nil {
			set(a, "kept", s.Held[name])
		}
	case observe.Commit:
		unset(a, "o")
		setWithout(a, s.Lacking)
	case observe.Materialize:
		unset(a, "o")
	case observe.StageManifest, observe.RefuseTransfer:
		if sender, _ := a.With["s"].(string); !s.Older.has(sender) {
			unset(a, "s") // the sender is the leader
		}
	case behaviours.StageChunk:
		unset(a, "s", "j")
		set(a, "batches", s.Given[name].view().Batches)
	case observe.BecomeLeader:
		unset(a, "kept")
		set(a, "n", len(s.Log))
		set(a, "commit", s.Commit)
	}
}
