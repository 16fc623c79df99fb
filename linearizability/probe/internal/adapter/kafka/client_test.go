package kafka

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/internal/kafkacase"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

func TestErrorsAreClassified(t *testing.T) {
	type class struct{ reply, limit, noEffect, busy bool }
	for e, want := range map[*kerr.Error]class{
		kerr.MessageTooLarge:          {limit: true},
		kerr.TopicAuthorizationFailed: {limit: true, noEffect: true},
		kerr.ThrottlingQuotaExceeded:  {busy: true},
		kerr.RequestTimedOut:          {busy: true},
		kerr.KafkaStorageError:        {},
		kerr.UnknownServerError:       {reply: true},
	} {
		_, err := outcome(operation.Answer{}, e.Code)
		require.Equal(t, want, class{adapter.IsReply(err), errors.Is(err, adapter.ErrLimit), errors.Is(err, adapter.ErrNoEffect), errors.Is(err, adapter.ErrBusy)}, e.Message)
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

func TestEachDeviationHasACaseAndAFlag(t *testing.T) {
	for _, p := range pervasive {
		require.NotNil(t, kafkacase.Find(kafkacase.Cases, p.name), p.name)
		require.Contains(t, append(contract.OptionNames(), adapter.OmittableChecks...), string(p.waiver))
	}
}

func TestTheServerGetsMostOfTheTimeout(t *testing.T) {
	b := &broker{Config: adapter.Config{Timeout: time.Minute}}
	require.EqualValues(t, 48_000, b.timeoutMillis(t.Context()))
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Hour)
	defer cancel()
	require.InEpsilon(t, (80 * time.Hour).Milliseconds(), b.timeoutMillis(ctx), 0.01)
}

func TestRecordOverheadIsABound(t *testing.T) {
	value := string(make([]byte, adapter.PayloadBytes.Max))
	batch := kafkacase.EncodeBatch(kafkacase.NewBatch(0), []kmsg.Record{new(broker).newRecord(value, &operation.Ask{})})
	require.Less(t, len(batch), batchOverhead+recordOverhead+len(value), "a later record's offset may take another byte")
}
