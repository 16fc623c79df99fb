package server

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// stallingDisk holds the fsyncs of one node while its lock is taken.
type stallingDisk struct{ sync.RWMutex }

func (d *stallingDisk) wait() {
	d.RLock()
	defer d.RUnlock()
}

type stallingFS struct {
	vfs.FS
	disk *stallingDisk
}

func (s stallingFS) Create(label vfs.Label, path string) (vfs.File, error) {
	return s.wrap(s.FS.Create(label, path))
}

func (s stallingFS) Open(path string) (vfs.File, error) { return s.wrap(s.FS.Open(path)) }

func (s stallingFS) wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return stallingFile{f, s.disk}, nil
}

type stallingFile struct {
	vfs.File
	disk *stallingDisk
}

func (f stallingFile) Sync(label vfs.Label) error {
	f.disk.wait()
	return f.File.Sync(label)
}

// startStallingCluster starts three nodes with the default timers and a topic, and returns their disks by ID.
func startStallingCluster(t *testing.T) (c *cluster, disks *[4]stallingDisk, leader int) {
	disks = new([4]stallingDisk)
	c = startCluster(t, 3, func(cfg *Config) {
		disk := &disks[cfg.ID]
		cfg.WrapDisk = func(fs vfs.FS) vfs.FS { return stallingFS{fs, disk} }
	})
	c.create(1, TopicConfig{Name: "t", Partitions: 1})
	c.put("t", 0, "first")
	for _, id := range c.ids() {
		c.awaitEnd(id, "t", 1)
	}
	return c, disks, c.local(1, "t", 0).Leader
}

func appendOf(payload string) *op.Request {
	return &op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(payload)}}
}

// An append and a command of the metadata plane are sent once, and wait for fsyncs of a second.
func TestClusterSitsOutASlowFsync(t *testing.T) {
	t.Parallel()
	for name, stalls := range map[string]func(leads bool) bool{
		"leader":    func(leads bool) bool { return leads },
		"followers": func(leads bool) bool { return !leads },
		"all":       func(bool) bool { return true },
	} {
		t.Run(name, func(t *testing.T) {
			c, disks, leader := startStallingCluster(t)
			term := func(id int) uint64 {
				topic, err := c.node(id).findTopic(c.ctx, "t", 0)
				require.NoError(t, err)
				return uint64(topic.partitions[0].running().State().View.Term)
			}
			before := term(leader)
			plane, _ := c.node(leader).plane.watch()
			var stalled sync.WaitGroup
			for _, id := range c.ids() {
				if stalls(id == leader) {
					disks[id].Lock()
					stalled.Go(func() {
						time.Sleep(time.Second)
						disks[id].Unlock()
					})
				}
			}
			created := make(chan error, 1)
			go func() {
				_, err := c.node(leader).CreateTopic(c.ctx, TopicConfig{Name: "u", Partitions: 1})
				created <- err
			}()
			a, err := c.node(leader).Do(c.ctx, "t", 0, appendOf("second"))
			require.NoError(t, err)
			require.Equal(t, op.OK, a.Reply.Code)
			require.NoError(t, <-created)
			stalled.Wait()

			require.Equal(t, []string{"first", "second"}, c.read("t", 0))
			for _, id := range c.ids() {
				require.Equal(t, before, term(id))
				now, _ := c.node(id).plane.watch()
				require.Equal(t, plane.leader, now.leader)
			}
		})
	}
}

func TestLeaderWhoseDiskHangsIsReplaced(t *testing.T) {
	c, disks, old := startStallingCluster(t)
	disks[old].Lock()
	defer disks[old].Unlock()
	_, err := c.node(old).Do(c.ctx, "t", 0, appendOf("unknown"))
	require.Error(t, err, "the leader steps down, and tells its client that the outcome is unknown")

	other := old%3 + 1
	c.eventually("another node takes appends", func() bool {
		leader := c.local(other, "t", 0).Leader
		if leader == 0 || leader == old {
			return false
		}
		a, err := c.node(leader).Do(c.ctx, "t", 0, appendOf("second"))
		return err == nil && a.Reply.Code == op.OK
	})
}
