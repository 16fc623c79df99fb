package replay

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"strings"

	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/journal"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
	"purgelab/traces/behaviours"
)

// This file handles replicas that lose writes: one rejoins as a new member, or the group starts
// a new incarnation. Op numbers continue across incarnations. The specification lacks the
// implementation's first ops, and has an additional op at the start of each incarnation:
//
//	specification   - - -  1 2 3  4      5 6 7  8      9
//	                              begin         begin
//	implementation  1 2 3  4 5 6  -      7 8 9  -      10
//	                base                        9 is the last op of the base
//	                                            of the third incarnation

// implOp converts op number n from the TLA+ specification's numbering to the replicas'. The
// specification begins each new incarnation with a marker op, which the replicas do not have. A
// marker op is mapped to the last real op before it.
func (g *group) implOp(n int) op.Number {
	at := n + base
	for _, s := range g.begun {
		if n >= s {
			at--
		}
	}
	return g.agreed.withAdmissions(op.Number(max(at, base)))
}

// specOp converts op number n from the replicas' numbering to the TLA+ specification's. It returns 0
// for the replicas' first ops, which the specification omits: they create the partition, start the
// first leader's term and register the client session.
func (g *group) specOp(n op.Number) int {
	x := max(int(n), base) - base - g.agreed.admissions(n)
	for _, s := range g.begun {
		if x >= s {
			x++
		}
	}
	return x
}

// reached returns how far a replica whose log ends at op n has got in the TLA+ specification's log.
// The specification begins each new incarnation with a marker op, which replicas do not have. Marker
// ops that directly follow op n count as reached.
func (g *group) reached(n op.Number) int {
	x := g.specOp(n)
	for slices.Contains(g.begun, x+1) {
		x++
	}
	return x
}

// raftIndex converts the specification's op number n to an index in the current incarnation's Raft
// log. It returns 1 for an op from before that incarnation.
func (g *group) raftIndex(n int) uint64 { return uint64(max(g.implOp(n), g.basis) - g.basis + 1) }

// PolicyOf returns the durability policy that replicas need in order to reproduce b, an execution of
// the TLA+ specification. The default is "persisted": messages and bookmarks are fsynced before they
// are acknowledged.
func PolicyOf(b *behaviours.Behaviour) (p replica.Policy) {
	if slices.ContainsFunc(b.Acts, func(a behaviours.Act) bool { return a.Action == observe.BeginSequence }) {
		return replica.Policy{Messages: replica.Replicated, Bookmarks: replica.Replicated}
	}
	var persisted struct{ Messages, Bookmarks bool }
	if !declares(b, "persisted") || decode("", b.Acts[0].State["persisted"], &persisted) != nil {
		return p
	}
	if !persisted.Messages {
		p.Messages = replica.Replicated
	}
	if !persisted.Bookmarks {
		p.Bookmarks = replica.Replicated
	}
	return p
}

// VariantsOf returns the options that a replica needs in order to reproduce b, an execution of the
// TLA+ specification. It sets InPlace if b's states say so. It sets RetrySync if b contains a failed
// fsync during a reset-record purge. With that option the replica retries the fsync; without it, the
// replica would reboot.
func VariantsOf(b *behaviours.Behaviour) replica.Variants {
	if declares(b, "inPlace") {
		return replica.Variants{InPlace: true}
	}
	return replica.Variants{RetrySync: slices.ContainsFunc(b.Acts, func(a behaviours.Act) bool { return a.Action == observe.SyncFails && a.With["step"] != nil })}
}

// A change is a Raft membership change for a rejoining replica. Rejoining takes several changes, such
// as adding the replica as a learner and promoting it to a voter. Here step says which change this
// is, n is its op number, and id is the replica.
type change struct {
	n    int
	id   int
	step string
}

// proposeChange makes the leader propose one of the Raft membership changes by which a replica
// rejoins the group. a.Step selects it: "learner" adds the replica, "voter" promotes it, and "end"
// completes the change. The replica must request the first two; the leader proposes "end" by itself.
func (g *group) proposeChange(a *groupAct) error {
	id, err := replicaOf("of", a.Of, len(g.members)-1)
	if err != nil {
		return &invalidAction{err.Error()}
	}
	c := change{n: a.N, id: id, step: a.Step}
	if g.members[id].Replica == nil && c.step != "end" {
		return errDown
	}
	g.change = c
	if c.step == "end" {
		return g.runConsensus(g.members[g.lead])
	}
	if c.step == "voter" { // the leader promotes only a learner that has caught up
		commit := a.Commit
		if err := g.replicate(c.id, commit, commit); err != nil {
			return err
		}
	}
	const most = 100 // ticks; longer than the interval of join requests
	for range most {
		g.aside = nil
		if err := g.step(g.members[c.id], replica.Input{Tick: true}); err != nil {
			return err
		}
		for _, x := range g.aside {
			if x.Join != 0 && x.To == g.lead {
				if err := g.step(g.members[g.lead], replica.Input{Message: &x}); err != nil {
					return err
				}
				return g.runConsensus(g.members[g.lead])
			}
		}
	}
	return &notTaken{joinRequest}
}

// catchUpLearner sends the log up to op n to a new Raft learner, if op n is the membership change
// that added that learner. Otherwise it does nothing.
func (g *group) catchUpLearner(n int) error {
	c := g.change
	if c.n != n || c.step != "learner" {
		return nil
	}
	g.members[c.id].apart = false
	return g.replicate(c.id, n, n)
}

// journalDir returns the directory of the member's journal.
func (m *member) journalDir() string { return path.Join(m.dir(), m.dataDir, "journal") }

// openJournal opens the member's journal on a copy of its disk.
func (m *member) openJournal(d *crashfs.Disk) (*journal.Journal, error) {
	jr, _, err := journal.Open(journal.Options{FS: d.FS(), Dir: m.journalDir(), Identity: m.identity(), FileBytes: journalBytes})
	return jr, err
}

// losePower simulates a power loss that keeps the journal up to op n and drops every other unsynced
// change. To find the writes to keep, it tries ever shorter prefixes of the unsynced journal writes
// on copies of the disk.
func (m *member) losePower(n int) error {
	writes, dir := 0, m.journalDir()+"/"
	prefix := func(count int) func(crashfs.Change) bool {
		return func(c crashfs.Change) bool {
			of := !c.Names() && strings.HasPrefix(c.Path, dir)
			if of {
				writes = max(writes, c.Nth+1)
			}
			return of && c.Nth < count
		}
	}
	m.Disk.Clone().PowerLossKeeping(prefix(0)) // a dry run that sets writes
	for count := writes; count >= 0; count-- {
		d := m.Disk.Clone()
		d.PowerLossKeeping(prefix(count))
		jr, err := m.openJournal(d)
		if err != nil {
			return err
		}
		// Under AgreedLog, the journal may also hold membership ops, which the specification lacks.
		admitted := m.g.agreed != nil && m.g.specOp(m.g.basis+jr.Last()-1) == n
		if admitted || uint64(jr.Last()) == m.g.raftIndex(n) {
			m.crash(host.SelectivePowerLoss(prefix(count)))
			return jr.Close()
		}
	}
	return &notTaken{observe.PowerLoss}
}

// takeRejoin performs the TLA+ action Rejoin: it gives a replica an empty disk, so that the replica must
// rejoin the group as a new member. The disk is kept if the replica lost power under a policy that
// acknowledges writes without an fsync. Such a replica may have lost writes, so it rejoins anyway.
func takeRejoin(g *group, a *groupAct) error {
	m := g.of(a)
	if !m.Off || g.policy == (replica.Policy{}) {
		if err := m.replaceDisk(); err != nil {
			return err
		}
	}
	m.apart = true
	if len(g.has) > 0 {
		g.has[m.ID] = 0
	}
	return nil
}

func takeNewIncarnation(g *group, a *groupAct) error {
	if most := a.MostCommon; most != nil {
		g.most = append(g.most, op.Position{Incarnation: g.incarnation, Generation: most.G, Offset: most.O})
	}
	again := false
	for _, m := range g.members[1:] {
		if m.Replica != nil || slices.Contains(g.ids(a.Without), m.ID) {
			continue
		}
		again = again || m.missed != nil
		if err := m.open(); err != nil {
			return err
		}
	}
	// The incarnation has already started, and the metadata plane now has the remaining log reports.
	if again {
		return g.copyBases()
	}
	return g.startIncarnation(false)
}

// startIncarnation makes the running replicas stop and report their logs, lets the metadata plane
// (or an operator) choose the log to continue from, and restarts the replicas from that log.
func (g *group) startIncarnation(operator bool) error {
	if g.watch != nil {
		g.watch.Ending(g.incarnation)
	}
	if err := g.decideIncarnation(operator); err != nil {
		return err
	}
	old, was := g.members[1].dir(), make([]replica.Config, len(g.members))
	for _, m := range g.members[1:] {
		was[m.ID] = m.config()
	}
	g.incarnation = g.Planned(1).Incarnation
	for _, m := range g.members[1:] {
		if m.Replica == nil {
			m.missed = cmp.Or(m.missed, &was[m.ID])
			continue
		}
		m.adoptBase(was[m.ID])
		if err := m.open(); err != nil {
			return err
		}
	}
	g.lead, g.Queue, g.change, g.has = 0, nil, change{}, nil
	if err := g.copyBases(); err != nil {
		return err
	}
	g.basis = g.up()[0].Replica.View().Base
	if g.agreed != nil {
		g.agreed.startIncarnation(len(g.members))
	} else {
		g.begun = append(g.begun, g.reached(g.basis)+1)
	}
	for _, m := range g.up() {
		m.dataDir = m.Replica.View().Home
		if err := errors.Join(m.replayBase(), host.RemoveAll(m.Disk.FS(), "replay.remove", old)); err != nil {
			return err
		}
	}
	return nil
}

// adoptBase configures replica m for a new incarnation. Each incarnation starts from one replica's
// old log, which the metadata plane selects, and adoptBase points m at that log. The argument is m's
// configuration in its previous incarnation.
func (m *member) adoptBase(was replica.Config) {
	past := []replica.Past{{Incarnation: was.Incarnation, Dir: was.Dir}}
	if was.Base != nil {
		past = append(past, was.Base.Past...)
	}
	m.base = host.Base(m.g.Planned(m.ID))
	m.base.Past = past // only the incarnations that this member ran
	m.apart, m.pull, m.saved = false, fetch{}, 0
}

// checkAgreement checks a NewIncarnation event e. In it, a replica claims that the new incarnation has the
// same messages as the previous one up to some generation and offset. If that position is invalid, or
// higher than the specification allows, the mismatch is stored in g.claimed and fails the replay.
func (g *group) checkAgreement(e *observe.Event) {
	if g.agreed != nil {
		return // AgreedLog does not model positions
	}
	at, err := op.ParsePosition(e.Key)
	if i := e.Count - 2; err != nil || i < 0 || i >= len(g.most) {
		g.claimed = &Difference{Field: "agreed", Want: none, Got: e.Key}
	} else if most := g.most[i]; at.Generation > most.Generation || at.Generation == most.Generation && at.Offset > most.Offset {
		g.claimed = &Difference{Field: "agreed", Want: "at most " + most.String(), Got: e.Key}
	}
}

// copyBases runs the replicas until all have copied the log from which the new incarnation continues.
func (g *group) copyBases() error {
	const most = 1000 // rounds of work and ticks
	for range most {
		copying := false
		for _, m := range g.members[1:] {
			if m.Replica == nil || !m.Replica.View().Copying {
				continue
			}
			copying = true
			for _, in := range []replica.Input{{Work: true}, {Tick: true}} {
				if err := g.step(m, in); err != nil {
					return err
				}
			}
		}
		if !copying {
			return nil
		}
		list := g.aside
		g.aside = nil
		for _, x := range list {
			if x.Base != nil {
				if err := g.Deliver(&x); err != nil {
					return err
				}
			}
		}
	}
	return errors.New("no replica has the log that the new incarnation continues from")
}

// replayBase makes the replica apply all ops that the new incarnation inherited.
func (m *member) replayBase() error {
	const most = 1000 // steps
	for range most {
		v, job := m.Replica.View(), replica.ApplyOne
		if v.Facts.Applied >= m.g.basis {
			return nil
		}
		if v.Purging {
			job = replica.PurgeOn
		}
		if err := m.g.step(m, replica.Input{Work: true, Job: job}); err != nil {
			return err
		}
	}
	return &notTaken{observe.NewIncarnation}
}

// dir is the data directory of the current incarnation.
func (m *member) dir() string { return host.Dir(0, m.g.incarnation) }

// replaceDisk gives the replica an empty disk, which its next boot finds unformatted.
func (m *member) replaceDisk() error {
	m.Disk = crashfs.New()
	return m.Prepare(m.Incarnation)
}
