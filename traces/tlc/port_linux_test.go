package tlc

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

// listeners returns the local addresses of the TCP sockets on which a process listens, in the kernel's notation.
func listeners(t *testing.T, pid string) (addresses []string) {
	descriptors, err := filepath.Glob("/proc/" + pid + "/fd/*")
	require.NoError(t, err)
	require.NotEmpty(t, descriptors)
	own := map[string]bool{}
	for _, fd := range descriptors {
		target, _ := os.Readlink(fd) // it may have been closed since
		own[target] = true
	}
	for _, table := range []string{"tcp", "tcp6"} {
		text, _ := os.ReadFile("/proc/" + pid + "/net/" + table) // a kernel may lack IPv6
		for line := range strings.Lines(string(text)) {
			const local, state, inode, listening = 1, 3, 9, "0A"
			if f := strings.Fields(line); f[state] == listening && own["socket:["+f[inode]+"]"] {
				addresses = append(addresses, f[local])
			}
		}
	}
	return addresses
}

func children(t *testing.T) (pids []string) {
	files, err := filepath.Glob("/proc/[0-9]*/status")
	require.NoError(t, err)
	for _, file := range files {
		if text, _ := os.ReadFile(file); strings.Contains(string(text), fmt.Sprintf("\nPPid:\t%d\n", os.Getpid())) {
			pids = append(pids, filepath.Base(filepath.Dir(file)))
		}
	}
	return pids
}

// Started by itself, TLC listens for RMI calls on every interface as soon as it has a fingerprint set.
func TestTLCOpensNoPort(t *testing.T) {
	suite.Integration(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.Len(t, listeners(t, "self"), 1, "the test must notice a listening socket")
	require.NoError(t, l.Close())

	dir := t.TempDir()
	write(t, filepath.Join(dir, "Endless.cfg"), "INIT Init NEXT Next", 0o666)
	write(t, filepath.Join(dir, "Endless.tla"), `---- MODULE Endless ----
EXTENDS Naturals, TLC
VARIABLE x
Init == x = 0
Next == x' = x + 1 /\ (x = 1 => PrintT("exploring"))
====`, 0o666)
	found := tool(t)
	shared, release := found.Shared()
	defer release()
	for name, tlc := range map[string]Tool{"single": found, "shared": shared, "not from Find": {Java: found.Java, Jar: found.Jar}} {
		ctx, cancel := context.WithCancel(t.Context())
		var inspected int
		var open []string
		_, err := Run(ctx, tlc, Options{Dir: dir, Module: "Endless.tla", Config: "Endless.cfg", Short: true, Heap: "256m", Line: func(line string) {
			if line == `"exploring"` {
				for _, pid := range children(t) {
					inspected, open = inspected+1, append(open, listeners(t, pid)...)
				}
				cancel()
			}
		}})
		cancel()
		require.NoError(t, err, name)
		require.Equal(t, 1, inspected, name)
		require.Empty(t, open, name)
	}
	require.Empty(t, children(t))
}
