package replica

import (
	"fmt"
	"math/rand/v2"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/internal/raftlog"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store/memstore"
	"purgelab/impl/storage/journal"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

// A group must behave the same however many ops it has inherited, except that its op numbers are higher.
// The test runs one random schedule after a short base and after a long one, and compares every output,
// event, view and disk call. Any use of a Raft index as an op number, or the reverse, shows as a difference.
//
// An empty base is the best reference, because op numbers then equal Raft indexes. But it has no snapshot,
// so a replica that rejoins takes another path. Schedules with rejoins use a base of one op instead.
func TestBehaviourDoesNotDependOnTheLengthOfTheBase(t *testing.T) {
	suite.Integration(t)
	seeds := uint64(240)
	if !suite.Exhaustive() {
		seeds = 24
	}
	actions := map[string]bool{}
	for seed := range seeds {
		short, long := runSchedule(t, seed, op.Number(seed%2)), runSchedule(t, seed, 500)
		for i := range min(len(short.lines), len(long.lines)) {
			if short.lines[i] != long.lines[i] {
				require.Equal(t, short.lines[i], long.lines[i], "seed %d, line %d, after %q", seed, i, short.lines[max(i, 3)-3:i])
			}
		}
		require.Equal(t, len(short.lines), len(long.lines), "seed %d", seed)
		for _, e := range long.events {
			actions[string(e.Action)] = true
		}
	}
	for _, action := range []string{"CommitInstall", "Compact", "PurgeComplete", "Joined", "CopyState", "NewIncarnation"} {
		require.Contains(t, actions, action)
	}
}

// schedule drives a cluster one step at a time, in an order that depends only on the seed.
type schedule struct {
	*cluster
	rand  *rand.Rand
	shift op.Number
	lines []string // the transcript

	syncs    map[int]func() error // by machine
	isolated int                  // a machine, or 0
	full     int                  // the machine whose disk is full, or 0
	running  int                  // the machine that takes the current step
	intent   op.Generation
}

// inherit puts the machines in their second incarnation, with a base of n ops that have no effect. A
// checkpoint covers the base, and the replicas have just restarted from it.
func (c *cluster) inherit(n op.Number) {
	c.cfg.Incarnation, c.cfg.Dir, c.cfg.Base = 2, "p0-i2", &Base{From: 1, Machine: 1}
	var entries []raftlog.Entry
	for i := range n {
		entries = append(entries, raftlog.Entry{Op: journal.Bootstrap + 1 + i, Term: 1})
	}
	for i, disk := range c.disks {
		cfg := c.cfg
		cfg.ID, cfg.FS = i+1, disk.FS()
		require.NoError(c.t, cfg.FS.Mkdir("test", cfg.Dir))
		require.NoError(c.t, cfg.FS.SyncDir("test", "."))
		c.format(cfg.ID)
		dir := cfg.directory()
		log, err := dir.OpenBaseLog(nil)
		require.NoError(c.t, err)
		require.NoError(c.t, log.Append(nil, entries))
		require.NoError(c.t, log.Sync())
		require.NoError(c.t, dir.CompleteBase([]datadir.Span{{Incarnation: 1, Last: log.Last(), Agreed: log.Last()}}))
		c.boots = i
		require.NoError(c.t, c.boot(cfg.ID))
		c.step(cfg.ID, Input{Work: true})
		c.settle()
		c.step(cfg.ID, Input{Work: true, Job: Save})
		c.settle()
		c.crash(cfg.ID, false)
		require.NoError(c.t, c.boot(cfg.ID))
		c.step(cfg.ID, Input{Work: true})
		c.settle()
	}
	c.events = nil
}

func runSchedule(t *testing.T, seed uint64, shift op.Number) *schedule {
	s := &schedule{rand: rand.New(rand.NewPCG(seed, 1)), shift: shift, syncs: map[int]func() error{}}
	s.cluster = newClusterOf(t, 3, func(cfg *Config) {
		moving(cfg)
		cfg.HeartbeatTicks, cfg.ElectionTicks, cfg.Compact.Keep = 2, 6, s.rand.IntN(3)
		cfg.SyncBeside, cfg.PromptRemoval = s.rand.IntN(2) == 0, s.rand.IntN(2) == 0
		cfg.Policy = policies[s.rand.IntN(2)*(len(policies)-1)]
		cfg.Space = func() Space {
			if s.running != 0 && s.running == s.full {
				return Space{Spare: -1, Reserve: 1 << 30}
			}
			return Space{Spare: 1 << 30}
		}
	})
	if s.rand.IntN(3) == 0 {
		s.engines = map[int]engine.Factory{1: over(&memstore.Store{}), 2: over(&memstore.Store{}), 3: over(&memstore.Store{})}
	}
	s.inherit(shift)
	require.Equal(t, journal.Bootstrap+shift, s.replicas[0].View().Base)
	for _, disk := range s.disks {
		disk.LogCalls(true)
	}
	for range 8 {
		s.disturb(seed%2 == 1)
		for range 20 {
			s.request()
			s.tick()
		}
	}
	return s
}

// disturb ends the last fault, and starts another. Data is lost only if lossy is true.
func (s *schedule) disturb(lossy bool) {
	id := 1 + s.rand.IntN(3)
	s.isolated, s.full = 0, 0
	switch k := s.rand.IntN(8); {
	case k < 3:
		s.isolated = id
	case k == 3:
		s.full = id
	case k == 4:
		s.restart(id)
	case k == 5 && lossy:
		s.losses[id]++
		s.disks[id-1].PowerLossAs(nil)
		s.restart(id)
	case k == 6 && lossy && s.copied():
		for id := range s.replicas {
			s.finishSync(id + 1)
		}
		s.begin()
		s.calls = nil
	}
}

func (s *schedule) restart(id int) {
	delete(s.syncs, id)
	s.crash(id, false)
	require.NoError(s.t, s.boot(id))
}

// request sends a few requests to random replicas.
func (s *schedule) request() {
	for range s.rand.IntN(6) {
		req := &op.Request{Kind: op.Append, Payloads: []op.Payload{"a message of some length"}}
		switch k := s.rand.IntN(40); {
		case k == 0:
			req.Payloads[0] = op.Payload(strings.Repeat(".", applyBytes))
		case k < 3:
			s.intent++
			req = &op.Request{Kind: op.Purge, Intent: s.intent}
		case k < 7:
			req = &op.Request{Kind: op.DeleteRecords, At: op.Position{Offset: op.Offset(s.rand.IntN(8) - 1)}, Bare: true}
		case k < 15:
			req = &op.Request{Kind: op.Poll, Strategy: op.Next, Key: op.Key{ID: 1}, Max: 1, AutoCommit: k < 11}
		}
		s.token++
		s.input(1+s.rand.IntN(3), Input{Request: &Request{Token: s.token, Op: req}})
	}
}

// tick advances all clocks, and then takes a random number of steps, so that some work is left unfinished.
func (s *schedule) tick() {
	s.now += 10
	for id := range s.replicas {
		s.input(id+1, Input{Tick: true})
	}
	for range s.rand.IntN(150) {
		switch id, k := 1+s.rand.IntN(3), s.rand.IntN(8); {
		case k < 3 && len(s.inbox) > 0:
			m := s.inbox[0]
			if s.inbox = s.inbox[1:]; m.From != s.isolated && m.To != s.isolated {
				s.input(m.To, Input{Message: &m})
			}
		case k == 3:
			s.finishSync(id)
		case k == 4 && len(s.calls) > 0:
			x := s.calls[0]
			s.calls = s.calls[1:]
			x.call.Run(s.t.Context())
			if slices.Contains(s.replicas, x.of) {
				s.input(x.of.cfg.ID, Input{Call: x.call})
			}
		case s.replicas[id-1].mode.hasWork():
			s.input(id, Input{Work: true})
		}
	}
}

func (s *schedule) finishSync(id int) {
	if sync := s.syncs[id]; sync != nil {
		delete(s.syncs, id)
		s.input(id, Input{Sync: &SyncResult{Err: sync()}})
	}
}

// input takes one step, and adds all that it shows to the transcript.
func (s *schedule) input(id int, in Input) {
	r, events := s.replicas[id-1], len(s.events)
	s.running, in.Now = id, s.now
	out, err := r.Step(in)
	require.NoError(s.t, err)
	if s.inbox = append(s.inbox, out.Messages...); out.Sync != nil {
		s.syncs[id] = out.Sync
	}
	for _, call := range out.Calls {
		s.calls = append(s.calls, storeCall{r, call})
	}
	state := []any{r.View(), out.Synced, out.Answers, s.events[events:]}
	if m := r.member(); m != nil {
		state = append(state, len(m.applier.queue), m.upkeep.removal.marks)
	}
	line := s.appendValue(nil, reflect.ValueOf(state))
	for _, m := range out.Messages {
		line = fmt.Append(line, "\nto ", m.To, m.Raft.GetType(), m.Raft.GetIndex(), m.Raft.GetCommit(), len(m.Raft.GetEntries()), m.Transfer != nil)
	}
	for _, call := range s.disks[id-1].Calls() {
		if !strings.HasPrefix(string(call.Label), "journal.open") { // an empty base has no journal to open
			line = fmt.Append(line, "\n", call.Label, " ", path.Dir(call.Path))
		}
	}
	s.disks[id-1].LogCalls(true)
	s.lines = append(s.lines, string(line))
}

// appendValue prints v, with each op number counted from the end of the base.
func (s *schedule) appendValue(b []byte, v reflect.Value) []byte {
	switch {
	case v.Type() == reflect.TypeFor[op.Number]() && op.Number(v.Uint()) > journal.Bootstrap:
		return strconv.AppendInt(b, int64(v.Uint())-int64(s.shift), 10)
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if f := v.Field(i); !f.IsZero() {
				b = append(s.appendValue(append(append(b, v.Type().Field(i).Name...), '='), f), ' ')
			}
		}
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			b = append(s.appendValue(b, v.Index(i)), '|')
		}
	case v.Kind() == reflect.Interface || v.Kind() == reflect.Pointer:
		if !v.IsNil() {
			return s.appendValue(b, v.Elem())
		}
	case v.CanInt():
		return strconv.AppendInt(b, v.Int(), 10)
	case v.CanUint():
		return strconv.AppendUint(b, v.Uint(), 10)
	case v.Kind() == reflect.Bool:
		return strconv.AppendBool(b, v.Bool())
	default:
		return append(b, v.String()...)
	}
	return b
}
