package kafka

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/internal/kafkacase"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

func TestErrorsAreClassified(t *testing.T) {
	type class struct{ reply, limit, noEffect bool }
	for e, want := range map[*kerr.Error]class{
		kerr.MessageTooLarge:          {limit: true},
		kerr.TopicAuthorizationFailed: {limit: true, noEffect: true},
		kerr.ThrottlingQuotaExceeded:  {},
		kerr.KafkaStorageError:        {},
		kerr.UnknownServerError:       {reply: true},
	} {
		_, err := outcome(operation.Answer{}, e.Code)
		require.Equal(t, want, class{adapter.IsReply(err), errors.Is(err, adapter.ErrLimit), errors.Is(err, adapter.ErrNoEffect)}, e.Message)
	}
}

func TestAnAppendFitsItsSegment(t *testing.T) {
	for want, settings := range map[int]adapter.Settings{
		0:  nil,
		1:  {"payload-bytes": "1000000"},
		16: {"segment-bytes": "25000", "payload-bytes": "10000"},
	} {
		var p adapter.Profile
		(&broker{Config: adapter.Config{Settings: settings}}).describeSettings(&p)
		require.Equal(t, want, p.MaxAppend, settings)
	}
}

func TestNodesAreFoundByTheirPorts(t *testing.T) {
	c := (&broker{Config: adapter.Config{Addrs: []string{"127.0.0.1:10", "127.0.0.1:20", "127.0.0.1:30"}}}).newClient(nil, 0)
	c.nodes = []kmsg.MetadataResponseBroker{{NodeID: 0, Host: "localhost", Port: 30}, {NodeID: 111, Host: "localhost", Port: 10}}
	require.Equal(t, []int32{111, unknownID, 0}, c.nodeIDs())
}

func TestSettingsNeedKnownFeatures(t *testing.T) {
	for _, feature := range needs {
		require.NotNil(t, kafkacase.Find(kafkacase.Features, feature), feature)
	}
}
