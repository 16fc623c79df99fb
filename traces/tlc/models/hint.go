package models

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
)

// hintFor returns Harm.Hint for an unexpected violation.
func hintFor(ctx context.Context, tool tlc.Tool, failed Outcome, o Options) string {
	m, trace := failed.Model, failed.Result.Trace
	if failed.Got() == tlc.Deadlock {
		return "the model may only have used up its bounds; if it is meant to stop there, add `CHECK_DEADLOCK FALSE` to " + filepath.Base(m.Cfg)
	}
	if last := trace[len(trace)-1]; last.Back == 0 && last.Action != "Stuttering" {
		return ""
	}
	// Without the syntax tree there is only no hint.
	cfg, err := m.readConfig(o.Dir)
	if err != nil {
		return ""
	}
	parsed, err := readSources(o.Dir, m, cfg)
	if err != nil {
		return ""
	}
	if outline, err := o.trees.outlineOf(ctx, tool, parsed); err != nil || outline.Formulas(parsed.Model).Fair() {
		return ""
	}
	if cfg.Name(config.Specification) == "" {
		return fmt.Sprintf("INIT and NEXT give no fairness, so a behaviour may stop at any time; name a SPECIFICATION with a condition such as WF_vars(%s)", cfg.Name(config.Next))
	}
	return fmt.Sprintf("the specification %s has no fairness, so a behaviour may stop at any time; add WF_vars(A) for each action A that must eventually happen", cfg.Name(config.Specification))
}

// describeNoInitialState says why a model that TLC has passed has no states.
func describeNoInitialState(m Model, cfg config.File, res *tlc.Result) string {
	const text = "the model has no initial state, so TLC has checked nothing: "
	constraints, file := cfg.Names(config.Constraint), filepath.Base(m.Cfg)
	switch {
	case cfg.Behaviour() == nil:
		return text + "add a SPECIFICATION to " + file
	case constraints != nil && res.Generated > 0:
		return fmt.Sprintf("%s`CONSTRAINT %s` in %s excludes all of them", text, strings.Join(constraints, " "), file)
	}
	return fmt.Sprintf("%sno state satisfies the initial predicate of %s with the constants in %s", text, cfg.Behaviour()[0], file)
}
