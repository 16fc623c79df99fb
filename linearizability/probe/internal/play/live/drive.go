package live

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"purgelab/internal/output"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/traffic"
)

// progressInterval is how often the probe reports its progress.
const progressInterval = 200 * time.Millisecond

// defaultFreeDelay is how long the probe watches the data directories if Options.MaxFreeDelay is 0.
const defaultFreeDelay = 200 * time.Millisecond

// driver runs the clients and the nemesis against a broker whose topic exists.
type driver struct {
	*Probe
	*runner.Session
	nodes *Deployment // nil for a broker that the probe did not start
	// elapsed is the time that the workload has run. Settling does not count.
	elapsed time.Duration
}

// drive records the history of the probe's script or workload in its output directory. Its topic must exist.
func (p *Probe) drive(ctx context.Context, nodes *Deployment) error {
	history, err := output.Create(p.Path(result.HistoryFile), output.Claimed)
	if err != nil {
		return err
	}
	target := p.target(nodes, false)
	if p.Script == nil {
		n := &target.Nemesis
		n.Faults, n.Interval, n.AfterPurge = p.Faults, p.FaultInterval, p.Vary && !p.Topic.Profile.RefusesPurges
		d := &driver{Probe: p, Session: target.Connect(p.Topic.describe(), history), nodes: nodes}
		p.take(d.Finish(ctx, adapter.Guard(func() error { return d.run(ctx) })))
		return errors.Join(p.Incomplete, history.Close())
	}
	bystander, create := p.companion(p.Adapter.Open, nodes)
	defer bystander.Discard(ctx)
	// With this name its files have the same patterns and the same order in every replay.
	bystander.probe.Result.Topic = p.Result.Topic + "b"
	job := p.job(func(context.Context) error { return nil })
	target.Bystander, job.Stream = create, history
	p.take(target.Play(ctx, job))
	if p.Then != nil {
		p.Then(nodes, p)
	}
	return errors.Join(p.Incomplete, history.Close())
}

// run records a workload: an initial read, a purge of unread messages, and then rounds of workload.
// Each round ends with a settle phase, which lets the broker catch up without faults and reads
// everything back.
func (d *driver) run(ctx context.Context) error {
	p, profile := d.Probe, &d.Topic.Profile
	if err := d.Begin(ctx); err != nil {
		return err
	}
	if len(p.Command) > 0 {
		if err := d.tryAdapter(ctx, d.Recorder); err != nil {
			return err
		}
	}
	// This also measures the delay of a late purge, while no other is pending.
	if err := d.Await(ctx, d.Clients.PurgeUnread); err != nil {
		return fmt.Errorf("could not purge and read the new topic: %w", err)
	}
	d.warnIfOverdue()
	p.Say("running the workload on %s for %s", profile.Version, p.Duration)
	for round := 0; d.elapsed < p.Duration; round++ {
		if round%2 == 1 && profile.Has(adapter.Recreate) {
			if err := d.Await(ctx, d.Clients.Recreate); err != nil {
				return fmt.Errorf("could not delete and create the topic: %w", err)
			}
		}
		if err := d.runRound(ctx); err != nil || ctx.Err() != nil {
			return err
		}
	}
	if err := d.runMissingFaults(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	return d.checkSpace(ctx)
}

// checkSpace measures the data directories around a purge. Only with Options.MaxFreeDelay can it return an error.
func (d *driver) checkSpace(ctx context.Context) error {
	if d.MaxFreeDelay > 0 {
		d.Say("measuring the data directory around a purge, for at most %s", d.MaxFreeDelay)
		return d.CheckSpace(ctx, d.MaxFreeDelay)
	}
	// The short probes of a sweep skip the measurement, because it would decide nothing.
	if d.nodes != nil && !d.Vary && !d.Topic.Profile.Expires() && (d.NodeCommand == "" || d.HasDataDirectory()) {
		if _, _, err := d.MeasureSpace(ctx, defaultFreeDelay); err != nil && !errors.Is(err, traffic.ErrNoFullPurge) {
			d.Warn("could not measure whether a purge frees disk space: %v", err)
		}
	}
	return nil
}

// runMissingFaults prolongs the workload until each requested fault has taken effect, or a limit has passed.
func (d *driver) runMissingFaults(ctx context.Context) error {
	missing := d.missingFaults()
	if len(missing) == 0 {
		return nil
	}
	d.Nemesis.Pending, d.Nemesis.Interval = d.missingFaults, min(d.FaultInterval, config.Defaults("").FaultInterval)
	each := d.Nemesis.LongestHold() + d.SettleTimeout
	if d.nodes != nil {
		each += 3 * d.nodes.startup
	}
	d.overtime = time.Duration(len(missing)) * each
	d.Say("running on for at most %s, until these faults have taken effect: %s", d.overtime.Round(time.Second), strings.Join(missing, ", "))
	d.Duration, d.SettleInterval, d.Progress = d.elapsed+d.overtime, d.overtime, nil
	return d.runRound(ctx)
}

// missingFaults lists the requested faults that have not taken effect. Of those that --vary has drawn,
// any one is enough.
func (p *Probe) missingFaults() []string {
	missing := fault.Missing(p.Faults, p.Result.Faults)
	if drawn := p.Vary && !slices.Contains(p.Fixed, "faults"); drawn && len(missing) < len(p.Faults) {
		return nil
	}
	return missing
}

// runRound runs the workload until the next settle is due, and then settles.
func (d *driver) runRound(ctx context.Context) error {
	if err := errors.Join(d.runWorkload(ctx), d.Clients.Err()); err != nil || ctx.Err() != nil {
		return err
	}
	return d.settle(ctx)
}

func (d *driver) settle(ctx context.Context) error {
	if d.elapsed >= d.Duration || d.overtime > 0 {
		d.Say("reading everything back")
	}
	if err := d.Await(ctx, d.Clients.Settle); err != nil {
		return fmt.Errorf("could not read everything back with no fault active: %w", err)
	}
	d.warnIfOverdue()
	return nil
}

func (d *driver) warnIfOverdue() {
	if d.Clients.Overdue() > 0 {
		d.warnOfOverdue()
	}
}

// runWorkload runs the clients and the fault injector until the next settle phase (a fault-free
// read-back) is due, the time is up or one of them fails. If an earlier settle phase timed out, it
// runs to the end of the probe instead, because each further one would probably time out too.
func (d *driver) runWorkload(ctx context.Context) error {
	begin, left, round := time.Now(), d.Duration-d.elapsed, d.SettleInterval
	if d.Clients.Overdue() > 0 || left < round+round/2 {
		round = left
	}
	stop, cancel := context.WithTimeout(ctx, left)
	due, cancelDue := context.WithTimeout(stop, round)
	var group sync.WaitGroup
	defer func() {
		ran := time.Since(begin)
		cancelDue()
		cancel()
		group.Wait()
		d.elapsed += ran
	}()
	group.Go(func() {
		defer cancel()
		d.Clients.Run(ctx, stop)
	})
	group.Go(func() {
		for d.Progress != nil && traffic.Sleep(stop, progressInterval) {
			d.Quietly(func() { d.Progress(d.elapsed+time.Since(begin), d.Recorder.Counts()) })
		}
	})
	if b, ok := d.Nemesis.Broker.(adapter.Transferring); ok && d.Local() && d.Nodes > 1 {
		watch := func() {
			for more := true; more; {
				more = traffic.Sleep(stop, progressInterval)
				d.Result.Transfers = new(b.Transfers(ctx))
			}
		}
		group.Go(func() { d.Clients.Guard(watch) })
	}
	return d.Nemesis.Run(ctx, stop, due)
}
