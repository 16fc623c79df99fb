package report

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
)

var pages = flag.String("pages", "", "also open the pages that match this `pattern`, and save a screenshot beside each")

func TestBrowser(t *testing.T) {
	suite.E2E(t, "chromium")
	program, err := exec.LookPath(cmp.Or(os.Getenv("CHROMIUM"), "chromium"))
	require.NoError(t, err)
	options := slices.Concat(chromedp.DefaultExecAllocatorOptions[:], []chromedp.ExecAllocatorOption{
		chromedp.ExecPath(program), chromedp.DisableGPU, chromedp.Flag("no-sandbox", os.Geteuid() == 0),
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true),
		// Keep a sandboxed iframe in the page's process. Otherwise Chromium routes a click by the layout that it
		// last drew, which may be out of date, and the tab does not see the iframe's console messages.
		chromedp.Flag("disable-site-isolation-trials", true),
	})
	ctx, cancel := context.WithTimeout(context.Background(), 8*time.Minute)
	defer cancel()
	ctx, cancel = chromedp.NewExecAllocator(ctx, options...)
	defer cancel()
	ctx, cancel = chromedp.NewContext(ctx)
	defer cancel()
	b := &tab{ctx: ctx}
	require.NoError(t, chromedp.Listen(ctx, b.observe))

	test := func(name string, steps func(*tab)) {
		t.Run(name, func(t *testing.T) {
			b.t = t
			steps(b)
			require.Empty(t, b.takeProblems())
		})
	}
	test("problems are noticed", testProblemsAreNoticed)
	test("click where an iframe was", testClickWhereIframeWas)
	test("violations and stepper", testStepper)
	test("zoom and pan", testZoomAndPan)
	test("checked history", testCheckedHistory)
	test("counterexample", testCounterexample)
	test("long run", testLongRun)
	test("crowded timeline", testCrowdedTimeline)
	test("sections", testSections)
	if *pages != "" {
		files, _ := filepath.Glob(*pages)
		require.NotEmpty(t, files, "-pages %s", *pages)
		for _, file := range files {
			test(filepath.Base(file), func(b *tab) { testPage(b, file) })
		}
	}
}

func testProblemsAreNoticed(b *tab) {
	b.open(b.save(markup))
	problems := strings.Join(b.takeProblems(), "\n")
	require.Contains(b.t, problems, "request")
	require.Contains(b.t, problems, "log")

	b.open(b.save(`<iframe sandbox="allow-scripts" srcdoc="<script>console.error(1)</script>"></iframe>`))
	require.Equal(b.t, []string{"console: error"}, b.takeProblems())
}

// testClickWhereIframeWas clicks before the browser has drawn a change of the layout, as a test may when
// the viewer has just pushed porcupine's iframe down.
func testClickWhereIframeWas(b *tab) {
	b.open(b.save(`<button hidden style="width: 200px; height: 200px" onclick="this.textContent = 'clicked'"></button>
		<iframe sandbox="allow-scripts" srcdoc="text"></iframe>`))
	_, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot()) // draws the first layout
	require.NoError(b.t, err)
	evaluate[chromedp.Void](b, `
		document.querySelector('button').hidden = false;
		requestAnimationFrame(() => {
			const end = Date.now() + 300;
			while (Date.now() < end); // delays the drawing of the second layout
		})`)
	b.do(chromedp.MouseClickXY(100, 100))
	b.expect("button", "clicked")
}

func testStepper(b *tab) {
	b.show(sample())
	b.expect(".violation:not([hidden]) .promise", Promise("BoundaryAgreement"))
	require.Contains(b.t, b.texts(".violation:not([hidden]) .link"), "power loss of replica 3 at 421 ms")
	b.expect(".steps [aria-current] .culprit", "completes a purge: op 41, generation 1 ← violation")
	b.expect("[data-row=boundary] .conflict", "op 40", "op 41")
	b.expect("[data-row=generation] .changed", "0 1")

	b.click("[name=previous]")
	b.expect(".state .conflict:is(td)")
	b.expect("[data-row=generation] .differs", "1", "0")
	b.keys(".stepper", kb.ArrowRight)
	b.expect("[data-row=boundary] .conflict", "op 40", "op 41")
	b.keys(".stepper", kb.Home)
	b.expect("[data-row=status] td", "recovering", "down", "down")

	b.click(".tabs button:last-child")
	b.expect(".violation:not([hidden]) .promise", Promise("NoStuckReplica"))
	b.expect(".state caption code", "Checkpoint")

	b.click("details.run > summary")
	b.do(chromedp.WaitVisible("details.run .timeline .op"))
}

func testZoomAndPan(b *tab) {
	b.show(sample())
	// The overview's viewport is the part of the run that the timeline shows.
	view := func() [2]float64 {
		return evaluate[[2]float64](b, `(box => [box.x, box.width])(document.querySelector('.viewport').getBBox())`)
	}
	opening := view()
	b.click("[name=zoom-in]")
	require.InDelta(b.t, opening[1]/2, view()[1], 1)
	b.keys(".timeline", "-")
	require.InDelta(b.t, opening[1], view()[1], 1)
	b.keys(".timeline", kb.ArrowRight)
	require.InDelta(b.t, opening[0]+opening[1]/5, view()[0], 1)

	b.keys(".timeline", "v")
	require.Equal(b.t, opening, view())
	y := evaluate[float64](b, `document.querySelector('.timeline').getBoundingClientRect().y + 40`)
	held := func(p *input.DispatchMouseEventParams) { p.Buttons = 1 }
	b.do(chromedp.MouseEvent(chromedp.MousePressed, 500, y, chromedp.ButtonLeft, held),
		chromedp.MouseEvent(chromedp.MouseMoved, 800, y, chromedp.ButtonLeft, held),
		chromedp.MouseEvent(chromedp.MouseReleased, 800, y, chromedp.ButtonLeft))
	require.Less(b.t, view()[0], opening[0])
	b.expect(".details dd")

	b.click("[name=all]")
	require.Greater(b.t, view()[1], 1000.0)
}

func testCheckedHistory(b *tab) {
	b.show(checkedSample(b.t))
	b.expect("h1", markup)
	b.expect("text.pin", "1", "2", "3")
	b.click(".timeline .op.culprit")
	b.expect(".details code", "append "+markup, "i1:g0:0")
	b.keys(".timeline", kb.ArrowDown)
	b.expect(".details code", "purge of intent 1", "i1:g1:0")
	b.click(".decisive .number")
	b.expect(".details code", "poll first max 10", "i1:g1:0="+markup)
	b.expect("img")

	b.click("[name=all]")
	require.Len(b.t, b.texts(".timeline .op"), 3, "the page opens at the violation's partition")
	b.keys("[name=partition]", kb.Home)
	require.Len(b.t, b.texts(".timeline .op"), 4)
	b.keys("[name=client]", kb.End)
	b.expect("text.pin", "3")
	require.Len(b.t, b.texts(".timeline .op"), 1)
}

func testCounterexample(b *tab) {
	b.show(counterexampleSample(b.t))
	b.expect("[data-row=boundary] .conflict", "op 1", "op 0")
	b.expect("[data-row=log] td", "[append(id="+markup+")]")
	b.click(".steps li:nth-child(2) button")
	b.expect("[data-row=generation] .changed", "0 1")
	b.expect("td.conflict")
	b.expect("img")
}

func testLongRun(b *tab) {
	b.show(Page{Runs: []Run{longRun(60_000, "append m1", func() {})}})
	b.expect("text.pin", "2")
	require.Contains(b.t, b.texts(".omitted")[0], "of 60,000 operations")
	b.expect(".timeline .left-out")
	b.click(".involved .number")
	b.expect("text.pin", "1")
	b.click("[name=all]")
	require.NotEmpty(b.t, b.texts(".timeline .left-out"))
}

func testCrowdedTimeline(b *tab) {
	run := Run{Violations: []Violation{{At: 9001}}, Timeline: Timeline{Faults: []Fault{{"kill node-1", 50, 51}, {"power node-1", 52, 53}}}}
	for i, at := range []int64{1, 3, 5, 9000} {
		run.Timeline.Operations = append(run.Timeline.Operations, Operation{Name: "poll", Outcome: "ok", Start: at, End: at + 1, Line: i + 1})
		run.Violations[0].Shown = append(run.Violations[0].Shown, verdict.Shown{Request: "poll", Call: at, Return: at + 1, Line: i + 1})
	}
	b.show(Page{Runs: []Run{run}})
	b.expect(".timeline .fault + text", "kill node-1", "power node-1")
	centres := evaluate[[]float64](b, `[...document.querySelectorAll('circle.pin')].map(c => c.cx.baseVal.value)`)
	require.Len(b.t, centres, 4)
	for i := range centres[1:] {
		require.Greater(b.t, centres[i+1]-centres[i], 16.0)
	}
}

// testSections follows a link of a page like that of a search.
func testSections(b *tab) {
	grid := Section{Columns: []string{markup}, Rows: []Row{{Cells: []Cell{{"2 fail", Fail}, {Text: "`" + markup + "`"}}, Wrong: true}}}
	group := Section{Title: markup, Verdict: Fail, Paragraphs: []string{markup}, Listing: markup, Links: []Link{{"failure page", "failure.html"}}}
	file := b.save(render(b.t, Page{Sections: []Section{group, grid}}))
	require.NoError(b.t, os.WriteFile(filepath.Join(filepath.Dir(file), "failure.html"), []byte(render(b.t, checkedSample(b.t))), 0o644))
	b.open(file)
	b.expect(".finding.fail h3, .finding pre, th, .wrong code", markup, markup, markup, markup)
	b.expect("td .badge.fail", "2 fail")
	b.expect("img")
	b.do(chromedp.Navigate(evaluate[string](b, `document.querySelector('.links a').href`)))
	b.expect("text.pin", "1", "2", "3")
}

// testPage opens a page that a command wrote, unfolds every run and presses its buttons.
func testPage(b *tab, file string) {
	b.open(file)
	picture, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
	require.NoError(b.t, err)
	require.NoError(b.t, os.WriteFile(strings.TrimSuffix(file, ".html")+".png", picture, 0o644))
	evaluate[chromedp.Void](b, `document.querySelectorAll('details.run').forEach(d => { d.open = true; })`)
	_, err = chromedp.Run(b.ctx, chromedp.Poll[bool](`[...document.querySelectorAll('.viewer')].every(v => v.querySelector('script + div:not(.settings)'))`))
	require.NoError(b.t, err)
	evaluate[chromedp.Void](b, `document.querySelectorAll('.tabs button, .toolbar button, .number').forEach(b => b.click())`)
}

// tab drives one browser tab, and records console messages and requests as problems.
type tab struct {
	t   *testing.T
	ctx context.Context

	mu       sync.Mutex
	problems []string
}

func (b *tab) observe(event any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		b.problems = append(b.problems, "exception: "+e.ExceptionDetails.Exception.Description)
	case *runtime.EventConsoleAPICalled:
		b.problems = append(b.problems, fmt.Sprint("console: ", e.Type))
	case *log.EventEntryAdded:
		b.problems = append(b.problems, "log: "+e.Entry.Text)
	case *network.EventRequestWillBeSent:
		if e.Request.URL != e.DocumentURL || !strings.HasPrefix(e.DocumentURL, "file:") {
			b.problems = append(b.problems, "request: "+e.Request.URL)
		}
	}
}

func (b *tab) takeProblems() (problems []string) {
	evaluate[chromedp.Void](b, "0") // earlier events arrive before the reply
	b.mu.Lock()
	defer b.mu.Unlock()
	problems, b.problems = b.problems, nil
	return problems
}

func (b *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, time.Minute)
	defer cancel()
	require.NoError(b.t, chromedp.Do(ctx, steps...))
}

func evaluate[T any](b *tab, expression string) T {
	b.t.Helper()
	v, err := chromedp.Run(b.ctx, chromedp.Evaluate[T](expression))
	require.NoError(b.t, err)
	return v
}

func (b *tab) save(html string) string {
	file := filepath.Join(b.t.TempDir(), "page.html")
	require.NoError(b.t, os.WriteFile(file, []byte(html), 0o644))
	return file
}

func (b *tab) open(file string) {
	path, err := filepath.Abs(file)
	require.NoError(b.t, err)
	b.do(chromedp.EmulateViewport(1280, 1000), chromedp.Navigate((&url.URL{Scheme: "file", Path: path}).String()))
}

func (b *tab) show(p Page) { b.open(b.save(render(b.t, p))) }

// click clicks the middle of the first element that matches.
func (b *tab) click(selector string) {
	b.t.Helper()
	at := evaluate[[2]float64](b, fmt.Sprintf(`(e => {
		e.scrollIntoView({block: 'nearest'});
		const box = e.getBoundingClientRect();
		return [box.x + box.width / 2, box.y + box.height / 2];
	})(document.querySelector(%q))`, selector))
	b.do(chromedp.MouseClickXY(at[0], at[1]))
}

func (b *tab) keys(selector, keys string) {
	b.t.Helper()
	evaluate[chromedp.Void](b, fmt.Sprintf(`document.querySelector(%q).focus()`, selector))
	b.do(chromedp.KeyEvent(keys))
}

func (b *tab) texts(selector string) []string {
	b.t.Helper()
	return evaluate[[]string](b, fmt.Sprintf(`[...document.querySelectorAll(%q)].map(e => e.textContent)`, selector))
}

// expect checks the texts of all elements that match.
func (b *tab) expect(selector string, want ...string) {
	b.t.Helper()
	require.Equal(b.t, append([]string{}, want...), b.texts(selector), selector)
}
