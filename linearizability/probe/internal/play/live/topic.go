package live

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/model/op"
	"purgelab/model/operation"
)

const (
	// StartTimeout bounds the start of a local broker, and the recovery of a running one.
	StartTimeout = 3 * time.Minute
	// AttemptTimeout bounds one attempt to create or delete the topic, unless --timeout is longer.
	AttemptTimeout = 20 * time.Second
	// remoteAttempts is how often the probe tries to create its topic on a running broker.
	remoteAttempts = 3
)

var startLimit = runner.Limit{Duration: StartTimeout, Origin: "the limit for a broker to start"}

// Topic is the topic of one probe.
type Topic struct {
	Broker   adapter.Broker
	Profile  adapter.Profile
	Contract contract.Contract

	probe   *Probe
	nodes   *Deployment // nil unless the probe has started the broker
	created bool
}

// Open makes the topic's adapter, which connects to nodes unless that is nil. It does not contact the broker.
func (t *Topic) Open(open func(adapter.Config) (adapter.Broker, error), nodes *Deployment, warn func(string, ...any)) (err error) {
	c := t.config(warn)
	t.nodes = nodes
	if nodes != nil {
		c.Addrs, c.Login = nodes.Addrs, nodes.login
	}
	if t.Broker, err = open(c); err != nil {
		return play.Usage(err)
	}
	return nil
}

func (t *Topic) config(warn func(string, ...any)) adapter.Config {
	p, c := t.probe, t.probe.AdapterConfig()
	c.Topic, c.Logs, c.Progress, c.Warn = p.Result.Topic, p.LogsDir(), cmp.Or(p.Log, io.Discard), warn
	c.Redact, c.Quote = p.Quoter(), p.QuoteLog
	c.Doubt = func(err error) { p.doubt.CompareAndSwap(nil, &err) }
	return c
}

// Create creates the topic, and selects its contract and requests.
func (t *Topic) Create(ctx context.Context, nodes *cluster.Cluster) (err error) {
	t.Profile, err = t.create(ctx, nodes)
	if t.created = err == nil; err == nil {
		err = t.selectContract(&t.Profile)
	}
	if err == nil {
		t.selectRequests(&t.Profile)
	}
	if err == nil && len(t.probe.Command) > 0 {
		err = t.checkDeclaration()
	}
	// A majority can create a topic while another node is starting. Only an adapter program knows which nodes serve clients.
	if err == nil && t.nodes != nil && t.probe.Nodes > 1 && !t.probe.External() {
		t.nodes.awaitStart(ctx, t.probe, recoveryTimeout)
	}
	return err
}

// describe returns the topic for the runner.
func (t *Topic) describe() runner.Topic {
	p := t.probe
	return runner.Topic{Name: p.Result.Topic, Broker: t.Broker, Profile: &t.Profile, Secrets: p.Secrets().Own, Options: traffic.Options{
		Clients: p.Clients, Rate: p.Rate, Timeout: p.Timeout, Seed: p.Seed, Replicas: p.Nodes, Varied: p.Vary,
		PayloadBytes: p.PayloadBytes(), SettleTimeout: p.SettleTimeout, MaxPurgeDelay: p.MaxPurgeDelay,
		Contract: &t.Contract, MaxTimeout: p.MaxTimeout, Replied: p.Replied, Redact: p.Quoter(),
	}}
}

// create creates the probe's topic. It retries until a broker that the probe launched has
// started, but only a few times on a broker that was already running. It gives up if one of nodes exits,
// unless that is nil.
func (t *Topic) create(ctx context.Context, nodes *cluster.Cluster) (adapter.Profile, error) {
	p := t.probe
	for attempt, begin := 1, time.Now(); ; attempt++ {
		limited, cancel := adapter.WithTimeout(ctx, t.attemptTimeout())
		profile, err := t.Broker.Create(limited)
		cancel()
		if err == nil {
			return profile, nil
		}
		err = adapter.Redact(err, p.Quoter())
		if nodes != nil {
			if err := cmp.Or(nodes.LackingCall(), errors.Join(nodes.FailedToStart()...)); err != nil {
				return profile, err
			}
		}
		switch {
		case errors.Is(err, adapter.ErrSetup) || errors.Is(err, adapter.ErrProtocol) || ctx.Err() != nil:
			return profile, fmt.Errorf("could not create a topic on the broker: %w", err)
		case !p.Local() && attempt == remoteAttempts:
			return profile, fmt.Errorf("could not create a topic on the broker: %w (the last of %d attempts, each limited to %s)", err, attempt, t.attemptTimeout())
		case time.Since(begin) > StartTimeout:
			if !errors.Is(err, adapter.ErrReply) {
				err = fmt.Errorf("%w; the last error: %w", runner.ErrSilent, err)
			}
			return profile, fmt.Errorf("could not create a topic on the broker within %s: %w", startLimit, err)
		}
		if hint := p.peersHint(); hint != "" && time.Since(begin) > play.ReminderInterval {
			p.WarnNow("%s", hint)
		}
		p.Remind(time.Since(begin), startLimit, err)
		traffic.Sleep(ctx, traffic.RetryPause(time.Since(begin)))
	}
}

func (t *Topic) attemptTimeout() time.Duration { return max(AttemptTimeout, t.probe.Timeout) }

// Delete removes the topic from a running broker, even if ctx is done. It warns if that fails.
func (t *Topic) Delete(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), t.attemptTimeout())
	defer cancel()
	err := t.Broker.Delete(ctx)
	for err != nil && t.created && traffic.Sleep(ctx, 500*time.Millisecond) {
		err = t.Broker.Delete(ctx) // the broker may still be recovering from a fault
	}
	if err != nil && t.created {
		t.probe.WarnOfLeftover("could not delete the topic %s: %v", t.probe.Result.Topic, adapter.Redact(err, t.probe.Quoter()))
	}
}

// Drop tries once to delete the topic. Replays share a broker, and their leftover topics would
// slow its restarts.
func (t *Topic) Drop(ctx context.Context) {
	if !t.created {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, t.probe.Timeout)
	defer cancel()
	_ = t.Broker.Delete(ctx) // the topic is removed with the Deployment in any case
}

// Discard deletes the topic, unless its broker is about to be removed.
func (t *Topic) Discard(ctx context.Context) {
	if t.Broker == nil {
		return
	}
	if p := t.probe; !p.Local() {
		t.Delete(ctx)
	} else if p.Shared != nil {
		t.Drop(ctx)
	}
}

// TryAppend appends a message that no history records, and reports whether the broker acknowledged it.
func (t *Topic) TryAppend(ctx context.Context) (_ *operation.Position, acknowledged bool) {
	ctx, cancel := context.WithTimeout(ctx, t.attemptTimeout())
	defer cancel()
	conn, err := t.Broker.Connect(ctx, 0)
	if err != nil {
		return nil, false
	}
	defer conn.Close()
	o := operation.Op{F: operation.Append, Ask: operation.Ask{Payloads: []op.Payload{"m1"}}}
	if t.Profile.Has(operation.FeatureSubjects) {
		o.Ask.Subject = t.Profile.Subjects().Names[0]
	}
	answer, err := conn.Do(ctx, &o)
	return answer.Position, err == nil && answer.Code == op.OK
}

func (t *Topic) selectContract(profile *adapter.Profile) error {
	p, r := t.probe, t.probe.Result
	if len(p.Command) == 0 { // the version of an adapter program has passed the Quoter
		profile.Version = p.Secrets().Foreign.Replace(profile.Version)
	}
	r.Version, r.Semantics = profile.Version, profile.Semantics
	allow, _ := p.Waivers("")
	r.Allow = slices.Compact(slices.Sorted(slices.Values(slices.Concat(profile.Allow, allow))))
	profile.Allow = r.Allow
	var err error
	t.Contract, err = profile.TopicContract(p.PayloadBytes())
	if err == nil && p.MaxPurgeDelay > 0 {
		t.Contract.MaxPurgeDelay = strconv.FormatInt(p.MaxPurgeDelay.Microseconds(), 10)
		if !t.Contract.AllowsLatePurges() {
			err = fmt.Errorf("--max-purge-delay needs the contract iggy or the allowance accepted-purges; under %s a purge applies before its reply", r.Semantics)
		}
	}
	if err != nil {
		return play.Usage(err)
	}
	r.Contract = t.Contract.Describe()
	return nil
}

// selectRequests removes from the workload the kinds of request that the user has excluded, and
// those that the seed excludes under --vary.
func (t *Topic) selectRequests(profile *adapter.Profile) {
	p := t.probe
	if p.Vary {
		offered := *profile
		offered.Select(p.Without)
		p.Result.Without = slices.Concat(p.Without, config.DrawWithout(p.Seed, &offered, len(p.Faults) > 0))
	}
	profile.Select(p.Result.Without)
	if p.Vary && !slices.Contains(p.Fixed, "faults") {
		p.Faults = slices.DeleteFunc(p.Faults, func(name string) bool {
			needed := fault.Named(name).Feature
			return needed != "" && !profile.Has(needed)
		})
	}
}

// checkDeclaration returns an error if an adapter program declares a feature that its declared
// contract does not define.
func (t *Topic) checkDeclaration() error {
	for _, f := range t.Profile.Features {
		if !slices.Contains(adapter.OutsideContracts, f) && !t.Contract.Defines(f) {
			return play.Usage(fmt.Errorf(`the adapter declares %s, which the contract %s does not define; remove it, or name it under "without" (docs/adapters.md)`,
				f, t.Contract.Name))
		}
	}
	return nil
}
