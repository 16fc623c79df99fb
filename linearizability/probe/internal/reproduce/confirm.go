package reproduce

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"purgelab/linearizability/batch"
	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/decide/triage"
	"purgelab/linearizability/probe/internal/explain/bugreport"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/powerfs"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// confirmation is the result of replaying a script on new brokers.
type confirmation struct {
	replays, reproduced int
	// failure has the violations of all replays that reproduced it, and run is the worst of those replays.
	failure *triage.Failure
	run     *live.Probe
	disk    *result.DiskReplay
}

// confirm replays script s on n new brokers, to measure how often it shows a class of violation. If some
// replays miss it, confirm runs a few more rounds. The second context is a time limit for starting those.
func (r *Replayer) confirm(ctx, limited context.Context, s *script.Script, class broker.Class, n int) *confirmation {
	c := &confirmation{}
	work := func(ctx context.Context, _ int) (one confirmation, _ error) {
		if p, shows := r.replay(ctx, s, conditions{class: class}); shows {
			_ = p.Guard(func() error { // Guard warns
				one = confirmation{failure: FailureOf(p, s, p.Result.Violations...), run: p}
				return nil
			})
		}
		return one, ctx.Err()
	}
	collect := func(_ int, one confirmation) {
		if c.replays++; one.run == nil {
			return
		}
		if c.reproduced++; c.run == nil {
			c.failure, c.run = one.failure, one.run
			return
		}
		if triage.Classes(slices.Concat(one.run.Result.Violations, c.run.Result.Violations))[0] != c.failure.Classes[0] {
			c.failure, one.failure, c.run = one.failure, c.failure, one.run
		}
		c.failure.Merge(one.failure)
	}
	for round := 0; round == 0 || round < 4 && c.reproduced < c.replays && !r.owner.Adapter.SlowStart && limited.Err() == nil; round++ {
		_ = batch.Run(ctx, r.jobs(), batch.Range(n), work, collect) // an interrupt leaves the counts so far
	}
	if c.reproduced < c.replays {
		// At the observed failure rate, this many attempts reproduce the violation about 95% of the time.
		s.Attempts = 3 * c.replays / max(c.reproduced, 1)
	}
	if c.run != nil {
		c.disk = r.onRealDisk(ctx, s, c.run.Result.Faults)
	}
	return c
}

// onRealDisk replays a failing script on ext4 if it lost power on the FUSE disk. Otherwise it returns nil.
// faults are those of a run that has failed.
func (r *Replayer) onRealDisk(ctx context.Context, s *script.Script, faults []fault.Event) *result.DiskReplay {
	if r.owner.HasRealDisk() || !fault.HarmsDisk(s.Faults()) {
		return nil
	}
	d := &result.DiskReplay{Disk: powerfs.Ext4, OnlyPOSIX: fault.OnlyPOSIX(faults)}
	if d.Skipped = whyOnlyFUSE(s); d.Skipped != "" {
		return d
	}
	if err := powerfs.Check(d.Disk); err != nil {
		d.Skipped = err.Error()
		return d
	}
	r.owner.Say("replaying the script on %s", d.Disk)
	n := 2 * confirmations
	if r.owner.Adapter.SlowStart {
		n = slowConfirmations
	}
	for ; n > 0 && ctx.Err() == nil; n-- {
		switch p := r.alone(ctx, s, conditions{disk: d.Disk}); p.Result.Verdict {
		case verdict.Fail:
			d.Replays, d.Reproduced = d.Replays+1, d.Reproduced+1
		case verdict.Pass:
			d.Replays++
		default:
			d.Skipped = p.Result.Reason
		}
	}
	if d.Skipped = cmp.Or(d.Skipped, "no replay could be started"); d.Replays > 0 {
		d.Skipped = ""
	}
	return d
}

// write adds script s, which stands for violation v, to the result and the directory of probe p.
func write(p *live.Probe, s *script.Script, v check.Violation, c *confirmation) (*triage.Finding, error) {
	r, dir := result.Reproducing(s), p.Out
	r.Reproduced, r.Replays, r.DiskReplay = c.reproduced, c.replays, c.disk
	if p.Result.Reproduction == nil {
		p.Result.Reproduction, p.Result.DiskReplay = r, c.disk
		p.Result.Title, p.Result.BugReport = "", ""
	} else {
		p.Result.Further = append(p.Result.Further, r)
		dir = filepath.Join(dir, result.FurtherDir, strconv.Itoa(len(p.Result.Further)))
	}
	r.Script = filepath.Join(dir, result.ScriptFile)
	r.Command = p.ReplayCommand(s, r.Script)

	f := &triage.Finding{Failure: *cmp.Or(c.failure, FailureOf(p, s, v)), Reproduction: r, Reason: v.Reason}
	if c.disk != nil && c.disk.Reproduced > 0 {
		f.Disk = triage.RealDisk
	}
	r.Class, r.Also = triage.Names(f.Classes)
	r.Read = f.Read()
	err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(r.Script, []byte(triage.Comments(&f.Failure, r)+s.String()), 0o644))
	shown := cmp.Or(c.run, p)
	if shown != p {
		shown = shown.Copy() // other failures may share a control
		err = errors.Join(err, shown.Store(filepath.Join(dir, result.ReplayDir)))
	}
	if err != nil {
		return f, err
	}
	if c.reproduced > 0 {
		v = triage.Worst(shown.Result.Violations)
		if old := p.Result.Baseline; old != nil && old.Comparison != "" {
			v.Reason += "; before the script was shrunk, " + old.Comparison
		}
	}
	f.Reason = v.Reason
	return f, live.UnlessInternal(p.Guard(func() error { return bugreport.WriteReproduction(dir, shown, v, r) }))
}

// FailureOf describes violations of a script that ran with the broker and the disk of probe p.
func FailureOf(p *live.Probe, s *script.Script, violations ...check.Violation) *triage.Failure {
	f := &triage.Failure{Script: s.WithoutOwnSteps(), Classes: triage.Classes(violations), Version: p.Result.Version, KnownSettings: p.Adapter.Settings}
	for _, v := range slices.Concat([]check.Violation{triage.Worst(violations)}, triage.Harms(violations), violations) {
		if read := p.ReadOf(v); !slices.Contains(f.Reads, read) {
			f.Reads = append(f.Reads, read)
		}
	}
	f.Disk = diskOf(p, s)
	return f
}

// diskOf says which disks show the failure of a script, as far as the run of probe p can tell. No replay on ext4
// can follow if the script needs the FUSE disk, so the ordering rules of ext4 decide.
func diskOf(p *live.Probe, s *script.Script) triage.Disk {
	onlyPOSIX := fault.OnlyPOSIX(p.Result.Faults)
	switch {
	case !fault.HarmsDisk(s.Faults()):
		return triage.AnyDisk
	case p.HasRealDisk():
		return triage.RealDisk
	case whyOnlyFUSE(s) != "" && (onlyPOSIX == nil || !*onlyPOSIX):
		return triage.AnyDisk
	}
	return triage.FUSEOnly
}

// whyOnlyFUSE says why no real file system can run a script, or returns "".
func whyOnlyFUSE(s *script.Script) string {
	if f := fault.Needing(s.Faults(), fault.FUSE); f != nil {
		return "only the FUSE disk has the fault " + f.Name
	}
	if step := s.NeedsFUSE(); step != "" {
		return "only the FUSE disk has the step " + step
	}
	return ""
}
