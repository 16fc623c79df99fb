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

	"purgelab/traces/internal/config"
)

// Override returns model m of the specification in dir with other values for its
// constants. Each setting has the form NAME=VALUE, and VALUE must be of the same kind as
// the value that it replaces. NAME may also be a defect switch that the configuration
// omits. Override refuses to change a constant that the model never reads.
//
// The new configuration is written below the directory scratch. Unless it equals the old
// one, the result has no recorded state count.
func Override(dir string, m Model, settings []string, scratch string) (Model, error) {
	cfg, err := m.readConfig(dir)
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
	seen := map[string]bool{}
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
		after, differs, err := setConstant(withSwitch(cfg, name, variants), name, value)
		if err != nil {
			return m, fmt.Errorf("%s: model %s: %w", s, m.Name, err)
		}
		if differs {
			cfg, changed = after, append(changed, name)
		}
	}
	if len(changed) == 0 {
		return m, nil
	}
	if err := requireRead(dirs, root, cfg, changed, variants); err != nil {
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
	return m, os.WriteFile(m.Cfg, []byte(cfg.String()), 0o666)
}

// withSwitch adds the defect switch name to the configuration cfg, switched off, if cfg omits it. For any
// other name it returns cfg.
func withSwitch(cfg config.File, name string, variants []variant) config.File {
	if _, set := cfg.Constant(name); set || !slices.ContainsFunc(variants, func(v variant) bool { return v.switchName == name }) {
		return cfg
	}
	return cfg.Set(name, "= FALSE")
}

// requireRead returns an error if the model that cfg configures ignores one of the named constants. A
// model ignores a defect switch if it uses none of the operators that the defect replaces.
func requireRead(dirs []string, root string, cfg config.File, names []string, variants []variant) error {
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

// setConstant replaces the value of a constant, and reports whether the new one differs.
func setConstant(cfg config.File, name, value string) (_ config.File, differs bool, err error) {
	a, ok := cfg.Constant(name)
	if !ok {
		var names []string
		for _, a := range cfg.Constants() {
			names = append(names, a.Name)
		}
		slices.Sort(names)
		return cfg, false, fmt.Errorf("no constant %s; the constants are: %s", name, strings.Join(names, ", "))
	}
	if value, err = checkValue(a.Operator, a.Value, value); err != nil {
		return cfg, false, fmt.Errorf("%s %w (it is %s now)", name, err, a.Value)
	}
	if a.Module != "" {
		a.Operator += " [" + a.Module + "]"
	}
	return cfg.Set(name, a.Operator+" "+value), value != a.Value, nil
}

var (
	reNumber     = regexp.MustCompile(`^-?\d+$`)
	reIdentifier = regexp.MustCompile(`^[A-Za-z_]\w*$`)
)

// checkValue checks that a constant's new value is of the same kind as its old one, and returns the
// new value in the syntax of a TLC configuration. TLC itself would accept any kind, and then fail
// much later or check a different model than intended.
func checkValue(operator, old, value string) (string, error) {
	whole := config.IsValue(value)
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
