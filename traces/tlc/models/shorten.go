package models

import (
	"context"
	_ "embed"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
)

// shortening is a delta-debugging search in TLA+. It runs inside TLC, so that hundreds of replays need
// only one start of Java, and TLC itself confirms the result.
//
//go:embed shorten.tla
var shortening string

// replaysPerStep bounds the replays of that search, for each step of the counterexample.
const replaysPerStep = 10

// shorten replaces the counterexample in res, and its explanation, if it finds a shorter one. res is the result
// of a weighted model with the options o. The shorter one may keep needless steps, because each replay draws the
// outcome of a crash again.
func shorten(ctx context.Context, tool tlc.Tool, o tlc.Options, res *tlc.Result) {
	invariant, action, err := violatedFormula(o, res.Property)
	if err != nil {
		return
	}
	reported := reWord.FindAllString(res.Property, -1)
	unreported := func(name string) bool { return !slices.Contains(reported, name) }
	o.Explain.Invariants = slices.DeleteFunc(slices.Clone(o.Explain.Invariants), unreported)
	o.Explain.Properties = slices.DeleteFunc(slices.Clone(o.Explain.Properties), unreported)
	o.Simulate, o.Keep, o.Progress, o.Line = o.Simulate+replaysPerStep*len(res.Trace), "", nil, nil
	short, err := runExtended(ctx, tool, o, extension{
		definitions: fmt.Sprintf(`%s
ShortenInvariant == ShortenInit(last) /\ (%s \/ ShortenFound(last))
ShortenAction == [][(%s) \/ ShortenFound(last)]_last
`, shortening, invariant, action),
		config: "CONSTANTS ChooseStep <- ShortenChoose Scripted <- ShortenScripted\n" +
			"CONSTRAINT ShortenGoesOn INVARIANT ShortenInvariant PROPERTY ShortenAction",
		dropSections: []string{config.Invariant, config.Property},
	})
	if err == nil && strings.HasPrefix(short.Property, "Shorten") && len(short.Trace) > 0 && len(short.Trace) < len(res.Trace) {
		res.Trace, res.Failure = short.Trace, short.Failure
	}
}

// violatedFormula returns a state predicate and an action, one of which a behaviour violates if and only if
// it violates the property that TLC has reported.
func violatedFormula(o tlc.Options, property string) (invariant, action string, err error) {
	listed, err := tlc.ReadConfig(tlc.Locate(o.Dir, o.Config))
	if err != nil || slices.Contains(listed.Invariants, property) {
		return property, "TRUE", err
	}
	dirs, root := searchPath(o.Dir, o.Module)
	var extended, instantiated string
	inScope := map[string]bool{}
	err = walkModules(dirs, root, extendedOnly, func(name, text string) { extended, inScope[name] = extended+text, true })
	if err != nil {
		return "", "", err
	}
	err = walkModules(dirs, root, verbatim, func(name, text string) {
		if !inScope[name] {
			instantiated += blankComments(text)
		}
	})
	var actions []string
	for _, name := range reWord.FindAllString(property, -1) { // several, if TLC does not say which
		if slices.Contains(listed.Properties, name) {
			actions = append(actions, actionOf(name, extended, instantiated))
		}
	}
	if actions == nil {
		return "", "", fmt.Errorf("%s is no property of the configuration", property)
	}
	return "TRUE", strings.Join(actions, ` /\ `), err
}

// actionOf returns the TLA+ name of the subexpression [A]_v in the named property, which has the form
// [][A]_v or Init /\ [][A]_v, or stands for such a property of an instance.
func actionOf(name, extended, instantiated string) string {
	start := firstWordOf(name, extended)
	if _, inner, ok := strings.Cut(start, "!"); ok {
		name, start = start, firstWordOf(inner, instantiated)
	}
	if strings.HasPrefix(start, "[]") {
		return name + "!1"
	}
	return name + "!2!1"
}

// firstWordOf returns the start of the named definition's body, up to the first space.
func firstWordOf(name, modules string) string {
	if match := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(name) + `\s*==\s*(\S+)`).FindStringSubmatch(modules); match != nil {
		return match[1]
	}
	return ""
}
