package models

import (
	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/sany"
)

// readConfig returns the configuration of model m of the specification in dir.
func (m Model) readConfig(dir string) (config.File, error) {
	return config.Read(tlc.Locate(dir, m.Cfg))
}

func checksProperties(cfg config.File) bool { return cfg.Properties() != nil }

// analysedModel describes a configuration of the given modules to package sany.
func analysedModel(cfg config.File, modules ...string) sany.Model {
	m := sany.Model{
		Modules: modules, Specification: cfg.Name(config.Specification), Next: cfg.Name(config.Next),
		View: cfg.Name(config.View), Symmetry: cfg.Name(config.Symmetry),
		Formulas: cfg.Names(config.Invariant, config.Property, config.Constraint, config.ActionConstraint),
		Replaced: map[string]string{}, Values: map[string]string{},
	}
	for _, a := range cfg.Constants() {
		name := a.Name
		if a.Module != "" {
			name = a.Module + "!" + name
		}
		if a.Operator == "<-" {
			m.Replaced[name] = a.Value
		} else {
			m.Values[name] = a.Value
		}
	}
	return m
}

// sameConfig reports whether two configurations differ at most in their comments and blank lines.
func sameConfig(a, b config.File) bool { return significant(a.String()) == significant(b.String()) }
