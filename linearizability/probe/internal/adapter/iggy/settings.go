package iggy

import (
	"cmp"
	"errors"
	"strconv"

	"purgelab/linearizability/probe/internal/adapter"
)

const persisted, replicated = "persisted", "replicated"

var (
	// removal is the setting that makes the probe use DeleteSegments together with consumer offsets.
	removal = adapter.Setting{
		Name: "removal", Help: "segments: DeleteSegments in place of the purge, with consumers; each message takes 1 MiB",
		Values: []string{"default"}, Undrawn: []string{"segments"},
	}
	durability = adapter.Setting{
		Name: "durability", Help: "the policy of messages and consumer offsets; replicated, Iggy's own default, acknowledges without an fsync",
		Values: []string{persisted, replicated},
	}
	messagesToSave = adapter.Setting{
		Name: "messages-required-to-save", Help: "messages that Iggy collects in memory before it writes them; its own default is 1024",
		Values: []string{"1", "1024"},
	}
	timers = adapter.Setting{
		Name: "timers", Help: "stock: a cluster keeps Iggy's intervals for reconnecting and asking for the view, so a restart takes longer",
		Values: []string{"short", "stock"}, Rare: true, Server: true,
	}
	recreation = adapter.Setting{
		Name: adapter.RecreateSetting.Name, Help: "recreated: a script without races may delete and create the topic",
		Values: []string{"fixed"}, Undrawn: []string{"recreated"}, Enables: true,
	}
)

var settings = []adapter.Setting{removal, durability, messagesToSave, timers, recreation}

var search = adapter.Search{
	Topics: 100, ClusterTopics: 60, ClustersPerCore: 2, SharedLog: true,
	Shapes: []adapter.Settings{
		{removal.Name: "segments", adapter.PayloadBytes.Name: "1000000"},
		{durability.Name: replicated},
		{durability.Name: replicated, messagesToSave.Name: "1024"},
	},
}

func check(c *adapter.Config) error {
	switch {
	case c.Settings[removal.Name] != "" && (c.Replicas > 1 || c.Power || c.Faults && !c.Sequential):
		return errors.New("removal=segments takes one node, and only kills and restarts between the requests of a script, because a delayed store could hold up a deletion")
	case c.Settings[messagesToSave.Name] != "" && (c.Crashes || c.Power):
		return errors.New("messages-required-to-save=1024 takes no kill and no fault of the disk, because acknowledged messages may be only in memory")
	case isReplicated(c) && c.Power:
		return errors.New("durability=replicated takes no fault of the disk, because Iggy then acknowledges without an fsync")
	case isReplicated(c) && c.Replicas > 1 && c.Stops && !c.Sequential:
		return errors.New("durability=replicated lets a cluster's nodes stop only between the requests of a script, because a write that the backups have yet to apply is only in their memory")
	case c.RecreatesTopic() && !c.Sequential:
		return errors.New("topic=recreated takes only scripts without races, pauses and partitions, because a delayed purge could reach the new topic")
	}
	return nil
}

func isReplicated(c *adapter.Config) bool { return c.Settings[durability.Name] == replicated }

// topicOptions returns the options of the probe's topic for Iggy 0.9.0 or newer.
func (b *broker) topicOptions() map[string]string {
	policy := cmp.Or(b.Settings[durability.Name], persisted)
	options := b.flushOptions()
	options["durability"], options["consumer_offset_durability"] = policy, policy
	return options
}

// edgeTopicOptions returns them for the edge releases before 0.9.0, which have no policies.
func (b *broker) edgeTopicOptions() map[string]string {
	options := b.flushOptions()
	options["enforce_fsync"] = strconv.FormatBool(!isReplicated(&b.Config))
	return options
}

// flushOptions returns the options that say when messages are written, and when their segment is full.
func (b *broker) flushOptions() map[string]string {
	options := map[string]string{"messages_required_to_save": cmp.Or(b.Settings[messagesToSave.Name], messagesToSave.Values[0])}
	if b.segments != nil {
		options["segment_size"] = strconv.Itoa(segmentSize)
	}
	return options
}
