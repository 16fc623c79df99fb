package nats

import (
	"cmp"
	"errors"
	"strings"

	"purgelab/linearizability/history"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

var settings = []adapter.Setting{
	adapter.Sync,
	{Name: "storage", Help: "where the stream keeps its messages", Values: []string{"file", "memory"}, Rare: true},
	{Name: "blocks", Help: "small: storage blocks of 32 KB in place of 8 MB, until the server restarts", Values: []string{"default", "small"}, Fills: true},
	{Name: "compression", Help: "s2: compress each storage block when it is full", Values: []string{"none", "s2"}, Fills: true, Rare: true},
	{Name: "rollup", Help: "allowed: an append may purge its subject or the stream", Values: []string{"denied", "allowed"}, Rare: true, Enables: true},
	{Name: "max-msgs", Help: "messages that the stream keeps", Values: []string{"0", "1", "5", "40"}, Min: 1, Max: 1 << 30, Rare: true, Limit: true},
	{Name: "max-bytes", Help: "bytes that the stream keeps", Values: []string{"0", "500", "8000", "70000"}, Min: 200, Max: 1 << 30, Rare: true, Limit: true},
	{Name: "max-msgs-per-subject", Help: "messages that each subject keeps", Values: []string{"0", "1", "3"}, Min: 1, Max: 1 << 30, Rare: true, Limit: true},
	{Name: "max-age-ms", Help: "age at which a message expires", Values: []string{"0", "150", "500"}, Min: 100, Max: 1 << 30, Rare: true, Limit: true},
	{Name: "ack-wait-ms", Help: "time after which an unacknowledged message comes again (default: a day)", Values: []string{"0", "20", "100"}, Min: 1, Max: 5000, Rare: true},
	{Name: "consumers", Help: "changing: the clients delete, create and seek consumers", Values: []string{"fixed", "changing"}, Rare: true, Enables: true},
	adapter.RecreateSetting,
}

// search has shapes with two, one and three messages in a block, and one for each kind of limit. The file
// store rewrites a block after a purge only if it is larger than 2 MiB (compactMinimum), or compressed.
var search = adapter.Search{
	Topics: 400, ClusterTopics: 150,
	Shapes: []adapter.Settings{
		{"blocks": "small", "payload-bytes": "12000"},
		{"blocks": "small", "payload-bytes": "20000"},
		{"blocks": "small", "payload-bytes": "9000"},
		{"rollup": "allowed", "blocks": "small", "payload-bytes": "12000"},
		{"max-msgs-per-subject": "1"},
		{"max-msgs": "2", "blocks": "small", "payload-bytes": "12000"},
		{"max-bytes": "1000", "payload-bytes": "300"},
		{"max-age-ms": "500"},
		{"storage": "memory"},
		{"compression": "s2", "blocks": "small", "payload-bytes": "12000"},
		{"payload-bytes": "750000"},
	},
	Lifecycle: adapter.Settings{"consumers": "changing", "topic": "recreated"},
}

// These are the bytes that JetStream's file store and memory store count for each message, on top
// of its subject and payload. See fileStoreMsgSize and memStoreMsgSize in the NATS server.
const fileOverhead, memoryOverhead = 30, 16

// maxOverhead bounds the bytes that NATS stores for a message of the probe, apart from the padding
// that the setting payload-bytes adds. It covers the store's overhead, the subject and the unpadded
// payload.
const maxOverhead = 100

func check(c *adapter.Config) error {
	switch memory := c.Settings["storage"] == "memory"; {
	case memory && c.Stops:
		return errors.New("a stream with storage=memory need not survive a fault that stops a node")
	case memory && (c.Settings["blocks"] != "" || c.Settings["compression"] != ""):
		return errors.New("a stream with storage=memory has no blocks")
	case c.Settings["rollup"] != "" && c.Settings["max-bytes"] != "":
		return errors.New("rollup=allowed does not go with max-bytes, because the checker does not count the bytes of headers")
	}
	if limit := c.Settings.Int("max-bytes"); limit > 0 && limit < c.Settings.Int(adapter.PayloadBytes.Name)+maxOverhead {
		return errors.New("max-bytes must exceed payload-bytes by 100, so that the stream can hold a message")
	}
	return c.CheckRecreation()
}

// describeSettings adds to p the retention limits and the features that the stream's settings
// enable.
func (b *broker) describeSettings(p *adapter.Profile) {
	s := b.Settings
	p.Limits = history.Limits{Messages: uint32(s.Int("max-msgs")), Bytes: uint32(s.Int("max-bytes")), PerSubject: uint32(s.Int("max-msgs-per-subject"))}
	p.MaxAge, p.AckWait = s.Millis("max-age-ms"), s.Millis("ack-wait-ms")
	if overhead := fileOverhead; p.Limits.Bytes > 0 {
		if s["storage"] == "memory" {
			overhead = memoryOverhead
		}
		p.Limits.MessageOverhead = uint32(overhead + len(b.Topic+"."+adapter.AllSubjects[0]))
	}
	if s["consumers"] != "" {
		p.Features = append(p.Features, operation.FeatureDeleteConsumer, operation.FeatureSeekConsumer)
		if b.Replicas == 1 { // in a cluster, a consumer takes the end from a replica that may be behind
			p.Features = append(p.Features, operation.FeatureCreateAtEnd)
		}
	}
	if b.RecreatesTopic() {
		p.Features = append(p.Features, operation.FeatureRecreateTopic, operation.FeatureCreateTopic)
	}
	if s["rollup"] != "" {
		p.Features = append(p.Features, operation.FeatureRollup)
	}
}

// streamRequest is a JetStream API call that configures the probe's stream.
type streamRequest struct {
	api    string
	config map[string]any
}

// streamRequests returns the requests that create and configure the stream. To get small storage
// blocks, it creates the stream with a low byte limit and then lifts the limit: NATS derives the
// block size from the limit at creation (autoTuneFileStorageBlockSize), and keeps it.
func (b *broker) streamRequests() []streamRequest {
	config := func() map[string]any {
		config := map[string]any{
			"name": b.Topic, "subjects": []string{b.Topic + ".>"}, "num_replicas": b.Replicas,
			"storage": cmp.Or(b.Settings["storage"], "file"),
		}
		for _, name := range []string{"max-msgs", "max-bytes", "max-msgs-per-subject"} {
			if limit := b.Settings.Int(name); limit > 0 {
				config[strings.ReplaceAll(name, "-", "_")] = limit
			}
		}
		if age := b.Settings.Millis("max-age-ms"); age > 0 {
			config["max_age"] = age
		}
		if b.Settings["compression"] != "" {
			config["compression"] = b.Settings["compression"]
		}
		if b.Settings["rollup"] != "" {
			config["allow_rollup_hdrs"] = true
		}
		if b.readsReplicas() {
			config["allow_direct"] = true
		}
		return config
	}
	if b.Settings["blocks"] != "small" {
		return []streamRequest{{"STREAM.CREATE." + b.Topic, config()}}
	}
	limited := config()
	limited["max_bytes"] = 100_000
	return []streamRequest{{"STREAM.CREATE." + b.Topic, limited}, {"STREAM.UPDATE." + b.Topic, config()}}
}

// createAgain returns the request that creates the stream with the configuration that it already has.
func (b *broker) createAgain() streamRequest {
	requests := b.streamRequests()
	return streamRequest{"STREAM.CREATE." + b.Topic, requests[len(requests)-1].config}
}
