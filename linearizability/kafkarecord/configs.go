package kafkarecord

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// configNames lists the settings that configs holds.
var configNames = []string{"cleanup.policy", "retention.ms", "retention.bytes", "message.timestamp.type"}

// configs holds the settings by which a broker may change a topic's records without a request. Those that remove records
// are the widest that any topic of the name has had.
type configs struct {
	// appendTime is set if the broker replaces the timestamps.
	appendTime  bool
	compacted   bool
	limitsBytes bool
	// retention is the shortest limit on the age, if limitsAge is set.
	retentionMillis int64
	limitsAge       bool
	// oldest is the lowest timestamp of a record, or 0.
	oldest int64
}

func (c *configs) set(name string, value *string) {
	if name == "message.timestamp.type" {
		c.appendTime = orEmpty(value) == "LogAppendTime"
	}
	c.setRemovals(name, value)
}

func (c *configs) setRemovals(name string, value *string) {
	limit, err := strconv.ParseInt(strings.TrimSpace(orEmpty(value)), 10, 64)
	switch isLimit := err == nil && limit >= 0; {
	case name == "cleanup.policy" && strings.Contains(orEmpty(value), "compact"):
		c.compacted = true
	case name == "retention.bytes" && isLimit:
		c.limitsBytes = true
	case name == "retention.ms" && isLimit && (!c.limitsAge || limit < c.retentionMillis):
		c.retentionMillis, c.limitsAge = limit, true
	}
}

func (c *configs) noteTimestamp(millis int64) {
	if millis > 0 && (c.oldest == 0 || millis < c.oldest) {
		c.oldest = millis
	}
}

// mayHaveExpired reports whether a limit may have removed a record since the recording began.
func (c *configs) mayHaveExpired(began time.Time) bool {
	oldest := min(cmp.Or(c.oldest, began.UnixMilli()), began.UnixMilli())
	return c.limitsBytes || c.limitsAge && time.Now().UnixMilli()-oldest >= c.retentionMillis
}

// alter records a setting before the broker can apply it.
func (c *connection) alter(kind kmsg.ConfigResourceType, resource, name string, value *string) {
	if kind == kmsg.ConfigResourceTypeTopic && resource != "" {
		c.topicOf(resource, topicID{}).set(name, value)
	}
}

func (c *connection) alterConfigs(req *kmsg.AlterConfigsRequest) (func(*kmsg.AlterConfigsResponse) error, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := 0; i < len(req.Resources) && !req.ValidateOnly; i++ {
		for _, config := range req.Resources[i].Configs {
			c.alter(req.Resources[i].ResourceType, req.Resources[i].ResourceName, config.Name, config.Value)
		}
	}
	return nil, nil
}

func (c *connection) incrementalAlterConfigs(req *kmsg.IncrementalAlterConfigsRequest) (func(*kmsg.IncrementalAlterConfigsResponse) error, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := 0; i < len(req.Resources) && !req.ValidateOnly; i++ {
		for _, config := range req.Resources[i].Configs {
			c.alter(req.Resources[i].ResourceType, req.Resources[i].ResourceName, config.Name, config.Value)
		}
	}
	return nil, nil
}
