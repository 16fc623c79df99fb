package config

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/storeproxy"
)

var storePlaceholder = regexp.MustCompile(`(^|[^$])\{store\}`)

// StoreServer returns the server of Options.Store, or the zero value.
func (o *Config) StoreServer() storeproxy.Server {
	server, _ := storeproxy.Parse(o.Store) // checkStore reports the error
	return server
}

// OnlySkews reports whether the probe can see no call of the broker, so that a search for races can hold none.
func (o *Config) OnlySkews() bool { return !o.Local() || o.Store == "" && !powerfs.Available() }

func (o *Config) checkStore() error {
	named := storePlaceholder.MatchString(o.NodeCommand + " " + o.Server.Storage + " " + strings.Join(o.Server.Args, " "))
	switch _, err := storeproxy.Parse(o.Store); {
	case o.Store == "" && (named || storePlaceholder.MatchString(o.CleanupCommand)):
		return errors.New("{store} is the address of the proxy for --store, which is not set")
	case o.Store == "":
	case err != nil:
		return fmt.Errorf("--store: %w", err)
	case !named:
		return errors.New("--store needs {store} in --node-command or --storage, as the host and port at which the node reaches its store")
	case slices.Contains(o.Faults, fault.PowerCall.Name):
		return errors.New("the fault power-call does not go with --store, because the probe cannot cut a store's power")
	}
	return nil
}

// checkCalls returns an error if the script names a call that the probe cannot see.
func (o *Config) checkCalls() error {
	for i := 0; o.Script != nil && i < len(o.Script.Steps); i++ {
		step := &o.Script.Steps[i]
		switch kind := step.Target.Kind; {
		case slices.Contains(powerfs.StoreKinds, kind) && kind != o.StoreServer().Kind:
			return fmt.Errorf("the step %q needs --store %s", step, storeproxy.Server{Kind: kind, Addr: "HOST:PORT"})
		case kind != "" && o.Store != "" && kind != o.StoreServer().Kind:
			return fmt.Errorf("the step %q names a file system call, but with --store the faults hit the calls to the store", step)
		case step.Holds() && step.Role != "" && !o.Local():
			return fmt.Errorf("the step %q needs a broker that the probe starts", step)
		case step.Holds() && step.Role != "" && o.OnlySkews():
			return fmt.Errorf("the step %q cannot hold its call: %w", step, powerfs.ErrUnavailable)
		}
	}
	return nil
}
