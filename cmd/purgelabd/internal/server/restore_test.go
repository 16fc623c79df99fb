package server

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

// restore follows docs/operations.md, on the given day after restoreEra.
func (c *cluster) restore(copies []string, day int) {
	for _, id := range c.ids() {
		c.putBack(id, copies[id-1], ".")
		require.NoError(c.t, MarkRestored(c.configs[id-1].Dir, restoreEra.AddDate(0, 0, day).Add(time.Duration(-id)*time.Second)))
	}
	c.start(c.ids()...)
}

// held is what a client remembers of partition 0 of a topic.
type held struct {
	topic           string
	positions       []op.Position
	session, purger op.Session
}

// use opens sessions, and appends messages in one of them.
func (c *cluster) use(topic string, messages ...op.Payload) held {
	h := held{topic: topic, session: c.do(topic, 0, op.Request{Kind: op.Register}).Session}
	for i, m := range messages {
		reply := c.do(topic, 0, op.Request{Kind: op.Append, Payloads: []op.Payload{m}, Session: h.session, Sequence: op.Sequence(i + 1)})
		require.Equal(c.t, op.OK, reply.Code)
		h.positions = append(h.positions, reply.Position)
	}
	c.ready()
	var err error
	h.purger, err = c.node(1).RegisterPurger(c.ctx)
	require.NoError(c.t, err)
	require.Less(c.t, max(h.session, h.purger), op.Session(1<<53))
	return h
}

// requireRefused tries everything that h holds in every request that takes it.
func (c *cluster) requireRefused(h held, design replica.Design) {
	code := func(req op.Request) op.Code { return c.do(h.topic, 0, req).Code }
	for _, at := range h.positions {
		for _, kind := range []op.Kind{op.Poll, op.StoreBookmark, op.DeleteRecords} {
			require.Equal(c.t, op.StaleIncarnation, code(op.Request{Kind: kind, Strategy: op.AtOffset, At: at, Max: 1}), "%v at %v", kind, at)
		}
		require.Equal(c.t, op.Mismatch, code(op.Request{Kind: op.DeleteRecords, Bare: true, At: op.Position{Offset: -1}, Expected: &at}))
	}
	if len(h.positions) > 0 {
		for _, kind := range []op.Kind{op.ListOffsets, op.Purge} {
			require.Equal(c.t, op.StaleIncarnation, code(op.Request{Kind: kind, Incarnation: h.positions[0].Incarnation}))
		}
	}
	require.Equal(c.t, op.SessionExpired, code(op.Request{Kind: op.DeleteRecords, Bare: true, At: op.Position{Offset: -1}, Session: h.session, Sequence: 9}))
	if design.Intents() {
		require.Equal(c.t, op.SessionExpired, code(op.Request{Kind: op.Purge, Session: h.purger, Sequence: 9}))
	}
	replies, err := c.node(1).PurgeTopic(c.ctx, h.topic, h.purger, 9)
	require.NoError(c.t, err)
	require.Equal(c.t, op.SessionExpired, replies[0].Code)
	deleted, err := c.node(1).DeleteTopicOnce(c.ctx, h.topic, h.purger, 9)
	require.NoError(c.t, err)
	require.Equal(c.t, op.SessionExpired, deleted)
}

// One backup is restored twice. Each time, clients hold numbers from generations, incarnations and topics that it lacks.
func testRestore(c *cluster, design replica.Design) {
	t := c.t
	c.create(1, TopicConfig{Name: "a", Design: &design})
	inBackup := c.use("a", "kept")
	c.put("a", 0) // a journal records that an op is committed when it takes the next
	c.stop(c.ids()...)
	var copies []string
	for _, id := range c.ids() {
		copies = append(copies, c.copyOf(id))
	}
	var stored objects
	if c.database != nil {
		stored = c.database.dump("")
	}
	c.start(c.ids()...)

	var forgotten []held
	for day := 1; ; day++ {
		first := c.use("a", "b", "c")
		c.create(1, TopicConfig{Name: "later", Design: &design})
		later := c.use("later", "x", "y")
		for _, h := range forgotten {
			c.requireRefused(h, design)
		}
		require.Equal(t, []string{"kept", "b", "c"}, c.read("a", 0))
		require.Equal(t, []string{"x", "y"}, c.read("later", 0))
		old := c.do("a", 0, op.Request{Kind: op.Poll, Strategy: op.AtOffset, At: inBackup.positions[0], Max: 1})
		require.Equal(t, day == 1 || design != replica.ResetRecord, old.Code == op.OK, "a position that still names its message")

		replies, err := c.node(1).PurgeTopic(c.ctx, "a", first.purger, 1)
		require.NoError(t, err)
		require.Equal(t, []any{op.OK, first.positions[0].Incarnation}, []any{replies[0].Code, replies[0].Position.Incarnation})
		forgotten = append(forgotten, first, later, c.use("a", "d"), held{topic: "a", session: inBackup.session, purger: inBackup.purger})
		if day == 3 {
			break
		}
		if design != replica.ResetRecord {
			c.nextIncarnation("a")
			forgotten = append(forgotten, c.use("a", "e"))
		}
		c.stop(c.ids()...)
		if c.database != nil {
			c.database.restore(stored)
		}
		c.restore(copies, day)
	}

	// A later start is an ordinary one.
	h := c.use("a", "f")
	c.stop(c.ids()...)
	c.start(c.ids()...)
	retry := c.do("a", 0, op.Request{Kind: op.Append, Payloads: []op.Payload{"f"}, Session: h.session, Sequence: 1, Incarnation: h.positions[0].Incarnation})
	require.Equal(t, []any{op.OK, h.positions[0]}, []any{retry.Code, retry.Position})
}

func TestRestoreRefusesOldPositionsAndSessions(t *testing.T) {
	suite.Integration(t)
	for _, design := range []replica.Design{replica.Ordered, replica.Advance, replica.ResetRecord} {
		t.Run(design.String(), func(t *testing.T) { testRestore(startCluster(t, 1, nil), design) })
	}
	t.Run("cluster", func(t *testing.T) { testRestore(startCluster(t, 3, nil), replica.Ordered) })
	t.Run("store", func(t *testing.T) {
		c, _ := startOnDatabase(t, 1)
		testRestore(c, replica.Ordered)
	})
}

func TestMarkRestoredRefusals(t *testing.T) {
	c := startCluster(t, 1, nil)
	now := restoreEra.AddDate(1, 0, 0)
	require.ErrorContains(t, MarkRestored(c.configs[0].Dir, now), "in use")
	require.ErrorContains(t, MarkRestored(c.configs[0].Dir, time.Unix(0, 0)), "needs the right time")
	require.ErrorContains(t, MarkRestored(t.TempDir(), now), "is not the data directory")
}
