package kafkacase

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// createTopics sends one CreateTopics request for all topic names in the input.
func (c *command) createTopics() {
	req := &kmsg.CreateTopicsRequest{TimeoutMillis: 30_000, ValidateOnly: c.has("validate-only")}
	for name := range strings.FieldsSeq(c.input) {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1})
	}
	for _, t := range send[*kmsg.CreateTopicsResponse](c, anyNode, req).Topics {
		if t.ErrorCode == 0 && !req.ValidateOnly {
			c.awaitTopic(t.Topic, 1)
		}
		c.printf("%s: %s", t.Topic, status(t.ErrorCode))
	}
	slices.Sort(c.out)
}

func (c *command) deleteTopics() {
	for _, t := range send[*kmsg.DeleteTopicsResponse](c, anyNode, &kmsg.DeleteTopicsRequest{TopicNames: strings.Fields(c.input), TimeoutMillis: 30_000}).Topics {
		c.printf("%s: %s", *t.Topic, status(t.ErrorCode))
	}
	slices.Sort(c.out)
}

// configs sends DescribeConfigs for the settings named in the input. It asks about
// a broker if the command has the argument "broker", and otherwise about the command's topic.
func (c *command) configs() {
	asked := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: c.text("topic"), ConfigNames: strings.Fields(c.input)}
	if c.has("broker") {
		asked.ResourceType, asked.ResourceName = kmsg.ConfigResourceTypeBroker, c.text("broker")
	}
	answer := send[*kmsg.DescribeConfigsResponse](c, anyNode, &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{asked}}).Resources[0]
	for _, v := range answer.Configs {
		c.printf("%s=%s %s %s", v.Name, *v.Value, v.ConfigType, v.Source)
	}
	slices.Sort(c.out)
	c.printf("%s", status(answer.ErrorCode))
}

func (c *command) cluster() {
	resp := send[*kmsg.DescribeClusterResponse](c, anyNode, &kmsg.DescribeClusterRequest{EndpointType: int8(c.number("endpoints", 1))})
	c.printf("%s controller=%d has-id=%t", status(resp.ErrorCode), resp.ControllerID, resp.ClusterID != "")
	for _, b := range resp.Brokers {
		c.printf("broker %d: this-address=%t", b.NodeID, fmt.Sprintf("%s:%d", b.Host, b.Port) == c.client.OptValue(kgo.SeedBrokers).([]string)[0])
	}
}
