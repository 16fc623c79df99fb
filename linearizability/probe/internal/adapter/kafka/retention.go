package kafka

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const retentionBytes = "retention.bytes"

// lowerRetention gives the topic its limit, if the setting retention=lowered has held that back. The contract
// states the limit from the beginning, which is sound because Kafka may enforce a limit at any later time.
func (c *client) lowerRetention(ctx context.Context) error {
	if id := c.broker.lowered.Load(); c.broker.Settings["retention"] == "" || id != nil && *id == c.topicID {
		return nil
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: c.topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{
			Name: retentionBytes, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(c.broker.Settings["retention-bytes"]),
		}},
	}}
	resp, err := req.RequestWith(ctx, c.leader)
	if err == nil && len(resp.Resources) != 1 {
		err = errMalformed
	} else if err == nil {
		err = kerr.ErrorForCode(resp.Resources[0].ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("setting %s: %w", retentionBytes, err)
	}
	c.broker.lowered.Store(new(c.topicID))
	return nil
}
