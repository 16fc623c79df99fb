package kafkaapi_test

import (
	"io/fs"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/impl/vfs"
)

// unsyncableJournal is a disk on which each fsync of the journal of partition 0 fails while broken is set.
type unsyncableJournal struct {
	vfs.FS
	broken *atomic.Bool
}

type unsyncableFile struct {
	vfs.File
	broken *atomic.Bool
}

func (d unsyncableJournal) wrap(path string, f vfs.File, err error) (vfs.File, error) {
	if err == nil && strings.HasPrefix(path, "p0/journal/") {
		f = unsyncableFile{f, d.broken}
	}
	return f, err
}

func (d unsyncableJournal) Create(label vfs.Label, path string) (vfs.File, error) {
	f, err := d.FS.Create(label, path)
	return d.wrap(path, f, err)
}

func (d unsyncableJournal) Open(path string) (vfs.File, error) {
	f, err := d.FS.Open(path)
	return d.wrap(path, f, err)
}

func (f unsyncableFile) Sync(label vfs.Label) error {
	if f.broken.Load() {
		return &fs.PathError{Op: "sync", Path: "journal", Err: syscall.EIO}
	}
	return f.File.Sync(label)
}

// A DeleteRecords request answers each partition separately, so one whose disk fails does not fail the others.
func TestStorageErrorInDeleteRecordsSparesTheOtherPartition(t *testing.T) {
	var broken atomic.Bool
	n := servertest.Start(t, servertest.Options{Configure: func(c *server.Config) {
		c.WrapDisk = func(disk vfs.FS) vfs.FS { return unsyncableJournal{disk, &broken} }
	}}).Nodes[0]
	w := dial(t, n.Kafka)
	w.create("t", 2)
	for _, p := range produced(w.do(produceRequest("t", batchOfSizes(1, 1, 1), batchOfSizes(1, 1, 1)))) {
		require.Zero(t, p.ErrorCode)
	}
	deleteFromBoth := func(cutoff int64) (failedCode string) {
		t.Helper()
		reply := w.do(&kmsg.DeleteRecordsRequest{TimeoutMillis: 30_000, Topics: []kmsg.DeleteRecordsRequestTopic{{
			Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: 0, Offset: cutoff}, {Partition: 1, Offset: cutoff}},
		}}}).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions
		require.Len(t, reply, 2)
		failed, spared := reply[0], reply[1]
		require.EqualValues(t, -1, failed.LowWatermark)
		require.Equal(t, kmsg.DeleteRecordsResponseTopicPartition{Partition: 1, LowWatermark: cutoff}, spared)
		require.Equal(t, cutoff, w.listOffset("t", 1, -2).Offset)
		return errorName(failed.ErrorCode)
	}

	broken.Store(true)
	require.Equal(t, "REQUEST_TIMED_OUT", deleteFromBoth(1), "the journal may hold the deletion whose fsync failed")
	eventually(t, "the partition to stop", func() bool { return errorName(w.listOffset("t", 0, -2).ErrorCode) == "KAFKA_STORAGE_ERROR" })
	require.Equal(t, "KAFKA_STORAGE_ERROR", deleteFromBoth(2))
}
