package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/impl/vfs/osfs"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

// backUp restarts all nodes, and returns the copies that it has made of their data directories meanwhile.
func (c *cluster) backUp() (copies []string) {
	c.stop(c.ids()...)
	for _, id := range c.ids() {
		copies = append(copies, c.copyOf(id))
	}
	c.start(c.ids()...)
	c.ready()
	return copies
}

// putBack replaces a directory within the data directory of a stopped node by that of a copy.
func (c *cluster) putBack(id int, from, dir string) {
	to := filepath.Join(c.configs[id-1].Dir, dir)
	require.NoError(c.t, os.RemoveAll(to))
	require.NoError(c.t, os.CopyFS(to, os.DirFS(filepath.Join(from, dir))))
}

// rollBack stops all nodes, and gives them the metadata of the copies. It hides that from the check of the journal's end.
func (c *cluster) rollBack(copies []string) {
	c.stop(c.ids()...)
	for _, id := range c.ids() {
		c.putBack(id, copies[id-1], metaDir)
		fs, err := osfs.New(c.configs[id-1].Dir)
		require.NoError(c.t, err)
		n, err := loadIdentity(fs, id, len(c.brokers))
		require.NoError(c.t, err)
		require.NoError(c.t, n.update(func(r *nodeRecord) { r.Applied = 0 }))
	}
}

// refusal starts a node, and returns the error with which it stops.
func (c *cluster) refusal(id int) error {
	b, err := c.open(id)
	if err != nil {
		return err
	}
	select {
	case <-b.Done():
	case <-time.After(patience):
	}
	require.False(c.t, b.Status().Ready)
	return b.Close()
}

func TestShorterMetadataJournalIsRefusedAtEveryStart(t *testing.T) {
	c := startCluster(t, 1, nil)
	c.create(1, TopicConfig{Name: "a"})
	older := c.backUp()[0]
	require.Equal(t, op.OK, c.do("a", 0, op.Request{Kind: op.Purge}).Code)
	status, _ := c.node(1).plane.watch()
	c.eventually("the running node records its progress", func() bool { return c.node(1).identity.get().Applied >= status.applied })
	c.put("a", 0, "kept")
	c.stop(1)
	intact := c.copyOf(1)
	c.putBack(1, older, metaDir)
	for range 10 {
		require.ErrorContains(t, c.refusal(1), "the journal in meta/ ends at op")
	}
	c.putBack(1, intact, metaDir)
	c.start(1)
	require.Equal(t, []string{"kept"}, c.read("a", 0))
}

func TestShorterMetadataJournalIsRepairedByPeers(t *testing.T) {
	suite.Integration(t)
	c := startCluster(t, 3, nil)
	older := c.backUp()[0]
	c.create(1, TopicConfig{Name: "a"})
	c.put("a", 0, "kept")
	c.stop(1, 2, 3)
	c.putBack(1, older, metaDir)
	c.start(1)
	c.eventually("it gives up its vote", func() bool {
		status, _ := c.node(1).plane.watch()
		return status.joining
	})
	c.start(2, 3)
	c.awaitEnd(1, "a", 1)
}

// The metadata forgets one purge or two, so that its next intent equals or is below the partition's last.
func TestNewPurgeIsNeverTakenForARetry(t *testing.T) {
	mismatching := op.Request{Kind: op.Purge, Expected: &op.Position{}}
	for name, x := range map[string]struct {
		nodes  int
		design replica.Design
		lost   []op.Request
	}{
		"equal":        {1, replica.Ordered, []op.Request{{Kind: op.Purge}}},
		"below":        {1, replica.Ordered, []op.Request{{Kind: op.Purge}, {Kind: op.Purge}}},
		"mismatch":     {1, replica.Ordered, []op.Request{mismatching}},
		"reset-record": {1, replica.ResetRecord, []op.Request{{Kind: op.Purge}}},
		"cluster":      {3, replica.Ordered, []op.Request{{Kind: op.Purge}}},
	} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, x.nodes, nil)
			c.create(1, TopicConfig{Name: "a", Design: &x.design})
			older := c.backUp()
			for _, req := range x.lost {
				c.do("a", 0, req)
			}
			c.put("a", 0, "kept")
			c.rollBack(older)
			c.start(c.ids()...)
			c.ready()
			for _, id := range c.ids() {
				_, err := c.node(id).Do(c.ctx, "a", 0, &op.Request{Kind: op.Purge})
				require.ErrorIs(t, err, ErrMetadataLost)
				_, err = c.node(id).PurgeTopic(c.ctx, "a", 0, 0)
				require.ErrorContains(t, err, `it knows 0 purges of partition 0 of topic "a"`)
			}
			require.Equal(t, []string{"kept"}, c.read("a", 0))
		})
	}
}

// The purge of an advance topic has no intent. Its session is new even if the metadata gives out a number again.
func TestAdvancePurgeSurvivesLostMetadata(t *testing.T) {
	c := startCluster(t, 1, func(c *Config) { c.Design = replica.Advance })
	c.create(1, TopicConfig{Name: "a"})
	older := c.backUp()
	for range 2 {
		c.put("a", 0, "purged")
		session, err := c.node(1).RegisterPurger(c.ctx)
		require.NoError(t, err)
		replies, err := c.node(1).PurgeTopic(c.ctx, "a", session, 1)
		require.NoError(t, err)
		require.Equal(t, op.OK, replies[0].Code)
		require.Empty(t, c.read("a", 0))
		c.rollBack(older)
		c.start(1)
	}
}

func TestForgottenPartitionOrIncarnationStopsTheNode(t *testing.T) {
	for cause, change := range map[string]func(*cluster){
		"it does not know the partition in": func(c *cluster) {
			c.create(1, TopicConfig{Name: "b"})
			c.put("b", 0, "kept")
		},
		"it does not know the incarnation in": func(c *cluster) { c.nextIncarnation("a") },
	} {
		t.Run(cause, func(t *testing.T) {
			c := startCluster(t, 1, nil)
			c.create(1, TopicConfig{Name: "a"})
			older := c.backUp()
			change(c)
			c.rollBack(older)
			for range 3 {
				require.ErrorContains(t, c.refusal(1), cause)
			}
		})
	}
}

// nextIncarnation seals partition 0 of a topic, and waits until it serves again.
func (c *cluster) nextIncarnation(topic string) {
	require.NoError(c.t, c.node(1).SealPartition(c.ctx, topic, 0, 0))
	ended := c.node(1).catalog.Load().partition(topic, 0).currentTarget()
	if ended.Sealed {
		ended.Incarnation++
	}
	require.Equal(c.t, op.OK, c.do(topic, 0, op.Request{Kind: op.Register, Incarnation: ended.Incarnation}).Code)
}

// The metadata goes back and takes another course, in which the number of payroll's partition is given out again.
func TestFilesOfAForgottenTopicAreNeitherOpenedNorRemoved(t *testing.T) {
	for name, x := range map[string]struct {
		topic   string
		deleted bool
		cause   string
	}{
		"another name": {"public", false, `to the topic "public", but the files are those of an earlier topic "payroll"`},
		"same name":    {"payroll", false, `to the topic "payroll", but the files are those of an earlier topic "payroll"`},
		"deleted":      {"public", true, `it knows neither the topic "payroll"`},
	} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, 1, nil)
			empty := c.backUp()[0]
			c.create(1, TopicConfig{Name: "payroll"})
			c.put("payroll", 0, "secret")
			c.stop(1)
			payroll := c.copyOf(1)

			c.putBack(1, empty, ".")
			c.start(1)
			c.create(1, TopicConfig{Name: x.topic})
			if x.deleted {
				require.NoError(t, c.node(1).DeleteTopic(c.ctx, x.topic))
			}
			c.stop(1)
			c.putBack(1, payroll, partitionsDir)
			before := c.files(1)
			require.ErrorContains(t, c.refusal(1), x.cause)
			for file, content := range c.files(1) {
				if strings.HasPrefix(file, partitionsDir) {
					require.Equal(t, before[file], content, file)
				}
			}
			require.Len(t, c.files(1), len(before))
		})
	}
}

// Only the store has the messages of a topic that the metadata and the data directory have both forgotten.
func TestNewTopicDoesNotInheritLogsInAStore(t *testing.T) {
	c, d := startOnDatabase(t, 1)
	older := c.backUp()[0]
	c.create(1, TopicConfig{Name: "payroll"})
	c.put("payroll", 0, "secret")
	c.stop(1)
	logs, stamp := d.dump("-p0-"), c.files(1)[pairingFile]
	c.putBack(1, older, ".")
	require.NoError(t, os.WriteFile(filepath.Join(c.configs[0].Dir, pairingFile), []byte(stamp), 0o600))
	c.start(1)
	_, err := c.node(1).CreateTopic(c.ctx, TopicConfig{Name: "public"})
	require.ErrorContains(t, err, "the store holds p0")
	require.Equal(t, logs, d.dump("-p0-"))
}
