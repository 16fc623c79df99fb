package nats

import (
	"cmp"
	"errors"

	"purgelab/linearizability/probe/internal/target"
)

var settings = []target.Setting{
	target.Sync,
	{Name: "storage", Help: "where the stream keeps its messages", Values: []string{"file", "memory"}},
	{Name: "blocks", Help: "small: storage blocks of 32 KB in place of 8 MB, until the server restarts", Values: []string{"default", "small"}},
}

func check(c *target.Config) error {
	switch memory := c.Settings["storage"] == "memory"; {
	case memory && c.Stops:
		return errors.New("a stream with storage=memory need not survive a fault that stops a node")
	case memory && c.Settings["blocks"] != "":
		return errors.New("a stream with storage=memory has no blocks")
	}
	return nil
}

// streamRequest is a request that configures the stream.
type streamRequest struct {
	api    string
	config map[string]any
}

// streamRequests returns the requests that create the stream. The server chooses the size of
// its blocks from the limit on its bytes when it creates it, and keeps that size when the
// limit is lifted (autoTuneFileStorageBlockSize).
func (b *broker) streamRequests() []streamRequest {
	config := func() map[string]any {
		return map[string]any{
			"name": b.Topic, "subjects": []string{b.Topic + ".>"}, "num_replicas": b.Replicas,
			"storage": cmp.Or(b.Settings["storage"], "file"),
		}
	}
	if b.Settings["blocks"] != "small" {
		return []streamRequest{{"STREAM.CREATE." + b.Topic, config()}}
	}
	limited := config()
	limited["max_bytes"] = 100_000
	return []streamRequest{{"STREAM.CREATE." + b.Topic, limited}, {"STREAM.UPDATE." + b.Topic, config()}}
}
