package live

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"purgelab/internal/output"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
)

// Sibling returns a probe with a new topic, which replays s with p's other options.
func (p *Probe) Sibling(s *script.Script) (*Probe, error) {
	c, err := p.ForScript(s)
	sibling := New(c)
	sibling.Owner, sibling.background = cmp.Or(p.Owner, p.Output), p.background
	return sibling, err
}

// recordTopics plays a script that has several topics. The history of the first is the probe's own, and those
// of the others go to its logs.
func (p *Probe) recordTopics(ctx context.Context, nodes *Deployment) (err error) {
	b := &Batch{Probes: []*Probe{p}, Order: p.Script.Order}
	for _, s := range p.Script.Topics()[1:] {
		other, err := p.Sibling(s)
		if err != nil {
			return play.Usage(err)
		}
		b.Probes = append(b.Probes, other)
	}
	if b.Sharing, err = p.findSharing(ctx, nodes); err != nil {
		return err
	}
	b.Play(ctx, nodes)
	faults := p.Result.Faults
	p.Result.Faults = p.Result.Faults[:0:0]
	for _, e := range faults {
		p.RecordFault(e)
	}
	err = errors.Join(p.Incomplete, output.WriteFile(p.Path(result.HistoryFile), p.recorded))
	p.recorded = nil
	for i, other := range b.Probes[1:] {
		name := fmt.Sprint("topic-", i+2)
		file := filepath.Join(result.LogsDir, name+".jsonl")
		if err := output.WriteFile(p.Path(file), other.recorded); err != nil {
			return err
		}
		if p.FirstTopicOnly {
			continue
		}
		other.Decide(ctx)
		for _, v := range other.Result.Violations {
			v.Reason, v.Shown = fmt.Sprintf("%s (in %s)", v.Reason, file), []verdict.Shown{}
			p.elsewhere = append(p.elsewhere, v)
		}
		if err == nil && other.Result.Verdict == verdict.Undecided {
			err = fmt.Errorf("on %s, %w", name, cmp.Or[error](other.Incomplete, other.Result.ReasonName.Because("%s", other.Result.Reason)))
		}
	}
	return err
}

// findSharing creates a topic to learn how the adapter can serve several, and deletes it again.
func (p *Probe) findSharing(ctx context.Context, nodes *Deployment) (Sharing, error) {
	if p.Adapter.Pool == nil {
		return Sharing{}, nil
	}
	sample, create := p.companion(p.Adapter.Open, nodes)
	_, err := create(ctx)
	if sample.Broker != nil {
		sample.Delete(ctx)
	}
	return SharingOf(&sample.Profile), err
}
