package storage_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestUpgrade opens what the last release stored, and then copies it as docs/operations.md says,
// to move it elsewhere.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	for _, r := range releases(t) {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, r)
			clients := s.unpack(r.archive())
			if n, b := s.Nodes[0], s.backends[0]; b.db != nil && !b.inMemory() {
				own := n.Args
				n.Args = slices.Concat(own, newBackend(t, r.engine).args())
				require.ErrorContains(t, n.TryStart(), "emptied, is older or is the wrong one")
				n.Args = own
			}
			s.start()
			s.expectRelease(r, clients)

			s.ok("PUT /topics/deleted", ``)
			require.Equal(t, "i2:g0:0", s.ok(on("deleted", "append"), `{"payloads":["new"]}`).Position)
			require.Equal(t, "stale-incarnation", s.call(on("deleted", "poll"), `{"at":"i1:g0:0"}`).Code)
			for _, n := range s.Nodes {
				n.Stop()
			}

			backup, restored := filepath.Join(t.TempDir(), "backup.zip"), newSite(t, r)
			s.pack(backup, clients)
			restored.unpack(backup)
			restored.start()
			restored.expectRelease(r, clients)
			require.Equal(t, []string{"new"}, restored.poll("deleted", ``))
			for name, session := range clients.Sessions {
				restored.ok(on(name, "append"), sessionAppend, session, 2)
			}
		})
	}
}

func (s *site) start() {
	for _, n := range s.Nodes {
		n.Start()
	}
}

func (s *site) poll(topic, body string) (payloads []string) {
	for _, r := range s.ok(on(topic, "poll"), "%s", body).Records {
		payloads = append(payloads, r.Payload)
	}
	return payloads
}

// expectRelease checks that the cluster still has all the data and sessions that the earlier
// release stored. It changes none of them.
func (s *site) expectRelease(r release, clients issued) {
	t := s.t
	for name, position := range map[string]string{"ordered": "i1:g1:20", "again": "i1:g0:1", "second": "i2:g0:1"} {
		require.Equal(t, position, s.ok(on(name, "append"), sessionAppend, clients.Sessions[name], 1).Position, "a retry")
	}
	s.ok("POST /topics/ordered/purge", `{"session":%d,"sequence":1}`, clients.Purger) // a retry
	var ordered []string
	for i := range 20 {
		ordered = append(ordered, fmt.Sprint("m", i))
	}
	require.Equal(t, append(ordered, "last"), s.poll("ordered", `{"at":"i1:g1:0"}`))
	require.Equal(t, []string{"m18", "m19", "last"}, s.poll("ordered", `{"key":"group-1"}`))
	require.Equal(t, []string{"first", "last"}, s.poll("again", `{"at":"i1:g0:0"}`))
	require.Equal(t, []string{"first", "last"}, s.poll("second", `{"at":"i2:g0:0"}`))
	require.Equal(t, r.sealed, s.ok(on("ordered", "poll"), ``).Position == "i2:g1:0", "a sealed partition resumes in the next incarnation")

	c := s.kafka(clients.Producer)
	c.produce(0, 16, 20) // a retry
	c.expect(0, 6, 20)
	require.EqualValues(t, 12, c.committedOffset())
}

const group = "readers"

func (c *client) commitOffset(offset int64) {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = group
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}
	require.NoError(c.t, c.settle(func() error {
		if _, err := send[*kmsg.FindCoordinatorResponse](c, &kmsg.FindCoordinatorRequest{CoordinatorKey: group, CoordinatorKeys: []string{group}}); err != nil {
			return err
		}
		resp, err := send[*kmsg.OffsetCommitResponse](c, req)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}))
}

func (c *client) committedOffset() (offset int64) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.Topics = group, []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	require.NoError(c.t, c.settle(func() error {
		resp, err := send[*kmsg.OffsetFetchResponse](c, req)
		if err != nil {
			return err
		}
		if resp.ErrorCode != 0 {
			return kerr.ErrorForCode(resp.ErrorCode)
		}
		offset = resp.Topics[0].Partitions[0].Offset
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}))
	return offset
}
