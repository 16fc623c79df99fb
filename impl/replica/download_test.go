package replica

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/storage/journal"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// Both receivers of snapshots, download.go and base_snapshot.go, follow the protocol of package
// transfer. These tests check each of its rules for every purpose of a download.

// Without loss, a download needs no timer: each answer causes the next request.
func TestDownloadNeedsNoTick(t *testing.T) {
	forEachDonor(t, func(t *testing.T, d *donor) {
		x := d.newReceiver()
		offer := x.answers()[0]
		m := offer.Transfer.Offer
		intents := 0
		if d.purpose != catchUpFlat { // that design would purge at once
			intents = 1
			x.input(Input{Intents: []Intent{{Generation: 9}}})
		}
		require.Equal(t, []string{"StageManifest begun", "ask for chunks"}, x.deliver(offer))
		require.Equal(t, d.cfg.Transfer.Window, x.request.Transfer.Request.Chunks)
		var baseFirst op.Number
		if d.forBase() {
			baseFirst = x.copier().jr.First()
		}
		did := slices.Compact(x.finish())
		require.NoError(t, x.err)
		require.True(t, x.installed(), did)
		require.Len(t, x.Intents(), intents)
		require.Equal(t, x.member().ops.indexOf(m.Point.Applied), x.member().ops.jr.Last())
		require.LessOrEqual(t, x.member().ops.jr.State().Commit, x.member().ops.jr.Last())
		require.Equal(t, d.purpose == copyBase, slices.Contains(did, "ask for ops"))
		sender := d.replicas[d.from-1]
		require.Equal(t, max(m.Point.Applied, sender.member().ops.baseLast()), x.member().ops.applied)
		require.Equal(t, sender.member().ops.starts, x.member().ops.starts)
		term := m.Term
		if x.member().ops.jr.Last() == journal.Bootstrap {
			term = 1 // the placeholder op must be the same on all replicas
		} else {
			require.Equal(t, x.member().ops.jr.Last(), x.member().ops.jr.State().Commit)
		}
		require.Equal(t, term, datadir.LogOf(x.member().ops.jr).Term)
		if d.forBase() {
			require.Equal(t, x.member().ops.baseLast(), x.member().ops.lineage.base.Last())
			require.True(t, d.purpose != restoreBase || x.member().ops.base.First() == baseFirst, "a kept log needs the old base log")
		} else {
			require.Equal(t, []string{"ask for chunks", "StageState", "CommitInstall", "drop"}, did)
			i := slices.IndexFunc(x.events, func(e observe.Event) bool { return e.Action == observe.CommitInstall })
			require.Equal(t, []any{observe.Action(observe.StageState), observe.Action(observe.Boot), d.now}, []any{x.events[i-1].Action, x.events[i+1].Action, x.events[i+1].Time})
			require.NotContains(t, actionsOf(x.events), observe.Action(""))
		}
		x.requireNoLeak()
	})
}

func actionsOf(events []observe.Event) (actions []observe.Action) {
	for _, e := range events {
		actions = append(actions, e.Action)
	}
	return actions
}

// A message that does not fit the state of the download must change nothing.
func TestDownloadIgnoresStrayMessages(t *testing.T) {
	forEachDonor(t, func(t *testing.T, d *donor) {
		x := d.newReceiver()
		offer := x.answers()[0]
		x.deliver(offer)
		chunks := x.answers()
		drop := withTransfer(offer, transfer.Message{Drop: &transfer.Drop{Offer: offer.Transfer.ID}})
		otherDrop := withTransfer(offer, transfer.Message{Drop: &transfer.Drop{Offer: offer.Transfer.ID + 1}})
		corruptOffer := withTransfer(offer, transfer.Message{Offer: offer.Transfer.Offer})
		older := *offer.Transfer.Offer
		older.Point.Applied = older.Point.Boundary
		olderOffer := withTransfer(offer, transfer.Message{Offer: &older, ID: older.ID()})
		empty := withTransfer(offer, transfer.Message{})
		fromThird := func(m Message) Message {
			m.From = 6 - m.From - m.To
			m.Member = uint64(m.From)
			return m
		}
		ofLater := func(m Message) Message {
			m.Incarnation++
			return m
		}

		x = d.newReceiver()
		require.Empty(t, x.deliver(chunks[0], drop, empty, fromThird(offer), ofLater(offer), ofLater(drop)))
		require.Nil(t, x.pull())
		x.deliver(offer)
		pull, left := x.pull(), x.pull().Left()
		require.Empty(t, x.deliver(offer, corruptOffer, olderOffer, otherDrop, empty, fromThird(chunks[0]), fromThird(drop), ofLater(chunks[0])))
		if !d.forBase() {
			x.member().download.request(uint64(d.from), true)
		}
		require.Same(t, pull, x.pull())
		require.Equal(t, left, pull.Left())
		x.finish()
		require.True(t, x.installed(), x.err)
	})
}

// A corrupt message is refused and requested again. A manifest that contradicts itself ends the download.
func TestDownloadRefusesInvalidMessages(t *testing.T) {
	forEachDonor(t, func(t *testing.T, d *donor) {
		x := d.newReceiver()
		offer := x.answers()[0]
		require.Equal(t, []string{"RefuseTransfer wrong-checksum"}, x.deliver(withTransfer(offer, transfer.Message{Offer: offer.Transfer.Offer})))
		require.Equal(t, []string{"StageManifest begun", "ask for chunks"}, x.deliver(offer))
		chunk := *x.answers()[0].Transfer.Chunk
		chunk.Sum++
		require.Equal(t, []string{"RefuseTransfer wrong-checksum"}, x.deliver(withTransfer(offer, transfer.Message{Chunk: &chunk})))
		_, did := x.ticksUntil()
		require.Equal(t, []string{"ask for chunks"}, did)
		x.finish()
		require.True(t, x.installed(), x.err)

		for _, spoil := range []func(*transfer.Manifest){
			func(m *transfer.Manifest) { m.Term = 0 },
			func(m *transfer.Manifest) { m.Point.Extra = []byte{0xff} },
		} {
			x, m := d.newReceiver(), *offer.Transfer.Offer
			spoil(&m)
			require.Equal(t, []string{"RefuseTransfer contradiction"}, x.deliver(withTransfer(offer, transfer.Message{Offer: &m, ID: m.ID()})))
			require.Empty(t, x.deliver(offer), "it has given up this sender")
		}
	})
}

// A receiver repeats its request at a fixed interval. It gives up after fetchTries requests without
// progress, and a duplicate chunk is no progress.
func TestDownloadTimesOut(t *testing.T) {
	forEachDonor(t, func(t *testing.T, d *donor) {
		x := d.newReceiver()
		repeats := func(times int, want string) {
			for range times {
				n, did := x.ticksUntil()
				require.Equal(t, []any{fetchTicks, []string{want}}, []any{n, did})
			}
		}
		repeats(2, "ask for a manifest")
		x.input(Input{Tick: true})
		x.deliver(x.answers()...)
		repeats(fetchTries-2, "ask for chunks")
		x.input(Input{Tick: true})
		chunks := x.answers()
		require.Empty(t, x.deliver(chunks[0]), "the rest of the window is under way")
		require.Equal(t, []string{"ask for chunks"}, append(x.deliver(chunks[1:]...), x.work()...))
		repeats(fetchTries-1, "ask for chunks")
		x.deliver(chunks[0])
		repeats(1, "ask for chunks")
		x.ticksUntil()
		require.Nil(t, x.pull())
		x.requireNoLeak()
	})
}

// Once all chunks have arrived, the receiver must not ask for more, however long the install takes.
func TestCompleteDownloadAsksForNothing(t *testing.T) {
	forEachDonor(t, func(t *testing.T, d *donor) {
		x := d.newReceiver()
		for x.pull() == nil || x.pull().Left() > 0 {
			x.work()
			x.deliver(x.answers()...)
		}
		_, did := x.ticksUntil()
		require.Empty(t, did)
		x.work()
		x.finish()
		require.True(t, x.installed(), x.err)
	})
}

// However a download ends in the middle of a file, the receiver must close that file.
func TestInterruptedDownload(t *testing.T) {
	forEachDonor(t, func(t *testing.T, d *donor) {
		begun := func() (*receiver, Message) {
			x := d.newReceiver()
			offer := x.answers()[0]
			x.deliver(offer)
			x.deliver(x.answers()[0])
			return x, offer
		}
		x, _ := begun()
		x.requireNoLeak("release")

		x, offer := begun()
		did := x.deliver(withTransfer(offer, transfer.Message{Drop: &transfer.Drop{Offer: offer.Transfer.ID}}))
		require.Nil(t, x.pull())
		if !d.forBase() {
			require.Equal(t, []string{"DropTransfer", "ask for a manifest"}, did)
		}
		x.requireNoLeak("the sender withdraws the snapshot")
		if d.forBase() {
			require.Equal(t, []string{"RefuseTransfer recovering"}, d.newReceiver().deliver(withTransfer(offer, transfer.Message{Request: &transfer.Request{}})))
			return
		}

		third := 6 - d.from - d.cfg.ID
		x, _ = begun()
		x.member().download.request(uint64(third), true)
		require.Equal(t, []any{observe.Action(observe.DropTransfer), uint64(third)}, []any{x.events[len(x.events)-1].Action, x.member().download.fetch.from})
		x.requireNoLeak("another member makes an offer")

		x, _ = begun()
		heartbeat := &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(third)), To: new(uint64(d.cfg.ID)), Term: new(uint64(99))}
		x.deliver(Message{From: third, Incarnation: offer.Incarnation, Raft: heartbeat})
		require.Equal(t, []string{"DropTransfer"}, x.input(Input{Tick: true}))
		x.requireNoLeak("another member leads")
	})
}

// A receiver must not continue a download after a disk error, because the snapshot may be incomplete. It
// either stops, or discards the download. After the install, it must retry the work that has failed.
func TestDiskErrorEndsDownload(t *testing.T) {
	forEachDonor(t, func(t *testing.T, d *donor) {
		for rule := faultfs.New(faultfs.FailBefore); ; rule.Nth++ {
			x := d.newReceiver()
			var failed *faultfs.Error
			installedBefore := false
			x.faults.Add(rule)
			x.faults.Hit = func(e *faultfs.Error) {
				failed, installedBefore = e, x.installed()
				x.disk.LogCalls(true)
			}
			x.finish()
			switch {
			case failed == nil:
				require.True(t, x.installed())
				return
			case x.err != nil:
				require.ErrorIs(t, x.err, faultfs.ErrInjected)
			case needsNoAnswer(failed, x.disk.Calls()):
			case installedBefore:
				require.False(t, x.View().Idle, failed)
			default:
				require.False(t, x.installed() || d.forBase(), failed)
				require.Equal(t, []any{true, ""}, []any{x.pull() == nil, x.View().Staging}, failed)
				require.NotEqual(t, "syncdir", failed.Op, "it must stop after %v", failed)
			}
		}
	})
}

// needsNoAnswer reports whether a failed call only served to avoid the next one: the creation or removal of
// a directory, or the write of a manifest that may be there already.
func needsNoAnswer(failed *faultfs.Error, next []crashfs.Call) bool {
	if len(next) == 0 {
		return false
	}
	return failed.Op == "list" && next[0].Path == failed.Path && (next[0].Op == "mkdir" || next[0].Op == "remove") ||
		next[0].Path == failed.Path+".tmp" && next[0].Label == "transfer.offer.create"
}

// A download resumes where an earlier one has stopped, whether or not the process has restarted.
func TestDownloadResumes(t *testing.T) {
	d := newDonor(t, catchUpLater, nil)
	for _, restart := range []bool{false, true} {
		for rounds, want := range []string{"StageManifest begun", "StageManifest resumed"} {
			x := d.newReceiver()
			for range 1 + 3*rounds {
				x.deliver(x.answers()...)
			}
			x.member().download.abandon()
			if restart {
				x.reopen()
			}
			x.member().download.request(uint64(d.from), true)
			x.collect(x.out.Output)
			x.disk.LogCalls(true)
			require.Equal(t, want, x.deliver(x.answers()...)[0])
			require.False(t, slices.ContainsFunc(x.disk.Calls(), func(c crashfs.Call) bool { return strings.HasPrefix(c.Path, d.cfg.Dir+"/h1/offer") }))
			x.finish()
			require.Equal(t, "h1", x.View().Home)
		}
	}
}

// A snapshot that does not fit is not downloaded. A partial one is discarded then, which may make room.
func TestDownloadNeedsRoom(t *testing.T) {
	d := newDonor(t, catchUpLater, nil)
	for _, partial := range []bool{false, true} {
		x := d.newReceiver()
		offer := x.answers()[0]
		if partial {
			x.deliver(offer)
			x.member().download.abandon()
			x.member().download.request(uint64(d.from), true)
		}
		x.cfg.Space = func() Space { return Space{} }
		require.Empty(t, x.deliver(offer))
		require.Nil(t, x.member().download.fetch)
		require.Empty(t, x.View().Staging)
		require.Equal(t, partial, x.member().sched.delayed(), "only a removal needs a retry")
	}
}

// The ops between a snapshot and the base log must not be missing.
func TestSnapshotMustReachTheBaseLog(t *testing.T) {
	d := newDonor(t, restoreBase, nil)
	for gap, accepted := range []bool{true, false} {
		x := d.newReceiver()
		offer := x.answers()[0]
		m := *offer.Transfer.Offer
		m.Point.Applied = x.copier().jr.First() - 1 - op.Number(gap)
		x.deliver(withTransfer(offer, transfer.Message{Offer: &m, ID: m.ID()}))
		require.Equal(t, []bool{accepted, accepted}, []bool{x.pull() != nil, x.copier().pullFrom != 0})
	}
}
