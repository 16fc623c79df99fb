package main

import (
	"errors"
	"flag"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

const subject = "vectors"

// The default holds three messages, so that a deletion can end inside a block or beyond it.
var blockBytes = flag.Uint64("segment", 128, "the bytes of a block")

var errOutOfRange = errors.New("offset out of range")

// replica is a stream's file store. NATS numbers messages from 1, so offset n is sequence n+1.
type replica struct {
	store *server.FileStore // nil while the replica is down
}

func (r *replica) open(dir string) (err error) {
	r.store, err = server.OpenFileStore(
		server.FileStoreConfig{StoreDir: dir, BlockSize: *blockBytes, SyncAlways: true, SyncInterval: time.Hour},
		server.StreamConfig{Name: "vectors", Subjects: []string{subject}, Storage: server.FileStorage})
	return err
}

func (r *replica) close() {
	if r.store != nil {
		_ = r.store.Stop() // Nothing reads this directory again.
		r.store = nil
	}
}

func (r *replica) needsRestart() bool { return r.store == nil || r.store.WriteError() != nil }

func (r *replica) append(payloads []string) error {
	for _, payload := range payloads {
		if _, _, err := r.store.StoreMsg(subject, nil, []byte(payload), 0); err != nil {
			return err
		}
	}
	return nil
}

// deleteRecords purges as a stream does, with or without a sequence. NATS accepts any sequence, so the
// check of the range is the adapter's own.
func (r *replica) deleteRecords(offset int64) (err error) {
	_, end := r.bounds()
	switch {
	case offset < -1 || offset > int64(end):
		err = errOutOfRange
	case offset == -1:
		_, err = r.store.Purge()
	default:
		_, err = r.store.PurgeEx("", uint64(offset)+1, 0)
	}
	return err
}

// bounds returns the offsets that a client derives from the stream's state.
func (r *replica) bounds() (start, end uint64) {
	state := r.store.State()
	return max(state.FirstSeq, 1) - 1, state.LastSeq // A new stream's first sequence is 0.
}

// read reads as a consumer does, which skips what is missing.
func (r *replica) read(from uint64) ([]string, error) {
	payloads := []string{}
	for next := from + 1; ; {
		message, sequence, err := r.store.LoadNextMsg(subject, false, next, nil)
		if errors.Is(err, server.ErrStoreEOF) {
			return payloads, nil
		} else if err != nil {
			return nil, err
		}
		payloads = append(payloads, string(message.Payload()))
		next = sequence + 1
	}
}
