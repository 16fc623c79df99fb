package replica

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/journal"
	"purgelab/impl/vfs"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

const (
	secret = "card-4111"
	// erasedTicks is the time for two rounds and a checkpoint.
	erasedTicks = 2*eraseTicks + 2*removalTicks
)

// erasing is promptly with preallocated journal files, in which a few messages are not worth removing.
func erasing(d Design) func(*Config) {
	return func(cfg *Config) {
		promptly(d)(cfg)
		cfg.JournalBytes, cfg.JournalRoom = 64<<10, true
	}
}

func filesWith(t testing.TB, fs vfs.FS, dir, text string) (files []string) {
	names, err := fs.List(dir)
	require.NoError(t, err)
	for _, name := range names {
		if sub, ok := strings.CutSuffix(name, "/"); ok {
			files = append(files, filesWith(t, fs, dir+"/"+sub, text)...)
			continue
		}
		f, b, err := framed.ReadFile(fs, dir+"/"+name)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		if bytes.Contains(b, []byte(text)) {
			files = append(files, dir+"/"+name)
		}
	}
	return files
}

// secretFiles lists the files of all replicas that hold the secret.
func (c *cluster) secretFiles() (files []string) {
	for id, disk := range c.disks {
		for _, file := range filesWith(c.t, disk.FS(), c.cfg.Dir, secret) {
			files = append(files, fmt.Sprint(id+1, ":", file))
		}
	}
	return files
}

func (c *cluster) mustDeleteBelow(o op.Offset) {
	require.Equal(c.t, op.OK, c.deleteBelow(o).Code)
}

func (c *cluster) restartAll() {
	for id := range c.replicas {
		c.crash(id+1, false)
		require.NoError(c.t, c.boot(id+1))
	}
	c.elect()
}

// appendInSession appends the secret, and returns the request for a retry.
func (c *cluster) appendInSession() *op.Request {
	req := &op.Request{Kind: op.Append, Payloads: []op.Payload{secret}, Session: c.do(&op.Request{Kind: op.Register}).Session, Sequence: 1}
	require.Equal(c.t, op.OK, c.do(req).Code)
	return req
}

// longSecret fills a segment file of its own.
var longSecret = secret + strings.Repeat("y", 16<<10)

func TestRemovedBytesLeaveEveryFile(t *testing.T) {
	suite.Integration(t)
	for name, remove := range map[string]func(*cluster){
		"a purge": func(c *cluster) {
			c.append(secret)
			c.purgeFirst()
		},
		"a purge and an append": func(c *cluster) {
			c.append(secret)
			c.purgeFirst()
			c.append("fresh")
		},
		"a deletion of all messages and an append": func(c *cluster) {
			c.append(secret)
			c.mustDeleteBelow(-1)
			c.append("fresh")
		},
		"a deletion of one segment": func(c *cluster) {
			c.append(longSecret)
			c.append("fresh")
			c.mustDeleteBelow(1)
		},
		"a deletion in a closed journal file": func(c *cluster) {
			c.append(longSecret)
			c.appendKilobytes(70)
			c.mustDeleteBelow(1)
		},
		"a deletion of what a checkpoint covered before a restart": func(c *cluster) {
			c.append(longSecret)
			c.append("fresh")
			for id := range c.replicas {
				c.step(id+1, Input{Work: true, Job: Save})
			}
			c.settle()
			c.restartAll()
			c.mustDeleteBelow(1)
		},
		"a poll in a session": func(c *cluster) {
			c.append(secret)
			session := c.do(&op.Request{Kind: op.Register}).Session
			require.Len(c.t, c.do(&op.Request{Kind: op.Poll, Max: 1, AutoCommit: true, Session: session, Sequence: 1}).Records, 1)
			c.purgeFirst()
		},
		"a retry in a later journal file": func(c *cluster) {
			retry := c.appendInSession()
			c.append(strings.Repeat("x", 70<<10))
			require.Equal(c.t, op.OK, c.do(retry).Code)
			c.mustDeleteBelow(1)
		},
		"a retry after the erasure": func(c *cluster) {
			retry := c.appendInSession()
			c.purgeFirst()
			c.passTicks(erasedTicks)
			require.Equal(c.t, op.OK, c.do(retry).Code)
		},
		"a refused retry after the erasure": func(c *cluster) {
			retry := c.appendInSession()
			c.purgeFirst()
			c.do(&op.Request{Kind: op.Append, Payloads: []op.Payload{"fresh"}, Session: retry.Session, Sequence: 2})
			c.passTicks(erasedTicks)
			require.Equal(c.t, op.StaleSequence, c.do(retry).Code)
		},
		"a retry that an election has dropped": func(c *cluster) {
			retry := c.appendInSession()
			c.purgeFirst()
			c.passTicks(erasedTicks)
			old := c.leader()
			c.ask(retry)
			c.turn(never, func(*Message) bool { return true })
			c.crash(old, false)
			c.elect()
			require.NoError(c.t, c.boot(old))
			c.reach("the old leader follows", c.whole)
		},
		"a follower that was down": func(c *cluster) {
			c.append(secret)
			late := c.leader()%3 + 1
			c.crash(late, false)
			c.purgeFirst()
			c.append("fresh")
			c.passTicks(erasedTicks)
			require.NoError(c.t, c.boot(late))
		},
	} {
		for _, design := range []Design{Ordered, Advance, ResetRecord} {
			t.Run(name+"/"+design.String(), func(t *testing.T) {
				// The replicas restart before the checkpoint, after it, between the rounds, or never.
				for _, restartAt := range []int{0, 2 * removalTicks, eraseTicks + 2*removalTicks, -1} {
					c := newClusterOf(t, 3, erasing(design))
					c.elect()
					remove(c)
					require.NotEmpty(t, c.secretFiles())
					want := c.first()
					if restartAt >= 0 {
						c.passTicks(restartAt)
						c.restartAll()
					}
					c.passTicks(erasedTicks)
					require.Empty(t, c.secretFiles(), "a restart at tick %d", restartAt)
					require.False(t, slices.ContainsFunc(c.replicas, func(r *Replica) bool { return r.View().Erasing }))
					c.restartAll()
					require.Equal(t, want, c.first())
				}
			})
		}
	}
}

func TestRemovedBytesLeaveTheBaseLog(t *testing.T) {
	for _, design := range []Design{Ordered, Advance} {
		c := newClusterOf(t, 3, func(cfg *Config) {
			erasing(design)(cfg)
			cfg.Policy = allReplicated
		})
		c.elect()
		retry := c.appendInSession()
		c.purgeFirst()
		c.append("fresh")
		c.passTicks(erasedTicks)
		require.Equal(t, op.OK, c.do(retry).Code)
		c.passTicks(2 * journal.IdleTicks) // until the retry is synced
		c.powerLoss()
		require.NotZero(t, c.begin())
		c.reach("a base everywhere", c.copied)
		c.elect()
		require.NotEmpty(t, c.secretFiles())
		c.passTicks(erasedTicks)
		require.Empty(t, c.secretFiles(), design)
		require.Equal(t, []string{"fresh"}, strings.Fields(c.first())[2:])
	}
}

// However often records are deleted, the journal adds one file per round. A follower that lags by less than a round needs no snapshot.
func TestFrequentDeletionsAddFewFiles(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) {
		erasing(Advance)(cfg)
		cfg.JournalBytes = 1 << 20
	})
	c.elect()
	late := c.leader()%3 + 1
	const rounds = 4
	for tick := range rounds * eraseTicks {
		c.append("a")
		c.mustDeleteBelow(op.Offset(tick))
		c.passTicks(1)
		switch tick % eraseTicks {
		case eraseTicks - 50:
			c.crash(late, false)
		case 50:
			if c.replicas[late-1] == nil {
				require.NoError(t, c.boot(late))
			}
		}
	}
	require.InDelta(t, rounds, c.replicas[c.leader()-1].View().JournalFile, 1)
	require.Zero(t, c.count(late, observe.CommitInstall, ""))
}

func TestEmptiedPartitionBeginsFewSegments(t *testing.T) {
	c := newClusterOf(t, 1, erasing(Advance))
	c.elect()
	segments := func(remove *op.Request) int {
		for range 100 {
			c.append(secret)
			require.Equal(t, op.OK, c.do(remove).Code)
		}
		return len(slices.DeleteFunc(c.secretFiles(), func(file string) bool { return !strings.Contains(file, "seg-") }))
	}
	require.Equal(t, 4, segments(&op.Request{Kind: op.DeleteRecords, At: op.Position{Offset: -1}, Bare: true}))
	require.Equal(t, 64, segments(&op.Request{Kind: op.Purge}))
}

// A deletion of messages that have left the journal does not shorten it, so that followers can still catch up from it.
func TestOldDeletionKeepsTheJournal(t *testing.T) {
	c := newClusterOf(t, 1, erasing(Advance))
	c.elect()
	c.appendKilobytes(10)
	c.mustDeleteBelow(1)
	c.passTicks(erasedTicks)
	c.appendKilobytes(10)
	jr := c.replicas[0].member().ops.jr
	first := jr.First()
	c.mustDeleteBelow(10)
	c.passTicks(erasedTicks)
	require.Equal(t, first, jr.First())
}
