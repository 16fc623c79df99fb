package smt

import "strings"

// maxTerm is the size in bytes of the largest SMT term. A value is copied at each use, so a term can
// double in size with each expression.
const maxTerm = 16 << 20

func call(f string, args ...string) string {
	if len(args) == 0 {
		return f
	}
	size := 0
	for _, arg := range args {
		size += len(arg)
	}
	if size > maxTerm {
		refuse("a formula expands to more than %d bytes", maxTerm)
	}
	return "(" + f + " " + strings.Join(args, " ") + ")"
}

func and(terms ...string) string { return call("and", append([]string{"true"}, terms...)...) }
func or(terms ...string) string  { return call("or", append([]string{"false"}, terms...)...) }
func not(term string) string     { return call("not", term) }
func implies(a, b string) string { return call("=>", a, b) }

func choose(c, a, b string) string {
	if a == b {
		return a
	}
	return call("ite", c, a, b)
}
