package search

import (
	"slices"

	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/script"
)

// source is the plan of the short scripts, or that of the faults at their calls.
type source interface {
	// Next returns scripts that can share a broker, the required ones first, or nil if none is ready.
	Next() []*exhaustive.Case
	// RequiredLeft reports whether Next has yet to return a required script.
	RequiredLeft() bool
	// Requires reports whether a pass needs a script that Next has just returned.
	Requires(*exhaustive.Case) bool
	// Decided records that a script has passed or failed.
	Decided(*exhaustive.Case)
	// Missing names the required scripts that are not decided.
	Missing() []string
	Scopes() []Scope
}

// scripts hands out some further required scripts, each alone, beside those of its source.
type scripts struct {
	source
	extra  []*exhaustive.Case
	issued int
	// names describes each extra script, and is empty once that is decided.
	names []string
	// early counts the extra scripts that run first. The others follow the required ones of source.
	early int
	// onlyRequired drops the other scripts; see OnlyRequired.
	onlyRequired bool
}

func (s *scripts) require(name string, steps *script.Script) {
	s.extra, s.names = append(s.extra, &exhaustive.Case{Script: steps}), append(s.names, name)
}

func (s *scripts) Next() []*exhaustive.Case {
	switch {
	case s.issued < len(s.extra) && (s.issued < s.early || !s.source.RequiredLeft()):
		s.issued++
		return s.extra[s.issued-1 : s.issued]
	case !s.onlyRequired:
		return s.source.Next()
	case s.source.RequiredLeft():
		return slices.DeleteFunc(s.source.Next(), func(c *exhaustive.Case) bool { return !s.Requires(c) })
	}
	return nil
}

func (s *scripts) RequiredLeft() bool { return s.issued < len(s.extra) || s.source.RequiredLeft() }

func (s *scripts) Decided(c *exhaustive.Case) {
	if i := slices.Index(s.extra, c); i >= 0 {
		s.names[i] = ""
	} else {
		s.source.Decided(c)
	}
}

func (s *scripts) Missing() []string {
	return slices.DeleteFunc(slices.Concat(s.names, s.source.Missing()), func(name string) bool { return name == "" })
}
