package traffic

import (
	"bytes"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// The old topic has one message. A second append is in flight while a client reads its end and re-creates it.
func TestOverlappingRequestMustFitOneTopic(t *testing.T) {
	for name, c := range map[string]struct {
		oldEnd, position, newEnd int64
		want                     verdict.Verdict
	}{
		"in the old topic":               {2, 1, 0, verdict.Pass},
		"in the new topic":               {1, 0, 1, verdict.Pass},
		"in both":                        {2, 0, 1, verdict.Fail},
		"lost by the new topic":          {1, 0, 0, verdict.Fail},
		"new topic, with the old offset": {1, 1, 1, verdict.Fail},
	} {
		var history bytes.Buffer
		profile, recorder := adapter.Profile{Semantics: "kafka"}, NewRecorder(&history, strings.NewReplacer())
		clients := New(nil, &profile, recorder, Options{Clients: 2, AssignsOverlaps: true, Contract: new(profile.Contract())})
		send := func(client int, f string, ask operation.Ask) (reply func(*operation.Position)) {
			o := &operation.Op{F: f, Ask: ask, Process: client}
			clients.clients[client].invoke(o)
			return func(at *operation.Position) {
				_ = clients.clients[client].leave(o, operation.Answer{Position: at}, nil)
			}
		}
		latest := operation.Ask{Which: op.LatestOffset}
		send(0, operation.Append, operation.Ask{Payloads: []op.Payload{"m1"}})(operation.At(0))
		reply := send(1, operation.Append, operation.Ask{Payloads: []op.Payload{"m2"}})
		send(0, operation.ListOffsets, latest)(operation.At(c.oldEnd))
		send(0, operation.RecreateTopic, operation.Ask{})(nil)
		reply(operation.At(c.position))
		send(0, operation.ListOffsets, latest)(operation.At(c.newEnd))
		send(0, operation.Append, operation.Ask{Payloads: []op.Payload{"m3"}})(operation.At(c.newEnd))
		require.NoError(t, recorder.Flush())
		require.Equal(t, math.MaxInt, clients.firstViolation(t.Context(), history.Bytes(), nil), name)

		assigned, _ := clients.AssignOverlaps(t.Context(), history.Bytes())
		h, err := contract.LoadStream("history", bytes.NewReader(assigned))
		require.NoError(t, err)
		report, err := clients.options.Contract.Judge(t.Context(), h, contract.Options{})
		require.NoError(t, err)
		require.Equal(t, c.want, report.Total.Verdict, "%s: %s", name, report.Total.Reason)
	}
}
