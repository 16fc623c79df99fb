package daemon

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/listen"
)

// completed parses and validates a command line. It opens no socket, so the addresses in args are
// checked but never bound.
func completed(t *testing.T, args string) (*Flags, error) {
	fs := pflag.NewFlagSet("", pflag.ContinueOnError)
	f := NewFlags(fs)
	require.NoError(t, fs.Parse(strings.Fields("--data d "+args)))
	_, _, err := f.complete()
	return f, err
}

const remotePeers = "--id 2 --peers a.invalid:1,b.invalid:1,c.invalid:1"

func TestEveryListenerBeyondLoopbackIsRefused(t *testing.T) {
	for _, args := range []string{
		"--http :1", "--kafka 0.0.0.0:1", remotePeers,
		"--id 1 --peers 127.0.0.1:1,127.0.0.1:2,127.0.0.1:3 --peer-listen [::]:1",
	} {
		_, err := completed(t, args)
		require.ErrorIs(t, err, listen.ErrExposed, args)
		_, err = completed(t, args+" --insecure")
		require.NoError(t, err, args)
	}
}

func TestElectionTimeout(t *testing.T) {
	ticks := func(args string) (int, error) {
		f, err := completed(t, args)
		if err != nil {
			return 0, err
		}
		return f.timers.electionTicks()
	}
	for args, want := range map[string]int{
		"":                                  150,
		"--tick 10ms":                       30,
		"--tick 1h":                         30,
		"--election-timeout 100ms":          10,
		"--election-timeout 2001ms":         205,
		"--election-timeout 3s --tick 20ms": 150,
	} {
		got, err := ticks(args)
		require.NoError(t, err, args)
		require.Equal(t, want, got, args)
	}
	for _, args := range []string{"--election-timeout 99ms", "--election-timeout -1s", "--election-timeout 2h", "--election-timeout 1s --tick 1s"} {
		_, err := ticks(args)
		require.ErrorContains(t, err, "--election-timeout must be between 10 ticks", args)
	}
}

func TestDefaults(t *testing.T) {
	t.Setenv(StorageVariable, "memory:")
	f, err := completed(t, "")
	require.NoError(t, err)
	require.Equal(t, []string{"127.0.0.1:9480", "127.0.0.1:9092", "", "memory:"}, []string{f.http, f.kafka, f.peerListen, f.storage})

	f, err = completed(t, remotePeers+" --insecure --storage turso:x")
	require.NoError(t, err)
	require.Equal(t, []string{"127.0.0.1:9481", "127.0.0.1:9093", "b.invalid:1", "turso:x"}, []string{f.http, f.kafka, f.peerListen, f.storage})
	for addr, want := range map[string]string{":0": "b.invalid:7", "[::]:7": "b.invalid:7", "[::1]:0": "[::1]:7"} {
		got, err := f.advertised(addr, 7)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}
