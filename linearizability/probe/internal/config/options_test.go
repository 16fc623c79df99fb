package config

import (
	"crypto/tls"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/fault"
)

func TestInvalidOptions(t *testing.T) {
	addr := []string{"localhost:1"} // validation does not connect
	node := func(command string, faults ...string) func(*Options) {
		return func(o *Options) {
			o.Target, o.Command, o.NodeCommand, o.Faults = "exec", []string{"true"}, command, faults
		}
	}
	for message, change := range map[string]func(*Options){
		`unknown target "nat"`:                 func(o *Options) { o.Target = "nat" },
		`unknown fault "kil"`:                  func(o *Options) { o.Faults = []string{"kil"} },
		`unknown allowance "all"`:              func(o *Options) { o.Allow = []string{"all"} },
		`cannot probe without "append"`:        func(o *Options) { o.Without = []string{"append"} },
		"must not be negative":                 func(o *Options) { o.SettleTimeout = -1 },
		"exceeds --settle-timeout":             func(o *Options) { o.MaxPurgeDelay = time.Hour },
		"--clients must be between 1 and 256":  func(o *Options) { o.Clients = 0 },
		"--rate must not be negative":          func(o *Options) { o.Rate = -1 },
		"must be positive":                     func(o *Options) { o.Duration = 0 },
		"the cluster sizes for nats":           func(o *Options) { o.Nodes = 2 },
		"add --nodes 3":                        func(o *Options) { o.Faults = []string{"partition"} },
		"need --addr; use --faults":            func(o *Options) { o.FaultCommand = "true" },
		"the TLS flags need --addr":            func(o *Options) { o.TLS = &tls.Config{} },
		"--server-bin: exec":                   func(o *Options) { o.ServerBin = "./missing" },
		"needs an adapter program":             func(o *Options) { o.Target = "exec" },
		"only the target exec takes a program": func(o *Options) { o.Command = []string{"x"} },
		"use --fault-command":                  func(o *Options) { o.Addrs, o.Faults = addr, []string{"kill"} },
		"--heal-command needs":                 func(o *Options) { o.Addrs, o.HealCommand = addr, "true" },
		"unknown SASL mechanism":               func(o *Options) { o.Addrs, o.Login.Mechanism = addr, "gssapi" },
		"is not host:port":                     func(o *Options) { o.Addrs = []string{"nats://localhost:1"} },
		"only to the target purgelabd":         func(o *Options) { o.Server.Design = "advance" },
		`design "order"`:                       func(o *Options) { o.Target, o.Server.Design = "purgelabd", "order" },
		`unknown defect "x"`:                   func(o *Options) { o.Target, o.Server.Defect = "purgelabd", "x" },
		"a server that the probe starts":       func(o *Options) { o.Target, o.Addrs, o.Server.Defect = "purgelabd", addr, "stale-read" },
		"store of its own": func(o *Options) {
			o.Target, o.Nodes, o.Server.Storage = "purgelabd", 3, "turso:log.db"
		},
		"needs {port} or {addr}":        func(o *Options) { o.NodeCommand = "server" },
		"--faults needs --node-command": node("", "kill"),
		"unknown placeholder {dir}":     node("server ${home} {port} {dir}"),
		"power needs {data}":            node("server {port}", "power"),
		"partition needs {peers}":       node("server {port}", "partition"),
		"needs --fault-command":         func(o *Options) { o.Faults = []string{"command"} },
		"must not contain a login":      func(o *Options) { o.Addrs = []string{"me:hunter2@localhost:1"} },
	} {
		o := Defaults("nats")
		o.Out = "out"
		change(&o)
		_, err := New(o)
		require.ErrorContains(t, err, message)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func TestDiskOptions(t *testing.T) {
	for says, change := range map[string]func(*Options){
		`unknown disk "zfs"`:                    func(o *Options) { o.Disk = "zfs" },
		"fsync-error needs --disk fuse":         func(o *Options) { o.Faults = []string{"fsync-error"} },
		"applies to a broker that the probe st": func(o *Options) { o.Addrs = []string{"127.0.0.1:1"} },
	} {
		o := Defaults("nats")
		o.Out, o.Disk = "out", powerfs.Ext4
		change(&o)
		_, err := New(o)
		require.ErrorContains(t, err, says)
	}
	for seed := range uint64(100) {
		require.NotContains(t, fault.Draw(rand.New(rand.NewPCG(seed, 0)), 1, true), "fsync-error")
	}
}
