package report

import (
	"cmp"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"io"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"purgelab/internal/excerpt"
	"purgelab/internal/output"
)

// MaxBytes is the largest size of a page.
const MaxBytes = 5_000_000

// MaxBytes is divided into these budgets: one for the HTML with its scripts and styles, and one for
// the JSON of all runs.
const (
	markupBytes = 1_500_000
	dataBytes   = 3_400_000
)

// limits caps how much the HTML template renders. Write halves the caps until the HTML fits its
// share of MaxBytes.
type limits struct {
	text       int // bytes per text
	rows       int // per table
	runs       int
	violations int // per run, and operations per violation
	frame      int // bytes of Run.Porcupine
}

var initialLimits = limits{text: 4000, rows: 1000, runs: 48, violations: 32, frame: 600_000}

func (l limits) halved() limits {
	return limits{l.text / 2, l.rows / 2, max(l.runs/2, 1), max(l.violations/2, 1), l.frame / 2}
}

//go:embed assets
var assets embed.FS

// scripts lists the page's JavaScript files, which are concatenated in this order into one scope.
var scripts = []string{"dom.js", "timeline.js", "overview.js", "stepper.js", "viewer.js"}

func asset(names ...string) string {
	var b strings.Builder
	for _, name := range names {
		text, err := assets.ReadFile("assets/" + name)
		if err != nil {
			panic(err)
		}
		b.Write(text)
	}
	return b.String()
}

// Kind recognizes a page by its head and the first variable of its style sheet.
var Kind = output.Page

// Write writes the page. It writes nothing if reading a timeline fails.
func Write(w io.Writer, p Page) error {
	v := newPageView(p, initialLimits)
	for {
		if _, err := v.render(markupBytes); err == nil {
			break
		} else if !errors.Is(err, errTooLarge) || v.limits.text == 0 {
			return err
		}
		v = newPageView(p, v.limits.halved())
	}
	for i := range v.Runs {
		data, err := encodeRun(&v.Runs[i].Run, dataBytes/len(v.Runs))
		if err != nil {
			return err
		}
		v.Runs[i].Data = template.JS(data) // encoding/json escapes <, > and &
	}
	html, err := v.render(MaxBytes)
	if err == nil {
		_, err = w.Write(html)
	}
	return err
}

var errTooLarge = errors.New("the page is too large")

// cappedBuffer refuses to grow beyond its limit.
type cappedBuffer struct {
	text  []byte
	limit int
}

func (b *cappedBuffer) Write(p []byte) (int, error) {
	if len(b.text)+len(p) > b.limit {
		return 0, errTooLarge
	}
	b.text = append(b.text, p...)
	return len(p), nil
}

// pageView is a Page cut down to the size limits, ready for the HTML template.
type pageView struct {
	Page
	Runs    []runView
	Layers  []layer // counts all checks, including those omitted from the page
	Omitted []string
	limits  limits
}

type runView struct {
	Run
	Omitted []string
	Data    template.JS
}

func newPageView(p Page, l limits) *pageView {
	v := &pageView{Page: p, limits: l, Layers: head(layers(p.Checks), l.violations, "layers", new([]string))}
	if len(p.Checks) > l.rows {
		p.Checks = worstFirst(p.Checks, func(c Check) string { return c.Verdict })
	}
	if len(p.Models) > l.rows {
		p.Models = worstFirst(p.Models, func(m Model) string { return m.Verdict })
	}
	v.Checks = head(p.Checks, l.rows, "checks", &v.Omitted)
	v.Models = head(p.Models, l.rows, "models", &v.Omitted)
	v.Faults = head(p.Faults, l.rows, "counters", &v.Omitted)
	v.Sections = nil
	for _, s := range head(p.Sections, l.rows, "sections", &v.Omitted) {
		v.Sections = append(v.Sections, s.within(l, &v.Omitted))
	}
	if p.Comparison != nil {
		c := *p.Comparison
		c.Columns = head(c.Columns, l.violations, "columns", &v.Omitted)
		c.Rows = slices.Clone(head(c.Rows, l.rows, "compared rows", &v.Omitted))
		for i, row := range c.Rows {
			c.Rows[i].Cells = row.Cells[:min(len(row.Cells), len(c.Columns))]
		}
		v.Comparison = &c
	}
	for _, r := range head(worstFirst(p.Runs, func(r Run) string { return r.Verdict }), l.runs, "runs", &v.Omitted) {
		v.Runs = append(v.Runs, newRunView(r, l))
	}
	return v
}

func newRunView(r Run, l limits) runView {
	v := runView{Run: r}
	v.Settings = head(r.Settings, l.rows, "settings", &v.Omitted)
	v.Faults = head(r.Faults, l.rows, "counters", &v.Omitted)
	v.Violations = slices.Clone(head(r.Violations, l.violations, "violations", &v.Omitted))
	for i := range v.Violations {
		x := &v.Violations[i]
		x.Promise, x.Replay = promiseOf(x), cmp.Or(x.Replay, r.Replay)
		if n := len(x.Shown) - l.violations; n > 0 {
			x.Shown = x.Shown[n:]
			v.Omitted = append(v.Omitted, fmt.Sprintf("%s operations of violation %d", humanize.Comma(int64(n)), i+1))
		}
	}
	if len(r.Porcupine) > l.frame {
		v.Porcupine, v.Omitted = "", append(v.Omitted, "porcupine's visualization")
	}
	return v
}

// head returns the first n elements of list, and adds to omitted a note of how many it left out.
func head[T any](list []T, n int, noun string, omitted *[]string) []T {
	if len(list) <= n {
		return list
	}
	*omitted = append(*omitted, fmt.Sprintf("%s of %s %s", humanize.Comma(int64(len(list)-n)), humanize.Comma(int64(len(list))), noun))
	return list[:n]
}

// worstFirst returns a copy of list, ordered by verdict with the failures first.
func worstFirst[T any](list []T, verdictOf func(T) string) []T {
	rank := func(x T) int { return slices.Index([]string{Fail, "listed", Undecided, Pass}, class(verdictOf(x))) }
	return slices.SortedStableFunc(slices.Values(list), func(a, b T) int { return rank(a) - rank(b) })
}

// render returns the HTML, or errTooLarge if it exceeds limit bytes.
func (v *pageView) render(limit int) ([]byte, error) {
	t, err := template.New("page").Funcs(template.FuncMap{
		"text":  func(s string) string { return excerpt.Escape(excerpt.Head(s, v.limits.text)) },
		"lines": func(s string) string { return excerpt.Head(s, 4*v.limits.text) },
		"style": func() template.CSS { return template.CSS(asset("page.css", "viewer.css")) },
		"script": func() template.JS {
			return template.JS("'use strict';\n" + asset(scripts...))
		},
		"hasTopics": func(checks []Check) bool {
			return slices.ContainsFunc(checks, func(c Check) bool { return c.Topics != "" })
		},
		"seconds":  func(s float64) string { return fmt.Sprintf("%.1f s", s) },
		"class":    class,
		"label":    Label,
		"count":    func(n int) string { return humanize.Comma(int64(n)) },
		"share":    share,
		"groups":   groups,
		"join":     strings.Join,
		"headline": Headline,
		"involved": involvedRows,
		"spans":    spans,
		"terms":    termsOf,
	}).Parse(asset("page.html", "run.html", "section.html"))
	b := &cappedBuffer{limit: limit}
	if err == nil {
		err = t.Execute(b, v)
	}
	if err != nil {
		return nil, fmt.Errorf("report: %w", err)
	}
	return b.text, nil
}

// sentence capitalizes a clause and ends it with a full stop.
func sentence(s string) string {
	if s == "" {
		return s
	}
	if 'a' <= s[0] && s[0] <= 'z' {
		s = strings.ToUpper(s[:1]) + s[1:]
	}
	return strings.TrimSuffix(s, ".") + "."
}

// Headline states what went wrong, as the page does in its first sentence. It keeps the case of the reason, which may
// begin with a name.
func Headline(v Violation) string {
	if v.Finding != "" {
		return strings.TrimSuffix(promiseOf(&v), ".") + ", yet " + v.Finding + "."
	}
	return cmp.Or(v.Reason, v.Property+" is violated")
}

func promiseOf(v *Violation) string { return sentence(cmp.Or(v.Promise, Promise(v.Property))) }

// involvedRow is a row of the table of a violation's operations.
type involvedRow struct {
	Number                                      int
	Line, Process, Call, Return, Request, Reply string
	Decisive                                    bool
}

func involvedRows(v Violation, u Unit) []involvedRow {
	var rows []involvedRow
	for i, s := range v.Shown {
		s.CallTime, s.ReturnTime = cmp.Or(s.CallTime, u.format(s.Call)), cmp.Or(s.ReturnTime, u.format(s.Return))
		row := involvedRow{Number: i + 1, Request: s.Request, Reply: s.Answer, Decisive: i == len(v.Shown)-1}
		row.Line, row.Process, row.Call, row.Return = s.Labels()
		rows = append(rows, row)
	}
	return rows
}

// format prints a time as formatTime in dom.js does.
func (u Unit) format(t int64) string {
	switch u {
	case Milliseconds:
		return humanize.Comma(t) + " ms"
	case Microseconds:
		return fmt.Sprintf("%s.%03d ms", humanize.Comma(t/1000), t%1000)
	}
	return humanize.Comma(t)
}
