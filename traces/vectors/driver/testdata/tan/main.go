// Command tan is an adapter for Tan, the log of lni/dragonboat, and calls it in the order in which dragonboat does.
// The offset n is the index n+1.
package main

import (
	"errors"
	"math"
	"strings"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/plugin/tan"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
	"github.com/lni/vfs"

	"libraries/serve"
)

const shard, replica, term = 1, 1, 1

func main() {
	serve.Requests(func(dir string) (serve.Log, error) {
		settings := config.ExpertConfig{FS: vfs.Default, LogDB: config.LogDBConfig{Shards: 1, KVWriteBufferSize: 1024}}
		db, err := tan.Factory.Create(config.NodeHostConfig{Expert: settings}, nil, []string{dir}, nil)
		if err != nil {
			return nil, err
		}
		l := log{db}
		// Tan recovers a shard when it is first used.
		if _, _, err := l.Bounds(); err != nil {
			return nil, errors.Join(err, db.Close())
		}
		return l, nil
	})
}

type log struct{ raftio.ILogDB }

func (l log) Bounds() (start, end int, err error) {
	snapshot, err := l.GetSnapshot(shard, replica)
	if err != nil {
		return 0, 0, err
	}
	start = int(snapshot.Index)
	state, err := l.ReadRaftState(shard, replica, snapshot.Index)
	if errors.Is(err, raftio.ErrNoSavedLog) || err == nil && state.EntryCount == 0 {
		return start, start, nil
	}
	return start, int(state.FirstIndex + state.EntryCount - 1), err
}

func (l log) ReadRange(from, to int) ([]string, error) {
	entries, _, err := l.IterateEntries(nil, 0, shard, replica, uint64(from+1), uint64(to+1), math.MaxUint64)
	messages := []string{}
	for _, e := range entries {
		messages = append(messages, string(e.Cmd))
	}
	return messages, err
}

func (l log) Read(offset int) (string, error) {
	messages, err := l.ReadRange(offset, offset+1)
	return strings.Join(messages, ""), err
}

func (l log) Append(end int, messages []string) error {
	u := pb.Update{ShardID: shard, ReplicaID: replica}
	for i, m := range messages {
		u.EntriesToSave = append(u.EntriesToSave, pb.Entry{Term: term, Index: uint64(end + i + 1), Cmd: []byte(m)})
	}
	u.State = pb.State{Term: term, Vote: replica, Commit: uint64(end + len(messages))}
	return l.SaveRaftState([]pb.Update{u}, 1)
}

// DeleteBefore saves a snapshot, and then removes the entries that it covers.
func (l log) DeleteBefore(offset int) error {
	u := pb.Update{ShardID: shard, ReplicaID: replica, Snapshot: pb.Snapshot{Index: uint64(offset), Term: term}}
	if err := l.SaveSnapshots([]pb.Update{u}); err != nil {
		return err
	}
	return l.RemoveEntriesTo(shard, replica, uint64(offset))
}

// Sync has nothing to do, because Tan syncs each update.
func (l log) Sync() error { return nil }
