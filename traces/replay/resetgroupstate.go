package replay

import (
	"cmp"
	"fmt"

	"purgelab/impl/observe"
	"purgelab/internal/excerpt"
	"purgelab/traces/behaviours"
)

// This file compares a group with the states of ResetRecordGroup and TransferResetGroup.

// resetGroupState is a state of ResetRecordGroup.tla or TransferResetGroup.tla.
type resetGroupState struct {
	//lint:ignore U1000 recordtype.go reads this marker by reflection
	partial
	Log    []resetEntry
	Commit int
	First  int // the first op of the leader's term
	Leader string
	Rep    map[string]resetReplica
	Stale  replicaSet // the replicas whose journals end with an old leader's ops
	Bare   bool       `tla:",optional"` // the consumer stores offsets without a generation

	Given map[string]struct{ N int } `tla:",optional"` // the op of each staged snapshot
}

// A resetEntry is a Raft log entry in the TLA+ model of a reset-record group. It appends one message
// (identified by the field ID), stores a consumer offset, or deletes all records.
type resetEntry struct {
	//lint:ignore U1000 recordtype.go reads this marker by reflection
	sparse
	Kind       string `tla:"k"`
	ID         int    `tla:"id"`
	Offset     int    `tla:"o"`
	Generation int    `tla:"era"`
}

// resetReplica is the state of one replica in ResetRecordGroup.tla.
type resetReplica struct {
	//lint:ignore U1000 recordtype.go reads this marker by reflection
	partial
	Up                               bool
	Applied, Gen, Floor, Start, Held int

	Msgs     []payload     // from offset 0
	Bookmark resetBookmark `tla:"bm"`
}

// resetBookmark is the consumer's bookmark. Offset -1 means that there is none.
type resetBookmark struct {
	//lint:ignore U1000 recordtype.go reads this marker by reflection
	partial
	Generation int `tla:"era"`
	Offset     int `tla:"o"`
}

// resetReplicaView holds the values of a running replica that are compared with ResetRecordGroup.tla.
type resetReplicaView struct {
	Up                              bool
	Applied, Gen, Floor, Start, End int

	Msgs     []payload      // from the start offset
	Bookmark *resetBookmark `tla:"bm"`
	Held     int            // the length of the journal
	Given    int            // the op of the staged snapshot
}

func (s *resetGroupState) check(g *group) error {
	err := checkMembers(g, "rep", s.Rep)
	if g.transfers != nil {
		err = cmp.Or(err, checkMembers(g, "given", s.Given))
	}
	if _, ok := s.Rep[s.Leader]; !ok {
		err = cmp.Or(err, malformed("state.leader", "cannot be "+excerpt.Value(s.Leader)))
	}
	return err
}

func (s *resetGroupState) compare(g *group) *Difference {
	var leader replicaSet
	if s.Rep[s.Leader].Up {
		leader = replicaSet{s.Leader}
	}
	want, got := newViews[resetReplicaView](g, leader)
	for _, m := range g.members[1:] {
		w, is := resetReplicaView{Up: s.Rep[m.name()].Up}, resetReplicaView{Up: m.Replica != nil}
		if w.Up && is.Up {
			if diff := s.viewReplica(m, &w, &is); diff != nil {
				return diff
			}
		}
		want.Rep[m.name()], got.Rep[m.name()] = w, is
	}
	if want.Leader != "" && got.Leader != "" && s.Commit >= s.First {
		want.Commit, got.Commit = s.Commit, g.specOp(g.members[g.lead].Replica.View().Committed)
	}
	return differ("", want, got)
}

// viewReplica fills in the state of a running replica that the specification expects (want) and its
// actual state (got). It returns a difference if the actual state cannot be read.
func (s *resetGroupState) viewReplica(m *member, want, got *resetReplicaView) *Difference {
	g, r, v := m.g, s.Rep[m.name()], m.Replica.View()
	f := &v.Facts
	*want = resetReplicaView{Up: true, Applied: r.Applied, Gen: r.Gen, Floor: r.Floor, Start: r.Start, End: len(r.Msgs), Msgs: r.Msgs[r.Start:]}
	*got = resetReplicaView{Up: true, Applied: g.specOp(f.Applied), Gen: int(f.Generation), Floor: g.specOp(f.Boundary), Start: int(f.Start), End: int(f.End)}
	var err error
	if got.Msgs, err = m.messages(f); err != nil {
		return m.unreadable("msgs", want.Msgs, err)
	}
	if r.Bookmark.Offset >= 0 {
		if want.Bookmark = &r.Bookmark; s.Bare { // a bare offset gets the current generation
			want.Bookmark.Generation = r.Gen
		}
	}
	for _, b := range m.Replica.Bookmarks() {
		got.Bookmark = &resetBookmark{Generation: int(b.Position.Generation), Offset: int(b.Position.Offset)}
	}
	if !s.Stale.has(m.name()) {
		want.Held, got.Held = r.Held, g.specOp(v.Last)
	}
	if g.transfers != nil {
		want.Given = s.Given[m.name()].N
		x, _, err := m.manifest()
		if err != nil {
			return m.unreadable("given", want.Given, err)
		}
		if x != nil {
			got.Given = g.specOp(x.Point.Applied)
		}
	}
	return nil
}

func (s *resetGroupState) completeParameters(a *behaviours.Act) {
	switch r := s.Rep[replicaName(a.Replica)]; a.Action {
	case behaviours.Propose, behaviours.StoreProgress:
		if a.With["k"] == "other" {
			set(a, "o", operation{Kind: "other"})
		} else {
			s.setRequest(a, s.Log[len(s.Log)-1])
		}
		unset(a, "k")
		set(a, "n", len(s.Log))
	case behaviours.Receive:
		set(a, "n", r.Held)
		set(a, "commit", min(s.Commit, r.Held))
	case observe.Commit:
		set(a, "n", s.Commit)
		if s.Commit < s.First {
			set(a, "first", s.First)
		}
		setWithout(a, s.Stale)
	case behaviours.Apply:
		set(a, "n", r.Applied)
	case observe.Answer:
		set(a, "q", consumerPoll)
		set(a, "r", s.Leader)
		fmt.Sscanf(s.Leader, "r%d", &a.Replica)
	case observe.ProcessCrash, observe.PowerLoss:
		joinSet(a, "s")
	case observe.Boot:
		set(a, "applied", r.Applied)
	case observe.StageManifest:
		unset(a, "s") // the sender is the leader
	}
}

// setRequest derives the client request that produces e, a Raft log entry of the TLA+ model. It stores
// that request in the parameters of TLA+ action a, so that the test can send it to the real leader.
func (s *resetGroupState) setRequest(a *behaviours.Act, e resetEntry) {
	switch e.Kind {
	case "advance":
		set(a, "o", operation{Kind: "advance", Offset: -1})
	case "store":
		set(a, "o", operation{Kind: "store", Key: keyName(consumer), Offset: e.Offset, Generation: e.Generation, Bare: s.Bare})
	default:
		set(a, "o", operation{Kind: "append", N: 1})
		set(a, "id", e.ID)
	}
}
