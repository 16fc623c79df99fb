package server

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

// filesWith lists the files of all nodes that contain text. It skips those that are removed meanwhile.
func (c *cluster) filesWith(text string) (files []string) {
	for _, cfg := range c.configs {
		_ = filepath.WalkDir(cfg.Dir, func(path string, _ fs.DirEntry, _ error) error {
			if b, err := os.ReadFile(path); err == nil && bytes.Contains(b, []byte(text)) {
				files = append(files, path)
			}
			return nil
		})
	}
	return files
}

// Node 3 is down during the removals, and node 1 restarts directly after them.
func TestRemovedPayloadsLeaveTheNodes(t *testing.T) {
	suite.Integration(t)
	const secret = "card-4111"
	c := startCluster(t, 3, func(cfg *Config) { cfg.JournalBytes = 256 << 10 })
	designs := []replica.Design{replica.Ordered, replica.ResetRecord, replica.Advance}
	each := func(do func(d replica.Design, topic string)) {
		for _, d := range designs {
			for _, removal := range []string{"purge", "records", "topic"} {
				do(d, d.String()+"-"+removal)
			}
		}
	}
	each(func(d replica.Design, topic string) {
		c.create(1, TopicConfig{Name: topic, Design: &d})
		c.put(topic, 0, secret)
		for _, id := range c.ids() {
			c.awaitEnd(id, topic, 1)
		}
	})
	c.stop(3)
	require.GreaterOrEqual(t, len(c.filesWith(secret)), 27)
	for _, d := range designs {
		require.Equal(t, op.OK, c.do(d.String()+"-purge", 0, op.Request{Kind: op.Purge}).Code)
		c.put(d.String()+"-purge", 0, "fresh")
		require.Equal(t, op.OK, c.do(d.String()+"-records", 0, op.Request{Kind: op.DeleteRecords, At: op.Position{Offset: 1}, Bare: true}).Code)
		c.put(d.String()+"-records", 0, "fresh")
		require.NoError(t, c.node(1).DeleteTopic(c.ctx, d.String()+"-topic"))
	}
	c.stop(1)
	c.start(1, 3)
	for deadline := time.Now().Add(patience); len(c.filesWith(secret)) > 0 && time.Now().Before(deadline); {
		time.Sleep(time.Second)
	}
	require.Empty(t, c.filesWith(secret))
	for _, d := range designs {
		require.Equal(t, []string{"fresh"}, c.read(d.String()+"-records", 0))
	}
}
