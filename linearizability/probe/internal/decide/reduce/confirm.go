package reduce

import (
	"cmp"
	"context"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
)

// confirm replays script s on n new brokers, to measure how often it shows the violation. If some
// replays miss it, confirm runs a few more rounds. The second context is a time limit for starting those.
func (k *shrinking) confirm(ctx, limited context.Context, s *script.Script, n int) *Shrunk {
	c := k.unconfirmed(s)
	for round := 0; round == 0 || round < 4 && c.Reproduced < c.Replays && !k.Adapter.SlowStart && limited.Err() == nil; round++ {
		runs := make([]*play.Recording, n)
		play.SideBySide(k.Capacity().Replays, n, func(i int) { runs[i] = k.replay(ctx, s, play.Conditions{}) })
		for _, r := range runs {
			if r != nil {
				c.add(r)
			} else if ctx.Err() == nil {
				c.Replays++
			}
		}
	}
	if c.Reproduced < c.Replays {
		// At the observed failure rate, this many attempts reproduce the violation about 95% of the time.
		c.Steps = new(*s)
		c.Steps.Attempts = 3 * c.Replays / max(c.Reproduced, 1)
		c.Script = c.Steps.WithoutOwnSteps()
	}
	if c.Run != nil {
		if c.DiskReplay = k.OnRealDisk(ctx, s, c.Run.Result.Faults); c.DiskReplay != nil && c.DiskReplay.Reproduced > 0 {
			c.Disk = triage.RealDisk
		}
	}
	return c
}

func (k *shrinking) unconfirmed(s *script.Script) *Shrunk {
	return &Shrunk{Failure: FailureOf(k.suspect.Run, s, k.suspect.Violation), Steps: s}
}

// add takes a replay that has shown the violation.
func (c *Shrunk) add(r *play.Recording) {
	other := FailureOf(r, c.Steps, r.Result.Violations...)
	switch c.Replays, c.Reproduced = c.Replays+1, c.Reproduced+1; {
	case c.Run == nil:
		c.Failure, c.Run = other, r
	case other.Classes[0].Rank() < c.Classes[0].Rank():
		other.Merge(c.Failure)
		c.Failure, c.Run = other, r
	default:
		c.Merge(other)
	}
}

// preferExt4 replaces a state that only POSIX allows by the one that ext4 would leave, if that does the same harm.
func (k *shrinking) preferExt4(ctx context.Context, s *script.Script) *script.Script {
	journaled := s.Journaled()
	if journaled == nil {
		return s
	}
	if r := k.replay(ctx, s, quick); r != nil {
		if only := fault.OnlyPOSIX(r.Result.Faults); only != nil && *only && k.replay(ctx, journaled, quick) != nil {
			return journaled
		}
	}
	return s
}

// OnRealDisk replays a failing script on ext4 if it lost power on the FUSE disk. Otherwise it returns nil.
// faults are those of a run that has failed.
func (r *Reducer) OnRealDisk(ctx context.Context, s *script.Script, faults []fault.Event) *result.DiskReplay {
	if r.HasRealDisk() || !fault.HarmsDisk(s.Faults()) || r.Store != "" && s.HasCallFault() {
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
	r.Say("replaying the script on %s", d.Disk)
	n := 2 * confirmations
	if r.Adapter.SlowStart {
		n = slowConfirmations
	}
	for ; n > 0 && ctx.Err() == nil; n-- {
		switch p := r.Play(ctx, play.Conditions{Placement: play.Alone, Disk: d.Disk}, s)[0]; p.Result.Verdict {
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

// diskOf says which disks show the failure of a script, as far as the run of probe p can tell. No replay on ext4
// can follow if the script needs the FUSE disk, so the ordering rules of ext4 decide.
func diskOf(p *play.Recording, s *script.Script) triage.Disk {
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
