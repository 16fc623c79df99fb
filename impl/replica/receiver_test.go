package replica

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store/memstore"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
)

// purpose says why a replica downloads a snapshot.
type purpose string

const (
	catchUpFirst purpose = "catch up in the first incarnation"
	catchUpFlat  purpose = "catch up under the reset-record design"
	catchUpLater purpose = "catch up in a later incarnation"
	copyBase     purpose = "copy the base"
	copyBaseEnd  purpose = "copy a snapshot of the end of the base"
	copyBaseLate purpose = "copy a snapshot beyond the base"
	restoreBase  purpose = "restore the snapshot of the base"
)

// donor is a cluster in which one machine needs a snapshot. It keeps a copy of that machine's storage, from
// which a test can start any number of receivers.
type donor struct {
	*cluster
	purpose purpose
	cfg     Config // of the receiver
	from    int    // the sender
	disk    *crashfs.Disk
	store   *memstore.Store // nil for segment files
}

// forEachDonor runs a test for each purpose, on segment files and on a store.
func forEachDonor(t *testing.T, test func(*testing.T, *donor)) {
	for _, p := range []purpose{catchUpFirst, catchUpLater, copyBase, copyBaseEnd, copyBaseLate, restoreBase} {
		t.Run(string(p)+"/files", func(t *testing.T) { test(t, newDonor(t, p, nil)) })
		t.Run(string(p)+"/store", func(t *testing.T) { test(t, newDonor(t, p, &memstore.Store{})) })
	}
	t.Run(string(catchUpFlat), func(t *testing.T) { test(t, newDonor(t, catchUpFlat, nil)) })
}

// newDonor returns a cluster whose snapshot has a purge, bookmarks, several segments, and the given messages.
func newDonor(t *testing.T, p purpose, s *memstore.Store, messages ...string) *donor {
	var f engine.Factory
	if s != nil {
		f = over(s)
	}
	c := newStoreCluster(t, func(cfg *Config) {
		moving(cfg)
		if cfg.Transfer.Budget = 0; p == catchUpFlat {
			cfg.Design = ResetRecord
		}
	}, f, f, f)
	c.history(5, 3)
	for _, m := range messages {
		c.append(m)
	}
	c.history(14, 0)
	c.append("after the checkpoint")
	c.pass(2)
	d := &donor{cluster: c, purpose: p, store: s}
	switch p {
	case catchUpFirst, catchUpFlat:
		d.setAside(c.leader()%3 + 1)
	case copyBase, copyBaseEnd, copyBaseLate:
		for id := 1; id <= 3 && p == copyBaseEnd; id++ {
			c.step(id, Input{Work: true, Job: Save})
			c.pass(2)
		}
		d.from = c.begin()
		d.setAside(d.from%3 + 1)
		c.step(d.from, Input{Work: true})
		c.settle()
		c.pass(2)
		if p != copyBaseLate {
			return d
		}
		c.elect()
	case catchUpLater, restoreBase:
		c.begin()
		c.reach("a leader", func() bool { return c.copied() && c.whole() })
		d.setAside(c.leader()%3 + 1)
	}
	if p == restoreBase {
		d.cfg.Damaged = corrupt.ErrCorrupt // its base log is intact, but not the snapshot before it
		require.NoError(t, datadir.RemoveAll(d.disk.FS(), d.cfg.Dir+"/journal"))
	}
	d.from = c.leader()
	c.replicas[d.from-1].member().offers.withdraw() // of the base
	for k := range 20 {
		c.append(fmt.Sprint("missed ", k))
	}
	c.pass(2)
	return d
}

// setAside stops the machine that will be the receiver.
func (d *donor) setAside(id int) {
	d.cfg, d.disk = d.replicas[id-1].cfg, d.disks[id-1]
	d.crash(id, false)
}

func (d *donor) forBase() bool { return !strings.HasPrefix(string(d.purpose), "catch up") }

// receiver is a replica that gets only the inputs that a test gives it.
type receiver struct {
	*Replica
	t       testing.TB
	donor   *donor
	disk    *crashfs.Disk
	files   *handles
	faults  *faultfs.Set
	store   *memstore.Store
	err     error
	events  []observe.Event
	request *Message // the last one that it has sent
	calls   []*engine.Call
}

func (x *receiver) Observe(e observe.Event) { x.events = append(x.events, e) }

// open starts a receiver on a copy of the machine's storage. prepare is called just before.
func (d *donor) open(prepare func(*receiver)) *receiver {
	x := &receiver{t: d.t, donor: d, disk: d.disk.Clone(), faults: faultfs.NewSet()}
	x.files = &handles{FS: x.faults.Wrap(x.disk.FS())}
	cfg := d.cfg
	cfg.FS, cfg.Sink, cfg.Rand = x.files, x, rand.New(rand.NewPCG(9, 9))
	if d.store != nil {
		x.store = d.store.Clone()
		cfg.Engine = over(x.store)
	}
	prepare(x)
	x.Replica, x.err = Open(cfg)
	return x
}

// newReceiver returns a replica that has just asked the sender for its manifest.
func (d *donor) newReceiver() *receiver {
	x := d.open(func(*receiver) {})
	require.NoError(d.t, x.err)
	require.Equal(d.t, d.forBase(), x.View().Copying)
	x.work()
	if !d.forBase() {
		x.member().download.request(uint64(d.from), true)
		x.collect(x.out.Output)
	}
	for x.request == nil || x.request.To != d.from || x.request.Transfer == nil {
		if x.request != nil && x.request.To == d.from {
			x.deliver(x.answers()...)
		} else {
			x.input(Input{Tick: true})
		}
	}
	return x
}

// reopen restarts the receiver's process.
func (x *receiver) reopen() {
	require.NoError(x.t, x.Release())
	x.Replica, x.err = Open(x.cfg)
	require.NoError(x.t, x.err)
	x.calls, x.request = nil, nil
}

// input takes one step, and describes the messages and events of a transfer that it causes.
func (x *receiver) input(in Input) (did []string) {
	if x.err != nil {
		return nil
	}
	events, copying, writing := len(x.events), x.copier() != nil, in.Work && x.pull() != nil
	in.Now = x.donor.now
	out, err := x.Step(in)
	if x.err = err; err == nil && copying && (x.copier() == nil || writing && x.pull() == nil) {
		require.True(x.t, out.Synced, "the step that completes a snapshot or a base has fsynced it")
	}
	for _, e := range x.events[events:] {
		if a := string(e.Action); strings.Contains(a, "Transfer") || strings.HasPrefix(a, "Stage") || a == "CommitInstall" {
			did = append(did, strings.TrimSpace(a+" "+e.Kind))
			require.True(x.t, out.Synced || err != nil || a != "StageState", "the step that completes a snapshot has fsynced it")
		}
	}
	return append(did, x.collect(out)...)
}

func (x *receiver) collect(out Output) (did []string) {
	x.calls = append(x.calls, out.Calls...)
	for _, m := range out.Messages {
		switch t := m.Transfer; {
		case t != nil && t.Drop != nil:
			did = append(did, "drop")
		case t != nil && t.Request.Offer == 0:
			did, x.request = append(did, "ask for a manifest"), &m
		case t != nil:
			did, x.request = append(did, "ask for chunks"), &m
		case m.Base != nil:
			did, x.request = append(did, "ask for ops"), &m
		}
	}
	return did
}

func (x *receiver) deliver(ms ...Message) (did []string) {
	for i := range ms {
		did = append(did, x.input(Input{Message: &ms[i]})...)
	}
	return did
}

// work runs the receiver's disk work and store calls until none is left.
func (x *receiver) work() (did []string) {
	for steps, idle := 0, false; x.err == nil; steps++ {
		require.Less(x.t, steps, 1000)
		in := Input{Work: true}
		switch {
		case x.mode.hasWork():
		case len(x.calls) > 0:
			in, x.calls = Input{Call: x.calls[0]}, x.calls[1:]
			in.Call.Run(x.t.Context())
		case idle:
			return did
		default:
			x.directory().Calls.Tick() // a commit to the store may linger until then
			did = append(did, x.input(in)...)
			idle = len(x.calls) == 0
			continue
		}
		idle = false
		did = append(did, x.input(in)...)
	}
	return did
}

// answers passes the receiver's last request to the sender, and returns the sender's answers.
func (x *receiver) answers() (ms []Message) {
	c, from := x.donor.cluster, x.donor.from
	c.inbox = nil
	c.step(from, Input{Message: x.request})
	for x.request = nil; c.runCalls() || c.replicas[from-1].mode.hasWork(); {
		c.step(from, Input{Work: true})
	}
	ms = slices.DeleteFunc(c.inbox, func(m Message) bool { return m.Transfer == nil && m.Base == nil })
	c.inbox = nil
	return ms
}

// finish runs the transfer without a tick, until the receiver asks for nothing more.
func (x *receiver) finish() (did []string) {
	for x.request != nil && x.err == nil {
		did = append(did, x.deliver(x.answers()...)...)
		did = append(did, x.work()...)
	}
	return did
}

// ticksUntil returns the number of ticks until the receiver does something, and what it does.
func (x *receiver) ticksUntil() (int, []string) {
	for n := 1; n <= 2*fetchTicks; n++ {
		if did := x.input(Input{Tick: true}); did != nil {
			return n, did
		}
	}
	return 0, nil
}

// pull returns the download in progress, or nil.
func (x *receiver) pull() *transfer.Pull {
	switch {
	case x.copier() != nil:
		return x.copier().pull
	case x.member().download.fetch != nil:
		return x.member().download.fetch.pull
	}
	return nil
}

// installed reports whether the receiver runs on a snapshot of the sender.
func (x *receiver) installed() bool {
	return x.err == nil && x.running() && slices.ContainsFunc(x.events, func(e observe.Event) bool {
		return e.Action == observe.CommitInstall || e.Action == observe.CopyState
	})
}

// requireNoLeak releases the receiver, which must then have no open file and no open log in its store.
func (x *receiver) requireNoLeak(why ...any) {
	if x.Replica != nil {
		_ = x.Release() // an install that has failed may have released it already
		require.Zero(x.t, reflect.ValueOf(*x.directory().Calls).FieldByName("pollers").Len(), why...)
	}
	for _, f := range x.files.open {
		require.Fail(x.t, "open file "+f.path, why...)
	}
}

// withTransfer returns a copy of m that carries t.
func withTransfer(m Message, t transfer.Message) Message {
	m.Transfer = &t
	return m
}
