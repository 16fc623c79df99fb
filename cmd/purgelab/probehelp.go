package main

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"purgelab/linearizability/probe"
)

// probeTarget is the help text of one target.
type probeTarget struct {
	name, broker string
	// example holds the flags of a first run.
	example string
	// login says where the probe finds the credentials of a running broker.
	login string
}

const passwordLogin = "PURGELAB_USER and PURGELAB_PASSWORD"

var probeTargets = []probeTarget{
	{"nats", "NATS JetStream, whose server is part of this program", "--exhaustive --known track-record", passwordLogin + ", PURGELAB_TOKEN or PURGELAB_NATS_CREDS"},
	{"kafka", "Apache Kafka, fetched with Maven, or any compatible broker", "--exhaustive", passwordLogin},
	{"iggy", "Apache Iggy, from --server-bin or at --addr", "--exhaustive --server-bin ./iggy-server", passwordLogin + ", or PURGELAB_TOKEN"},
	{"rabbitmq", "a quorum queue of the rabbitmq-server on PATH", "--exhaustive", passwordLogin},
	{"pulsar", "Apache Pulsar standalone, fetched with Maven", "--exhaustive", "PURGELAB_TOKEN"},
	{"purgelabd", "this project's server, from 'make server' or on PATH", "--exhaustive --design advance", ""},
	{"exec", "any broker, through an adapter program (docs/adapters.md)", "--exhaustive -- python3 adapter.py", ""},
}

// otherBrokers says how to probe the brokers that have no target of their own.
var otherBrokers = map[string]string{
	"nisshi": kafkaAdvice, "tansu": kafkaAdvice, "redpanda": kafkaAdvice, "kfake": kafkaAdvice,
	"redis": redisAdvice, "valkey": redisAdvice, "jetstream": "use 'purgelab probe nats'",
}

const (
	kafkaAdvice = "it speaks Kafka's protocol, so use 'purgelab probe kafka' with --node-command or --addr (docs/brokers.md#probe-a-kafka-compatible-broker)"
	redisAdvice = "use 'purgelab probe exec' with the program that 'purgelab adapter redis' prints (docs/brokers.md#probe-your-own-broker)"
)

// probeFlagGroups lists every flag of the probe command in the order of its help.
var probeFlagGroups = []flagGroup{
	{mostUsedFlags, []string{"exhaustive", "known", "replay", "faults", "nodes", "node-command", "addr", "out"}},
	{"Many scripts or workloads", []string{"time-limit", "steps", "call-window", "shard", "seeds", "jobs", "baseline"}},
	{"Random workload (the default, without --exhaustive or --replay)", []string{"seed", "vary", "clients", "duration", "rate", "without", "fault-interval"}},
	{"Broker and its faults", []string{
		"set", "server-bin", "design", "defect", "storage", "server-arg", "disk", "store", "data-owner", "cleanup-command",
		"fault-command", "heal-command", "sasl", "tls", "tls-ca", "tls-cert", "tls-key",
	}},
	{"Verdict and output", []string{
		"allow", "timeout", "settle-interval", "settle-timeout", "max-purge-delay", "max-free-delay",
		"shrink-timeout", "junit", "share-logs", "force", "json", "log-level",
	}},
}

// targetFlags maps each flag that concerns only some targets to those targets.
var targetFlags = map[string][]string{
	"design": {"purgelabd"}, "defect": {"purgelabd"}, "storage": {"purgelabd"}, "server-arg": {"purgelabd"},
	"sasl": {"kafka"}, "max-purge-delay": {"iggy", "exec"},
	"store": {"kafka", "purgelabd", "exec"}, "cleanup-command": {"kafka", "purgelabd", "exec"}, "data-owner": {"kafka", "purgelabd", "exec"},
}

// probeOverview returns the description of the probe command, for the help that names no target.
func probeOverview() string {
	var b strings.Builder
	b.WriteString(`Start a broker on loopback, send it appends, reads and purges under faults, and check
the history against the broker's contract. After a violation the probe writes a short
script that reproduces it, and a bug report in the broker's own terms.

Begin with --exhaustive, which runs short scripts of requests and faults: first the
required ones, without which it cannot pass, and then others. For races, run many short
random workloads with --vary and --seeds. With --addr the probe uses a running broker.
It creates topics with random names, touches nothing else, and deletes those topics.

Targets:
`)
	for _, t := range probeTargets {
		fmt.Fprintf(&b, "  %-10s %s\n", t.name, t.broker)
	}
	b.WriteString(`
Exit code: 0 pass, 1 violation, 2 undecided, 3 usage error. A probe is undecided if
the broker is unreachable, misses one of the faults, returns no message, or shows
no purge taking effect.`)
	return b.String()
}

// printProbeHelp prints the flags and settings of the target on the command line, or else the overview.
func printProbeHelp(cmd *cobra.Command, _ []string) {
	out := cmd.OutOrStdout()
	i := slices.IndexFunc(probeTargets, func(t probeTarget) bool { return t.name == cmd.Flags().Arg(0) })
	if i < 0 {
		printIntroduction(cmd)
		printFlagGroup(cmd, mostUsedFlags, probeFlagGroups[0].flags)
		fmt.Fprintf(out, "\nUse \"%s TARGET --help\" for all flags and settings of a target.\n", cmd.CommandPath())
		return
	}
	t := probeTargets[i]
	fmt.Fprintf(out, "Test the purge of %s. Begin with:\n  %s %s %s\n", t.broker, cmd.CommandPath(), t.name, t.example)
	for _, group := range probeFlagGroups {
		printFlagGroup(cmd, group.title, flagsOfTarget(t.name, group.flags))
		if t.login != "" && slices.Contains(group.flags, "addr") {
			fmt.Fprintf(out, "  Login for --addr: %s.\n", t.login)
		}
	}
	fmt.Fprintf(out, "\nSettings for --set:\n%s", settingsHelp(t.name))
}

// flagsOfTarget returns those of the named flags that concern a target.
func flagsOfTarget(target string, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		only, restricted := targetFlags[name]
		return restricted && !slices.Contains(only, target)
	})
}

func settingsHelp(target string) string {
	var b strings.Builder
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, s := range probe.Settings(target) {
		values := "N"
		if s.Max == 0 {
			values = strings.Join(slices.Concat(s.Values, s.Undrawn), "|")
		}
		fmt.Fprintf(table, "  %s=%s\t%s\n", s.Name, values, s.Help)
	}
	_ = table.Flush() // a strings.Builder does not fail
	return b.String()
}
