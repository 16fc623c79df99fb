package cluster

import (
	"net"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

func TestDialerFindsTheNodeOfAConnection(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil || !CanFindDialers() {
		suite.Unsupported(t, "needs bash and /proc")
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	c, err := New(Options{Nodes: 2, Logs: t.TempDir()})
	require.NoError(t, err)
	defer c.Close()
	c.Nodes[0].Command.Args = []string{"sleep", "60"}
	c.Nodes[1].Command.Args = []string{"bash", "-c", "(sleep 0.1; exec sleep 60 3<>/dev/tcp/127.0.0.1/" + Port(l.Addr().String()) + "); true"}
	require.NoError(t, c.StartAll())
	dialer := func() (int, error) {
		conn, err := l.Accept()
		require.NoError(t, err)
		defer conn.Close()
		return c.Dialer(conn, nil)
	}
	node, err := dialer()
	require.NoError(t, err)
	require.Equal(t, 1, node)

	stranger, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer stranger.Close()
	_, err = dialer()
	require.Error(t, err)
}
