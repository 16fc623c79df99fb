package guards

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// Kind classifies the checks that may detect a mutation of the specification. A check either runs
// TLC on a model, or compares the specification with traces or Go code.
type Kind string

const (
	// Tie is a cross-check of the specification against traces, the implementation or the
	// Go model.
	Tie Kind = "tie"
	// Model is a run of TLC on a bounded model.
	Model Kind = "model"
)

// A check is a test that may detect a mutation of the specification by failing.
type check struct {
	name string
	kind Kind
	pkg  string // the package of the test, if the check is a Go test
	// modules lists the root modules that TLC reads.
	modules []string
	// configs lists the TLC configurations that it reads, by their names in the manifest.
	configs []string
	// files lists its other inputs, relative to the project. expect describes the expected
	// result, so that changing it invalidates the cache.
	files  []string
	expect string
	// run checks the workspace and returns the failure, or "" for a pass.
	run func(ctx context.Context, w *workspace) (string, error)
	// applies reports whether the check could detect a mutation in a module that it reads.
	// If it is nil, the check applies to every mutation except that of a property.
	applies func(*Guard) bool

	reads map[string]bool // modules, including those imported transitively
	hash  string          // the hash of all the check's inputs
}

// prepare initializes c, a TLC run or Go test that is used for mutation testing of the specification.
// It finds the TLA+ modules that c reads, and hashes all of c's inputs for use in cache keys.
func (c *check) prepare(a *Asker, imports map[string][]string) error {
	c.reads = map[string]bool{}
	for _, m := range c.modules {
		read(imports, m, c.reads)
	}
	h := sha256.New()
	fmt.Fprintf(h, "%q %q %q\n", a.tool.Build, c.name, c.expect)
	for _, m := range slices.Sorted(maps.Keys(c.reads)) {
		fmt.Fprintf(h, "%q %q\n", m, a.texts[m])
	}
	for _, name := range c.configs {
		text, err := os.ReadFile(tlc.Locate(filepath.Join(a.root, "spec"), name))
		if err != nil {
			return err
		}
		fmt.Fprintf(h, "%q %q\n", path.Join("spec", name), text)
	}
	for _, f := range c.files {
		text, err := os.ReadFile(filepath.Join(a.root, f))
		if err != nil {
			return err
		}
		fmt.Fprintf(h, "%q %q\n", f, text)
	}
	c.hash = hex.EncodeToString(h.Sum(nil)[:8])
	return nil
}

// canDetect reports whether c, a TLC run or a Go test, could detect mutation g of the TLA+
// specification. At the least, c must read the mutated module.
func (c *check) canDetect(g *Guard) bool {
	switch {
	case !c.reads[g.Module]:
		return false
	case c.applies != nil:
		return c.applies(g)
	}
	return g.Change != Always
}

// resultKey returns the cache key for the result of running c, a TLC run or a Go test, on the TLA+
// specification with mutation g applied. A nil g stands for the unmutated specification.
func (c *check) resultKey(g *Guard) string {
	key := c.name + " " + c.hash
	if g != nil {
		key += " " + g.String()
	}
	return key
}

// errMalformed reports that a mutated TLA+ module does not parse. This indicates a bug in Find,
// which selects the text to mutate.
var errMalformed = errors.New("the mutated module does not parse")

var errTimeout = errors.New("the check timed out")

// unevaluable is the result that mutation testing records when a mutation of the TLA+ specification
// causes an evaluation error in TLC. It does not count as detecting the mutation.
const unevaluable = "TLC cannot evaluate it"

const (
	// maxSeconds excludes the models above the smoke tier whose time in the manifest is longer.
	maxSeconds = 30
	// The timeout of a model is generous, so that a loaded machine still gets results.
	minTimeout       = 10 * time.Minute
	timeoutPerSecond = 40 * time.Second // for each second of the model's time in the manifest
)

// allChecks returns the tests to run on each mutation of the TLA+ specification, in order. Comparisons
// with traces or Go code come first. TLC models follow in three groups, each sorted by running time:
// the small models of the smoke test that must pass, those that must fail, and the larger models.
func (a *Asker) allChecks(list []models.Model) ([]check, error) {
	rank := func(m *models.Model) int {
		switch {
		case !models.Within(m.Tier, "smoke"):
			return 2
		case m.Expect != models.ExpectPass:
			return 1
		}
		return 0
	}
	out, err := ties(a.root, list)
	list = slices.DeleteFunc(slices.Clone(list), func(m models.Model) bool { return m.Mode != "check" || rank(&m) == 2 && m.Seconds > maxSeconds })
	slices.SortStableFunc(list, func(a, b models.Model) int {
		return cmp.Or(cmp.Compare(rank(&a), rank(&b)), cmp.Compare(a.Seconds, b.Seconds))
	})
	for _, m := range list {
		out = append(out, modelCheck(m))
	}
	return out, err
}

// modelCheck returns a test for mutations of the specification that runs TLC on model m. The test
// fails if the result differs from the one that spec/manifest.json records for the model.
func modelCheck(m models.Model) check {
	applies := func(g *Guard) bool {
		switch g.Change {
		case Always:
			return m.Expect == g.Name
		case Dropped: // dropping a guard only adds behaviours, so a failing model still fails
			return m.Expect == models.ExpectPass
		}
		return true
	}
	run := func(ctx context.Context, w *workspace) (string, error) {
		limit := max(minTimeout, time.Duration(m.Seconds*float64(timeoutPerSecond)))
		o := models.Check(ctx, w.tool, []models.Model{m}, models.Options{Dir: w.in("spec"), Timeout: limit, Enough: true}, nil)[0]
		switch r := o.Result; {
		case o.Verdict == tlc.Pass:
			return "", nil
		case m.Expect == models.ExpectPass && r != nil && r.Distinct > m.Distinct && len(r.Errors) == 0 && r.Verdict != tlc.Fail:
			return fmt.Sprintf("more distinct states than the manifest's %d", m.Distinct), nil
		case o.Verdict == tlc.Fail:
			return o.Problem, nil
		case r == nil || ctx.Err() != nil:
			return "", errors.New(o.Problem)
		case r.Code == tlc.CodeParse || r.Code == tlc.CodeConfig:
			return "", fmt.Errorf("%w: %s", errMalformed, o.Problem)
		case len(r.Errors) > 0:
			return unevaluable, nil
		}
		return "", errTimeout
	}
	return check{
		name: m.Name, kind: Model, modules: []string{strings.TrimSuffix(path.Base(m.Module), ".tla")},
		configs: []string{m.Cfg}, expect: fmt.Sprint(m.Expect, m.Distinct, m.Depth), run: run, applies: applies,
	}
}
