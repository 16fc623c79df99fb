package minimize

import (
	"slices"
	"strings"
)

// tuned returns the name=value pairs of the run's --tune.
func (c *runCase) tuned() []string {
	return strings.FieldsFunc(c.base.Tune, func(r rune) bool { return r == ',' })
}

// withoutTuned returns the run with the default for the pairs of tuned from one index up to another, or nil if the
// other settings need one of them.
func withoutTuned(c *runCase, from, to int) *runCase {
	d := *c
	d.base.Tune = strings.Join(slices.Delete(c.tuned(), from, to), ",")
	if s := d.settings(); from == to || s.Complete() != nil {
		return nil
	}
	return &d
}
