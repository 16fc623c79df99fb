package replay

import (
	"cmp"
	"slices"

	"purgelab/impl/observe"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
	"purgelab/traces/behaviours"
)

// This file compares the states of AgreedLog.

const agreedName = "agreed log"

// isAgreed reports whether TLC generated behaviour b from AgreedLog.tla, the specification of quorum
// replication.
func isAgreed(b *behaviours.Behaviour) bool { return declares(b, "acked") }

// valueOf returns the value by which AgreedLog.tla represents the log entry with the given data.
func valueOf(data []byte) string {
	const replicatedMark = 0xf6 // the first byte of an entry that needs no fsync
	switch {
	case len(data) == 0:
		return "empty"
	case data[0] == replicatedMark:
		return "replicated"
	}
	return "persisted"
}

// entries reads the replica's journal from disk d, for comparison with AgreedLog.tla. It omits the
// entries that this specification lacks: the ops that set up the group, and membership changes.
func (m *member) entries(d *crashfs.Disk) ([]agreedEntry, error) {
	jr, err := m.openJournal(d)
	if err != nil {
		return nil, err
	}
	defer jr.Close()
	var out []agreedEntry
	for n := jr.First(); n <= jr.Last(); n++ {
		line := m.g.basis + n - 1
		if line <= base || slices.Contains(m.g.agreed.admitted, line) {
			continue
		}
		es, err := jr.Entries(n, n+1, 1<<20)
		if err != nil {
			return nil, err
		}
		out = append(out, agreedEntry{valueOf(es[0].Data), m.g.agreed.terms[es[0].Term]})
	}
	return out, nil
}

// written returns the entries of a journal, and how many of them survive any power loss.
func (m *member) written() (all []agreedEntry, stable int, err error) {
	d := m.Disk.Clone()
	d.ProcessCrash()
	if all, err = m.entries(d); err != nil {
		return nil, 0, err
	}
	d = m.Disk.Clone()
	d.PowerLossKeeping(func(crashfs.Change) bool { return false })
	left, err := m.entries(d)
	if err != nil {
		return nil, 0, err
	}
	for stable < min(len(all), len(left)) && all[stable] == left[stable] {
		stable++
	}
	return all, stable, nil
}

// agreedState is a state of AgreedLog.tla, decoded from a behaviour.
type agreedState struct {
	//lint:ignore U1000 recordtype.go reads this marker by reflection
	partial
	Journal       map[string][]agreedEntry
	Stable, Acked map[string]int
	Suspect       map[string]int // notSuspect, lostAll, or the length that a suspect journal keeps
	Down          replicaSet
	// Due holds the replicas that synced during another action and still await their SyncJournal.
	Due        replicaSet
	Leader     replicaSet
	Commit     int
	Floor      int // the first op of the leader's term
	Basis, Inc int
}

const notSuspect, lostAll = -1, -2

// An agreedEntry is an entry of a replica's journal, in the form that AgreedLog.tla uses.
type agreedEntry struct {
	Value string `tla:"v"` // see valueOf
	Term  int    `tla:"t"`
}

// agreedReplicaView is the part of a replica's state that is compared with AgreedLog.tla, the model
// of quorum replication. It holds the journal entries of the current incarnation. If the replica may
// have lost acknowledged writes, its entries are not compared, only how many it claims to have.
type agreedReplicaView struct {
	Down, Suspect bool
	Journal       []agreedEntry
	Stable, Acked int
	Shows         *int // the journal length that a suspect replica reports; nil if it lost the journal
}

func (s *agreedState) check(g *group) error {
	return cmp.Or(checkMembers(g, "journal", s.Journal), checkMembers(g, "stable", s.Stable),
		checkMembers(g, "acked", s.Acked), checkMembers(g, "suspect", s.Suspect))
}

func (s *agreedState) compare(g *group) *Difference {
	want, got := newViews[agreedReplicaView](g, s.Leader)
	for _, m := range g.members[1:] {
		w, is := agreedReplicaView{Down: s.Down.has(m.name())}, agreedReplicaView{Down: m.Replica == nil}
		if diff := s.viewReplica(m, &w, &is); diff != nil {
			return diff
		}
		want.Rep[m.name()], got.Rep[m.name()] = w, is
	}
	want.Inc, got.Inc = s.Inc, int(g.incarnation)
	want.Basis, got.Basis = s.Basis, g.specOp(g.basis)
	if want.Leader != "" && got.Leader != "" && s.Commit >= s.Floor {
		want.Commit, got.Commit = s.Commit, g.specOp(g.members[g.lead].Replica.View().Committed)
	}
	return differ("", want, got)
}

// viewReplica fills in the state of a replica that the specification expects (want) and its actual
// state (got). It returns a difference if the replica's journal cannot be read.
func (s *agreedState) viewReplica(m *member, want, got *agreedReplicaView) *Difference {
	g, name := m.g, m.name()
	suspect := s.Suspect[name] != notSuspect
	if !want.Down && !got.Down {
		want.Suspect, got.Suspect = suspect, m.Replica.View().Joining
		if suspect && s.Suspect[name] != lostAll {
			want.Shows = new(len(s.Journal[name]))
		}
		if suspect {
			if e := m.Replica.Standing().Evidence; e.Intact {
				got.Shows = new(g.specOp(g.basis + e.Last - 1))
			}
		}
	}
	if suspect {
		return nil
	}
	want.Journal = s.Journal[name][s.Basis:]
	all, stable, err := m.written()
	if err != nil {
		return m.unreadable("journal", want.Journal, err)
	}
	if got.Journal = all; !s.Due.has(name) {
		want.Stable, got.Stable = max(s.Stable[name]-s.Basis, 0), stable
		// A replica may acknowledge less than the specification allows.
		want.Acked = s.Acked[name]
		got.Acked = max(want.Acked, g.specOp(g.basis+op.Number(g.agreed.acks[m.ID].op)-1))
	}
	return nil
}

func (s *agreedState) completeParameters(a *behaviours.Act) {
	joinSet(a, "by")
	if a.Action == observe.NewIncarnation {
		setWithout(a, s.Down)
	}
}
