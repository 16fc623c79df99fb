package nats

import (
	"cmp"
	"errors"
	"strconv"
	"strings"

	"purgelab/linearizability/history"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

var settings = []adapter.Setting{
	adapter.Sync,
	{Name: "storage", Help: "where the stream keeps its messages", Values: []string{"file", "memory"}, Rare: true},
	{Name: "blocks", Help: "storage blocks of 32 KB (small) or 4 MB (medium) in place of 8 MB, until the server restarts", Values: []string{"default", "small"}, Undrawn: []string{"medium"}, Fills: true},
	{Name: "compression", Help: "s2: compress each storage block when it is full", Values: []string{"none", "s2"}, Fills: true, Rare: true},
	{Name: "rollup", Help: "allowed: an append may purge its subject or the stream", Values: []string{"denied", "allowed"}, Rare: true, Enables: true},
	{Name: "max-msgs", Help: "messages that the stream keeps", Values: []string{"0", "1", "5", "40"}, Min: 1, Max: 1 << 30, Rare: true, Limit: true},
	{Name: "max-bytes", Help: "bytes that the stream keeps", Values: []string{"0", "500", "8000", "70000"}, Min: 200, Max: 1 << 30, Rare: true, Limit: true},
	{Name: "max-msgs-per-subject", Help: "messages that each subject keeps", Values: []string{"0", "1", "3"}, Min: 1, Max: 1 << 30, Rare: true, Limit: true},
	{Name: "max-age-ms", Help: "age at which a message expires", Values: []string{"0", "150", "500"}, Min: 100, Max: 1 << 30, Rare: true, Limit: true},
	{Name: "ack-wait-ms", Help: "time after which an unacknowledged message comes again (default: a day)", Values: []string{"0", "20", "100"}, Min: 1, Max: 5000, Rare: true},
	{Name: "consumers", Help: "changing: the clients delete, create and seek consumers", Values: []string{"fixed", "changing"}, Rare: true, Enables: true},
	adapter.RecreateSetting,
	{Name: "encryption", Help: "the cipher with which the server encrypts its files", Values: []string{"none", "chacha", "aes"}, Rare: true, Server: true},
	{Name: "max-ack-pending", Help: "unacknowledged messages at which a consumer gets no new one", Values: []string{"0", "1", "10"}, Min: 1, Max: 1000, Rare: true},
	{Name: "message-ttl-s", Help: "lifetime that each message states in its header Nats-TTL", Values: []string{"0", "1"}, Min: 1, Max: 1 << 20, Rare: true, Limit: true},
	{Name: "keep", Help: "limit: in a script without racing appends, a purge with keep lowers max_msgs for a moment", Values: []string{"purge", "limit"}, Rare: true},
	{Name: "ack-policy", Help: "all: in a script without races, an ack covers the earlier messages too", Values: []string{"explicit"}, Undrawn: []string{"all"}},
	{Name: "sync-interval-ms", Help: "time between the runs of the task that syncs and compacts blocks (default: two minutes)", Values: []string{"0"}, Min: 10, Max: 1 << 30, Server: true},
	{
		Name: "subjects", Help: "wildcards: subjects have two tokens, as in a.x, and filters may be a.* or *.x; lists: also gives each consumer several filters",
		Values: []string{"plain"}, Undrawn: []string{"wildcards", "lists"}, Enables: true,
	},
}

// blockSizes holds, for each value of the setting blocks, the max_bytes from which the server derives that size.
var blockSizes = map[string]struct {
	name     string
	maxBytes int
}{"small": {"32 KB", 100_000}, "medium": {"4 MB", 8_000_000}}

// search lists the stream settings that an exhaustive probe tries: two, one or three messages in a block, each kind of
// limit in each store, and compression and encryption.
// The file store rewrites a block after a purge only if it is larger than
// 2 MiB (compactMinimum), which an encrypted one is only with blocks=medium.
var search = adapter.Search{
	Topics: 400, ClusterTopics: 150,
	Shapes: []adapter.Settings{
		{"blocks": "small", "payload-bytes": "12000"},
		{"storage": "memory"},
		{"blocks": "small", "payload-bytes": "20000"},
		{"blocks": "small", "payload-bytes": "9000"},
		{"rollup": "allowed", "blocks": "small", "payload-bytes": "12000"},
		{"max-msgs-per-subject": "1"},
		{"max-msgs": "2", "blocks": "small", "payload-bytes": "12000"},
		{"max-bytes": "1000", "payload-bytes": "300"},
		{"max-age-ms": "500"},
		{"max-ack-pending": "1"},
		{"compression": "s2", "blocks": "small", "payload-bytes": "12000"},
		{"encryption": "aes", "blocks": "small", "payload-bytes": "9000"},
		{"encryption": "aes", "compression": "s2", "blocks": "small", "payload-bytes": "12000"},
		{"storage": "memory", "rollup": "allowed", "max-msgs-per-subject": "2"},
		{"storage": "memory", "max-bytes": "1200", "payload-bytes": "300", "max-age-ms": "500"},
		{"message-ttl-s": "1"},
		{"ack-policy": "all"},
		{"sync-interval-ms": "300", "blocks": "small", "payload-bytes": "9000"},
		{"payload-bytes": "750000"},
		{"payload-bytes": "900000", "blocks": "medium", "compression": "s2"},
		{"payload-bytes": "900000", "blocks": "medium", "compression": "s2", "encryption": "aes"},
	},
	OneNodeShapes: []adapter.Settings{
		{"keep": "limit", "blocks": "small", "payload-bytes": "12000"},
		{"keep": "limit", "storage": "memory"},
	},
	RaceShapes: []adapter.Settings{{"keep": "limit"}},
	WildcardShapes: []adapter.Settings{
		{"subjects": "wildcards"},
		{"subjects": "lists", "blocks": "small", "payload-bytes": "12000"},
		{"subjects": "wildcards", "storage": "memory"},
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
	case (c.Settings["rollup"] != "" || c.Settings["message-ttl-s"] != "") && c.Settings["max-bytes"] != "":
		return errors.New("rollup=allowed and message-ttl-s do not go with max-bytes, because the checker does not count the bytes of headers")
	case c.Settings["message-ttl-s"] != "" && c.Settings["max-age-ms"] != "":
		return errors.New("message-ttl-s does not go with max-age-ms, because the checker knows only one age")
	case c.Settings["ack-policy"] != "" && !c.Sequential:
		return errors.New("ack-policy=all takes only scripts without races, pauses and partitions, because the history must name the messages that an ack covers")
	case c.Settings["sync-interval-ms"] != "" && c.SyncsAlways():
		return errors.New("sync-interval-ms does not go with sync=always or faults of the disk, because the server has one option for both")
	case c.Settings["keep"] != "" && (c.Replicas > 1 || c.Stops || c.Power || c.Settings["max-msgs"] != ""):
		return errors.New("keep=limit takes one node, no max-msgs and no fault that stops the node, because only a limit that stays in force keeps its messages removed")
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
	p.Naming, p.LowersLimit = b.subjects(), s["keep"] != ""
	p.GradualKeep = p.LowersLimit && b.MayLowerLimit
	p.Limits = history.Limits{Messages: uint32(s.Int("max-msgs")), Bytes: uint32(s.Int("max-bytes")), PerSubject: uint32(s.Int("max-msgs-per-subject"))}
	p.MaxAge, p.AckWait = cmp.Or(s.Millis("max-age-ms"), b.lifetime()), s.Millis("ack-wait-ms")
	if p.AckWait == 0 && !b.Faults { // after a fault, a new leader may not know of a delivery
		p.Limits.AckWait = strconv.FormatInt(longAckWait.Microseconds(), 10)
	}
	if p.Limits.Unacked = uint32(b.window()); p.Limits.Unacked > 0 { // a pull that expires may miss a redelivery
		p.Omitted = append(p.Omitted, string(operation.FeatureNaks))
	}
	if overhead := fileOverhead; p.Limits.Bytes > 0 {
		if s["storage"] == "memory" {
			overhead = memoryOverhead
		}
		p.Limits.MessageOverhead = uint32(overhead + len(b.Topic+"."+b.subjects().Names[0]))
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
	if b.deduplicates() {
		p.Features = append(p.Features, operation.FeatureDedupID)
	}
	if s["ack-policy"] != "" {
		p.Features = append(p.Features, adapter.CumulativeAcks)
	}
	if s["sync-interval-ms"] != "" {
		p.Features = append(p.Features, adapter.BackgroundWork)
	}
	if s["rollup"] != "" {
		p.Features = append(p.Features, operation.FeatureRollup)
	}
}

func (b *broker) subjects() *adapter.Subjects {
	if b.Settings["subjects"] != "" {
		return adapter.WildcardSubjects
	}
	return adapter.PlainSubjects
}

// streamRequest is a JetStream API call that configures the probe's stream.
type streamRequest struct {
	api    string
	config map[string]any
}

// streamConfig returns the configuration of the stream.
func (b *broker) streamConfig() map[string]any {
	config := map[string]any{
		"name": b.Topic, "subjects": []string{b.Topic + ".>"}, "num_replicas": b.Replicas,
		"storage": cmp.Or(b.Settings["storage"], "file"),
	}
	for _, name := range []string{"max-msgs", "max-bytes", "max-msgs-per-subject"} {
		if limit := b.Settings.Int(name); limit > 0 {
			config[strings.ReplaceAll(name, "-", "_")] = limit
		}
	}
	if b.Settings["message-ttl-s"] != "" {
		config["allow_msg_ttl"] = true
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
	if b.readsReplicas() && b.deduplicates() {
		config["duplicate_window"] = clusterWindow
	}
	return config
}

// streamRequests returns the requests that create and configure the stream. To get smaller storage
// blocks, it creates the stream with a low byte limit and then lifts the limit: NATS derives the
// block size from the limit at creation (autoTuneFileStorageBlockSize), and keeps it.
func (b *broker) streamRequests() []streamRequest {
	size, smaller := blockSizes[b.Settings["blocks"]]
	if !smaller {
		return []streamRequest{{"STREAM.CREATE." + b.Topic, b.streamConfig()}}
	}
	limited := b.streamConfig()
	limited["max_bytes"] = size.maxBytes
	return []streamRequest{{"STREAM.CREATE." + b.Topic, limited}, {"STREAM.UPDATE." + b.Topic, b.streamConfig()}}
}

// createAgain returns the request that creates the stream with the configuration that it already has.
func (b *broker) createAgain() streamRequest {
	requests := b.streamRequests()
	return streamRequest{"STREAM.CREATE." + b.Topic, requests[len(requests)-1].config}
}
