package foreign

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"

	"purgelab/linearizability/internal/form"
)

// Times are stored as fixed-point numbers, because a float64 is too imprecise for a count of
// nanoseconds since 1970.
const (
	fractionDigits = 18
	wholeUnit      = 1e18
	nanosecond     = wholeUnit / 1e9
	maxExponent    = 400
)

// stamp is a time in a history file's own unit. An ISO-8601 time is in seconds since 1970.
type stamp struct {
	whole    int64
	fraction int64 // 0 <= fraction < wholeUnit
	text     int   // 1 + index in clock.texts, or 0 if the time was written as an integer
}

func (s stamp) compare(t stamp) int {
	if s.whole != t.whole {
		return cmp.Compare(s.whole, t.whole)
	}
	return cmp.Compare(s.fraction, t.fraction)
}

// plus returns s plus a non-negative delay, or the largest time if the sum would overflow.
func (s stamp) plus(delay stamp) stamp {
	if s.whole >= math.MaxInt64-delay.whole {
		return stamp{whole: math.MaxInt64, fraction: wholeUnit - 1}
	}
	fraction := s.fraction + delay.fraction
	return stamp{whole: s.whole + delay.whole + fraction/wholeUnit, fraction: fraction % wholeUnit}
}

// timeKind is a way of writing times. Times of different kinds cannot be compared.
type timeKind string

const (
	numericTime timeKind = "a number"
	zonedTime   timeKind = "an ISO-8601 time with a zone"
	localTime   timeKind = "an ISO-8601 time without a zone"
)

// clock parses the times of one history.
type clock struct {
	kind  timeKind // kind of the first time that was read
	texts blocks[string]
}

func (c *clock) parse(v *form.Value) (stamp, error) {
	kind := numericTime
	s, ok := parseDecimal(v.Text)
	if !ok {
		s, kind, ok = parseISO(v.Text)
	}
	if !ok {
		return s, v.Errorf("expected a number such as 1200.5 or an ISO-8601 time such as 2026-01-31T10:00:00.5Z, got %s", v)
	}
	if c.kind = cmp.Or(c.kind, kind); c.kind != kind {
		return s, v.Errorf("expected %s like the times before it, got %s", c.kind, v)
	}
	if !allDigits(v.Text) {
		*c.texts.add() = strings.Clone(v.Text)
		s.text = c.texts.len
	}
	return s, nil
}

func (c *clock) text(s stamp) string {
	if s.text == 0 {
		return strconv.FormatInt(s.whole, 10)
	}
	return *c.texts.at(s.text - 1)
}

func allDigits(s string) bool {
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	return s != ""
}

// parseDecimal reads 12, -1.5 or 2.5e-3. It drops digits beyond fractionDigits,
// which can make two times equal but never reorders them.
func parseDecimal(text string) (s stamp, ok bool) {
	var err error
	if allDigits(text) {
		s.whole, err = strconv.ParseInt(text, 10, 64)
		return s, err == nil
	}
	text, negative := strings.CutPrefix(strings.TrimPrefix(text, "+"), "-")
	digits, point, ok := splitDecimal(text)
	if !ok {
		return s, false
	}
	digit := func(i int) int64 {
		if i < 0 || i >= len(digits) {
			return 0
		}
		return int64(digits[i] - '0')
	}
	for i := range point {
		if s.whole > (math.MaxInt64-digit(i))/10 {
			return s, false
		}
		s.whole = s.whole*10 + digit(i)
	}
	for i := range fractionDigits {
		s.fraction = s.fraction*10 + digit(point+i)
	}
	if negative {
		s.whole = -s.whole
		if s.fraction > 0 {
			s.whole, s.fraction = s.whole-1, wholeUnit-s.fraction
		}
	}
	return s, true
}

// splitDecimal returns the digits of an unsigned number and how many of them
// stand before the decimal point once the exponent is applied.
func splitDecimal(text string) (digits string, point int, ok bool) {
	if e := strings.IndexAny(text, "eE"); e >= 0 {
		exponent, err := strconv.Atoi(text[e+1:])
		if err != nil || exponent < -maxExponent || exponent > maxExponent {
			return "", 0, false
		}
		text, point = text[:e], exponent
	}
	before, after, _ := strings.Cut(text, ".")
	digits = before + after
	return digits, point + len(before), allDigits(digits)
}

// isoLayouts are the accepted layouts of ISO-8601 times. Each also accepts fractional seconds.
var isoLayouts = []struct {
	layout string
	kind   timeKind
}{
	{time.RFC3339, zonedTime},
	{"2006-01-02T15:04:05", localTime},
	{"2006-01-02T15:04:05Z0700", zonedTime},
	{"2006-01-02T15:04:05Z07", zonedTime},
	{"2006-01-02T15:04:05 Z07:00", zonedTime},
	{"2006-01-02T15:04:05 Z0700", zonedTime},
	{"2006-01-02T15:04:05 UTC", zonedTime},
	{"20060102T150405Z0700", zonedTime},
	{"20060102T150405", localTime},
}

func parseISO(text string) (stamp, timeKind, bool) {
	if date := len(time.DateOnly); len(text) > date && text[date] == ' ' {
		text = text[:date] + "T" + text[date+1:]
	}
	text = strings.ToUpper(text)
	for _, l := range isoLayouts {
		if t, err := time.Parse(l.layout, text); err == nil {
			return stamp{whole: t.Unix(), fraction: int64(t.Nanosecond()) * nanosecond}, l.kind, true
		}
	}
	return stamp{}, "", false
}
