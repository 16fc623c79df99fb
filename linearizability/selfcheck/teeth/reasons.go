package teeth

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"purgelab/internal/batch"
	"purgelab/internal/tabular"
	"purgelab/linearizability/check"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// A classification lists the classes of violation that the history checker may report for
// a defect, and explains why they fit.
type classification struct {
	classes []broker.Class
	why     string
}

// reasons maps each defect to the classes of violation, such as a lost append, that the history
// checker may report when that defect is enabled. Any other class is a misclassification. Only
// defects that the history checker must catch are listed.
var reasons = map[string]classification{
	"apply-past-purge":                  {[]broker.Class{broker.LostAppend, broker.PositionReused, broker.StartBack, broker.RetriedTwice, broker.LatestRegressed}, "ops after the purge are skipped, so acknowledged appends and deletions are missing"},
	"bookmark-generation-ignored":       {[]broker.Class{broker.OldBookmark, broker.FreshSkipped}, "a bookmark of the old generation is used in the new one, possibly beyond its end"},
	"bookmark-unbounded":                {[]broker.Class{broker.FreshSkipped, broker.WrongAcceptance, broker.LatestRegressed}, "a bookmark beyond the end skips the messages appended there later"},
	"boundary-kept-across-incarnations": {[]broker.Class{broker.LostAppend, broker.PositionReused, broker.StartBack, broker.LatestRegressed}, "the old incarnation's boundary hides appends and deletions of the new one, and their offsets are reused"},
	"checksum-ignored":                  {[]broker.Class{broker.PositionReused}, "a read returns a message that was never written at that offset"},
	"duplicate-purge-wipes":             {[]broker.Class{broker.LostAppend, broker.PositionReused, broker.StaleRead}, "the repeated purge removes messages appended after the first, and the end offset falls"},
	"incarnation-ignored":               {[]broker.Class{broker.StaleRead, broker.Gap, broker.PositionReused, broker.RetriedTwice, broker.Invented, broker.WrongRefusal}, "a request for the deleted partition takes effect in its successor"},
	"intent-repeated":                   {[]broker.Class{broker.UnrequestedPurge}, "a purge request that was sent twice starts two generations"},
	"local-boundary":                    {[]broker.Class{broker.LostAppend, broker.PositionReused, broker.LatestRegressed}, "one replica discards more or fewer messages than the others"},
	"bookmarks-survive-recreation":      {[]broker.Class{broker.FreshSkipped, broker.WrongAcceptance, broker.StaleRead}, "a recreated partition inherits the bookmarks of the deleted one"},
	"offset-at-proposal":                {[]broker.Class{broker.PositionReused, broker.LostAppend}, "two appends get the same offset, or an append gets an offset other than the end"},
	"repeat-executed":                   {[]broker.Class{broker.RetriedTwice, broker.FreshSkipped, broker.BookmarkRewound, broker.Duplicate, broker.PositionReused}, "a retry is executed again: an append gets a second position, a poll advances the bookmark past unread messages, a delete removes a newer bookmark"},
	"replay-below-boundary":             {[]broker.Class{broker.PurgedReturned, broker.PositionReused, broker.RetriedTwice, broker.FreshSkipped, broker.LostAppend, broker.OldBookmark, broker.Gap}, "ops from before the purge are replayed, so messages, bookmarks and deletions return, and the first new append lands above offset 0"},
	"sessions-lost-at-purge":            {[]broker.Class{broker.RetriedTwice}, "the purge drops the client's session, so its retry is not recognized"},
	"stale-auto-commit":                 {[]broker.Class{broker.FreshSkipped, broker.OldBookmark, broker.BookmarkRewound, broker.WrongAcceptance}, "a bookmark computed before the purge is stored after it"},
	"stale-read":                        {[]broker.Class{broker.StaleRead, broker.PurgedReturned, broker.LostAppend, broker.StartBack}, "a deposed leader answers from outdated state"},
	"delete-moves-bookmarks":            {[]broker.Class{broker.FreshSkipped}, "a bookmark moves although no client moved it"},
	"deletion-not-replayed":             {[]broker.Class{broker.BookmarkRewound, broker.WrongRefusal}, "a deleted bookmark returns"},
	"earliest-from-records":             {[]broker.Class{broker.StartBack}, "the start offset is derived from the stored records instead of the requested cutoff"},
	"end-from-records":                  {[]broker.Class{broker.LatestRegressed, broker.LostAppend}, "the end offset falls when records are deleted"},
	"poll-below-start-accepted":         {[]broker.Class{broker.WrongAcceptance}, "a read below the start is answered instead of refused"},
	"start-not-replayed":                {[]broker.Class{broker.StartBack, broker.FreshSkipped, broker.PurgedReturned}, "the start offset is lower after a restart, so polls resume at the wrong position"},
	"start-not-stored":                  {[]broker.Class{broker.StartBack, broker.PurgedReturned}, "the start offset falls back"},
	"whole-batch-deleted":               {[]broker.Class{broker.LostAppend, broker.StartBack, broker.FreshSkipped}, "more records are deleted than requested, and polls resume after them"},
	"advanced-on-failure":               {[]broker.Class{broker.PurgedReturned, broker.Gap, broker.LostAppend, broker.UnrequestedPurge}, "a new generation starts with data left over from the old one"},
	"bookmark-no-dirsync":               {[]broker.Class{broker.OldBookmark}, "an unlinked bookmark file returns after a power loss"},
	"complete-before-cleanup":           {[]broker.Class{broker.OldBookmark, broker.PositionReused}, "an old bookmark survives permanently, or the reset is repeated"},
	"damaged-record-absent":             {[]broker.Class{broker.StaleRead, broker.LostAppend, broker.PositionReused}, "the generation falls back to 0"},
	"dirsync-failure-ignored":           {[]broker.Class{broker.OldBookmark, broker.BookmarkRewound}, "an unlinked bookmark returns, in a later generation or after it was reported as absent"},
	"floor-kept-across-incarnations":    {[]broker.Class{broker.LostAppend, broker.PositionReused}, "the old incarnation's floor hides appends of the new one"},
	"floor-kept-across-sequences":       {[]broker.Class{broker.StaleRead, broker.LostAppend}, "the floor of the lost op sequence hides new ops, including purges"},
	"floor-not-kept":                    {[]broker.Class{broker.PurgedReturned, broker.LostAppend, broker.PositionReused}, "ops from before the purge, including deletions, are replayed onto newer data"},
	"retry-resets-again":                {[]broker.Class{broker.LostAppend, broker.PositionReused}, "the second reset removes messages appended after the first, and their offsets are reused"},
	"unlink-failure-ignored":            {[]broker.Class{broker.OldBookmark, broker.BookmarkRewound, broker.FreshSkipped}, "a bookmark that could not be unlinked is used in a later generation"},
}

// Reasons records how the history checker classified the violations of one defect.
type Reasons struct {
	Defect  string               `json:"defect"`
	Runs    int                  `json:"runs"`
	Red     int                  `json:"red"` // histories that fail only with the defect
	Classes map[broker.Class]int `json:"classes"`
	// Unnamed holds the replay commands of failing histories that got no class.
	Unnamed []string       `json:"unnamed,omitempty"`
	Right   []broker.Class `json:"right"`
	Why     string         `json:"why"`
	// Wrong holds a reason whose class is not in Right, and its replay command.
	Wrong string `json:"wrong,omitempty"`
}

// ReasonsOf tests the history checker's diagnoses. For each defect in list that the checker must
// catch, it simulates runs with the defect and collects the reported classes of violation, such as a
// lost append. The runs and failures arguments limit the total and the failed runs per defect. It
// calls progress after each defect.
func ReasonsOf(ctx context.Context, list []Tooth, runs, failures, jobs int, progress func(done, all int)) ([]Reasons, error) {
	list = slices.DeleteFunc(slices.Clone(list), func(t Tooth) bool { return !t.must(History) })
	out := make([]Reasons, len(list))
	done := 0
	err := batch.Run(ctx, jobs, batch.Range(len(list)), func(ctx context.Context, i int) (Reasons, error) {
		return list[i].reasons(ctx, runs, failures)
	}, func(i int, r Reasons) {
		out[i] = r
		done++
		progress(done, len(list))
	})
	return out, err
}

func (t *Tooth) reasons(ctx context.Context, runs, failures int) (Reasons, error) {
	x := reasons[t.Name]
	out := Reasons{Defect: t.Name, Classes: map[broker.Class]int{}, Right: x.classes, Why: x.why}
	for seed := uint64(1); seed <= uint64(runs) && out.Red < failures && ctx.Err() == nil; seed++ {
		r, err := run.Run(ctx, t.settings(seed))
		if err != nil {
			return out, err
		}
		out.Runs++
		if _, failed := r.Violates(check.Property); !failed {
			continue
		}
		s := t.settings(seed)
		s.Defect = ""
		control, err := run.Run(ctx, s)
		if err != nil {
			return out, err
		}
		if _, failed := control.Violates(check.Property); failed {
			continue // the design causes this violation, not the defect
		}
		for i := range r.Checked {
			out.note(&r.Checked[i], r.Settings.Replay())
		}
	}
	return out, ctx.Err()
}

func (out *Reasons) note(c *check.Result, replay string) {
	switch {
	case c.Verdict != verdict.Fail:
		return
	case c.Class == "":
		out.Unnamed = append(out.Unnamed, replay)
	case !slices.Contains(out.Right, c.Class):
		out.Wrong = fmt.Sprintf("%s\n%s", c.Reason, replay)
	}
	out.Red++
	if c.Class != "" {
		out.Classes[c.Class]++
	}
}

// Verdict says whether the history checker diagnosed one defect correctly. It fails if the checker
// reported a class of violation that the defect cannot cause, and is undecided if the checker
// classified no violation at all.
func (out *Reasons) Verdict() verdict.Verdict {
	switch {
	case out.Wrong != "":
		return verdict.Fail
	case len(out.Classes) == 0:
		return verdict.Undecided
	}
	return verdict.Pass
}

// ReasonTable renders a Markdown table of the classes of violation, such as a lost append, that the
// history checker reported for each defect.
func ReasonTable(list []Reasons) string {
	table := tabular.Table{Header: []string{"defect", "reported classes, with the number of failing histories", "why these classes fit"}}
	failed, none := 0, 0
	for i := range list {
		x := &list[i]
		failed, none = failed+x.Red, none+len(x.Unnamed)
		var classes []string
		for _, c := range x.Right {
			if n := x.Classes[c]; n > 0 {
				classes = append(classes, fmt.Sprintf("%s %d", c, n))
			}
		}
		if n := len(x.Unnamed); n > 0 {
			classes = append(classes, fmt.Sprintf("unclassified %d", n))
		}
		table.Add(x.Defect, strings.Join(classes, ", "), x.Why)
	}
	return table.Markdown() + fmt.Sprintf("\n%d of %d failing histories are classified.\n", failed-none, failed)
}
