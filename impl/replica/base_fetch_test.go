package replica

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store/memstore"
	"purgelab/impl/storage/journal"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// newBaseDonor returns a cluster in a new incarnation. If local is true, the receiver is the machine that has
// the chosen log. Otherwise that machine has finished its copy, and is the sender.
func newBaseDonor(t *testing.T, local bool, compact Compaction, s *memstore.Store, messages ...string) *donor {
	var f engine.Factory
	if s != nil {
		f = over(s)
	}
	c := newStoreCluster(t, func(cfg *Config) { moving(cfg); cfg.Transfer.Budget, cfg.Compact = 0, compact }, f, f, f)
	for _, m := range messages {
		c.append(m)
	}
	c.history(8, 0)
	c.pass(2)
	d := &donor{cluster: c, purpose: copyBase, store: s, from: c.begin()}
	if local {
		d.setAside(d.from)
		return d
	}
	d.setAside(d.from%3 + 1)
	c.step(d.from, Input{Work: true})
	c.pass(2)
	return d
}

// copyAll runs a copy of the base to its end. A copy from another machine needs one tick to begin.
func (x *receiver) copyAll() []string {
	if x.err != nil {
		return nil
	}
	return slices.Concat(x.input(Input{Tick: true}), x.work(), x.finish())
}

// A copy of the base must stop at any disk error, and leave no file open. Without an error it needs no retry.
func TestDiskErrorStopsACopy(t *testing.T) {
	for _, local := range []bool{false, true} {
		for _, compact := range []Compaction{{}, {Ops: 2}} {
			d := newBaseDonor(t, local, compact, nil)
			for rule, done := faultfs.New(faultfs.FailBefore), false; !done; rule.Nth++ {
				var failed *faultfs.Error
				started := false
				x := d.open(func(x *receiver) {
					x.faults.Add(rule)
					x.faults.Hit = func(e *faultfs.Error) {
						failed, started = e, x.Replica != nil && x.running()
						x.disk.LogCalls(true)
					}
				})
				did := x.copyAll()
				if done = failed == nil || started; done {
					require.NoError(t, x.err)
					require.True(t, x.running())
					require.Equal(t, local, len(did) == 0, did)
					require.Equal(t, compact.On(), x.member().cause.baseSnapshot)
				} else if !needsNoAnswer(failed, x.disk.Calls()) {
					require.ErrorIs(t, x.err, faultfs.ErrInjected, failed)
					x.requireNoLeak(failed)
				}
			}
		}
	}
}

// A copy closes the chosen log once, and stops if that fails.
func TestCopyClosesItsSource(t *testing.T) {
	x := newBaseDonor(t, true, Compaction{}, nil).open(func(*receiver) {})
	x.files.closeErr = vfs.ErrFailed
	x.copyAll()
	require.ErrorIs(t, x.err, vfs.ErrFailed)
	require.NoError(t, x.Release())
}

// A local copy into a store waits while the store has a backlog.
func TestLocalCopyWaitsForTheStore(t *testing.T) {
	d := newBaseDonor(t, true, Compaction{Ops: 2}, &memstore.Store{}, slices.Repeat([]string{strings.Repeat(".", 950<<10)}, 10)...)
	x := d.open(func(*receiver) {})
	for x.mode.hasWork() {
		x.input(Input{Work: true})
	}
	require.Positive(t, x.pull().Left())
	x.work()
	require.True(t, x.installed(), x.err)
}

// A base that does not fit into one message is requested part by part, from the machine that has answered.
func TestBaseIsCopiedInParts(t *testing.T) {
	large := strings.Repeat(".", applyBytes/2)
	d := newBaseDonor(t, false, Compaction{}, nil, large, large, large)
	x := d.open(func(*receiver) {})
	x.input(Input{Request: &Request{Op: &op.Request{Kind: op.Append}}})
	require.Equal(t, op.NotReady, x.out.Answers[0].Reply.Code)
	x.input(Input{Tick: true})
	var last Message
	for parts := 0; x.request != nil; parts++ {
		require.Equal(t, d.from, x.request.To)
		last = x.answers()[0]
		require.Equal(t, parts < 2, x.deliver(last) != nil)
	}

	// The copy is complete, and only disk work may end it.
	last.Base = &BasePart{From: x.copier().jr.Last() + 1, First: 99, Segments: last.Base.Segments}
	require.Empty(t, x.deliver(last))
	_, did := x.ticksUntil()
	require.Empty(t, did)
	require.Equal(t, x.copier().spans[0].Last, x.View().BaseCopied)
	x.work()
	require.True(t, x.running())
}

// A restarted replica may get the answer to a request of its previous process before it has asked anyone.
func TestAnswerToTheProcessBeforeARestart(t *testing.T) {
	large := strings.Repeat(".", applyBytes/2)
	for _, compact := range []Compaction{{}, {Ops: 2}} {
		d := newBaseDonor(t, false, compact, nil, large, large, large)
		x := d.open(func(*receiver) {})
		x.input(Input{Tick: true})
		late := x.answers()
		x.reopen()
		x.deliver(late...)
		x.finish()
		require.NoError(t, x.err)
		require.True(t, x.running(), "the copy needs no tick")
	}
}

// If the sender compacts the ops that a partial copy lacks, the copy starts over.
func TestCopyRestartsAfterACompaction(t *testing.T) {
	d := newBaseDonor(t, false, Compaction{Ops: 2}, nil)
	for _, fails := range []bool{false, true} {
		x := d.open(func(*receiver) {})
		require.NoError(t, x.copier().jr.Append(nil, []raftlog.Entry{{Op: 2, Term: 1}}))
		x.input(Input{Tick: true})
		if fails {
			x.faults.Add(faultfs.Rule{Action: faultfs.FailBefore, Op: "remove", Nth: 1, Times: 1})
		}
		x.copier().pullFrom = d.from
		require.Empty(t, x.deliver(x.answers()...))
		require.Zero(t, x.copier().pullFrom)
		if fails {
			require.ErrorIs(t, x.err, faultfs.ErrInjected)
			continue
		}
		require.Equal(t, journal.Bootstrap, x.View().BaseCopied)
		x.copier().turn, x.copier().delay = 0, 0
		x.copyAll()
		require.True(t, x.installed(), x.err)
		x.requireNoLeak()
	}
}

// Ops of the base are of no use while its snapshot is downloaded, or if only the snapshot is missing.
func TestLateBasePartIsIgnored(t *testing.T) {
	for _, p := range []purpose{copyBase, restoreBase} {
		x := newDonor(t, p, nil).newReceiver()
		late := x.answers()[0]
		if p == copyBase {
			x.deliver(late)
		}
		next, _ := x.copier().missing()
		late.Transfer, late.Base = nil, &BasePart{From: next, Segments: []wireSpan{{Last: 99}}, Entries: []raftlog.Entry{{Op: next, Term: 9}}}
		require.Empty(t, x.deliver(late))
		require.Equal(t, next-1, x.View().BaseCopied)
	}
}

// If ops of the base arrive first, from a machine that has not compacted them, a snapshot must not precede them.
func TestLateOfferOfTheBaseIsIgnored(t *testing.T) {
	x := newDonor(t, copyBase, nil).newReceiver()
	offer := x.answers()[0]
	require.NoError(t, x.copier().jr.Append(nil, []raftlog.Entry{{Op: 2, Term: 1}}))
	require.Empty(t, x.deliver(offer))
	require.Nil(t, x.pull())
}

// A replica asks the chosen machine first and most often, and never itself.
func TestOrderOfPeers(t *testing.T) {
	for _, x := range []struct {
		id           int
		snapshotOnly bool
		want         []int
	}{{2, false, []int{1, 1, 3, 1}}, {1, false, []int{2, 3, 2, 3}}, {2, true, []int{1, 3, 1, 3}}} {
		c := &baseCopy{snapshotOnly: x.snapshotOnly}
		c.process = &process{cfg: Config{ID: x.id, Members: []int{1, 2, 3}, Base: &Base{Machine: 1}}}
		require.Equal(t, x.want, []int{c.nextPeer(), c.nextPeer(), c.nextPeer(), c.nextPeer()})
	}
}

// Only the chosen machine may report the base as lost. An answer without ops is no reason to ask the same peer again.
func TestUnansweredRequestsForTheBase(t *testing.T) {
	x := newBaseDonor(t, false, Compaction{}, nil).open(func(*receiver) {})
	for range 4 * baseRequestTries {
		x.ticksUntil()
	}
	require.False(t, x.Standing().Baseless)

	answer, turn := x.answers()[0], x.copier().turn
	answer.Base.Entries = nil
	x.deliver(answer)
	require.Equal(t, turn+1, x.copier().turn)
}

func TestSourceOfTheBase(t *testing.T) {
	d := newBaseDonor(t, true, Compaction{}, nil)
	chosen := *d.cfg.Base
	open := func(members []int, change func(*Base)) *receiver {
		base := chosen
		change(&base)
		d.cfg.Base, d.cfg.Members = &base, members
		return d.open(func(*receiver) {})
	}
	x := open([]int{1, 2, 3}, func(b *Base) { b.Machine = 0 })
	require.Empty(t, x.copyAll())
	require.Equal(t, journal.Bootstrap, x.View().Base, "no log has survived")

	// Without peers, a replica that cannot open the chosen log must say why.
	shorter := open([]int{d.from}, func(b *Base) { b.Last++ }).err
	require.ErrorContains(t, shorter, "has no log of incarnation 1")
	require.ErrorIs(t, shorter, corrupt.ErrCorrupt)
	require.ErrorContains(t, open([]int{d.from}, func(b *Base) { b.Past = nil }).err, "has no directory")
}

// A complete base is never written again, and a corrupt one is not mistaken for a partial copy.
func TestRestoringASnapshotLeavesTheBaseAlone(t *testing.T) {
	d := newDonor(t, restoreBase, nil)
	x := d.newReceiver()
	x.faults.Add(faultfs.Rule{Action: faultfs.FailBefore, Label: "replica.base", Nth: 1, Times: 1})
	x.finish()
	require.True(t, x.installed(), x.err)

	x = d.newReceiver()
	require.NoError(t, x.disk.Rot(d.cfg.Dir+"/base-log/start", 33, 1))
	require.ErrorIs(t, x.copier().openBaseLog(), corrupt.ErrCorrupt)
	sufficient, err := x.directory().CheckBase()
	require.NoError(t, err)
	require.False(t, sufficient)
	require.NotRegexp(t, "base", x.list(""))
}
