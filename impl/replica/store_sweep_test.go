package replica

import (
	"bytes"
	"context"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/engine/store/memstore"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// addLog creates an empty log in a store.
func addLog(t testing.TB, s *memstore.Store, name string) {
	require.NoError(t, s.Commit(t.Context(), name, store.State{Version: 1}, nil))
}

// idle advances the clock of the receiver's store, and runs the calls that become due.
func (x *receiver) idle(ticks int) {
	for range ticks {
		x.work()
	}
}

// sweepDuringDownload begins a download into a store, adds a log that nothing uses, and sweeps the store
// after calling fault. It returns which of the receiver's earlier logs are gone, and whether the unused one is.
func sweepDuringDownload(d *donor, fault func(*receiver)) (x *receiver, lost []string, swept bool) {
	x = d.newReceiver()
	for _, log := range storedLogs(x.store) {
		own, _ := store.ParseName(log)
		own.Generation--
		addLog(d.t, x.store, own.String()+"-backup")
	}
	x.deliver(x.answers()...)
	x.deliver(x.answers()...)
	x.work()
	name := store.Name{Identity: d.cfg.identity(), Directory: 77}
	addLog(d.t, x.store, name.Prefix()+"of-another-program")
	lost = storedLogs(x.store)
	addLog(d.t, x.store, name.String())
	fault(x)
	x.input(Input{Work: true, Job: Sweep})
	x.idle(5)
	logs := storedLogs(x.store)
	return x, slices.DeleteFunc(lost, func(log string) bool { return slices.Contains(logs, log) }), !slices.Contains(logs, name.String())
}

// A sweep must keep the log of a download. If it cannot tell which log that is, it must drop nothing, and
// try again later.
func TestSweepKeepsTheLogOfADownload(t *testing.T) {
	d := newDonor(t, catchUpLater, &memstore.Store{})
	binding := d.cfg.Dir + "/h1/store"
	failOnce := func(method string) func(*receiver) {
		return func(x *receiver) {
			x.store.Inject = func(m, _ string) memstore.Fault {
				if m != method {
					return memstore.None
				}
				x.store.Inject = nil
				return memstore.RequestLost
			}
		}
	}
	for name, fault := range map[string]func(*receiver){
		"none": func(*receiver) {},
		"open": func(x *receiver) {
			x.faults.Add(faultfs.Rule{Action: faultfs.FailBefore, Op: "open", Nth: 1, Times: 1})
		},
		"read": func(x *receiver) {
			x.faults.Add(faultfs.Rule{Action: faultfs.FailBefore, Op: "read", Nth: 1, Times: 1})
		},
		"Logs": failOnce("Logs"),
		"Load": failOnce("Load"),
	} {
		x, lost, swept := sweepDuringDownload(d, fault)
		require.Empty(t, lost, name)
		require.Equal(t, name == "none", swept, name)
		before := storedLogs(x.store)
		x.idle(100)
		require.Equal(t, name == "none", len(storedLogs(x.store)) == len(before), name)
		x.finish()
		require.True(t, x.installed(), name)
	}

	// The value has the tag of a later release, which may know what this one cannot decode.
	_, lost, swept := sweepDuringDownload(d, func(x *receiver) {
		require.NoError(t, record.Write(x.disk.FS(), "test", binding, d.cfg.identity(), []byte("\xd9\x50\x09\x00")))
	})
	require.Equal(t, []any{0, false}, []any{len(lost), swept})

	// A directory whose record is corrupt or missing can never be opened, so it needs no log.
	for name, fault := range map[string]func(*receiver){
		"corrupt": func(x *receiver) { require.NoError(t, x.disk.Rot(binding, 33, 1)) },
		"malformed": func(x *receiver) {
			require.NoError(t, record.Write(x.disk.FS(), "test", binding, d.cfg.identity(), []byte{0xff}))
		},
		"missing": func(x *receiver) { require.NoError(t, x.disk.FS().Remove("test", binding)) },
	} {
		x, lost, swept := sweepDuringDownload(d, func(x *receiver) {
			fault(x)
			addLog(t, x.store, store.Name{Identity: d.cfg.identity()}.String())
		})
		require.Equal(t, []any{1, true}, []any{len(lost), swept}, name)
		require.NotContains(t, storedLogs(x.store), store.Name{Identity: d.cfg.identity()}.String(), name)
	}
}

// A replica that has installed a snapshot drops its old log at once, and again if a delayed commit creates it.
func TestInstallDropsTheOldLog(t *testing.T) {
	d := newDonor(t, catchUpFirst, &memstore.Store{})
	x := d.newReceiver()
	old := store.Name{Identity: d.cfg.identity(), Generation: 3}.String()
	require.Contains(t, storedLogs(x.store), old)
	x.finish()
	x.idle(5)
	require.NotContains(t, storedLogs(x.store), old)

	addLog(t, x.store, old)
	x.idle(200)
	require.NotContains(t, storedLogs(x.store), old)

	listings := 0
	x.idle(200)
	x.store.Inject = func(string, string) memstore.Fault { listings++; return memstore.None }
	x.idle(200)
	require.Zero(t, listings, "the next sweep is the periodic one")
}

// The log of a download that was discarded must not wait for the periodic sweep.
func TestDiscardedDownloadLosesItsLog(t *testing.T) {
	x := newDonor(t, catchUpFirst, &memstore.Store{}).newReceiver()
	before := storedLogs(x.store)
	x.deliver(x.answers()...)
	x.work()
	require.Len(t, storedLogs(x.store), len(before)+1)
	x.member().download.abandon()
	x.member().download.discardStaged()
	x.idle(5)
	require.Equal(t, before, storedLogs(x.store))
}

// A sweep begins at startup. If its removal fails, the size of what is left shows with the first retry.
func TestSweepAtStartup(t *testing.T) {
	c, s := newStoreReplica(t)
	unused := store.Name{Identity: c.replicas[0].cfg.identity(), Directory: 77}.String()
	require.NoError(t, s.Commit(t.Context(), unused, store.State{Version: 1, End: 1}, []store.Batch{{End: 1, Data: []byte("batch")}}))
	s.Inject = func(method, _ string) memstore.Fault {
		if method == "Drop" {
			return memstore.Refused
		}
		return memstore.None
	}
	c.crash(1, false)
	require.NoError(t, c.boot(1))
	c.step(1, Input{Work: true})
	c.settle()
	require.Error(t, c.replicas[0].View().Removal.Err)
	c.pass(100)
	require.Equal(t, int64(len("batch")), c.replicas[0].View().Removal.Bytes)
}

// No client waits for a sweep, so its failure must show in the log.
func TestFailedSweepIsLogged(t *testing.T) {
	c, s := newStoreReplica(t)
	var log bytes.Buffer
	c.replicas[0].cfg.Logger = hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
	for _, fault := range []memstore.Fault{memstore.None, memstore.RequestLost} {
		s.Inject = func(string, string) memstore.Fault { return fault }
		c.step(1, Input{Work: true, Job: Sweep})
		c.settle()
		require.Equal(t, fault != memstore.None, log.Len() > 0)
	}
}

// An engine need not implement engine.Retainer.
func TestSweepWithoutARetainer(t *testing.T) {
	c, _ := newStoreReplica(t)
	r := c.replicas[0]
	r.member().store.remote = struct{ engine.Remote }{r.member().store.remote}
	require.Equal(t, op.OK, c.append("g").Code)
}

// A request for a sweep must not be lost because another sweep is already listing the logs.
func TestSweepDuringASweep(t *testing.T) {
	c, s := newStoreReplica(t)
	c.step(1, Input{Work: true, Job: Sweep})
	listing := c.calls[0].call
	listing.Run(t.Context())
	c.calls = nil
	addLog(t, s, store.Name{Identity: c.replicas[0].cfg.identity(), Directory: 77}.String())
	c.step(1, Input{Work: true, Job: Sweep})
	c.step(1, Input{Call: listing})
	c.pass(5)
	require.Len(t, storedLogs(s), 1)
}

// A replica must not sweep a store that has been rolled back, because its view of the logs is then wrong.
func TestSweepOfAStoreThatHasLostACommit(t *testing.T) {
	c, s := newStoreReplica(t)
	older := s.Clone()
	c.append("g")
	c.pass(quietTicks)
	s.Restore(older)
	c.step(1, Input{Work: true, Job: Sweep})
	c.settle()
	require.ErrorIs(t, c.stopped[1], corrupt.ErrCorrupt)
}

// A member that is joining keeps every log, because one of them may be the last copy of the data.
func TestJoiningMemberDropsNoLog(t *testing.T) {
	d := newDonor(t, catchUpFirst, &memstore.Store{})
	d.cfg.Damaged = corrupt.ErrCorrupt
	x, lost, swept := sweepDuringDownload(d, func(*receiver) {})
	require.True(t, x.View().Joining)
	require.Equal(t, []any{0, false}, []any{len(lost), swept})
}

// store.Sweep must drop only logs whose names it understands, and must report every failure.
func TestSweepOfAWholeStore(t *testing.T) {
	const foreign = "c1-r1-of-another-program"
	dropAll := func(op.Partition, op.Incarnation) bool { return false }
	for _, method := range []string{"", "Logs", "Drop"} {
		_, s := newStoreReplica(t)
		addLog(t, s, foreign)
		ctx, cancel := context.WithCancel(t.Context())
		failures := 0
		s.Inject = func(m, _ string) memstore.Fault {
			if m != method {
				return memstore.None
			}
			failures++
			cancel()
			return memstore.RequestLost
		}
		if err := store.Sweep(ctx, s, 1, 1, dropAll); method == "" {
			require.NoError(t, err)
			require.Equal(t, []string{foreign}, storedLogs(s))
		} else {
			require.ErrorIs(t, err, memstore.ErrTimeout)
			require.Equal(t, 1, failures, "it must not retry once its context has ended")
		}
		cancel()
	}

	_, s := newStoreReplica(t)
	left := int64(-1)
	require.NoError(t, store.SweepWatched(t.Context(), s, 1, 1, dropAll, func(bytes int64) { left = bytes }))
	require.Zero(t, left)
}

// flakyDrops is a store whose first call of Drop fails, although it reports the log as dropped. It records the
// limit of each call.
type flakyDrops struct {
	*memstore.Store
	limits []int
	loads  int
}

func (s *flakyDrops) Drop(ctx context.Context, log string, limit int) (bool, error) {
	if s.limits = append(s.limits, limit); len(s.limits) == 1 {
		return true, memstore.ErrTimeout
	}
	return s.Store.Drop(ctx, log, 1)
}

func (s *flakyDrops) Load(ctx context.Context, log string) (store.State, error) {
	s.loads++
	return s.Store.Load(ctx, log)
}

// After a failure, a sweep retries with a small chunk and then grows it again. It estimates what is left
// once, and only for a caller that asks.
func TestSweepRecoversFromAFailure(t *testing.T) {
	for loads, left := range []func(int64){nil, func(int64) {}} {
		_, inner := newStoreReplica(t)
		s := &flakyDrops{Store: inner}
		require.NoError(t, store.SweepWatched(t.Context(), s, 1, 1, func(op.Partition, op.Incarnation) bool { return false }, left))
		require.Empty(t, storedLogs(inner))
		require.Equal(t, []int{512, 64, 128, 256, 512}, s.limits)
		require.Equal(t, loads, s.loads)
	}
}
