package live

import (
	"context"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/script"
)

// inspectCompaction sets the topic of the theme Compaction, unless its settings are nil or the server refuses them.
// That topic does without the features that the server lacks.
func (pl *Player) inspectCompaction(ctx context.Context, o *play.Survey, lead *Probe, nodes *Deployment, settings adapter.Settings) error {
	if settings == nil || pl.root.Needs(fault.Script) {
		return nil
	}
	topics, err := pl.inspectTopics(ctx, lead, nodes, &o.Default, nil, []adapter.Settings{settings})
	switch {
	case len(topics) > 0:
		o.Compaction = &topics[0]
	case o.Default.Profile.TombstoneAge > 0: // the user has given those settings
		o.Compaction = new(o.Default)
	}
	if o.Compaction == nil || o.Compaction.Profile.SegmentAge == 0 {
		o.Compaction = nil
		return err
	}
	for _, f := range adapter.CompactionFeatures {
		if slices.Contains(o.Lacks, string(f)) {
			o.Compaction.Without = append(slices.Clip(o.Compaction.Without), string(f))
		}
	}
	return err
}

// tryCleaner leaves out the theme Compaction if the server does not compact its topic in time, or has been found to
// lose the keys and headers of records. A server that the probe has configured does neither.
func (pl *Player) tryCleaner(ctx context.Context, o *play.Survey) {
	if o.Compaction == nil || pl.root.AdapterConfig().Local || !slices.ContainsFunc(adapter.CompactionFeatures, o.Compaction.Profile.Has) {
		return
	}
	if slices.ContainsFunc(o.Deviations, func(d adapter.Deviation) bool { return d.Waiver == adapter.KeysAndHeaders }) {
		o.Compaction, o.Lacks = nil, append(o.Lacks, "tombstones, which need keys and headers")
		return
	}
	trial := pl.root.EmptyScript(o.Compaction.Settings)
	trial.Steps = []script.Step{{Verb: script.Clean, Passes: 1}}
	if played := pl.Play(ctx, play.Conditions{Placement: play.Alone}, trial)[0].Played; len(played) > 0 && played[0].Skipped != "" {
		o.Compaction, o.Lacks = nil, append(o.Lacks, adapter.Cleaner)
	}
}
