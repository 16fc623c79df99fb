package models

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

var reFailedProperty = regexp.MustCompile(`^Evaluating (?:invariant|action property) (\w+) failed`)

// evaluationFailed reports whether TLC accepted the model, and then stopped with an error.
func evaluationFailed(res *tlc.Result) bool {
	return res != nil && len(res.Errors) > 0 && res.Code != tlc.CodeParse && res.Code != tlc.CodeConfig
}

// describeEvaluation puts the operator that TLC could not evaluate, and its line, before TLC's own
// message. That is the innermost expression that TLC locates in module root or its imports, or else
// the property that TLC names.
func describeEvaluation(dirs []string, root string, res *tlc.Result) string {
	var property []tlc.Span
	named := reFailedProperty.FindStringSubmatch(res.Reason)
	texts := map[string]string{}
	err := walkModules(dirs, root, verbatim, func(module, text string) {
		texts[module] = blankComments(text)
		for _, at := range reUnit.FindAllStringSubmatchIndex(texts[module], -1) {
			if named != nil && property == nil && at[2] >= 0 && text[at[2]:at[3]] == named[1] {
				property = []tlc.Span{{Module: module, From: tlc.Position{Line: 1 + strings.Count(text[:at[0]], "\n")}}}
			}
		}
	})
	if err != nil {
		return res.Reason
	}
	for _, at := range slices.Backward(append(property, res.ErrorSpans()...)) {
		lines := slices.Collect(strings.Lines(texts[at.Module]))
		if at.From.Line < 1 || at.From.Line > len(lines) {
			continue
		}
		operator := at.Module
		if units := reUnit.FindAllStringSubmatch(strings.Join(lines[:at.From.Line], ""), -1); units != nil {
			operator = strings.TrimSuffix(operator+"!"+units[len(units)-1][1], "!")
		}
		return fmt.Sprintf("TLC cannot evaluate %s, at %s.tla:%d (%s): %s", operator, at.Module, at.From.Line, oneLine(lines[at.From.Line-1]), res.Reason)
	}
	return res.Reason
}
