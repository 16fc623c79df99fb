package replica

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/consensus"
	"purgelab/impl/defect"
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/replica/internal/session"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store/memstore"
	"purgelab/impl/storage/record"
	"purgelab/impl/storage/segment"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// A replica refuses a snapshot if and only if it has committed the snapshot's last op, or has that op in its
// log with the same term.
func TestInstallNeedsAnOpBeyondTheLog(t *testing.T) {
	for _, p := range []purpose{catchUpFirst, catchUpLater} {
		x := newDonor(t, p, nil).newReceiver()
		m := *x.answers()[0].Transfer.Offer
		committed := x.member().ops.last()
		x.member().ops.committed = committed
		for i := range uint64(3) {
			require.NoError(t, x.member().ops.jr.Append(nil, []raftlog.Entry{{Op: x.member().ops.jr.Last() + 1, Term: 11 + i}}))
		}
		for beyond := range op.Number(5) {
			for m.Term = 10; m.Term <= 14; m.Term++ {
				m.Point.Applied = committed + beyond
				inLog := beyond <= 3 && m.Term == 10+uint64(beyond)
				require.Equal(t, beyond == 0 || inLog, x.member().download.checkFresh(&m) != nil, "%s: op %d, term %d", p, m.Point.Applied, m.Term)
			}
		}
		m.Point.Generation--
		reason, _ := transfer.Refused(x.member().download.checkFresh(&m))
		require.Equal(t, transfer.Rewinds, reason)
	}
}

// partialDownload returns a receiver that has abandoned a download after a few chunks.
func (d *donor) partialDownload() *receiver {
	x := d.newReceiver()
	for range 3 {
		x.deliver(x.answers()...)
	}
	x.member().download.abandon()
	return x
}

func (x *receiver) list(dir string) []string {
	names, _ := x.disk.FS().List(x.cfg.Dir + dir) // a missing directory counts as empty
	return names
}

// A partial snapshot stays until the replica has committed its last op.
func TestPartialSnapshotBecomesObsolete(t *testing.T) {
	x := newDonor(t, catchUpLater, nil).partialDownload()
	for _, x.member().ops.committed = range []op.Number{x.member().download.staged.op - 1, x.member().download.staged.op} {
		require.NotEmpty(t, x.View().Staging)
		x.member().download.tick(x.member().raft.Status().Leader)
	}
	require.Empty(t, x.View().Staging)
}

// Startup removes a download that it cannot resume, even if compaction has been turned off.
func TestUnusableDownloadIsRemoved(t *testing.T) {
	x := newDonor(t, catchUpLater, nil).partialDownload()
	require.NoError(t, x.disk.FS().Remove("test", x.cfg.Dir+"/h1/offer"))
	x.cfg.Compact = Compaction{}
	x.reopen()
	x.work()
	require.NotContains(t, x.list(""), "h1/")
	x.reopen()
	require.False(t, x.member().download.oldDirs)
	x.cfg.Compact.Ops = 10
	x.reopen()
	require.True(t, x.member().download.oldDirs, "with compaction, every startup looks for old directories")
}

// A download of another snapshot into the same directory keeps only the segments that it may reuse.
func TestDownloadClearsAnEarlierOne(t *testing.T) {
	d := newDonor(t, catchUpLater, nil)
	x := d.partialDownload()
	fs, dir, segments := x.disk.FS(), x.cfg.Dir+"/h1", x.list("/h1/gen-3")
	require.NoError(t, fs.Mkdir("test", dir+"/gen-2"))
	for _, name := range []string{"/marker", "/gen-3/checkpoint", "/offer"} {
		require.NoError(t, record.Write(fs, "test", dir+name, x.cfg.identity(), (&transfer.Manifest{Term: 1}).Encode()))
	}
	x.member().download.request(uint64(d.from), true)
	x.collect(x.out.Output)
	offer := x.answers()[0]
	x.deliver(offer)
	require.Equal(t, []string{"gen-3/", "offer"}, x.list("/h1"))
	require.Equal(t, segments, x.list("/h1/gen-3"))
	saved, err := transfer.Staged(fs, dir, x.cfg.identity())
	require.NoError(t, err)
	require.Equal(t, offer.Transfer.ID, saved.ID())
}

// complete returns a receiver that has all chunks, but has not begun to install them.
func (d *donor) complete() *receiver {
	x := d.newReceiver()
	for x.pull() == nil || x.pull().Left() > 0 {
		x.deliver(x.answers()...)
	}
	return x
}

// The state of a snapshot is written once, and not again after an error.
func TestSnapshotStateIsWrittenOnce(t *testing.T) {
	d := newDonor(t, catchUpFirst, nil)
	x := d.complete()
	var did []string
	for range 10 {
		did = append(did, x.input(Input{Work: true, Job: Stage})...)
	}
	require.Equal(t, []string{"StageState"}, did)

	x = d.complete()
	x.faults.Add(faultfs.New(faultfs.FailBefore))
	for range 2 {
		_, _, err := x.pull().Step()
		require.ErrorIs(t, err, faultfs.ErrInjected)
	}
}

func TestChunkBeyondTheSnapshotIsIgnored(t *testing.T) {
	pull := newDonor(t, catchUpFirst, nil).complete().pull()
	m := pull.Manifest()
	for _, at := range []int64{0, segment.FirstByte} {
		chunk := &transfer.Chunk{Offer: m.ID(), Piece: len(m.Point.Pieces), At: at, Data: []byte("more")}
		chunk.Seal()
		stored, err := pull.Take(chunk)
		require.NoError(t, err)
		require.False(t, stored)
	}
}

// A snapshot from before the first purge has no purge marker.
func TestSnapshotOfGenerationZero(t *testing.T) {
	for _, design := range []Config{{Design: Ordered}, {Design: ResetRecord}, {Variants: Variants{InPlace: true}}} {
		c := newClusterOf(t, 3, func(cfg *Config) { moving(cfg); cfg.Design, cfg.Variants = design.Design, design.Variants })
		c.elect()
		id := c.leader()%3 + 1
		c.crash(id, false)
		c.history(20, 0)
		c.cfg.Sink = nil // a replica must work without one
		require.NoError(t, c.boot(id))
		c.reach("an install", c.whole)
		names, err := c.disks[id-1].FS().List("p0/h1")
		require.NoError(t, err)
		require.NotRegexp(t, `marker|purge`, names)
	}
}

// The reset-record design writes its purge records after the checkpoint, and removes those of an earlier download.
func TestResetRecordDownload(t *testing.T) {
	d := newDonor(t, catchUpFlat, nil)
	x := d.partialDownload()
	before := x.list("/h1")
	for _, name := range []string{"/h1/checkpoint", "/h1/purge.gen"} {
		require.NoError(t, record.Write(x.disk.FS(), "test", x.cfg.Dir+name, x.cfg.identity(), nil))
	}
	x.member().download.request(uint64(d.from), true)
	x.collect(x.out.Output)
	x.deliver(x.answers()...)
	require.Equal(t, before, x.list("/h1"))

	var renames []vfs.Label
	x.disk.Watch(func(label vfs.Label) {
		if strings.HasPrefix(string(label), "transfer.") && strings.HasSuffix(string(label), ".rename") {
			renames = append(renames, label)
		}
	})
	x.finish()
	require.Equal(t, []vfs.Label{"transfer.checkpoint.rename", "transfer.reset.rename", "transfer.gen.rename"}, renames)
}

// The defect that skips the fsync of a downloaded segment must reach the reset-record engine too.
func TestResetRecordDownloadSyncsItsSegments(t *testing.T) {
	d := newDonor(t, catchUpFlat, nil)
	for _, d.cfg.Defects = range []defect.Set{0, defect.InstallBeforeSync} {
		x, synced := d.newReceiver(), false
		x.disk.Watch(func(label vfs.Label) { synced = synced || label == "transfer.chunk.sync" })
		x.finish()
		require.Equal(t, d.cfg.Defects == 0, synced)
	}
}

// One chunk with invalid contents is requested again. After two in a row the fault may lie in an earlier
// chunk, so the whole segment is.
func TestInvalidChunksRestartASegment(t *testing.T) {
	x := newDonor(t, catchUpFirst, nil).newReceiver()
	x.deliver(x.answers()...)
	chunks, pull := x.answers(), x.pull()
	whole := pull.Left()
	take := func(i int, valid bool) int64 {
		chunk := *chunks[i].Transfer.Chunk
		if !valid {
			chunk.Data = slices.Repeat([]byte{1}, len(chunk.Data))
			chunk.Seal()
		}
		_, err := pull.Take(&chunk)
		require.Equal(t, valid, err == nil)
		return pull.Left()
	}
	take(0, false)
	rest := take(0, true)
	require.Equal(t, rest, take(1, false))
	require.Equal(t, whole, take(1, false))
	take(0, true)
	require.Equal(t, rest, take(1, false))
}

// A failed close of the old journal may hide a write error of the disk, so it stops the replica.
func TestInstallStopsIfTheOldJournalFails(t *testing.T) {
	x := newDonor(t, catchUpFirst, nil).complete()
	failure := errors.New("close failed")
	x.disk.Watch(func(label vfs.Label) {
		if label == "replica.member.rename" {
			x.files.closeErr = failure
		}
	})
	x.work()
	require.ErrorIs(t, x.err, failure)
	require.NotContains(t, x.err.Error(), "open the installed snapshot")
}

// A receiver asks for no chunks while its store has a backlog, and continues as soon as the store has caught up.
func TestDownloadWaitsForTheStore(t *testing.T) {
	large := slices.Repeat([]string{strings.Repeat(".", 950<<10)}, 9)
	for _, p := range []purpose{catchUpFirst, copyBase} {
		x := newDonor(t, p, &memstore.Store{}, large...).newReceiver()
		for x.request != nil {
			x.deliver(x.answers()...)
		}
		require.Positive(t, x.pull().Left(), p)
		require.Equal(t, []string{"ask for chunks"}, x.work(), p)
		x.finish()
		require.True(t, x.installed(), p)
	}
}

// A store call may finish after the download that started it has ended.
func TestStoreCallOutlivesItsDownload(t *testing.T) {
	x := newDonor(t, copyBase, &memstore.Store{}).newReceiver()
	x.deliver(x.answers()...)
	require.NotEmpty(t, x.calls)
	x.copier().abandonPull()
	x.copier().pullFrom = x.donor.from
	require.Empty(t, x.work())
	require.NoError(t, x.err)
}

// fixedExport is a snapshot whose messages are never read.
type fixedExport struct {
	engine.Export
	point engine.Point
}

func (e *fixedExport) Point() *engine.Point { return &e.point }

// A snapshot of an earlier incarnation gets the initial members of the new one. A snapshot that the replica
// has kept from this incarnation must keep its members.
func TestLocalSnapshotGetsTheRightMembers(t *testing.T) {
	replaced := consensus.Membership{Voters: []uint64{1, 2, 0x103}}
	for _, p := range []purpose{copyBase, restoreBase} {
		d := newDonor(t, p, nil)
		begin := func(change func(*receiver, *engine.Point)) (*receiver, *fixedExport, error) {
			x := d.newReceiver()
			source := &fixedExport{point: x.answers()[0].Transfer.Offer.Point}
			source.point.Bookmarks = slices.Clone(source.point.Bookmarks)
			change(x, &source.point)
			x.copier().source = &datadir.Source{Snapshot: source, Term: 1}
			return x, source, x.copier().beginLocalSnapshot()
		}
		x, source, err := begin(func(_ *receiver, point *engine.Point) {
			point.Extra = (&extra{Members: replaced, full: true}).encode(session.NewTable(1))
			if p == copyBase {
				point.Bookmarks[0].Position.Incarnation = 1
			}
		})
		require.NoError(t, err)
		got, _, err := x.cfg.decodeExtra(x.pull().Manifest().Point.Extra)
		require.NoError(t, err)
		if p == restoreBase {
			require.Equal(t, replaced.Voters, got.Members.Voters)
			continue
		}
		require.Equal(t, x.cfg.initialMembers().Voters, got.Members.Voters)
		require.Equal(t, op.Incarnation(1), source.point.Bookmarks[0].Position.Incarnation, "the source is unchanged")

		_, _, err = begin(func(_ *receiver, point *engine.Point) { point.Extra = []byte{0xff} })
		require.ErrorContains(t, err, "decode the sessions")

		// Once the base log has begun, a snapshot must not replace what precedes it.
		for _, started := range []func(*receiver, *engine.Point){
			func(x *receiver, _ *engine.Point) {
				require.NoError(t, x.copier().jr.Append(nil, []raftlog.Entry{{Op: 2, Term: 1}}))
			},
			func(x *receiver, _ *engine.Point) {
				require.NoError(t, x.directory().BeginBaseLog(2, 1))
				require.NoError(t, x.copier().openBaseLog())
			},
		} {
			x, _, err = begin(started)
			require.NoError(t, err)
			require.Nil(t, x.pull())
		}
	}
}
