// Command raftwal is an adapter for github.com/hashicorp/raft-wal, whose indexes start at 1.
package main

import (
	"errors"
	"flag"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"libraries/serve"
)

// floor is the key of the latest deletion of all entries. An empty log forgets its last index, which Raft takes from its snapshot.
var floor = []byte("floor")

type log struct{ *wal.WAL }

func main() {
	segmentBytes := flag.Int("segment", 256, "the bytes of a segment")
	flag.Parse()
	serve.Requests(func(dir string) (serve.Log, error) {
		w, err := wal.Open(dir, wal.WithSegmentSize(*segmentBytes), wal.WithLogger(hclog.NewNullLogger()))
		if err != nil {
			return nil, err
		}
		return log{w}, nil
	})
}

func (l log) Append(end int, messages []string) error {
	var entries []*raft.Log
	for i, m := range messages {
		entries = append(entries, &raft.Log{Index: uint64(end + i + 1), Data: []byte(m)})
	}
	return l.StoreLogs(entries)
}

func (l log) DeleteBefore(offset int) error {
	start, end, err := l.Bounds()
	if err == nil && offset == end {
		err = l.SetUint64(floor, uint64(end))
	}
	if err != nil {
		return err
	}
	return l.DeleteRange(uint64(start+1), uint64(offset))
}

func (l log) Bounds() (start, end int, err error) {
	first, err1 := l.FirstIndex()
	last, err2 := l.LastIndex()
	if last == 0 && err2 == nil {
		last, err2 = l.GetUint64(floor)
		first = last + 1
	}
	return int(first) - 1, int(last), errors.Join(err1, err2)
}

func (l log) Read(offset int) (string, error) {
	var entry raft.Log
	err := l.GetLog(uint64(offset+1), &entry)
	return string(entry.Data), err
}

// Sync does nothing, because the log syncs every change.
func (l log) Sync() error { return nil }
