package cluster

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// socketTables list the TCP sockets of the machine on Linux.
var socketTables = []string{"/proc/net/tcp", "/proc/net/tcp6"}

// CanFindDialers reports whether this system supports Cluster.Dialer.
func CanFindDialers() bool {
	_, errTable := os.Stat(socketTables[0])
	_, errChildren := os.Stat("/proc/thread-self/children")
	return errTable == nil && errChildren == nil
}

// Dialer is a Source for a proxy that all nodes share. It finds the node whose process, or a descendant of
// that, holds the other end of the connection. It is safe for concurrent use.
func (c *Cluster) Dialer(conn net.Conn, _ *bufio.Reader) (node int, err error) {
	sockets := socketsBetween(conn.RemoteAddr().(*net.TCPAddr).Port, conn.LocalAddr().(*net.TCPAddr).Port)
	for i, n := range c.Nodes {
		if pid := n.latestPID.Load(); pid != 0 && holdsSocket(fmt.Sprint(pid), sockets) {
			return i, nil
		}
	}
	return 0, errors.New("no process of a node holds the connection")
}

// socketsBetween returns the sockets with the given local and remote ports, as the links in /proc/PID/fd name them.
func socketsBetween(local, remote int) (links []string) {
	const localField, remoteField, inodeField = 1, 2, 9
	hasPort := func(addr string, port int) bool { return strings.HasSuffix(addr, fmt.Sprintf(":%04X", port)) }
	for _, table := range socketTables {
		text, _ := os.ReadFile(table) // a kernel without IPv6 lacks the second
		for line := range strings.Lines(string(text)) {
			if f := strings.Fields(line); len(f) > inodeField && hasPort(f[localField], local) && hasPort(f[remoteField], remote) {
				links = append(links, "socket:["+f[inodeField]+"]")
			}
		}
	}
	return links
}

// holdsSocket reports whether a process or a descendant has one of the sockets open. It ignores errors,
// because processes and files come and go.
func holdsSocket(pid string, sockets []string) bool {
	dir := filepath.Join("/proc", pid)
	if hasOpen(dir, sockets) {
		return true
	}
	lists, _ := filepath.Glob(dir + "/task/*/children")
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		if slices.ContainsFunc(strings.Fields(string(children)), func(child string) bool { return holdsSocket(child, sockets) }) {
			return true
		}
	}
	return false
}

// hasOpen reports whether the process with a directory in /proc has one of the sockets open.
func hasOpen(dir string, sockets []string) bool {
	files, _ := filepath.Glob(dir + "/fd/*")
	return slices.ContainsFunc(files, func(file string) bool {
		link, _ := os.Readlink(file)
		return slices.Contains(sockets, link)
	})
}
