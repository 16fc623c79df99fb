package teeth

import (
	"cmp"
	"slices"

	"purgelab/impl/sim"
	"purgelab/linearizability/cmdline"
	"purgelab/linearizability/run"
	"purgelab/linearizability/scenario"
)

// exampleSeeds holds a seed whose run shows the defect, if seed 1 does not. "purgelab teeth NAME" finds one.
var exampleSeeds = map[string]uint64{
	"ack-before-sync":                   3,
	"advanced-on-failure":               11,
	"bookmark-generation-ignored":       6,
	"bookmark-no-dirsync":               35,
	"boundary-kept-across-incarnations": 4,
	"boundary-not-rebased":              2,
	"checksum-ignored":                  16,
	"compact-past-checkpoint":           8,
	"completion-failure-ignored":        11,
	"damaged-record-absent":             4,
	"deleted-messages-transferred":      7,
	"dirsync-failure-ignored":           5,
	"duplicate-purge-wipes":             53,
	"earliest-from-records":             4,
	"floor-not-kept":                    3,
	"install-before-sync":               42,
	"intent-forgotten":                  9,
	"journal-roll-no-dirsync":           3,
	"lost-disk-unnoticed":               4,
	"metadata-disk-loss-unnoticed":      15,
	"old-term-ack-before-sync":          589,
	"older-generation-installed":        15,
	"older-offer-accepted":              39,
	"partition-failure-fails-topic":     2,
	"purge-races-install":               17,
	"repeat-executed":                   2,
	"retry-resets-again":                29,
	"stale-auto-commit":                 2,
	"sync-retried":                      7,
	"two-incarnations":                  5,
	"unlink-failure-ignored":            3,
	"vote-before-sync":                  2,
	"whole-batch-deleted":               2,
	"withdrawn-snapshot-fetched":        8,
}

func (t *Tooth) exampleRun() run.Settings { return t.settings(cmp.Or(exampleSeeds[t.Name], 1)) }

// Example returns a command that shows the defect: a run that fails, or else its scenario.
func (t *Tooth) Example() string {
	if s := t.exampleRun(); t.ByRuns() && s.Complete() == nil {
		return s.Replay()
	}
	if all, err := scenario.Own(); err == nil {
		if list := scenariosOf(all, t.Name); len(list) > 0 {
			return cmdline.New("scenario").Args(list[0].Name).Flags("--defect", "--steps").String()
		}
	}
	return cmdline.New("teeth").Args(t.Name).String()
}

// WhyUncaught explains why runs with the settings s and the effects e passed despite the defect.
func (t *Tooth) WhyUncaught(s *run.Settings, e *sim.Effects) string {
	// The variant in-place shares its storage engine, and so some defects, with reset-record.
	mayBeFlat := s.Design == "reset-record" || s.Variant != "" || s.Explore && s.Design != "advance"
	switch {
	case t.Design == "reset-record" && !mayBeFlat:
		return "it belongs to the design reset-record, which did not run"
	case slices.Contains(transfers, t.Name) && e.Moves.Offered == 0 && e.Incarnations == 0:
		return "it needs a state transfer, and none took place"
	}
	return "this design, these settings and these seeds never reached it, or it did no harm there"
}
