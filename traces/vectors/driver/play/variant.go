package play

import (
	"fmt"

	"github.com/dustin/go-humanize"

	"purgelab/internal/text"
	"purgelab/traces/vectors/driver/fill"
	"purgelab/traces/vectors/driver/inject"
)

// A Variant is a way to run cases.
type Variant struct {
	posix bool // a power loss may leave what only POSIX allows
	// At most one of these is set. A case does not see its Filling, and begins with its segments.
	Filling  *fill.Filling
	segments *fill.Segments
	costly   bool // see hasCostlyViews; only for segments
}

// wrap returns the injector for one run. Only the driver's disk has a filling.
func (v Variant) wrap(in inject.Injector) inject.Injector {
	switch {
	case v.Filling != nil:
		return v.Filling.Wrap(in.(*inject.Directory))
	case v.segments != nil:
		return v.segments.Wrap(in.(*inject.Directory))
	}
	return in
}

// filled reports whether the log has messages before the case begins.
func (v Variant) filled() bool { return v.Filling != nil || v.segments != nil }

// costlyViewBytes is the size of a filling's remaining messages from which a run with a fault takes fewer views.
const costlyViewBytes = 1 << 20

// hasCostlyViews reports whether the log keeps so much of the filling that a view costs about as much as a recovery.
func (v Variant) hasCostlyViews() bool {
	if v.segments != nil {
		return v.costly
	}
	if v.Filling == nil || !v.Filling.KeepsBulk() {
		return false
	}
	_, bytes := v.Filling.Size()
	return bytes > costlyViewBytes
}

func (v Variant) conditions() string {
	if s := v.segments; s != nil {
		size := fmt.Sprintf("%s (%s)", text.Plural(len(s.Names), "message"), humanize.IBytes(uint64(s.BytesFrom(0))))
		if s.Failed() {
			return ", while the driver fills the log with " + size
		}
		return fmt.Sprintf(", on a log filled with %s in %s, called f0, f1 and so on", size, text.Plural(len(s.Rolls)+1, "segment"))
	}
	if v.Filling == nil {
		return ""
	}
	messages, bytes := v.Filling.Size()
	return fmt.Sprintf(", on a segment filled with %d messages (%s), after which the offsets count from 0", messages, humanize.IBytes(uint64(bytes)))
}

// where begins the name of a round.
func (v Variant) where() string {
	switch {
	case v.Filling != nil:
		return "on a filled segment, "
	case v.segments != nil:
		return "on several segments, "
	}
	return ""
}

// levels returns the number of levels whose classes get their faults first. A run on a filling is costly, and has a fixed context.
func (v Variant) levels() int {
	if v.filled() {
		return byNext
	}
	return levels
}
