package live

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"purgelab/internal/secrets"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/fault/storeproxy"
	"purgelab/linearizability/probe/internal/play"
)

// recoveryTimeout is the part of a broker's time to recover that does not depend on its start. A single node has no
// election to wait for, so a short --settle-timeout lowers it, down to minRecoveryTimeout.
const recoveryTimeout, minRecoveryTimeout = 20 * time.Second, 5 * time.Second

// Deployment is a broker that the probe has started. Several probes can use it in turn, each with its own topic.
type Deployment struct {
	*cluster.Cluster
	Addrs []string

	login adapter.Login
	logs  string
	key   string // see Probe.DeploymentKey
	// started is when the nodes were started. startup is how long they took to serve a
	// topic, or 0 if they do not serve one yet.
	started time.Time
	startup time.Duration
	// listening is done by awaitStart.
	listening sync.Once
	// spent is set once the broker has been stopped for its crash states, so that no other probe can use it.
	spent bool
}

// Deploy starts the nodes that p needs, with their logs in a directory. The caller must Close them.
func Deploy(ctx context.Context, p *Probe, logs string) (*Deployment, error) {
	nodes, err := cluster.New(cluster.Options{
		Nodes: p.Nodes, Logs: logs, Proxy: p.Needs(fault.Proxy), Disk: p.DiskKind(), Owner: p.DataOwnerIDs,
		Warn: cmp.Or(p.Owner, p.Output).WarnNow, Quote: p.QuoteLog, Names: p.Quoter(), Interrupt: ctx.Done(),
	})
	if err != nil {
		return nil, err
	}
	d, c := &Deployment{Cluster: nodes, logs: logs, key: p.DeploymentKey()}, p.Topic.config(p.WarnNow)
	p.Say("starting %s on loopback", p.Target)
	c.Logs = logs
	if err = startStoreProxies(nodes, p.StoreServer(), p.Quoter()); err == nil {
		err = p.Adapter.Launch(ctx, nodes, &c)
	}
	if errors.Is(err, adapter.ErrSetup) {
		err = play.Usage(err)
	} else if err == nil {
		nodes.SetClientAddrs(c.Addrs)
		err = nodes.StartAll()
	}
	if err != nil {
		d.close(p.Output)
		return nil, err
	}
	d.Addrs, d.login, d.started = c.Addrs, c.Login, time.Now()
	return d, nil
}

// startStoreProxies gives each node a proxy for a server, unless that is the zero value.
func startStoreProxies(nodes *cluster.Cluster, server storeproxy.Server, names *secrets.Quoter) error {
	for i := 0; server.Addr != "" && i < len(nodes.Nodes); i++ {
		proxy, err := storeproxy.Start(server)
		if err != nil {
			return err
		}
		proxy.FilterNames(names)
		nodes.Nodes[i].Store = proxy
		nodes.OnClose(proxy.Close)
	}
	return nil
}

// Processes returns the broker's nodes, or nil if d is nil because the probe did not start the broker.
func (d *Deployment) Processes() *cluster.Cluster {
	if d == nil {
		return nil
	}
	return d.Cluster
}

// saveSetup writes back what the nodes have written before they accept clients. That includes the work of the user's
// command, such as a mkdir, which the broker need not fsync.
func (d *Deployment) saveSetup(ctx context.Context, p *Probe) error {
	d.awaitStart(ctx, p, StartTimeout) // the topic's creation reports a node that has not started
	return d.SyncDisks()
}

// awaitStart waits until each node has accepted a connection for the first time, one has exited, or the limit has passed.
func (d *Deployment) awaitStart(ctx context.Context, p *Probe, limit time.Duration) {
	d.listening.Do(func() {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		if p.KnowsPorts() {
			d.AwaitListeners(ctx.Done())
		}
	})
}

// recoveryTime is the time that the broker gets to recover from a fault. It grows with the time that the
// broker took to start, so the first call must come when the broker has served its first topic.
func (d *Deployment) recoveryTime(p *Probe) time.Duration {
	d.startup = cmp.Or(d.startup, time.Since(d.started))
	if p.Nodes == 1 {
		return min(max(2*p.SettleTimeout, minRecoveryTimeout), recoveryTimeout) + 3*d.startup
	}
	return recoveryTimeout + 3*d.startup
}

func (d *Deployment) close(o *play.Output) {
	if err := d.Close(); err != nil {
		o.WarnOfLeftover("could not remove the data of a cluster: %v", err)
	}
}

// DeploymentKey returns a key that is equal for probes that start their nodes in the same way, and
// can therefore share a broker.
func (p *Probe) DeploymentKey() string {
	c := p.AdapterConfig()
	key := fmt.Sprint(p.Nodes, c.Power, p.DiskKind(), p.Needs(fault.Proxy))
	if p.Adapter.ServerKey != nil {
		return key + " " + p.Adapter.ServerKey(&c)
	}
	key += fmt.Sprint(" ", c.Faults)
	for _, s := range p.KnownSettings() {
		if s.Server {
			key += " " + s.Name + "=" + p.Settings[s.Name]
		}
	}
	return key
}
