package guarantee

import (
	"bytes"
	"context"
	"embed"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"

	"purgelab/internal/cmdline"
	"purgelab/internal/output"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
)

// Folder is the directory of the stored fault plans that reproduce the designs' known weaknesses,
// relative to the root of a checkout.
const Folder = "linearizability/run/guarantee/weaknesses"

//go:embed weaknesses/*.json
var plans embed.FS

// Weakness is a known counterexample to a purge design: a saved schedule of faults under which the
// design, with the given settings, violates some properties.
type Weakness struct {
	File       string // relative to the root of a checkout
	Says       string
	Subject    Subject
	Class      faults.Class
	Properties []string
	Settings   run.Settings // includes the plan
}

// Weaknesses returns the known counterexamples to the purge designs. Each is a schedule of faults
// for the simulator, embedded in the binary.
func Weaknesses() ([]Weakness, error) { return readWeaknesses(plans, "weaknesses", Folder) }

// WritePlans copies the embedded fault plans into dir, so that a user can reproduce the violations
// in the guarantee matrix without a checkout.
func WritePlans(dir string) error {
	entries, err := plans.ReadDir("weaknesses")
	if err != nil {
		return err
	}
	for _, e := range entries {
		text, err := plans.ReadFile("weaknesses/" + e.Name())
		if err != nil {
			return err
		}
		if err := output.Stream(filepath.Join(dir, e.Name()), output.CopyOf("the built-in fault plan", text), output.Bytes(text)); err != nil {
			return err
		}
	}
	return nil
}

func readWeaknesses(files fs.FS, dir, called string) ([]Weakness, error) {
	names, err := fs.Glob(files, path.Join(dir, "*.json"))
	if err != nil {
		return nil, err
	}
	var out []Weakness
	for _, name := range names {
		text, err := fs.ReadFile(files, name)
		if err != nil {
			return nil, err
		}
		w, err := readWeakness(path.Join(called, path.Base(name)), text)
		if err != nil {
			return nil, err
		}
		out = append(out, *w)
	}
	return out, nil
}

func readWeakness(file string, text []byte) (*Weakness, error) {
	plan, err := faults.Parse(file, bytes.NewReader(text), 5)
	if err != nil {
		return nil, err
	}
	if plan.Shows == nil {
		return nil, fmt.Errorf("%s: the plan has no \"shows\" section", file)
	}
	w := &Weakness{File: file, Says: plan.Shows.Says, Class: plan.Shows.Class, Properties: plan.Shows.Properties}
	if w.Settings, err = run.Kept(plan.Shows); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	w.Settings.Faults, w.Settings.Plan, w.Settings.NoTrace = file, plan, true
	if err := w.Settings.Complete(); err != nil {
		return nil, fmt.Errorf("%s: settings: %w", file, err)
	}
	w.Subject = SubjectOf(&w.Settings)
	if !slices.Contains(Subjects, w.Subject) {
		return nil, fmt.Errorf("%s: settings: %s is not in the matrix", file, w.Subject.Name())
	}
	if !slices.Contains(faults.Matrix, w.Class) {
		return nil, fmt.Errorf("%s: class %q must be one of %v", file, w.Class, faults.Matrix)
	}
	for _, p := range w.Properties {
		if !slices.Contains(w.Subject.Properties(), p) {
			return nil, fmt.Errorf("%s: property %q must be one of %v", file, p, w.Subject.Properties())
		}
	}
	if len(w.Properties) == 0 {
		return nil, fmt.Errorf("%s: \"shows\" lists no violated properties", file)
	}
	return w, nil
}

// command returns the command line that runs the stored fault plan on configuration s.
func (w *Weakness) command(s Subject) string {
	line := cmdline.New("run").Flag("design", s.Design).Flag("faults", w.File)
	if s.Variant != w.Subject.Variant {
		line.Flags("--variant=" + s.Variant)
	}
	if s.Positions != w.Subject.Positions {
		line.Flag("positions", s.Positions)
	}
	return line.String()
}

// fits reports whether the saved counterexample w should be replayed when the purge design s is tested
// under the given fault class. The class, design, durability policies and replica count must equal w's.
// The variant of the design may differ, and so may whether clients send a generation with each offset.
func (w *Weakness) fits(s Subject, class faults.Class) bool {
	like := w.Subject
	like.Variant, like.Positions = s.Variant, s.Positions
	return w.Class == class && like == s
}

// Show replays the saved counterexample w against the purge design s in the simulator. It returns
// the violated properties, each with the reason. If w was written for exactly s, every violation
// that w predicts must occur, or Show returns an error.
func (w *Weakness) Show(ctx context.Context, s Subject) (map[string]string, error) {
	settings := w.Settings
	settings.Variant, settings.Positions = s.Variant, s.Positions
	r, err := run.Run(ctx, settings)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", w.File, err)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	out := violations(r)
	for _, p := range w.Properties {
		if _, violated := out[p]; !violated && s == w.Subject {
			return nil, fmt.Errorf("%s: the run does not violate %s as the plan claims; it violates %v", w.File, p, r.Violated())
		}
	}
	return out, nil
}
