//go:build !linux

package sqlstore

import "syscall"

// userTimeout returns nil, because, as in libpq, tcp_user_timeout has no effect on this platform.
func userTimeout(int) func(network, address string, c syscall.RawConn) error { return nil }
