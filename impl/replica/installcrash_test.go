package replica

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/evidence"
	"purgelab/impl/internal/codec"
	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/storage/engine"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

// These tests crash a lagging member at every disk call of a snapshot install, and again at every
// call of its recovery. Crashes are placed before each call and after the last, because the disk
// after one call equals the disk before the next.
//
// Each restart must find a state that all replicas had: the old data directory until the install
// was reported, and the new one afterwards. Under a replicated policy, a power loss makes the
// member suspect, and it must keep one of the two directories. The exception is between the
// commit of the install and the next boot, when everything on disk is fsynced.

var every = flag.Int("every", 2003, "one in so many second crashes of the matrix of installs")

// strike plans a process crash or power loss at a machine's nth disk call from now on.
type strike struct {
	nth          int
	after, power bool
}

func (s strike) String() string {
	return map[bool]string{false: "process crash", true: "power loss"}[s.power] + map[bool]string{false: " before", true: " after"}[s.after]
}

var strikes = []strike{{}, {after: true}, {power: true}, {after: true, power: true}}

// behind is a stopped cluster in which one member needs a state transfer.
type behind struct {
	*cluster
	id    int
	was   op.Number              // the member's last op
	last  op.Number              // of all; what comes after it are elections, which show nothing
	shown map[op.Number][]string // what a replica shows that has applied so much

	suspects int // boots of a member that had lost its memory
}

// shows formats a replica's visible state for comparison. It omits what may rightly differ between
// replicas: the op at which the replica purged, if it chose that op itself, and the membership, if
// a rejoin changes it.
func (c *cluster) shows(r *Replica) string {
	f := r.member().eng.Facts()
	records, err := r.member().eng.Read(f.Start, 1<<20)
	require.NoError(c.t, err)
	if r.cfg.Design == ResetRecord {
		f.Boundary = 0
	}
	s := fmt.Sprint(f.Generation, f.Boundary, f.Start, f.End, f.LastTimestamp, f.Settled, records, r.member().eng.Bookmarks(), string(codec.Encode(r.member().sessions.Entries())))
	if !c.cfg.Policy.acksBeforeSync() {
		s += fmt.Sprint(r.member().group.applied)
	}
	return s
}

func newBehind(t *testing.T, d Design, p Policy) *behind {
	c := newClusterOf(t, 3, func(cfg *Config) { moving(cfg); cfg.Design, cfg.Policy = d, p })
	b := &behind{cluster: c, shown: map[op.Number][]string{engine.Bootstrap: {c.shows(c.replicas[0])}}}
	b.elect()
	lead := b.leader()
	b.id = lead%3 + 1
	// Every op is a step of its own, and looked at.
	note := func() {
		r := b.replicas[lead-1]
		if s := b.shows(r); !slices.Contains(b.shown[r.member().ops.applied], s) {
			b.shown[r.member().ops.applied] = append(b.shown[r.member().ops.applied], s)
		}
	}
	note()
	grow := func(n int, purge op.Generation) {
		for k := range n {
			if k == n/2 && d == ResetRecord {
				b.learn(purge)
			} else if k == n/2 {
				b.purge(purge)
			}
			note()
			b.append(fmt.Sprintf("%d of %d", k, n), "and another one")
			note()
			if k%3 == 0 {
				at := op.Position{Incarnation: 1, Generation: b.replicas[lead-1].member().eng.Facts().Generation}
				require.Equal(t, op.OK, b.do(&op.Request{Kind: op.StoreBookmark, Key: op.Key{Kind: op.Group, ID: uint32(k % 2)}, At: at}).Code)
				note()
			}
		}
	}
	s := b.do(&op.Request{Kind: op.Register}).Session
	note()
	grow(4, 2)
	b.was = b.replicas[b.id-1].member().ops.last()
	b.crash(b.id, false)
	b.do(&op.Request{Kind: op.Append, Session: s, Sequence: 1, Payloads: []op.Payload{"once"}})
	note()
	grow(24, 9)
	b.last = b.replicas[lead-1].member().ops.applied
	for id := range b.replicas {
		if id+1 != b.id {
			b.crash(id+1, false)
		}
	}
	return b
}

// life is one test run of the member that needs a snapshot, on copies of the cluster's disks.
type life struct {
	*cluster
	of        *behind
	committed bool // it emitted CommitInstall
	switched  bool // a boot found the new data directory
	calls     []crashfs.Call
	lost      bool // it lost power since the last boot that came to its end
	other     bool // it did before, and that made it a suspect
}

func (b *behind) life() *life {
	c := &cluster{t: b.t, cfg: b.cfg, boots: b.boots, now: b.now, token: b.token, losses: map[int]uint64{}, answers: map[uint64]op.Reply{}, stopped: map[int]error{}}
	c.cfg.Sink, c.faults = c, make([]*faultfs.Set, len(b.disks))
	for _, d := range b.disks {
		c.disks = append(c.disks, d.Clone())
		c.replicas = append(c.replicas, nil)
	}
	for id := range c.disks {
		if id+1 != b.id {
			require.NoError(c.t, c.boot(id+1))
		}
	}
	c.elect()
	return &life{cluster: c, of: b}
}

// lives starts the lagging member and runs it until it has caught up and removed its old files, or
// until the crash that s plans. It reports whether that crash occurred, and at which disk call.
func (l *life) lives(name string, s *strike) (at vfs.Label, struck bool) {
	id := l.of.id
	disk := l.disks[id-1]
	if s != nil {
		left, action := s.nth, crashfs.CrashBefore
		if s.after {
			action = crashfs.CrashAfter
		}
		disk.Arm(func(label vfs.Label, _ string) crashfs.Action {
			left--
			if left == 0 {
				at = label
				return action
			}
			return crashfs.Continue
		})
	}
	disk.LogCalls(true)
	seen := len(l.events)
	if err := l.boot(id); err == nil {
		l.judge(name)
		l.reach(name, func() bool {
			return l.replicas[id-1] == nil || l.whole() && !l.replicas[id-1].member().download.oldDirs
		})
	} else {
		require.ErrorIs(l.t, err, vfs.ErrCrashed, name)
	}
	disk.Arm(nil)
	l.calls = slices.Clone(disk.Calls())
	for _, e := range l.events[seen:] {
		l.committed = l.committed || e.Replica == id && e.Action == observe.CommitInstall
	}
	if at == "" {
		return "", false
	}
	l.lost = l.lost || s.power
	l.crash(id, s.power)
	return at, true
}

// judge requires a member that has just restarted to have exactly the state from before the
// snapshot install, or exactly that from after it.
func (l *life) judge(name string) {
	r := l.replicas[l.of.id-1]
	require.Contains(l.t, l.of.shown[min(r.member().ops.applied, l.of.last)], l.shows(r), "%s: as of op %d", name, r.member().ops.applied)
	forgot := l.lost && l.cfg.Policy.acksBeforeSync()
	if l.other || forgot && r.View().Joining {
		l.judgeOther(name, r)
		return
	}
	moved := datadir.FromTransfer(r.View().Home)
	// All of the new data directory is synced, and nothing was promised from there yet.
	require.True(l.t, !forgot || moved && r.Report().Journal.Frames == 0, "%s: no suspect", name)
	l.lost = false
	if moved {
		require.Greater(l.t, r.member().ops.applied, l.of.was, name)
		require.Greater(l.t, r.member().ops.jr.First(), l.of.was, name)
		l.switched = true
		return
	}
	require.LessOrEqual(l.t, r.member().ops.applied, l.of.was, name)
	require.False(l.t, l.committed, "%s: the old state is back after the install was committed", name)
	require.False(l.t, l.switched, "%s: the old state is back after the new one was seen", name)
}

// judgeOther checks a member that lost power during a snapshot install. The member must rejoin
// under a new ID and not serve until then. It must keep the data directory from either before or
// after the install, and it must be the latter if the member had reported the install as done.
func (l *life) judgeOther(name string, r *Replica) {
	if l.lost {
		require.True(l.t, r.View().Joining, name)
	}
	if r.View().Joining {
		reason, _ := transfer.Refused(r.member().supplier().standing.Check())
		require.Equal(l.t, transfer.Suspect, reason, name)
		require.False(l.t, r.member().raft.leading, name)
		l.of.suspects++
	}
	if !l.other {
		require.Positive(l.t, l.count(l.of.id, observe.Rejoin, ""), name)
		require.EqualValues(l.t, engine.Bootstrap, r.member().ops.applied, name)
		kept := r.directory().Member
		moved := datadir.FromTransfer(kept.Kept)
		require.Equal(l.t, moved, kept.KeptLog.Last > l.of.was, "%s: %q holds op %d", name, kept.Kept, kept.KeptLog.Last)
		require.Equal(l.t, evidence.Counts, kept.KeptLog.Worth(), name)
		require.True(l.t, moved || !l.committed && !l.switched, "%s: what is kept is from before the install", name)
	}
	l.lost, l.other = false, true
}

// rest runs the snapshot transfer to its end, cuts the power so that all unsynced writes are lost,
// and checks what survives.
func (l *life) rest(name string) {
	l.lives(name, nil)
	l.replicas[l.of.id-1] = nil
	l.losses[l.of.id]++
	l.disks[l.of.id-1].PowerLossAs(nil)
	l.lost = true
	l.lives(name, nil)
	require.True(l.t, l.switched || l.other, name)
	if l.cfg.Design == ResetRecord {
		l.alike()
	} else {
		l.same()
	}
	names, err := l.disks[l.of.id-1].FS().List("p0")
	require.NoError(l.t, err)
	require.Len(l.t, names, 3, "%s: the two records of the member and one data directory are left: %v", name, names)
}

func TestInstallCrashPoints(t *testing.T) {
	for i, x := range []struct {
		Design
		Policy
	}{{Ordered, Policy{}}, {ResetRecord, Policy{}}, {Advance, Policy{}}, {Ordered, allReplicated}, {Advance, allReplicated}} {
		t.Run(fmt.Sprintf("%s %s", x.Design, x.Messages), func(t *testing.T) {
			if i > 0 {
				suite.Integration(t)
			}
			t.Parallel()
			b := newBehind(t, x.Design, x.Policy)
			base := b.life()
			base.lives("nothing breaks", nil)
			require.Equal(t, 1, base.count(b.id, observe.CommitInstall, ""))
			calls := base.calls
			base.rest("nothing breaks")
			first, second, n := map[string]int{}, map[string]int{}, 0 // by kind, and by step
			for nth := range calls {
				for _, s := range strikes {
					s.nth = nth + 1
					name := fmt.Sprintf("%s call %d, %s", s, s.nth, calls[nth])
					l := b.life()
					at, struck := l.lives(name, &s)
					require.True(t, struck, name)
					require.Equal(t, calls[nth].Label, at)
					first[s.String()]++
					first[step(at)]++
					l.rest(name)
					if s.after && nth+1 < len(calls) {
						continue
					}
					again := b.life() // the same once more, to see what the recovery does
					again.lives(name, &s)
					again.lives(name, nil)
					for k := range again.calls {
						for _, z := range strikes {
							if z.after && k+1 < len(again.calls) {
								continue
							}
							n++
							if n%*every != 0 {
								continue
							}
							z.nth = k + 1
							x := b.life()
							x.lives(name, &s)
							then := fmt.Sprintf("%s, then %s call %d, %s", name, z, z.nth, again.calls[k])
							at, struck := x.lives(then, &z)
							require.True(t, struck, then)
							second[z.String()]++
							second[step(at)]++
							x.rest(then)
						}
					}
				}
			}
			t.Logf("%d disk calls; crashes in recovery: one in %d of %d; boots of suspects: %d", len(calls), *every, n, b.suspects)
			require.Equal(t, x.acksBeforeSync(), b.suspects > 0)
			for _, of := range slices.Sorted(maps.Keys(first)) {
				t.Logf("  %-22s first %5d, second %6d", of, first[of], second[of])
			}
			for _, s := range strikes {
				require.Positive(t, first[s.String()])
				require.True(t, s.after || second[s.String()] > 0)
			}
			for _, want := range []string{"transfer.offer", "transfer.chunk", "transfer.checkpoint", "journal.begin", "replica.member", "transfer.reclaim"} {
				require.Positive(t, first[want], want)
			}
		})
	}
}

// step returns the first two parts of a disk call's label, which name the step of the snapshot
// transfer that made the call.
func step(l vfs.Label) string {
	parts := strings.SplitN(string(l), ".", 3)
	return strings.Join(parts[:min(2, len(parts))], ".")
}
