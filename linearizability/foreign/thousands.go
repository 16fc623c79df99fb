package foreign

import (
	"strings"

	"purgelab/linearizability/internal/form"
)

// mayGroupThousands reports whether the digits on both sides of a point or comma could be one whole number.
func mayGroupThousands(before, after string) bool {
	return len(after) == 3 && len(before) <= 3 && allDigits(before) && allDigits(after) && before[0] != '0'
}

// pointUsage finds out whether the points in a table's times are decimal points. Where commas do not separate the cells,
// the table may come from a locale that writes 2500 as 2.500.
type pointUsage struct {
	// doubt is the error for the first time that can be read both ways.
	doubt error
	// decimal is set by a time such as 2.5 or 0.125, and plain by one above 0 that has no point. Without a plain
	// time, both readings give the same order.
	decimal, plain bool
}

func (u *pointUsage) add(cell *form.Value) {
	switch before, after, found := strings.Cut(cell.Text, "."); {
	case !found:
		u.plain = u.plain || strings.ContainsAny(before, "123456789")
	case !mayGroupThousands(before, after):
		u.decimal = u.decimal || allDigits(after)
	case u.doubt == nil:
		u.doubt = cell.Errorf("the point in the time %s may separate thousands or decimals: write %s%s or %[1]s0", cell.Text, before, after)
	}
}

// ambiguity returns an error if the order of the times so far depends on what their points mean.
func (u *pointUsage) ambiguity() error {
	if u.plain && !u.decimal {
		return u.doubt
	}
	return nil
}
