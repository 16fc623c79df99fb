package driver_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/vectors"
)

func TestKafkaLog(t *testing.T) {
	suite.E2E(t, "kafka")
	kafka := realLog{
		sample:    []int{36, 114, 120, 491},
		mapsHoles: true,
		stride:    128,
		whenFull:  []vectors.Guarantee{vectors.OpensWhenFull, vectors.FreesWhenFull},
		fullBugs: []recordedBug{{
			row: "A restart empties a partition", shownBy: 36,
			violates: []vectors.Guarantee{vectors.Messages},
			cause:    `the disk has no room for write vectors-<n>/<n>\.snapshot in recover`,
		}},
		waived: []vectors.Guarantee{
			// UnifiedLog.maybeIncrementLogStartOffset leaves the new start to a periodic checkpoint, and its
			// comment accepts the loss. See kafka-deletion-undone.
			vectors.DurableRemoval,
			// A follower installs no snapshot. It truncates its log, and then fetches one batch after another.
			vectors.AtomicRemoval,
			vectors.DurableReads, vectors.FailedFsync,
		},
		bugs: []recordedBug{{
			// Only after a crash before the deletion does the broker find the old log, and set it aside.
			row: "A new topic inherits the start of a deleted one", shownBy: 491,
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableAppends},
			cause:    `recreate is interrupted before rename log-start-offset-checkpoint\.tmp`,
			calls:    `^(rename vectors-0|fsync \.|\w+ \S+-checkpoint\.tmp)$`,
			report:   `delete records.*re-create as incarnation 2 \[.*\nstart [1-9]`,
		}, {
			row: "A restart empties a partition", shownBy: 36,
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableAppends, vectors.SameInstant},
			cause:    `recover succeeds although a call on vectors-<n>/<n>\.snapshot has failed`,
			report:   `recover \[\w+ \S+\.snapshot fails, result ok\]`,
		}, {
			// The same handler of LogLoader.recoverLog takes this error for corruption.
			row: "truncation of a torn tail", shownBy: 62, masksTears: true,
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableAppends},
			cause:    `recover succeeds although a call on vectors-<n>/<n>\.log has failed`,
			report:   `power loss; recover \[truncate \S+\.log fails, result ok\]`,
		}, {
			// A power loss undoes the old segment's rename until the leader epochs have been fsynced.
			row: "A follower's log has a gap", shownBy: 114,
			violates: []vectors.Guarantee{vectors.Opens},
			cause:    `install is interrupted after create vectors-<n>/<n>\.log`,
			calls:    `^\w+ vectors-0/(\d+|leader-epoch-checkpoint)\.`,
			report:   `(?s)install \[stops at .*NoSuchElementException`,
		}},
	}
	kafka.check(t, javaAdapter(t, "kafka", "KafkaAdapter.java")...)
}

// javaAdapter fetches the jars of an adapter in testdata, and returns its command.
func javaAdapter(t *testing.T, dir, source string) []string {
	jars := suite.ToolPath(dir + "-log")
	require.NoError(t, os.RemoveAll(jars))
	prepare(t, "mvn", "--batch-mode", "--quiet", "--strict-checksums", "-f", filepath.Join("testdata", dir, "pom.xml"),
		"dependency:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory="+jars)
	return []string{
		"java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData",
		"-cp", filepath.Join(jars, "*"), filepath.Join("testdata", dir, source),
	}
}

func TestNATSFileStore(t *testing.T) {
	suite.E2E(t, "nats")
	dir := suite.ToolPath("nats", "vectors")
	prepare(t, "sh", "testdata/nats/build.sh", dir)

	nats := realLog{
		sample:        []int{5, 8, 9, 78, 108, 128},
		production:    []string{"-segment", "8388608"},
		productionMiB: 8,
		stride:        64,
		blocked:       1,
		whenFull:      []vectors.Guarantee{vectors.FreesWhenFull},
		fullBugs: []recordedBug{{
			// The tombstone fits, and the directory for the new block does not.
			row:      "nats-killed-purge",
			violates: []vectors.Guarantee{vectors.Messages},
			cause:    `the disk has no room for mkdir __new_msgs__ in deleteRecords`,
		}},
		waived: []vectors.Guarantee{
			// fileStore.compactLocked unlinks whole blocks, oldest first, and then writes a tombstone for each
			// further message. Nothing records the purge as a whole.
			vectors.AtomicRemoval,
			// The store takes one message at a time.
			vectors.AtomicAppend,
			vectors.DurableReads, vectors.FailedFsync,
		},
		bugs: []recordedBug{{
			// A full purge writes a tombstone for the newest message into a new block, and commits by moving
			// that block. A fault between the two removes only the newest message, and so does a later power loss
			// in the same request that drops the move.
			row: "nats-killed-purge", shownBy: 78,
			violates: []vectors.Guarantee{vectors.Messages},
			cause:    `deleteRecords is interrupted after write msgs/<n>\.blk`,
			calls:    `^(fsync msgs/\d+\.blk|mkdir __new_msgs__|rename (msgs/\d+\.(key|blk)|msgs|__new_msgs__)|\w+ msgs/index\.db)$`,
			report:   `delete records below -?\d+ \[`,
		}, {
			row: "nats-power-purge", shownBy: 78,
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableRemoval},
			cause:    fmt.Sprintf(unsyncedCause, `rename of msgs/<n>\.blk`),
			report:   `the rename of msgs to __msgs__`,
		}, {
			row: "A partial purge is undone", shownBy: 8,
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableRemoval},
			cause:    fmt.Sprintf(unsyncedCause, `unlink of msgs/<n>\.blk`),
			report:   `\nthe removal of msgs/\d+\.blk`,
		}, {
			// A checkpoint does not sync the tombstones that recovery has read either.
			row: "A repeated purge is acknowledged", shownBy: 9,
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableRemoval},
			cause:    fmt.Sprintf(inheritedCause, `msgs/<n>\.blk`),
			calls:    `^(write|fsync) msgs/\d+\.blk`,
			report:   `\]; crash; recover; delete records`,
		}, {
			row: "A message that readers have seen disappears", shownBy: 78,
			violates: []vectors.Guarantee{vectors.Messages},
			cause:    fmt.Sprintf(inheritedCause, `msgs/<n>\.blk`),
			calls:    `^(write|fsync) msgs/\d+\.blk`,
			report:   `messages? \[stops at \S+ \S+\]; crash; recover`,
		}, {
			row: "skips a stream's first message", shownBy: 5,
			violates: []vectors.Guarantee{vectors.Messages},
			cause:    `a power loss leaves zeros in the place of a write of msgs/<n>\.blk`,
			calls:    `^fsync msgs/1\.blk$`,
			report:   `(?s)checkpoint; .* at offset 0 of msgs/1\.blk$`,
		}, {
			row: "undone after a failed rewrite", shownBy: 128,
			violates: []vectors.Guarantee{vectors.DurableRemoval},
			cause:    `a call on msgs/<n>\.new fails in checkpoint`,
			calls:    `^\w+ msgs/\d+\.new`,
		}},
	}
	nats.check(t, filepath.Join(dir, "nats-adapter"))
}

// library builds an adapter of a module in testdata. Like NATS's, it needs only Go's modules.
func library(t *testing.T, module, name string) string {
	suite.E2E(t, "nats")
	program := filepath.Join(t.TempDir(), "adapter")
	// With cgo, Pebble would compile zstd's C code.
	prepare(t, "env", "CGO_ENABLED=0", "go", "-C", "testdata/"+module, "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, "./"+name)
	return program
}

func TestTidwallWAL(t *testing.T) {
	wal := realLog{
		sample:        []int{1, 10, 30, 51, 60, 77},
		production:    []string{"-segment", "20971520"},
		productionMiB: 20,
		stride:        16,
		whenFull:      []vectors.Guarantee{vectors.FreesWhenFull},
		cheap:         true,
		// It never fsyncs its directory, and writes a batch to each of its segments in turn.
		waived:  []vectors.Guarantee{vectors.DurableRemoval, vectors.AtomicAppend, vectors.DurableReads, vectors.FailedFsync},
		blocked: 1,
		bugs: []recordedBug{{
			row: "An acknowledged `TruncateFront` is undone", shownBy: 51,
			violates: []vectors.Guarantee{vectors.Messages},
			cause:    fmt.Sprintf(unsyncedCause, `rename of <n>\.START\.TEMP`),
			report:   `\nthe rename of \d+\.START`,
		}, {
			row: `fails with "log corrupt"`, shownBy: 1, masksTears: true,
			violates: []vectors.Guarantee{vectors.Opens, vectors.TornWrites},
			cause:    `a power loss tears a write of <n>`,
			calls:    `^(write|fsync) \d+$`,
			report:   `\nstopped: log corrupt\n`,
		}, {
			row: "Entries that were never written are served", shownBy: 1,
			violates: []vectors.Guarantee{vectors.Messages},
			cause:    `a power loss leaves zeros in the place of a write of <n>`,
			calls:    `^(write|fsync) \d+$`,
			report:   `\n.*("" ""|\\x00)`,
		}},
		productionBugs: []recordedBug{{
			row: `fails with "log corrupt"`, shownBy: 1,
			violates: []vectors.Guarantee{vectors.Opens},
			cause:    `append is interrupted after write <n>`,
			report:   `\nstopped: log corrupt\n`,
		}},
	}
	wal.check(t, library(t, "libraries", "tidwall"))
}

func TestRaftWAL(t *testing.T) {
	wal := realLog{
		sample:        []int{1, 10, 30},
		production:    []string{"-segment", "67108864"},
		productionMiB: 64,
		whenFull:      []vectors.Guarantee{vectors.FreesWhenFull},
		stride:        32,
		cheap:         true,
		waived:        []vectors.Guarantee{vectors.DurableReads, vectors.FailedFsync},
		bugs: []recordedBug{{
			row: `Every append fails with "segment is sealed"`, shownBy: 30,
			violates: []vectors.Guarantee{vectors.Opens},
			// A thread rotates the segment after the reply, so the bug needs no particular call.
			report: `\nstopped: segment is sealed\n`,
		}, {
			row: "After a torn append, every append fails", shownBy: 1,
			violates: []vectors.Guarantee{vectors.Opens},
			cause:    `a power loss tears a write of <n>-<n>\.wal`,
			calls:    `^fsync \S+\.wal$`,
			report:   `\nstopped: segment is sealed\n`,
		}, {
			row: "An acknowledged append is lost, a deletion is undone", shownBy: 10,
			violates: []vectors.Guarantee{vectors.Opens, vectors.Messages, vectors.DurableAppends, vectors.DurableRemoval},
			cause:    fmt.Sprintf(inheritedCause, `wal-meta\.db`),
			report:   `(?s)stops at fsync wal-meta\.db\]; crash.*the write of 4096 bytes at offset \d+ of wal-meta\.db`,
		}},
	}
	wal.check(t, library(t, "libraries", "raftwal"))
}

func TestEtcdWAL(t *testing.T) {
	wal := realLog{
		sample:        []int{2, 10},
		production:    []string{"-segment", "64000000"},
		productionMiB: 61,
		whenFull:      []vectors.Guarantee{vectors.OpensWhenFull, vectors.FreesWhenFull},
		stride:        32,
		// Each entry of a batch is a record of its own, and recovery does not fsync what it has read.
		waived: []vectors.Guarantee{vectors.AtomicAppend, vectors.DurableReads, vectors.FailedFsync},
	}
	wal.check(t, library(t, "stores", "etcdwal"))
}

func TestPebble(t *testing.T) {
	pebble := realLog{
		sample: []int{2, 9},
		stride: 128,
		// A start writes a new manifest, and only a flush and a compaction free space. A failed flush is retried without end.
		whenFull:      []vectors.Guarantee{vectors.OpensWhenFull, vectors.FreesWhenFull},
		hangsWhenFull: true,
	}
	pebble.check(t, library(t, "stores", "pebble"))
}

func TestTan(t *testing.T) {
	suite.Nightly(t)
	const log = `tandb/node-<n>-<n>/<n>\.log`
	tan := realLog{
		sample:        []int{10, 62},
		largeSegments: true,
		whenFull:      []vectors.Guarantee{vectors.OpensWhenFull},
		stride:        64,
		waived:        []vectors.Guarantee{vectors.FailedFsync},
		bugs: []recordedBug{{
			row: "The whole active log file is erased", shownBy: 62,
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableAppends, vectors.DurableRemoval, vectors.Opens},
			cause:    `a call on ` + log + `tmp fails in recover`,
			report:   `power loss; recover \[\w+ \S+\.logtmp fails`,
		}, {
			row: "Acknowledged entries are unreadable", shownBy: 62,
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableAppends, vectors.DurableRemoval, vectors.DurableReads, vectors.Opens},
			cause:    fmt.Sprintf(inheritedCause, log),
			report:   `stops at fsync \S+\.log\]; crash; recover`,
		}, {
			row: `fails with "crc mismatch"`, shownBy: 62, masksTears: true,
			violates: []vectors.Guarantee{vectors.Opens},
			cause:    `a power loss tears a write of ` + log,
			report:   `\nstopped: tan: crc mismatch\n`,
		}},
	}
	tan.check(t, library(t, "tan", "."))
}

func TestRaftLog(t *testing.T) {
	suite.Nightly(t)
	suite.E2E(t, "rust")
	// Cargo writes a lock file, so it runs on a copy.
	crate, target := t.TempDir(), suite.ToolPath("raft-log")
	require.NoError(t, os.CopyFS(crate, os.DirFS("testdata/raft-log")))
	outputIn(t, crate, "cargo", "build", "--target-dir", target)

	raftLog := realLog{
		sample:    []int{1, 2, 10},
		stride:    32,
		cheap:     true,
		bookmarks: true,
		// Recovery does not reopen a chunk that it has truncated, so it must write a new one.
		whenFull: []vectors.Guarantee{vectors.OpensWhenFull},
		// Each entry of a batch is a record of its own, and recovery does not fsync what it has read.
		waived: []vectors.Guarantee{vectors.AtomicAppend, vectors.DurableReads, vectors.FailedFsync},
		bugs: []recordedBug{{
			row: `fails with "crc32 checksum mismatch"`, shownBy: 1,
			violates: []vectors.Guarantee{vectors.Opens},
			cause:    `a power loss (leaves zeros in the place of|tears) a write of r-\S+\.wal`,
			report:   `\nstopped: .*crc32 checksum mismatch`,
		}},
	}
	raftLog.check(t, filepath.Join(target, "debug", "raft-log-adapter"))
}

func TestPrometheusWAL(t *testing.T) {
	suite.Nightly(t)
	wal := realLog{
		sample:        []int{9, 62},
		production:    []string{"-segment", "134217728"},
		productionMiB: 128,
		stride:        32,
		cheap:         true,
		untested:      []vectors.Guarantee{vectors.DurableReads, vectors.FailedFsync, vectors.TornWrites},
		whenFull:      []vectors.Guarantee{vectors.OpensWhenFull, vectors.FreesWhenFull},
		bugs: []recordedBug{{
			row: "A repair loses the whole segment", shownBy: 62,
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableAppends, vectors.DurableRemoval, vectors.SameInstant},
			cause:    `recover is interrupted after rename wal/<n>`,
			report:   `\]; crash; recover \[`,
		}},
		fullBugs: []recordedBug{{
			row: "A repair loses the whole segment", shownBy: caseWithFullDisk,
			violates: []vectors.Guarantee{vectors.Messages, vectors.DurableAppends},
			cause:    `the disk has no room for write wal/<n> in append, and for write wal/<n> in recover`,
		}},
	}
	wal.check(t, library(t, "prometheus", "."))
}

func TestRatisLog(t *testing.T) {
	suite.Nightly(t)
	const segment = `current/log_inprogress_<n>`
	ratis := realLog{
		sample: []int{1, 2, 9},
		production: []string{
			"raft.server.log.segment.size.max=32MB", "raft.server.log.preallocated.size=4MB",
			"raft.server.log.appender.buffer.byte-limit=4MB", "raft.server.log.write.buffer.size=8MB",
		},
		productionMiB: 32,
		stride:        128,
		// Each entry of a batch is a record of its own, and recovery does not fsync what it has read.
		waived:   []vectors.Guarantee{vectors.AtomicAppend, vectors.DurableReads, vectors.FailedFsync},
		whenFull: []vectors.Guarantee{vectors.OpensWhenFull},
		bugs: []recordedBug{{
			row: "The term and the vote are lost", shownBy: 1,
			violates: []vectors.Guarantee{vectors.Opens},
			cause:    `a call on current/raft-meta\.tmp fails in (create|recover)`,
			report:   `Failed to load \S+raft-meta`,
		}, {
			row: "The start fails with `ChecksumException`", shownBy: 1, masksTears: true,
			violates: []vectors.Guarantee{vectors.Opens},
			cause:    `a power loss tears a write of ` + segment,
			report:   `\nstopped: .*(ChecksumException|IOException)`,
		}, {
			row: "The log has a gap", shownBy: 1,
			violates: []vectors.Guarantee{vectors.Opens},
			cause:    fmt.Sprintf(inheritedCause, segment),
			report:   `\]; crash; recover`,
		}},
		fullBugs: []recordedBug{{
			row: "The term and the vote are lost", shownBy: 1,
			violates: []vectors.Guarantee{vectors.Opens},
			cause:    `the disk has no room for .*write current/raft-meta\.tmp in recover`,
		}},
	}
	ratis.check(t, javaAdapter(t, "ratis", "RatisAdapter.java")...)
}

func TestBadger(t *testing.T) {
	suite.Nightly(t)
	badger := realLog{
		sample:        []int{1, 62},
		stride:        128,
		largeSegments: true,
		// Only its own compaction, which no call starts, unlinks a table.
		keepsFiles: true,
		untested:   []vectors.Guarantee{vectors.DurableReads, vectors.FailedFsync, vectors.TornWrites},
		whenFull:   []vectors.Guarantee{vectors.OpensWhenFull},
		mapsHoles:  true,
		// A thread flushes the memtable, so a failure may not recur, and then has no cause.
		bugs: []recordedBug{{
			row: `fails with "file does not exist for table`, shownBy: 1,
			violates: []vectors.Guarantee{vectors.Opens},
			cause:    `(\w+ succeeds although a call on MANIFEST has failed)?`,
			report:   `\nstopped: file does not exist for table`,
		}, {
			// openMemTables and valueLog.open each take the result NewFile for an error.
			row: "an empty `.mem` file", shownBy: 1,
			violates: []vectors.Guarantee{vectors.Opens},
			cause:    `(.*<n>\.(mem|vlog|sst).*)?`,
			report:   `\nstopped: while opening memtables .*Create a new file`,
		}, {
			row: "an empty `.vlog` file", shownBy: 1,
			violates: []vectors.Guarantee{vectors.Opens},
			cause:    `(.*<n>\.vlog.*)?`,
			report:   `\nstopped: During db\.vlog\.open .*Create a new file`,
		}},
	}
	badger.check(t, library(t, "badger", "."))
}

func TestLevelDB(t *testing.T) {
	suite.Nightly(t)
	const source = "testdata/leveldb/adapter.cc"
	if err := exec.CommandContext(t.Context(), "c++", "-E", "-o", os.DevNull, source).Run(); err != nil {
		suite.Unsupported(t, "LevelDB's adapter needs c++, libleveldb-dev and nlohmann-json3-dev: ", err)
	}
	program := filepath.Join(t.TempDir(), "adapter")
	prepare(t, "c++", "-std=c++23", "-O1", "-o", program, source, "-lleveldb")

	leveldb := realLog{
		sample: []int{1, 10, 67},
		stride: 128,
		// Recovery serves a record that it has not made durable, and refuses a manifest that is torn between two sectors.
		// What it loses after a failed fsync is such a record too, so that needs no waiver of its own.
		waived: []vectors.Guarantee{vectors.DurableRemoval, vectors.DurableReads, vectors.TornWrites},
		// A start writes a new manifest, and only a compaction frees space.
		whenFull: []vectors.Guarantee{vectors.OpensWhenFull, vectors.FreesWhenFull},
	}
	leveldb.check(t, program)
}
