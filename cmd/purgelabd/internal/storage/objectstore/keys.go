package objectstore

import (
	"context"
	"fmt"
	"strings"

	"purgelab/cmd/purgelabd/internal/storage/layout"
	"purgelab/impl/storage/corrupt"
	"purgelab/model/op"
)

const (
	schemaKey = "schema"
	// All logs share one prefix, because some servers list empty directories.
	logsPrefix = "logs/"
)

func stateKey(log string) string      { return logsPrefix + log + ".state" }
func batchesPrefix(log string) string { return logsPrefix + log + ".batches." }

// object identifies the bucket object that holds the batches of one commit.
type object struct {
	end, base       op.Offset
	version, writer int64
	size            int // known only from a listing
}

func (o object) key(log string) string {
	return fmt.Sprintf("%s%019d.%d.%d.%d", batchesPrefix(log), o.end, o.base, o.version, o.writer)
}

// keyAfter returns the key after which a bucket listing must start in order to skip exactly those
// objects of a log whose messages all lie below the offset end.
func keyAfter(log string, end op.Offset) string {
	return fmt.Sprintf("%s%019d_", batchesPrefix(log), max(end, 0))
}

// list returns up to limit of the bucket objects that hold a log's messages, in key order, starting
// behind the key given as after. It includes objects whose write was never committed.
func (s *Store) list(ctx context.Context, log, after string, limit int) ([]object, error) {
	if err := layout.CheckName(log); err != nil {
		return nil, err
	}
	entries, err := s.bucket.List(ctx, batchesPrefix(log), after, limit)
	if err != nil {
		return nil, layout.NoEffect(err)
	}
	objects := make([]object, len(entries))
	for i, entry := range entries {
		o, key := &objects[i], entry.Key
		o.size = entry.Size
		_, err := fmt.Sscanf(strings.TrimPrefix(key, batchesPrefix(log)), "%d.%d.%d.%d", &o.end, &o.base, &o.version, &o.writer)
		if err != nil || o.key(log) != key {
			return nil, &corrupt.Error{File: batchesPrefix(log), What: "object key", Want: "END.BASE.VERSION.WRITER", Got: fmt.Sprintf("%q", key)}
		}
	}
	return objects, nil
}
