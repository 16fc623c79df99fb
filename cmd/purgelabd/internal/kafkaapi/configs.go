package kafkaapi

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// setting is one entry of a DescribeConfigs response. It describes a behaviour of this server under
// the name of the corresponding Kafka configuration property.
type setting struct {
	name, value string
	kind        kmsg.ConfigType
	source      kmsg.ConfigSource
}

func defaultSetting(name string, kind kmsg.ConfigType, value any) setting {
	return setting{name, fmt.Sprint(value), kind, kmsg.ConfigSourceDefaultConfig}
}

func topicSettings(compactOnly bool, nodes int) []setting {
	policy := defaultSetting("cleanup.policy", kmsg.ConfigTypeList, "delete")
	if compactOnly {
		policy.value, policy.source = "compact", kmsg.ConfigSourceDynamicTopicConfig
	}
	return []setting{
		policy,
		defaultSetting("compression.type", kmsg.ConfigTypeString, "uncompressed"),
		defaultSetting("max.message.bytes", kmsg.ConfigTypeInt, maxBatchBytes),
		defaultSetting("message.timestamp.after.max.ms", kmsg.ConfigTypeLong, maxClockAhead.Milliseconds()),
		defaultSetting("message.timestamp.type", kmsg.ConfigTypeString, "CreateTime"),
		defaultSetting("min.insync.replicas", kmsg.ConfigTypeInt, nodes/2+1),
		defaultSetting("retention.bytes", kmsg.ConfigTypeLong, -1),
		defaultSetting("retention.ms", kmsg.ConfigTypeLong, -1),
	}
}

func (s *Server) brokerSettings(id, nodes int) []setting {
	return []setting{
		defaultSetting("auto.create.topics.enable", kmsg.ConfigTypeBoolean, s.autoCreate),
		defaultSetting("default.replication.factor", kmsg.ConfigTypeInt, nodes),
		defaultSetting("group.initial.rebalance.delay.ms", kmsg.ConfigTypeInt, 0),
		defaultSetting("log.retention.ms", kmsg.ConfigTypeLong, -1),
		defaultSetting("message.max.bytes", kmsg.ConfigTypeInt, maxBatchBytes),
		defaultSetting("min.insync.replicas", kmsg.ConfigTypeInt, nodes/2+1),
		{"node.id", strconv.Itoa(id), kmsg.ConfigTypeInt, kmsg.ConfigSourceStaticBrokerConfig},
		defaultSetting("num.partitions", kmsg.ConfigTypeInt, 1),
	}
}

// describeConfigs reports every setting as read-only, because no API changes one.
func (r *request) describeConfigs(req *kmsg.DescribeConfigsRequest, resp *kmsg.DescribeConfigsResponse) {
	status := r.broker.Status()
	for _, asked := range req.Resources {
		settings, err := r.settings(asked, status.ID, len(status.Nodes))
		if r.lease.Grow(256*len(settings)) != nil {
			settings, err = nil, refuse(kerr.RequestTimedOut, "not enough memory for the response")
		}
		answer := kmsg.DescribeConfigsResponseResource{
			ErrorCode: codeOf(err), ErrorMessage: messageOf(err), ResourceType: asked.ResourceType, ResourceName: asked.ResourceName,
		}
		for _, s := range settings {
			if len(asked.ConfigNames) > 0 && !slices.Contains(asked.ConfigNames, s.name) {
				continue
			}
			c := kmsg.DescribeConfigsResponseResourceConfig{
				Name: s.name, Value: &s.value, ReadOnly: true, IsDefault: s.source == kmsg.ConfigSourceDefaultConfig, Source: s.source, ConfigType: s.kind,
			}
			if req.IncludeSynonyms {
				c.ConfigSynonyms = []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{{Name: s.name, Value: &s.value, Source: s.source}}
			}
			answer.Configs = append(answer.Configs, c)
		}
		resp.Resources = append(resp.Resources, answer)
	}
}

func (r *request) settings(asked kmsg.DescribeConfigsRequestResource, id, nodes int) ([]setting, error) {
	switch {
	case asked.ResourceType == kmsg.ConfigResourceTypeTopic:
		t, err := r.topic(asked.ResourceName)
		if err != nil {
			return nil, topicError(err)
		}
		return topicSettings(t.CompactOnly, nodes), nil
	case asked.ResourceType != kmsg.ConfigResourceTypeBroker:
		return nil, refuse(kerr.InvalidRequest, "only topics and brokers have settings")
	case asked.ResourceName == "": // the dynamic defaults of the cluster
		return nil, nil
	case asked.ResourceName != strconv.Itoa(id):
		return nil, refuse(kerr.InvalidRequest, "this is broker %d, not %.64q", id, asked.ResourceName)
	}
	return r.brokerSettings(id, nodes), nil
}
