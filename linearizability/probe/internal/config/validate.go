package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/adapter/external"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
)

// complete validates the options and fills in those that follow from the others.
func (o *Config) complete() error {
	for _, name := range o.Allow {
		if !slices.Contains(contract.OptionNames(), name) {
			return fmt.Errorf("unknown allowance %q; the allowances are %s", name, strings.Join(contract.OptionNames(), ", "))
		}
	}
	for _, name := range o.Without {
		if !slices.Contains(Optional(), name) {
			return fmt.Errorf("cannot probe without %q; the optional requests are %s", name, strings.Join(Optional(), ", "))
		}
	}
	if err := o.checkServer(); err != nil {
		return err
	}
	if err := o.completeSettings(); err != nil {
		return err
	}
	o.SettleTimeout = cmp.Or(o.SettleTimeout, defaultSettleTimeout)
	o.SettleInterval = cmp.Or(o.SettleInterval, min(o.Duration/4, maxDefaultSettleInterval))
	if err := cmp.Or(o.checkStore(), o.checkCalls(), o.checkNodeCommand(), o.findDataOwner(), o.checkDisk(), o.checkFreeDelay()); err != nil {
		return err
	}
	switch {
	case o.Out == "":
		return errors.New("--out must name a directory")
	case o.Clients < 1 || o.Clients > MaxClients:
		return fmt.Errorf("--clients must be between 1 and %d, not %d", MaxClients, o.Clients)
	case o.Nodes < 1:
		return fmt.Errorf("--nodes must be at least 1, not %d", o.Nodes)
	case o.Rate < 0:
		return fmt.Errorf("--rate must not be negative, not %d", o.Rate)
	case o.Duration <= 0 || o.Timeout <= 0 || o.FaultInterval <= 0:
		return errors.New("--duration, --timeout and --fault-interval must be positive")
	case o.SettleInterval < 0 || o.SettleTimeout < 0 || o.ShrinkTimeout < 0:
		return errors.New("--settle-interval, --settle-timeout and --shrink-timeout must not be negative")
	case o.MaxPurgeDelay != 0 && o.MaxPurgeDelay < time.Microsecond:
		return fmt.Errorf("--max-purge-delay must be at least 1µs, not %s", o.MaxPurgeDelay)
	case o.MaxPurgeDelay > o.SettleTimeout:
		return fmt.Errorf("--max-purge-delay %s exceeds --settle-timeout %s, after which every purge must have applied", o.MaxPurgeDelay, o.SettleTimeout)
	case !slices.Contains(adapter.Mechanisms, cmp.Or(o.Login.Mechanism, adapter.Mechanisms[0])):
		return fmt.Errorf("unknown SASL mechanism %q; the mechanisms are %s", o.Login.Mechanism, strings.Join(adapter.Mechanisms, ", "))
	case o.External() && len(o.Command) == 0:
		return errors.New("the target exec needs an adapter program: purgelab probe exec -- PROGRAM [ARG...]")
	case !o.External() && len(o.Command) > 0:
		return fmt.Errorf("unexpected argument %q: only the target exec takes a program", o.Command[0])
	}
	if o.External() {
		if _, err := exec.LookPath(o.Command[0]); err != nil {
			return err
		}
	}
	if !o.Local() {
		return o.completeRemote()
	}
	return cmp.Or(o.completeLocal(), o.checkBaseline())
}

// checkBaseline applies the rules for the new build to the baseline.
func (o *Config) checkBaseline() error {
	if o.Baseline == "" {
		return nil
	}
	old := o.OnBaseline()
	if err := cmp.Or(old.checkStore(), old.checkNodeCommand(), old.completeLocal()); err != nil {
		return errors.New(strings.NewReplacer("--server-bin", "--baseline", "--node-command", "--baseline").Replace(err.Error()))
	}
	if o.NodeCommand == "" {
		o.Baseline = old.ServerBin
	}
	return nil
}

var clientAddress = regexp.MustCompile(`\{(port|addrs?)\}`)

// lacks returns the error for a fault's need that the options do not meet.
func (o *Config) lacks(need fault.Need, what string) error {
	return fmt.Errorf("the fault %s needs %s", fault.Needing(o.Faults, need).Name, what)
}

func (o *Config) checkNodeCommand() error {
	if err := external.CheckCommand(o.NodeCommand); err != nil {
		return fmt.Errorf("--node-command: %w", err)
	}
	if err := external.CheckCommand(o.CleanupCommand); err != nil {
		return fmt.Errorf("--cleanup-command: %w", err)
	}
	switch {
	case o.NodeCommand == "" && o.CleanupCommand != "":
		return errors.New("--cleanup-command needs --node-command")
	case o.NodeCommand == "":
	case !o.External() && !clientAddress.MatchString(o.NodeCommand):
		return errors.New("--node-command needs {port} or {addr}, at which the probe connects to the node")
	case len(o.Addrs) > 0 || o.ServerBin != "":
		return errors.New("--node-command starts the broker, so it takes neither --addr nor --server-bin")
	case o.Needs(fault.DataDirectory) && !o.HasDataDirectory():
		return o.lacks(fault.DataDirectory, "{data} in --node-command, because only that directory is affected")
	case o.Needs(fault.Proxy) && !strings.Contains(o.NodeCommand, "{peers}"):
		return o.lacks(fault.Proxy, "{peers} in --node-command, because it cuts only those addresses")
	case o.Needs(fault.Proxy) && external.Advertises(o.NodeCommand) && !cluster.CanFindDialers():
		return o.lacks(fault.Proxy, "Linux's /proc with {advertise-addr}, to tell which node has dialed an address that all nodes share")
	}
	return nil
}

func (o *Config) findDataOwner() error {
	switch {
	case o.DataOwner == "":
		return nil
	case o.NodeCommand == "":
		return errors.New("--data-owner needs a --node-command that changes to that user")
	case os.Geteuid() != 0:
		return errors.New("--data-owner needs root")
	}
	u, err := user.Lookup(o.DataOwner)
	if _, notNumber := strconv.Atoi(o.DataOwner); err != nil && notNumber == nil {
		u, err = user.LookupId(o.DataOwner)
	}
	if err != nil {
		return fmt.Errorf("--data-owner: %w", err)
	}
	uid, errUID := strconv.Atoi(u.Uid)
	gid, errGID := strconv.Atoi(u.Gid)
	o.DataOwnerIDs = &cluster.Owner{UID: uid, GID: gid}
	return errors.Join(errUID, errGID)
}

func (o *Config) checkServer() error {
	s := &o.Server
	launches := s.Defect != "" || s.Storage != "" || len(s.Args) > 0
	scheme, _, _ := strings.Cut(s.Storage, ":")
	embedded := slices.Contains([]string{"libsql", "turso", "slatedb"}, scheme)
	perNode := strings.Contains(s.Storage, "{node}") || strings.Contains(s.Storage, "{data}")
	switch {
	case (launches || s.Design != "") && o.Adapter.CheckServer == nil:
		return errors.New("--design, --defect, --storage and --server-arg apply only to the target purgelabd")
	case launches && !o.configuresNodes():
		return errors.New("--defect, --storage and --server-arg apply to a server that the probe starts and configures")
	case embedded && !perNode && o.Nodes > 1:
		return errors.New("--storage must contain {node} or {data}, because each node needs an embedded store of its own")
	case o.Adapter.CheckServer != nil:
		return o.Adapter.CheckServer(s)
	}
	return nil
}

func (o *Config) completeLocal() (err error) {
	for _, name := range o.Faults {
		if fault.Named(name) == nil {
			return fmt.Errorf("unknown fault %q; the faults are %s", name, strings.Join(fault.Names(), ", "))
		}
	}
	switch {
	case !slices.Contains(o.Adapter.Nodes, o.Nodes):
		return fmt.Errorf("--nodes %d: the cluster sizes for %s are %v", o.Nodes, o.Target, o.Adapter.Nodes)
	case o.Needs(fault.Cluster) && o.Nodes == 1:
		return o.lacks(fault.Cluster, "a cluster of nats, kafka, purgelabd or exec: add --nodes 3")
	case o.Needs(fault.UserCommand) && o.FaultCommand == "":
		return o.lacks(fault.UserCommand, "--fault-command")
	case !o.Needs(fault.UserCommand) && (o.FaultCommand != "" || o.HealCommand != ""):
		return errors.New("--fault-command and --heal-command need --addr; use --faults command for a broker that the probe starts")
	case o.TLS != nil:
		return errors.New("the TLS flags need --addr; a broker that the probe starts uses plain connections on loopback")
	}
	if o.configuresNodes() || o.External() {
		o.Login = adapter.Login{}
	}
	if o.ServerBin == "" {
		return nil
	}
	// A node runs in its own directory, so the path has to be absolute.
	if info, missing := os.Stat(o.ServerBin); missing != nil || !info.IsDir() {
		if o.ServerBin, err = exec.LookPath(o.ServerBin); err != nil {
			return fmt.Errorf("--server-bin: %w", err)
		}
	}
	o.ServerBin, err = filepath.Abs(o.ServerBin)
	return err
}

func (o *Config) completeRemote() error {
	for _, addr := range o.Addrs {
		if strings.Contains(addr, "@") { // the message must not repeat a password
			return errors.New("--addr must not contain a login; set PURGELAB_USER and PURGELAB_PASSWORD")
		}
		if host, port, err := net.SplitHostPort(addr); err != nil || host == "" || port == "" || strings.ContainsAny(addr, "/?#") {
			return fmt.Errorf("--addr %q is not host:port", addr)
		}
	}
	skews := slices.Equal(o.Faults, []string{fault.HoldCall.Name}) && o.FaultCommand == ""
	switch {
	case len(o.Faults) > 0 && !skews && o.External():
		return errors.New("--faults needs --node-command, which starts a node; use --fault-command for a running broker")
	case len(o.Faults) > 0 && !skews:
		return errors.New("--faults applies to a broker that the probe starts; use --fault-command for a running one")
	case o.ServerBin != "":
		return errors.New("--server-bin applies to a broker that the probe starts")
	case o.Baseline != "" && o.External() && len(o.Addrs) == 0:
		return errors.New("--baseline is the node command of the old build, so the new build needs --node-command")
	case o.Baseline != "":
		return errors.New("--baseline applies to a broker that the probe starts")
	case o.HealCommand != "" && o.FaultCommand == "":
		return errors.New("--heal-command needs --fault-command")
	case o.FaultCommand != "":
		o.Faults = []string{fault.Command.Name}
	}
	return nil
}

func (o *Config) checkDisk() error {
	switch {
	case !o.HasRealDisk():
		return nil
	case !o.Local():
		return errors.New("--disk applies to a broker that the probe starts")
	case o.Needs(fault.FUSE) && slices.Contains(powerfs.Kinds, o.Disk):
		return o.lacks(fault.FUSE, "--disk "+powerfs.FUSE)
	}
	if err := powerfs.Check(o.Disk); err != nil {
		return fmt.Errorf("--disk: %w", err)
	}
	return nil
}

func (o *Config) checkFreeDelay() error {
	switch {
	case o.MaxFreeDelay < 0:
		return errors.New("--max-free-delay must not be negative")
	case o.MaxFreeDelay > 0 && (!o.Local() || o.NodeCommand != "" && !o.HasDataDirectory()):
		return errors.New("--max-free-delay needs a broker that the probe starts, with {data} in a --node-command")
	case o.MaxFreeDelay > 0 && o.Replay != "":
		return errors.New("--max-free-delay applies to a workload, not to a script")
	}
	return nil
}
