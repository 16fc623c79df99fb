package teeth

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"purgelab/linearizability/check"
	"purgelab/linearizability/judge"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
)

// named is what the judge may call a defect that clients see, and why that is the promise
// that it breaks.
type named struct {
	classes []judge.Class
	why     string
}

// reasons are those of every defect that a history has to catch. A class that is not here
// is a wrong name for what happened.
var reasons = map[string]named{
	"apply-past-purge":               {[]judge.Class{judge.LostAppend, judge.PositionReused, judge.StartBack}, "ops after the purge are skipped, so acknowledged appends and deletions are missing"},
	"bookmark-generation-ignored":    {[]judge.Class{judge.OldBookmark, judge.FreshSkipped}, "a bookmark of the old generation is used in the new one, possibly beyond its end"},
	"bookmark-unbounded":             {[]judge.Class{judge.FreshSkipped}, "a bookmark beyond the end skips the messages appended there later"},
	"boundary-outlives":              {[]judge.Class{judge.LostAppend, judge.PositionReused, judge.StartBack}, "the old incarnation's boundary hides appends and deletions of the new one, and their offsets are reused"},
	"checksum-ignored":               {[]judge.Class{judge.PositionReused}, "a read returns a message that was never written at that offset"},
	"duplicate-purge-wipes":          {[]judge.Class{judge.LostAppend, judge.PositionReused, judge.StaleRead}, "the repeated purge removes messages appended after the first, and the end offset falls"},
	"incarnation-ignored":            {[]judge.Class{judge.StaleRead, judge.Gap, judge.PositionReused, judge.RetriedTwice}, "a request for the deleted partition takes effect in its successor"},
	"intent-repeated":                {[]judge.Class{judge.RetriedTwice}, "a purge request that was sent twice starts two generations"},
	"local-boundary":                 {[]judge.Class{judge.LostAppend, judge.PositionReused}, "one replica discards more or fewer messages than the others"},
	"namesake-bookmarks":             {[]judge.Class{judge.FreshSkipped}, "a recreated partition inherits the bookmarks of the deleted one"},
	"offset-at-proposal":             {[]judge.Class{judge.PositionReused, judge.LostAppend}, "two appends get the same offset, or an append gets an offset other than the end"},
	"repeat-executed":                {[]judge.Class{judge.RetriedTwice, judge.FreshSkipped, judge.BookmarkRewound}, "a retry is executed again: a poll advances the bookmark past unread messages, a delete removes a newer bookmark"},
	"replay-below-boundary":          {[]judge.Class{judge.PurgedReturned, judge.PositionReused, judge.RetriedTwice, judge.FreshSkipped, judge.LostAppend, judge.OldBookmark}, "ops from before the purge are replayed, so messages, bookmarks and deletions return"},
	"sessions-lost-at-purge":         {[]judge.Class{judge.RetriedTwice}, "the purge drops the client's session, so its retry is not recognized"},
	"stale-auto-commit":              {[]judge.Class{judge.FreshSkipped, judge.OldBookmark}, "a bookmark computed before the purge is stored after it"},
	"stale-read":                     {[]judge.Class{judge.StaleRead, judge.PurgedReturned, judge.LostAppend, judge.StartBack}, "a deposed leader answers from outdated state"},
	"delete-moves-bookmarks":         {[]judge.Class{judge.FreshSkipped}, "a bookmark moves although no client moved it"},
	"deletion-not-replayed":          {[]judge.Class{judge.BookmarkRewound}, "a deleted bookmark returns"},
	"earliest-from-records":          {[]judge.Class{judge.StartBack}, "the start offset is derived from the stored records instead of the requested cutoff"},
	"end-from-records":               {[]judge.Class{judge.LatestRegressed, judge.LostAppend}, "the end offset falls when records are deleted"},
	"read-moved":                     {[]judge.Class{judge.FreshSkipped}, "a read starts after the requested offset"},
	"start-not-replayed":             {[]judge.Class{judge.StartBack, judge.FreshSkipped}, "the start offset is lower after a restart, so polls resume at the wrong position"},
	"start-not-stored":               {[]judge.Class{judge.StartBack}, "the start offset falls back"},
	"whole-batch-deleted":            {[]judge.Class{judge.LostAppend, judge.StartBack, judge.FreshSkipped}, "more records are deleted than requested, and polls resume after them"},
	"advanced-on-failure":            {[]judge.Class{judge.PurgedReturned, judge.Gap, judge.LostAppend}, "a new generation starts with data left over from the old one"},
	"bookmark-no-dirsync":            {[]judge.Class{judge.OldBookmark}, "an unlinked bookmark file returns after a power loss"},
	"complete-before-cleanup":        {[]judge.Class{judge.OldBookmark, judge.PositionReused}, "an old bookmark survives permanently, or the reset is repeated"},
	"damaged-record-absent":          {[]judge.Class{judge.StaleRead, judge.LostAppend, judge.PositionReused}, "the generation falls back to 0"},
	"dirsync-failure-ignored":        {[]judge.Class{judge.OldBookmark, judge.BookmarkRewound}, "an unlinked bookmark returns, in a later generation or after it was reported as absent"},
	"floor-kept-across-incarnations": {[]judge.Class{judge.LostAppend}, "the old incarnation's floor hides appends of the new one"},
	"floor-kept-across-sequences":    {[]judge.Class{judge.StaleRead, judge.LostAppend}, "the floor of the lost op sequence hides new ops, including purges"},
	"floor-not-kept":                 {[]judge.Class{judge.PurgedReturned, judge.LostAppend, judge.PositionReused}, "ops from before the purge, including deletions, are replayed onto newer data"},
	"retry-resets-again":             {[]judge.Class{judge.LostAppend, judge.PositionReused}, "the second reset removes messages appended after the first, and their offsets are reused"},
	"unlink-failure-ignored":         {[]judge.Class{judge.OldBookmark, judge.BookmarkRewound, judge.FreshSkipped}, "a bookmark that could not be unlinked is used in a later generation"},
}

// Reasons is what the judge said of the runs that show a defect to clients.
type Reasons struct {
	Defect  string              `json:"defect"`
	Runs    int                 `json:"runs"` // made
	Red     int                 `json:"red"`  // histories that are right without the defect
	Classes map[judge.Class]int `json:"classes"`
	// Unnamed are the runs whose history only the search found wrong.
	Unnamed []string      `json:"unnamed,omitempty"`
	Right   []judge.Class `json:"right"`
	Why     string        `json:"why"`
	// Wrong is a reason of another class, with the run that has it.
	Wrong string `json:"wrong,omitempty"`
}

// ReasonsOf makes runs of each defect that histories have to catch, until so many
// histories are wrong. Progress is called now and then, one call at a time.
func ReasonsOf(ctx context.Context, list []Tooth, runs, reds, jobs int, progress func(done, all int)) ([]Reasons, error) {
	var told []Tooth
	for _, t := range list {
		if t.must(History) {
			told = append(told, t)
		}
	}
	out := make([]Reasons, len(told))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(jobs)
	var mu sync.Mutex
	done := 0
	for i := range told {
		g.Go(func() (err error) {
			out[i], err = told[i].reasons(ctx, runs, reds)
			mu.Lock()
			defer mu.Unlock()
			done++
			progress(done, len(told))
			return err
		})
	}
	return out, g.Wait()
}

func (t *Tooth) reasons(ctx context.Context, runs, reds int) (Reasons, error) {
	x := reasons[t.Name]
	out := Reasons{Defect: t.Name, Classes: map[judge.Class]int{}, Right: x.classes, Why: x.why}
	for seed := uint64(1); seed <= uint64(runs) && out.Red < reds && ctx.Err() == nil; seed++ {
		r, err := run.Run(ctx, t.settings(seed))
		if err != nil {
			return out, err
		}
		out.Runs++
		if _, red := r.Violates(check.Property); !red {
			continue
		}
		s := t.settings(seed)
		s.Defect = ""
		alone, err := run.Run(ctx, s)
		if err != nil {
			return out, err
		}
		if _, red := alone.Violates(check.Property); red {
			continue // it shows what the design violates by nature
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

// Verdict is fail if a reason names another promise, and undecided if there was none.
func (out *Reasons) Verdict() verdict.Verdict {
	switch {
	case out.Wrong != "":
		return verdict.Fail
	case len(out.Classes) == 0:
		return verdict.Undecided
	}
	return verdict.Pass
}

// ReasonTable renders the classes reported for each defect as Markdown.
func ReasonTable(list []Reasons) string {
	var b strings.Builder
	b.WriteString("| defect | reported classes, with the number of failing histories | why these classes fit |\n|---|---|---|\n")
	red, none := 0, 0
	for i := range list {
		x := &list[i]
		red, none = red+x.Red, none+len(x.Unnamed)
		var said []string
		for _, c := range x.Right {
			if n := x.Classes[c]; n > 0 {
				said = append(said, fmt.Sprintf("%s %d", c, n))
			}
		}
		if n := len(x.Unnamed); n > 0 {
			said = append(said, fmt.Sprintf("unclassified %d", n))
		}
		fmt.Fprintf(&b, "| %s | %s | %s |\n", x.Defect, strings.Join(said, ", "), x.Why)
	}
	fmt.Fprintf(&b, "\n%d of %d failing histories are classified.\n", red-none, red)
	return b.String()
}
