package run

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/traffic"
)

// progressInterval is how often the probe reports its progress and looks at its nodes.
const progressInterval = 200 * time.Millisecond

// driver runs the clients and the nemesis against a broker whose topic exists.
type driver struct {
	*Probe
	recorder *traffic.Recorder
	nodes    *Deployment // nil for a broker that the probe did not start
	// A driver has either a nemesis of its own, or is a member of a batch.
	nemesis *fault.Nemesis
	member  *fault.Member
	// patience bounds the wait for a broker that does not answer.
	patience timeLimit
	// elapsed is the time that the workload has run. Settling does not count.
	elapsed time.Duration
}

// newDriver connects the clients of a probe whose topic exists. member is nil unless the probe is part of a
// batch. The caller must call finish.
func (p *Probe) newDriver(history io.Writer, nodes *Deployment, member *fault.Member) *driver {
	d := &driver{Probe: p, nodes: nodes, member: member, patience: startLimit}
	var neighbours traffic.Neighbours
	if member != nil {
		neighbours = member
	}
	d.clients, d.recorder = p.Topic.Connect(history, neighbours)
	return d
}

// finish closes the clients and the history. It returns err together with any error of the recording.
func (d *driver) finish(ctx context.Context, err error) error {
	d.clients.Close()
	if ctx.Err() != nil { // the broker had no time to recover from its latest errors
		d.recorder.Fault("interrupted", "")
	}
	h := d.clients.Health()
	if h.Crashes > 0 && !errors.Is(err, adapter.ErrCrashed) {
		d.Warn("with no fault active, %v", h.LastCrash)
	}
	d.Result.Counts, d.Errors, d.lastFaultFree = d.recorder.Counts(), d.recorder.Failures(), h.LastFaultFree
	return errors.Join(err, d.recorder.Flush())
}

// drive records the history: an initial read, a purge of unread messages, and then rounds of workload.
// Each round ends with a settle phase, which lets the broker catch up without faults and reads
// everything back.
func (p *Probe) drive(ctx context.Context, profile *adapter.Profile, nodes *Deployment) (err error) {
	history, err := os.Create(p.Path(result.HistoryFile))
	if err != nil {
		return err
	}
	d := p.newDriver(history, nodes, nil)
	d.nemesis = &fault.Nemesis{
		Faults: p.Faults, Interval: p.FaultInterval, AfterPurge: p.Vary && !profile.RefusesPurges,
		FaultCommand: p.FaultCommand, HealCommand: p.HealCommand,
		Logs: p.Path(result.LogsDir), Cluster: nodes.Processes(), Broker: p.Topic.Broker, Traffic: d.clients, Recorder: d.recorder,
		Rand: rand.New(rand.NewPCG(p.Seed, config.FaultStream)), Record: p.RecordFault,
	}
	defer func() { err = errors.Join(d.finish(ctx, err), history.Close()) }()
	if err := d.begin(ctx); err != nil {
		return err
	}
	if p.Script != nil {
		return d.play(ctx, d.nemesis)
	}
	if len(p.Command) > 0 {
		if err := d.tryAdapter(ctx, d.recorder); err != nil {
			return err
		}
	}
	// This also measures the delay of a late purge, while no other is pending.
	if err := d.await(ctx, d.clients.PurgeUnread); err != nil {
		return fmt.Errorf("could not purge and read the new topic: %w", err)
	}
	d.warnIfOverdue()
	p.Say("running the workload on %s for %s", profile.Version, p.Duration)
	for round := 0; d.elapsed < p.Duration; round++ {
		if round%2 == 1 && profile.Has(adapter.Recreate) {
			if err := d.await(ctx, d.clients.Recreate); err != nil {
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
	return d.checkSpace(ctx, profile)
}

// runMissingFaults prolongs the workload until each requested fault has taken effect, or a limit has passed.
func (d *driver) runMissingFaults(ctx context.Context) error {
	missing := d.missingFaults()
	if len(missing) == 0 {
		return nil
	}
	d.nemesis.Pending, d.nemesis.Interval = d.missingFaults, min(d.FaultInterval, config.Defaults("").FaultInterval)
	each := d.nemesis.LongestHold() + d.SettleTimeout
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
	if err := errors.Join(d.runWorkload(ctx), d.clients.Err()); err != nil || ctx.Err() != nil {
		return err
	}
	return d.settle(ctx)
}

// begin waits until the clients can read the probe's new topic. It then syncs the nodes' disks, so
// that a power loss cannot undo the topic's creation.
func (d *driver) begin(ctx context.Context) error {
	if err := d.await(ctx, d.clients.Inspect); err != nil {
		return fmt.Errorf("could not read the new topic: %w", err)
	}
	if d.nodes != nil {
		d.patience.Duration = d.nodes.RecoveryTime()
		if err := d.nodes.SyncDisks(); err != nil {
			return err
		}
	}
	d.beginFaultFree()
	return nil
}

// beginFaultFree records that the broker serves the topic. From then on it gets less patience.
func (d *driver) beginFaultFree() {
	d.patience = timeLimit{d.patience.Duration + d.Timeout + 2*d.SettleTimeout, "the limit for a recovery, which --settle-timeout raises"}
	d.recorder.FaultFree()
}

func (d *driver) settle(ctx context.Context) error {
	if d.elapsed >= d.Duration || d.overtime > 0 {
		d.Say("reading everything back")
	}
	if err := d.await(ctx, d.clients.Settle); err != nil {
		return fmt.Errorf("could not read everything back with no fault active: %w", err)
	}
	d.warnIfOverdue()
	return nil
}

func (d *driver) warnIfOverdue() {
	if d.clients.Overdue() > 0 {
		d.WarnNow("the broker had not caught up after %s (--settle-timeout), so its reads were checked without waiting longer", d.SettleTimeout)
	}
}

// runWorkload runs the clients and the fault injector until the next settle phase (a fault-free
// read-back) is due, the time is up or one of them fails. If an earlier settle phase timed out, it
// runs to the end of the probe instead, because each further one would probably time out too.
func (d *driver) runWorkload(ctx context.Context) error {
	begin, left, round := time.Now(), d.Duration-d.elapsed, d.SettleInterval
	if d.clients.Overdue() > 0 || left < round+round/2 {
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
		d.clients.Run(ctx, stop)
	})
	group.Go(func() {
		for d.Progress != nil && traffic.Sleep(stop, progressInterval) {
			d.mu.Lock()
			d.Progress(d.elapsed+time.Since(begin), d.recorder.Counts())
			d.mu.Unlock()
		}
	})
	if b, ok := d.nemesis.Broker.(adapter.Transferring); ok && d.Local() && d.Nodes > 1 {
		watch := func() {
			for more := true; more; {
				more = traffic.Sleep(stop, progressInterval)
				d.Result.Transfers = new(b.Transfers(ctx))
			}
		}
		group.Go(func() { d.clients.Guard(watch) })
	}
	return d.nemesis.Run(ctx, stop, due)
}
