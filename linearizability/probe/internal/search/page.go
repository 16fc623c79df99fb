package search

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/internal/text"
	"purgelab/internal/textfile"
	"purgelab/linearizability/probe/internal/explain/bugreport"
	"purgelab/linearizability/probe/internal/explain/group"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/report"
	"purgelab/model/broker"
)

// maxFileMiB bounds the files that a page is made from.
const maxFileMiB = 64

// overview makes the page of a search.
type overview struct {
	*SweepResult
	// dir is where the search's directory is now, and base the path to it from the page.
	dir, base string
}

func (s *search) writePage() error {
	return bugreport.WritePage(s.summary.Out, overview{&s.summary, s.summary.Out, "."}.page())
}

// ReadPage returns the page of the search that is stored in dir. Its links work from the directory pageDir.
func ReadPage(dir, pageDir string) (none report.Page, _ error) {
	file, o := filepath.Join(dir, result.SearchFile), overview{SweepResult: &SweepResult{}, dir: dir}
	text, err := textfile.ReadFile(file, maxFileMiB)
	if err != nil {
		return none, err
	}
	hasNull := func(g *group.Group) bool { return g == nil || slices.Contains(g.Scripts, nil) }
	switch err := json.Unmarshal(text, o.SweepResult); {
	case err != nil:
		return none, fmt.Errorf("%s: %w", file, err)
	case o.Format > result.Format:
		return none, fmt.Errorf("%s has format %d, but this purgelab reads only format %d", file, o.Format, result.Format)
	case o.Target == "" || slices.ContainsFunc(slices.Concat(o.Groups, o.Known), hasNull):
		return none, fmt.Errorf("%s is not the result of a search", file)
	}
	if pageDir, err = filepath.Abs(pageDir); err != nil {
		return none, err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return none, err
	}
	o.base, err = filepath.Rel(pageDir, dir)
	return o.page(), err
}

func (o overview) page() report.Page {
	page := report.Page{Title: "Search of " + cmp.Or(o.Version, o.Target), Verdict: o.Verdict.String()}
	add := func(sections ...report.Section) { page.Sections = append(page.Sections, sections...) }
	list := func(title string, cards []report.Section) {
		if len(cards) > 0 {
			add(report.Section{Title: title})
			add(cards...)
		}
	}
	add(o.summary())
	list("Failures, worst harm first", o.groups(o.Groups, report.Fail))
	list("Undecided", o.undecided())
	if o.Grid != nil {
		add(o.Grid.section())
	}
	coverage := report.Section{Title: "What ran"}
	for _, line := range o.Coverage() {
		coverage.Rows = append(coverage.Rows, report.TextRow(line.Name, line.Value))
	}
	if coverage.Rows != nil {
		add(coverage)
	}
	list("Known failures", o.groups(o.Known, report.Listed))
	list("Failures that the baseline has too", o.old())
	if len(o.Missing) > 0 {
		add(report.Section{Title: "Required scripts without a verdict", Listing: strings.Join(o.Missing, "\n")})
	}
	return page
}

func (o overview) summary() report.Section {
	_, outcomes, _ := strings.Cut(o.Tally(), ": ")
	lines := []string{fmt.Sprintf("%s ran: %s.", o.count(o.Probes), outcomes)}
	if o.Baseline != "" {
		lines = append(lines, "The baseline is "+o.Baseline+".")
	}
	if o.Interrupted {
		lines = append(lines, "The search did not run to its end.")
	}
	if o.Reason != "" {
		lines = append(lines, "Undecided: "+o.Reason+".")
	}
	for _, w := range o.Warnings {
		lines = append(lines, "Warning: "+w+".")
	}
	return report.Section{Paragraphs: lines}
}

func (o overview) count(n int) string {
	if o.Scopes == nil {
		return text.Plural(n, "probe")
	}
	return text.Plural(n, "script")
}

// probeDir returns the directory of a seed or a script, relative to that of the search.
func (o overview) probeDir(number uint64) string {
	if o.Scopes == nil {
		return result.SeedDir("", number)
	}
	return result.ScriptDir("", number)
}

// scriptDir does the same for a shrunk script. Its stored path begins with the directory that the search had then.
func (o overview) scriptDir(r *result.Reproduction) string {
	dir, err := filepath.Rel(o.Out, filepath.Dir(r.Script))
	if err != nil || !filepath.IsLocal(dir) {
		return ""
	}
	return dir
}

// link returns nothing if the file is gone.
func (o overview) link(text, dir, file string) []report.Link {
	if _, err := os.Stat(filepath.Join(o.dir, dir, file)); err != nil || dir == "" {
		return nil
	}
	return []report.Link{{Text: text, URL: (&url.URL{Path: filepath.ToSlash(filepath.Join(o.base, dir, file))}).String()}}
}

// card returns a section with the script and the links of one probe's directory.
func (o overview) card(title, verdict, reason, dir string) report.Section {
	s := report.Section{Title: title, Verdict: verdict, Paragraphs: []string{reason}}
	s.Links = slices.Concat(o.link("failure page", dir, result.ReportFile), o.link("bug report", dir, result.BugFile), o.link("script", dir, result.ScriptFile))
	if text, err := textfile.ReadFile(filepath.Join(o.dir, dir, result.ScriptFile), maxFileMiB); err == nil {
		s.Listing = listing(string(text))
	}
	return s
}

// listing returns the settings and the steps of a script file.
func listing(text string) string {
	s, err := script.Parse(result.ScriptFile, text)
	if err != nil {
		return ""
	}
	var settings []string
	for name, value := range s.Settings {
		settings = append(settings, "set "+name+"="+value)
	}
	slices.Sort(settings)
	return strings.Join(append(settings, s.Lines()...), "\n")
}

func (o overview) groups(groups []*group.Group, verdict string) (cards []report.Section) {
	for _, g := range group.WorstFirst(slices.Clone(groups)) {
		dir, note := o.probeDir(g.Example), o.count(g.Failures)+" failed in this way."
		if len(g.Scripts) > 0 {
			dir = o.scriptDir(g.Scripts[0])
		}
		s := o.card(g.Title(), verdict, g.Reason, dir)
		s.Command = g.Command
		for i, r := range g.Scripts {
			if i > 0 {
				name := strings.Join(slices.Concat([]string{fmt.Sprint("variant ", i)}, r.Purges, r.Settings), ", ")
				s.Links = append(s.Links, o.link(name, o.scriptDir(r), result.ReportFile)...)
				continue
			}
			if s.Command = r.Command; r.Replays > 0 {
				note += fmt.Sprintf(" This script failed in %d of %s.", r.Reproduced, text.Plural(r.Replays, "replay"))
			}
			if r.DiskReplay != nil {
				note += fmt.Sprintf(" It ran on the simulated disk, and was %s.", r.DiskReplay)
			}
		}
		if g.Skipped > 0 {
			note += fmt.Sprintf(" The node's failure kept %s from running.", o.count(g.Skipped))
		}
		if len(g.Also) > 0 {
			note += " Also seen: " + strings.Join(g.Also, ", ") + "."
		}
		if g.Precedent() != "" {
			note += " It resembles " + g.Precedent() + "."
		}
		if len(g.KnownAs) > 0 {
			note += " Known as " + strings.Join(g.KnownAs, ", ") + "."
		}
		s.Notes = []string{note}
		cards = append(cards, s)
	}
	return cards
}

func (o overview) undecided() (cards []report.Section) {
	for _, u := range o.Undecided {
		dir := o.probeDir(u.Seed)
		s := o.card(dir, report.Undecided, u.Reason, dir)
		if u.Similar > 0 {
			s.Title += " and " + text.Plural(u.Similar, "similar script")
		}
		cards = append(cards, s)
	}
	return cards
}

func (o overview) old() (cards []report.Section) {
	byHarm := func(a, b OldFailure) int {
		return cmp.Compare(broker.Class(a.Class).Rank(), broker.Class(b.Class).Rank())
	}
	for _, f := range slices.SortedStableFunc(slices.Values(o.OldFailures), byHarm) {
		s := report.Section{Title: cmp.Or(f.Class, "violation without a class"), Verdict: report.Listed, Paragraphs: []string{f.Reason}, Listing: listing(f.Script)}
		if f.Read != "" {
			s.Title += " in " + f.Read
		}
		s.Notes = []string{o.count(f.Failures) + " failed in this way on both builds. This is the shortest; the probe's own reads follow it."}
		cards = append(cards, s)
	}
	return cards
}
