package models

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"purgelab/traces/tlc"
)

// Override returns model m of the specification in dir with other values for its
// constants. Each setting has the form NAME=VALUE, and VALUE must be of the same kind as
// the value that it replaces. NAME may also be a defect switch that the configuration
// omits. Override refuses to change a constant that the model never reads.
//
// The new configuration is written below the directory scratch. Unless it equals the old
// one, the result has no recorded state count.
func Override(dir string, m Model, settings []string, scratch string) (Model, error) {
	raw, err := os.ReadFile(tlc.Locate(dir, m.Cfg))
	if err != nil {
		return m, err
	}
	if len(settings) == 0 {
		return m, nil
	}
	dirs, root := searchPath(dir, m.Module)
	variants, err := variantsOf(dirs, root)
	if err != nil {
		return m, err
	}
	text, seen := string(raw), map[string]bool{}
	var changed []string
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		switch {
		case name == "" || value == "":
			return m, fmt.Errorf("%q: must have the form NAME=VALUE", s)
		case seen[name]:
			return m, fmt.Errorf("%s: %s is set twice", s, name)
		}
		seen[name] = true
		before := withSwitch(text, name, variants)
		after, err := setConstant(before, name, value)
		if err != nil {
			return m, fmt.Errorf("%s: model %s: %w", s, m.Name, err)
		}
		if after != before {
			text, changed = after, append(changed, name)
		}
	}
	if len(changed) == 0 {
		return m, nil
	}
	if err := requireRead(dirs, root, text, changed, variants); err != nil {
		return m, fmt.Errorf("%s: model %s: %w", strings.Join(settings, " "), m.Name, err)
	}
	into, err := os.MkdirTemp(scratch, "")
	if err != nil {
		return m, err
	}
	m = m.Uncounted()
	m.Seconds = 0
	if m.Cfg, err = filepath.Abs(filepath.Join(into, filepath.Base(m.Cfg))); err != nil {
		return m, err
	}
	return m, os.WriteFile(m.Cfg, []byte(text), 0o666)
}

// withSwitch adds the defect switch name to the configuration cfg, switched off, if cfg omits it. For any
// other name it returns cfg.
func withSwitch(cfg, name string, variants []variant) string {
	if !slices.ContainsFunc(variants, func(v variant) bool { return v.switchName == name }) ||
		slices.ContainsFunc(assignments(cfg), func(a assignment) bool { return a.name == name }) {
		return cfg
	}
	return fmt.Sprintf("%s\nCONSTANT %s = FALSE\n", cfg, name)
}

// requireRead returns an error if the model that cfg configures ignores one of the named constants. A
// model ignores a defect switch if it uses none of the operators that the defect replaces.
func requireRead(dirs []string, root, cfg string, names []string, variants []variant) error {
	cfg, _ = matchSwitches(cfg, variants)
	read, err := namesRead(dirs, root, cfg)
	if err != nil {
		return err
	}
	for _, v := range variants {
		read[v.switchName] = read[v.switchName] || read[v.operator]
	}
	for _, name := range names {
		if !read[name] {
			return fmt.Errorf("no action or property of this model depends on %s, so changing it would check nothing new", name)
		}
	}
	return nil
}

// reAssignment matches the start of "NAME = value" or "NAME <- Operator".
var reAssignment = regexp.MustCompile(`(\w+)\s*(=|<-)\s*`)

// An assignment is "name = value" or "name <- value" at text[from:to] of a configuration.
type assignment struct {
	name, operator, value string
	from, to              int
}

// assignments returns the assignments in the text of a TLC configuration, in order.
func assignments(text string) []assignment {
	code := blankComments(text)
	var list []assignment
	for at := 0; ; {
		match := reAssignment.FindStringSubmatchIndex(code[at:])
		if match == nil {
			return list
		}
		rest := code[at:]
		end := match[1] + valueLength(rest[match[1]:])
		list = append(list, assignment{
			name: rest[match[2]:match[3]], operator: rest[match[4]:match[5]], value: rest[match[1]:end],
			from: at + match[0], to: at + end,
		})
		at += end
	}
}

// setConstant replaces the value of a constant in the text of a TLC configuration.
func setConstant(text, name, value string) (string, error) {
	var names []string
	for _, a := range assignments(text) {
		if a.name != name {
			names = append(names, a.name)
			continue
		}
		value, err := checkValue(a.operator, a.value, value)
		if err != nil {
			return "", fmt.Errorf("%s %w (it is %s now)", name, err, a.value)
		}
		return text[:a.to-len(a.value)] + value + text[a.to:], nil
	}
	slices.Sort(names)
	return "", fmt.Errorf("no constant %s; the constants are: %s", name, strings.Join(names, ", "))
}

var (
	reAtom       = regexp.MustCompile(`^-?\w+`)
	reNumber     = regexp.MustCompile(`^-?\d+$`)
	reIdentifier = regexp.MustCompile(`^[A-Za-z_]\w*$`)
)

// valueLength returns the length of the configuration value at the start of s: a number,
// a name, a string, or a set of values. It returns 0 if there is none.
func valueLength(s string) int {
	if !strings.HasPrefix(s, "{") {
		return max(len(reString.FindString(s)), len(reAtom.FindString(s)))
	}
	skip := func(rest string) string { return strings.TrimLeft(rest, " \t\r\n") }
	rest := skip(s[1:])
	for first := true; !strings.HasPrefix(rest, "}"); first = false {
		if !first {
			after, ok := strings.CutPrefix(rest, ",")
			if !ok {
				return 0
			}
			rest = skip(after)
		}
		n := valueLength(rest)
		if n == 0 {
			return 0
		}
		rest = skip(rest[n:])
	}
	return len(s) - len(rest) + 1
}

// checkValue checks that a constant's new value is of the same kind as its old one, and returns the
// new value in the syntax of a TLC configuration. TLC itself would accept any kind, and then fail
// much later or check a different model than intended.
func checkValue(operator, old, value string) (string, error) {
	whole := valueLength(value) == len(value)
	switch {
	case operator == "<-":
		if !reIdentifier.MatchString(value) {
			return "", errors.New("must be the name of an operator that the module defines")
		}
	case old == "TRUE" || old == "FALSE":
		if value = strings.ToUpper(value); value != "TRUE" && value != "FALSE" {
			return "", errors.New("must be TRUE or FALSE")
		}
	case reNumber.MatchString(old):
		if _, err := strconv.ParseUint(value, 10, 31); err != nil {
			return "", errors.New("must be an integer from 0 to 2147483647")
		}
	case strings.HasPrefix(old, `"`):
		if !strings.ContainsAny(value, "\"\\\n") {
			return `"` + value + `"`, nil // the shell has usually removed the quotes
		}
		if !whole || value[0] != '"' {
			return "", errors.New("must be a string")
		}
	case strings.HasPrefix(old, "{"):
		if !whole || value[0] != '{' {
			return "", errors.New("must be a set, such as {a, b}")
		}
	case !whole:
		return "", errors.New("must be a name, a number, a string or a set")
	}
	return value, nil
}
