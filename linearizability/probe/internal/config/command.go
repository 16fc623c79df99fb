package config

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"purgelab/internal/cmdline"
	"purgelab/internal/secrets"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
)

// ReplayCommand returns the command that replays script s from a file, with the options that a
// script does not hold. It is written to files that are meant to be shared, so shell variables stand for the user's
// commands and arguments; see Reveal. They also stand for the TLS files, whose names a tls.Config does not keep.
func (o *Config) ReplayCommand(s *script.Script, file string) string {
	line := cmdline.New("probe", o.Target).Flag("replay", file)
	o.addBroker(line)
	allow, without := o.Waivers(s.Case())
	line.Optional("allow", strings.Join(allow, ",")).Optional("without", strings.Join(without, ","))
	for i := range o.Server.Args {
		line.Withheld("server-arg", serverArg(i))
	}
	o.addTiming(line)
	withhold := func(name string, set bool) {
		if set {
			line.Withheld(name, name)
		}
	}
	withhold("storage", o.Server.Storage != "")
	if fault.Needing(s.Faults(), fault.UserCommand) != nil {
		withhold("fault-command", o.FaultCommand != "")
		withhold("heal-command", o.HealCommand != "")
	}
	if o.TLS != nil {
		line.Flags("--tls")
		withhold("tls-ca", o.TLS.RootCAs != nil)
		withhold("tls-cert", len(o.TLS.Certificates) > 0)
		withhold("tls-key", len(o.TLS.Certificates) > 0)
	}
	if o.Login.Mechanism != adapter.Mechanisms[0] {
		line.Optional("sasl", o.Login.Mechanism)
	}
	for i := range o.Command {
		line.WithheldProgram(adapterArg(i))
	}
	return line.String()
}

func serverArg(i int) string  { return fmt.Sprint("server-arg-", i+1) }
func adapterArg(i int) string { return fmt.Sprint("adapter-arg-", i) }

func (o *Config) addBroker(line *cmdline.Line) {
	line.Optional("server-bin", o.ServerBin)
	command := func(flag, text string) {
		if text != "" {
			line.Withheld(flag, flag)
		}
	}
	command("node-command", o.NodeCommand)
	command("cleanup-command", o.CleanupCommand)
	if o.NodeCommand != "" {
		command("baseline", o.Baseline)
	} else {
		line.Optional("baseline", o.Baseline)
	}
	line.Optional("data-owner", o.DataOwner)
	if o.Store != "" {
		line.Flag("store", o.StoreServer().String())
	}
	if o.HasRealDisk() {
		line.Flag("disk", o.Disk)
	}
	line.Optional("addr", strings.Join(o.Addrs, ",")).Optional("defect", o.Server.Defect)
}

// addTiming adds the time limits and the seed, unless they have their default values.
func (o *Config) addTiming(line *cmdline.Line) {
	defaults := Defaults(o.Target)
	duration := func(name string, value, standard time.Duration) {
		if value != standard {
			line.Flag(name, value.String())
		}
	}
	duration("timeout", o.Timeout, defaults.Timeout)
	duration("settle-timeout", o.SettleTimeout, defaults.SettleTimeout)
	duration("max-purge-delay", o.MaxPurgeDelay, defaults.MaxPurgeDelay)
	if o.Seed != defaults.Seed {
		line.Flag("seed", strconv.FormatUint(o.Seed, 10))
	}
}

var urlWithLogin = regexp.MustCompile(`://\S*@`)

// Reveal returns a text for the user's own terminal, whose replay commands have the node's command and the adapter in place of
// their variables. It leaves a variable whose value has the password, the token or a URL with a login.
func (o *Options) Reveal(text string) string {
	values := map[string]string{"node-command": o.NodeCommand, "cleanup-command": o.CleanupCommand, "baseline": o.Baseline}
	for i, word := range o.Command {
		values[adapterArg(i)] = word
	}
	for i, arg := range o.Server.Args {
		if !strings.Contains(arg, "://") { // such as --storage=URL
			values[serverArg(i)] = arg
		}
	}
	maps.DeleteFunc(values, func(_, value string) bool { return o.holdsLogin(value) })
	return cmdline.Fill(text, values)
}

func (o *Options) holdsLogin(text string) bool {
	contains := func(secret string) bool { return secret != "" && strings.Contains(text, secret) }
	return contains(o.Login.Password) || contains(o.Login.Token) || urlWithLogin.MatchString(text)
}

// SecretsOf returns the filter for the environment, and for the login and the commands of some options. It is no method, because other programs can use that type.
func SecretsOf(o *Options) secrets.Filter {
	s := secrets.Sources{
		Login:       []string{o.Login.Password, o.Login.Token},
		Commands:    []string{o.NodeCommand, o.CleanupCommand, o.FaultCommand, o.HealCommand},
		Arguments:   o.Command[min(len(o.Command), 1):],
		Environment: os.Environ(),
		OwnNames:    adapter.OwnNames,
	}
	if len(o.Command) > 0 {
		s.Program = o.Command[0]
	}
	if o.NodeCommand != "" {
		s.Commands = append(s.Commands, o.Baseline)
	}
	return secrets.New(s)
}
