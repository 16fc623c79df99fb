package config

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"purgelab/internal/cmdline"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
)

// ReplayCommand returns the command that replays script s from a file, with the options that a
// script does not hold. Shell variables stand for values that may hold credentials, and for the TLS
// files, whose names a tls.Config does not keep.
func (o *Config) ReplayCommand(s *script.Script, file string) string {
	line := cmdline.New("probe", o.Target).Flag("replay", file)
	o.addBroker(line)
	allow, without := o.Waivers(s.Case())
	line.Optional("allow", strings.Join(allow, ",")).Optional("without", strings.Join(without, ","))
	for i, arg := range o.Server.Args {
		if strings.Contains(arg, "://") || o.HoldsLogin(arg) { // such as --storage=URL
			line.Withheld("server-arg", fmt.Sprint("server-arg-", i+1))
		} else {
			line.Flag("server-arg", arg)
		}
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
	for i, word := range o.Command {
		if o.HoldsLogin(word) {
			line.WithheldProgram(fmt.Sprint("adapter-arg-", i))
		} else {
			line.Program(word)
		}
	}
	return line.String()
}

func (o *Config) addBroker(line *cmdline.Line) {
	line.Optional("server-bin", o.ServerBin)
	command := func(flag, text string) {
		if o.HoldsLogin(text) {
			line.Withheld(flag, flag)
		} else {
			line.Optional(flag, text)
		}
	}
	command("node-command", o.NodeCommand)
	command("cleanup-command", o.CleanupCommand)
	command("baseline", o.Baseline)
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

// HoldsLogin reports whether a user's text contains the password, the token or a URL with a login.
func (o *Config) HoldsLogin(text string) bool {
	contains := func(secret string) bool { return secret != "" && strings.Contains(text, secret) }
	return contains(o.Login.Password) || contains(o.Login.Token) || urlWithLogin.MatchString(text)
}
