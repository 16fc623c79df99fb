package probe

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/require"
)

// natsBugs lists the kinds of request that trigger known bugs in the built-in NATS server, which a
// probe must leave out to pass. TestNATSBugs shows each bug without the probe. When that test fails,
// NATS has fixed a bug: remove it here and in docs/bugs/README.md. A consumer's count shows nats-ack-floor, which
// TestLinkedNATSShowsItsBugs replays.
var natsBugs = []string{"naks", "purge-below", "count-pending"}

func nextSequence(t *testing.T, sub *nats.Subscription) uint64 {
	got, err := sub.Fetch(1)
	require.NoError(t, err)
	next, err := got[0].Metadata()
	require.NoError(t, err)
	return next.Sequence.Stream
}

func TestNATSBugs(t *testing.T) {
	s, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true, JetStream: true, StoreDir: t.TempDir()})
	require.NoError(t, err)
	s.Start()
	defer s.Shutdown()
	require.True(t, s.ReadyForConnections(time.Minute))
	conn, err := nats.Connect("", nats.InProcessServer(s))
	require.NoError(t, err)
	defer conn.Close()
	js, err := conn.JetStream(nats.MaxWait(time.Minute))
	require.NoError(t, err)

	var stream string
	create := func(t *testing.T, name string) {
		stream = name
		_, err := js.AddStream(&nats.StreamConfig{Name: stream, Subjects: []string{stream + ".*"}})
		require.NoError(t, err)
	}
	publish := func(t *testing.T, subjects string) {
		for _, subject := range subjects {
			_, err := js.Publish(fmt.Sprintf("%s.%c", stream, subject), nil)
			require.NoError(t, err)
		}
	}
	purge := func(t *testing.T, subject string) {
		require.NoError(t, js.PurgeStream(stream, &nats.StreamPurgeRequest{Subject: stream + "." + subject}))
	}

	t.Run("the nak of a survivor is ignored", func(t *testing.T) {
		create(t, "naks")
		publish(t, "abab")
		sub, err := js.PullSubscribe("naks.*", "consumer", nats.AckWait(time.Hour))
		require.NoError(t, err)
		got, err := sub.Fetch(4)
		require.NoError(t, err)
		require.Len(t, got, 4)
		purge(t, "a")
		require.NoError(t, got[3].AckSync())
		require.NoError(t, got[1].Nak(nats.AckWait(time.Minute)))
		publish(t, "b")
		require.EqualValues(t, 5, nextSequence(t, sub), "the right answer is 2")
	})
	t.Run("a purge forgets the nak of a survivor", func(t *testing.T) {
		create(t, "earlier")
		publish(t, "ab")
		sub, err := js.PullSubscribe("earlier.*", "consumer", nats.AckWait(time.Hour))
		require.NoError(t, err)
		got, err := sub.Fetch(2)
		require.NoError(t, err)
		require.Len(t, got, 2)
		require.NoError(t, got[1].Nak(nats.AckWait(time.Minute)))
		purge(t, "a")
		publish(t, "b")
		require.EqualValues(t, 3, nextSequence(t, sub), "the right answer is 2")
	})
	t.Run("an empty stream reports a purged first sequence", func(t *testing.T) {
		create(t, "first")
		publish(t, "ba")
		purge(t, "a")
		require.NoError(t, js.PurgeStream(stream, &nats.StreamPurgeRequest{Sequence: 2}))
		publish(t, "ba")
		purge(t, "b")
		purge(t, "a")
		info, err := js.StreamInfo(stream)
		require.NoError(t, err)
		require.Zero(t, info.State.Msgs)
		require.EqualValues(t, 3, info.State.FirstSeq, "the right answer is 5")
	})
}
