package models

import (
	"context"
	_ "embed"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

// Within an ENABLED of an instance, TLC's Java code for an operator such as SelectSeq can give its argument the wrong
// variable (tlaplus issue 725, fixed in March 2026). TLC evaluates the same operator correctly if it is written in TLA+.

const operatorsModule = "PurgelabOperators"

const unknownOperators = "cannot tell whether TLC evaluates each ENABLED correctly: %w"

//go:embed PurgelabOperators.tla
var operatorsText string

var (
	reJavaOperator = regexp.MustCompile(`\b(?:SelectSeq|SortSeq|BagOfAll)\b`)
	reInstance     = regexp.MustCompile(`\bINSTANCE\b`)
)

// mayMisevaluate is a test on the text, which saves most models the parsing.
func (r *modelSources) mayMisevaluate() bool {
	texts := slices.Collect(maps.Values(r.sources))
	return slices.ContainsFunc(texts, reInstance.MatchString) && slices.ContainsFunc(texts, reJavaOperator.MatchString)
}

// operatorsInTLA returns the correction with which TLC evaluates each ENABLED of a model correctly.
func operatorsInTLA(ctx context.Context, tool tlc.Tool, r *modelSources, trees *syntaxTrees) (c correction) {
	if !r.mayMisevaluate() {
		return c
	}
	outline, err := trees.outlineOf(ctx, tool, r)
	if err != nil {
		return correction{err: fmt.Errorf(unknownOperators, err)}
	}
	operators, err := outline.StandardOperatorsUnderEnabled(r.Model)
	if err != nil {
		return correction{err: fmt.Errorf(unknownOperators, err)}
	}
	for _, operator := range operators {
		module, name, _ := strings.Cut(operator, "!")
		c.modules = map[string]string{operatorsModule: operatorsText}
		c.config += fmt.Sprintf("CONSTANT %s <- [%s] Purgelab%[1]s\n", name, module)
		c.notes = append(c.notes, fmt.Sprintf("checked with %s defined in TLA+, because TLC's own can be wrong within ENABLED", name))
	}
	return c
}
