// Package text formats the phrases that commands and reports share.
package text

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize/english"
)

// Plural returns "1 replica", "3 replicas" or "21 properties". Unlike english.Plural it does not
// group digits, because scripts read these numbers.
func Plural(n int, noun string) string { return fmt.Sprint(n, " ", english.PluralWord(n, noun, "")) }

// Reason strips the name of the property from the beginning of a violation's reason.
func Reason(property, reason string) string {
	return strings.TrimPrefix(reason, property+": ")
}

// OtherSeeds lists the seeds other than skip, shortened to fit on one line.
func OtherSeeds(seeds []uint64, skip uint64) string {
	const limit = 20
	var out []string
	for _, s := range seeds {
		if s != skip {
			out = append(out, strconv.FormatUint(s, 10))
		}
	}
	if n := len(out) - limit; n > 0 {
		out = append(out[:limit], fmt.Sprintf("and %d more", n))
	}
	return strings.Join(out, ", ")
}
