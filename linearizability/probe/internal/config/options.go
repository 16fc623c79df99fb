package config

import (
	"crypto/tls"
	"io"
	"time"

	"purgelab/internal/output"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/traffic"
)

// MaxClients bounds Options.Clients.
const MaxClients = 256

const defaultSettleTimeout, maxDefaultSettleInterval = 10 * time.Second, 10 * time.Second

// Options describe a probe. The fields match the flags of "purgelab probe".
type Options struct {
	Target string
	// Nodes is the size of the cluster or, with Addrs, the topic's replication factor.
	Nodes    int
	Clients  int
	Duration time.Duration
	// Rate bounds the requests per second of all clients. 0 means no bound.
	Rate int
	// Timeout is how long a client waits for an answer.
	Timeout time.Duration
	// Seed selects the requests and faults. Timing still makes each probe different.
	Seed uint64
	// Vary lets the seed also choose the requests, the settings missing from Settings, and these
	// options, unless Fixed names their flags: nodes, clients, rate, duration, timeout,
	// settle-interval, faults and fault-interval.
	Vary  bool
	Fixed []string
	// Settings gives values to the target's settings; see the function Settings.
	Settings map[string]string
	// Allow adds allowances to those that the broker's adapter selects.
	Allow []string
	// Without lists requests of Optional that the workload leaves out, so that a known
	// violation does not hide others.
	Without []string
	// MaxPurgeDelay bounds how long after its acknowledgement a purge may apply, under a
	// contract that lets it apply late. 0 means that only settling bounds it.
	MaxPurgeDelay time.Duration
	// MaxFreeDelay, if not 0, requires a purge to free the disk space of its messages within that time; see Space.
	MaxFreeDelay time.Duration
	// SettleInterval is the time that the workload runs between two settles. 0 selects a
	// quarter of Duration, up to 10 seconds.
	SettleInterval time.Duration
	// SettleTimeout bounds the wait for the broker to catch up before a settled period. 0 selects the
	// value in Defaults.
	SettleTimeout time.Duration

	Faults []string
	// Disk is one of Disks. It holds the nodes' data if a fault cuts the power or fails an fsync.
	Disk string
	// FaultInterval is the mean time from the broker's recovery to the next fault.
	FaultInterval time.Duration
	// FaultCommand and HealCommand are shell commands that break and repair a broker that the probe
	// did not start. If the probe starts the broker, they implement the fault "command".
	FaultCommand, HealCommand string

	// ServerBin is another build of the server: a program, or a directory of jars.
	ServerBin string
	// Baseline is an older build: a value for ServerBin or, if that is set, for NodeCommand. A script of an
	// exhaustive probe or a replay then fails only in a way in which it does not fail on the baseline.
	Baseline string
	Server   adapter.Server
	// Addrs are the host:port addresses of a running broker. The probe then starts none.
	Addrs []string
	TLS   *tls.Config
	Login adapter.Login
	// Command is the adapter program of the target exec, with its arguments.
	Command []string
	// NodeCommand is a shell command that runs one node, in place of the target's own
	// server. docs/adapters.md lists its placeholders.
	NodeCommand string
	// CleanupCommand is a shell command that removes what a cluster of NodeCommand has left outside its data directories.
	CleanupCommand string
	// DataOwner names the user who owns the data directories, so that NodeCommand can change to that user. It needs root.
	DataOwner string
	// Store is the URL of the broker's Postgres or S3 server. Each node reaches it through a proxy at {store}, and the
	// faults at calls hit its statements or requests instead of the disk.
	Store string

	// Replay is the path of a script, or its name in the track record. Its steps replace the workload and
	// Faults. Settings overrides the script's settings, and Nodes its node count if Fixed contains "nodes".
	Replay string
	// ShrinkTimeout bounds the replays that shrink the workload to a script after a violation.
	// 0 means that there are none.
	ShrinkTimeout time.Duration

	Out   string
	Force bool
	// ShareLogs puts the logs of the nodes and the adapter into Out, and lets reports and errors quote them. They may
	// hold passwords, so by default they go to a private directory beside Out, which Result.Logs names.
	ShareLogs bool
	// Terminal declares that only the user reads Log. It then gets the last lines of logs, and complete replay commands.
	Terminal bool
	// Log receives a line for each phase, and Progress the counts several times a second.
	// Both may be nil.
	Log      io.Writer
	Progress func(elapsed time.Duration, counts traffic.Counts)

	target  *adapter.Target // see WithTarget
	private *output.Private // see WithPrivateLogs
}

// Defaults returns the default options for a target. The caller must set Out.
func Defaults(name string) Options {
	return Options{
		Target: name, Nodes: 1, Clients: 8, Duration: 15 * time.Second, Rate: 1000,
		Timeout: 5 * time.Second, Seed: 1, FaultInterval: 2 * time.Second, SettleTimeout: defaultSettleTimeout,
	}
}
