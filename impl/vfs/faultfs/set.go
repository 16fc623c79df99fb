package faultfs

import (
	"errors"
	"fmt"

	"purgelab/impl/vfs"
)

// ErrInjected matches every error that a rule makes.
var ErrInjected = errors.New("injected fault")

// Error describes a fault that a rule injected into a disk call.
type Error struct {
	Rule  Rule
	Op    string
	Label vfs.Label
	Path  string
}

func (e *Error) Error() string {
	return fmt.Sprintf("faultfs: %s %s (%s): %v by %s", e.Op, e.Path, e.Label, ErrInjected, e.Rule)
}

// Is matches ErrInjected, vfs.ErrFailed and, for a no-space rule, vfs.ErrNoSpace.
func (e *Error) Is(target error) bool {
	return target == ErrInjected || target == vfs.ErrFailed || target == vfs.ErrNoSpace && e.Rule.Action == NoSpace
}

// Set holds fault rules and counts the calls that each has matched. One Set can wrap a new file
// system after each simulated restart, and the counts continue.
type Set struct {
	rules []counted
	// Hit, if not nil, is called before each injected fault.
	Hit func(*Error)
	// LossySyncs makes a fail-before of a file's sync act as sync-forget.
	LossySyncs bool
	// Tear, if not nil, returns the bytes that a short write keeps of the given number, in place of its rule.
	Tear func(bytes int) int

	hits int
	last map[string]change // last write by path, kept only while a stale-read rule exists
}

type counted struct {
	Rule
	seen int
}

// change records the last write to a file and the bytes that it replaced, for injecting stale reads.
type change struct {
	off int64
	old []byte // the overwritten bytes; shorter than the write if it extended the file
	n   int
}

// NewSet returns a Set that injects faults according to the given rules.
func NewSet(rules ...Rule) *Set {
	s := &Set{last: map[string]change{}}
	s.Add(rules...)
	return s
}

// Add adds rules to the set. They count matching calls from now on.
func (s *Set) Add(rules ...Rule) {
	for _, r := range rules {
		s.rules = append(s.rules, counted{Rule: r})
	}
}

// Clear removes all fault rules from the set.
func (s *Set) Clear() { s.rules = nil }

// Drop removes one rule. The others keep their call counts.
func (s *Set) Drop(r Rule) {
	for i := range s.rules {
		if s.rules[i].Rule == r {
			s.rules = append(s.rules[:i], s.rules[i+1:]...)
			return
		}
	}
}

// Rules returns the rules as they were added.
func (s *Set) Rules() []Rule {
	var out []Rule
	for _, c := range s.rules {
		out = append(out, c.Rule)
	}
	return out
}

// Hits returns the number of calls into which a fault was injected.
func (s *Set) Hits() int { return s.hits }

// Wrap returns a file system that injects the set's faults into under.
func (s *Set) Wrap(under vfs.FS) vfs.FS { return &files{s, under} }

// due counts a call against all rules, and returns the fault to inject, or nil.
func (s *Set) due(op string, label vfs.Label, path string) *Error {
	var hit *Error
	for i := range s.rules {
		c := &s.rules[i]
		if !c.Matches(op, string(label), path) {
			continue
		}
		c.seen++
		if hit == nil && c.seen >= c.Nth && (c.Times == 0 || c.seen < c.Nth+c.Times) {
			hit = &Error{Rule: c.Rule, Op: op, Label: label, Path: path}
		}
	}
	if hit != nil {
		s.hits++
		if s.Hit != nil {
			s.Hit(hit)
		}
	}
	return hit
}

// remembers reports whether writes must save the data that they overwrite. That is needed if any
// configured fault is a stale read, which returns the old data.
func (s *Set) remembers() bool {
	for i := range s.rules {
		if s.rules[i].Action == StaleRead {
			return true
		}
	}
	return false
}
