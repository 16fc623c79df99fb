package models

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
)

// Review says whether the passes of a plan's models mean anything.
type Review struct {
	Reaches  []Reach
	Disabled []Disabled
	// Gaps has a sentence for each part of the edit that went unchecked. The edit cannot pass unless it is empty.
	Gaps []string
}

// Review makes the checks that follow the models, however those were selected. Its arguments are those of Reach.
func (p *Plan) Review(ctx context.Context, tool tlc.Tool, o Options, outcomes []Outcome, proved []string) (r Review) {
	var err error
	if r.Reaches, err = p.Reach(ctx, tool, o, outcomes, proved); err != nil {
		return Review{Gaps: []string{err.Error()}}
	}
	for _, reach := range r.Reaches {
		if reach.gap != "" {
			r.Gaps = append(r.Gaps, reach.gap)
		}
	}
	for _, m := range p.Models {
		if p.lacksProperties(m) {
			r.Gaps = append(r.Gaps, m.Name+" lists no INVARIANT and no PROPERTY")
		}
	}
	if r.Gaps != nil {
		return r
	}
	cache, err := tlc.CacheDir()
	if err == nil {
		r.Disabled, err = p.Disabled(ctx, tool, o, outcomes, cache)
	}
	if err != nil {
		r.Gaps = append(r.Gaps, err.Error())
	}
	var actions []string
	for _, d := range r.Disabled {
		actions = append(actions, d.Action)
	}
	if actions != nil {
		r.Gaps = append(r.Gaps, fmt.Sprintf("the change disables %s, so the models check less than before", strings.Join(actions, ", ")))
	}
	return r
}

// lacksProperties reports whether a model of one of the designs has been left without anything to check.
func (p *Plan) lacksProperties(m Model) bool {
	before, after := p.edit.before, p.edit.after
	if checksProperties(after.config(m)) {
		return false
	}
	if listed, ok := before.model(m.Name); ok {
		return checksProperties(before.config(listed))
	}
	return slices.ContainsFunc(after.extendedBy(moduleName(m.Module)), func(name string) bool { return before.modules[name] != "" })
}

// describeCheck says which specification and properties a configuration checks.
func describeCheck(cfg config.File) string {
	text := "checked " + strings.Join(cfg.Behaviour(), " and ") + " against "
	if properties := cfg.Properties(); properties != nil {
		text += strings.Join(properties, ", ")
	} else {
		text += "no invariant or property"
	}
	if constraints := cfg.Constraints(); constraints != nil {
		text += "; constrained by " + strings.Join(constraints, ", ")
	}
	return text
}

func (o *Outcome) note(line string) { o.Notes = strings.TrimSpace(o.Notes + "\n" + line) }
