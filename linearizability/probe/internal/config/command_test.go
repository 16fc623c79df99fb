package config

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
)

var commandScript = &script.Script{Steps: []script.Step{{Verb: fault.Command.Verb}}}

// fullOptions sets every option that a replay command must carry. No probe is run with them.
func fullOptions() Config {
	return Config{Options: Options{
		Target: "exec", Timeout: time.Second, Seed: 7, Allow: []string{"holes", "retention"},
		MaxPurgeDelay: 2 * time.Second, SettleTimeout: 3 * time.Second,
		FaultCommand: "stop hunter2", HealCommand: "start hunter2", ServerBin: "/my builds/server",
		Server: adapter.Server{Defect: "start-not-stored", Storage: "s3://a:hunter2@b", Args: []string{"--messages=replicated", "--storage=s3://hunter2"}},
		Addrs:  []string{"127.0.0.1:1", "127.0.0.1:2"},
		TLS:    &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{{}}},
		Login:  adapter.Login{User: "u", Password: "hunter3", Token: "hunter4", Mechanism: adapter.Mechanisms[1]},
		Command: []string{
			"python3", "it's here.py", "--password=hunter3", "hunter4", "redis://u:hunter2@127.0.0.1",
		},
		NodeCommand: "server --port {port}", CleanupCommand: "drop {cluster}", Baseline: "old --port {port}", DataOwner: "postgres", Disk: "xfs", Store: "postgres://127.0.0.1:5432",
	}}
}

// A test of cmd/purgelab passes the expected command to the real flag parser.
func TestReplayCommand(t *testing.T) {
	o := fullOptions()
	shared := o.ReplayCommand(commandScript, "-my script.txt")
	require.NotRegexp(t, "hunter|python|here|port|drop|replicated", shared)
	command := o.Reveal(shared)
	require.NotContains(t, command, "hunter")
	want, err := os.ReadFile("testdata/replay-command.txt")
	require.NoError(t, err)
	require.Equal(t, string(want), command+"\n")

	o.NodeCommand = "server --password hunter3"
	require.NotContains(t, o.Reveal(o.ReplayCommand(commandScript, "f")), "hunter")
	require.NotContains(t, o.ReplayCommand(&script.Script{}, "f"), "--fault-command")

	o.Options = Defaults("nats")
	require.Equal(t, "purgelab probe nats --replay f", o.ReplayCommand(commandScript, "f"))

	o.Waived = []adapter.Deviation{{Violation: adapter.Violation{Waiver: "holes"}, Case: "a"}, {Violation: adapter.Violation{Waiver: "reported-bounds"}, Case: "b"}}
	require.Equal(t, "purgelab probe nats --replay f --allow holes --without reported-bounds", o.ReplayCommand(commandScript, "f"))
	require.Equal(t, "purgelab probe nats --replay f --allow holes", o.ReplayCommand(&script.Script{Steps: []script.Step{{Verb: script.Case, Name: "b"}}}, "f"))
}

// A new option must change the replay command, or be listed here with the reason why it need not.
func TestReplayCommandCarriesEveryOption(t *testing.T) {
	exempt := []string{
		"Nodes", "Without", "Settings", "Design", // the script holds them
		"Clients", "Duration", "Rate", "Vary", "Fixed", "SettleInterval", "Faults", "FaultInterval", "Replay", // its steps replace them
		"User", "Password", "Token", "CredentialsFile", // they come from the environment
		"MaxFreeDelay",                                                              // it applies to no script
		"ShrinkTimeout", "Out", "Force", "ShareLogs", "Terminal", "Log", "Progress", // they affect only the output
	}
	o := fullOptions()
	full := o.ReplayCommand(commandScript, "f")
	var visit func(reflect.Value)
	visit = func(options reflect.Value) {
		for field, value := range options.Fields() {
			switch {
			case !field.IsExported() || slices.Contains(exempt, field.Name):
			case value.Kind() == reflect.Struct:
				visit(value)
			default:
				value.SetZero()
				require.NotEqual(t, full, o.ReplayCommand(commandScript, "f"), "the command ignores %s", field.Name)
				o = fullOptions()
			}
		}
	}
	visit(reflect.ValueOf(&o.Options).Elem())
}
