package play

import (
	"fmt"

	"github.com/dustin/go-humanize"

	"purgelab/traces/vectors/driver/fill"
	"purgelab/traces/vectors/driver/inject"
)

// A Variant is a way to run cases.
type Variant struct {
	posix   bool          // a power loss may leave what only POSIX allows
	Filling *fill.Filling // may be nil
}

// wrap returns the injector for one run. Only the driver's disk has a filling.
func (v Variant) wrap(in inject.Injector) inject.Injector {
	if v.Filling == nil {
		return in
	}
	return v.Filling.Wrap(in.(*inject.Directory))
}

// costlyViewBytes is the size of a filling's remaining messages from which a run with a fault takes fewer views.
const costlyViewBytes = 1 << 20

// hasCostlyViews reports whether the log keeps so much of the filling that a view costs about as much as a recovery.
func (v Variant) hasCostlyViews() bool {
	if v.Filling == nil || !v.Filling.KeepsBulk() {
		return false
	}
	_, bytes := v.Filling.Size()
	return bytes > costlyViewBytes
}

func (v Variant) conditions() string {
	if v.Filling == nil {
		return ""
	}
	messages, bytes := v.Filling.Size()
	return fmt.Sprintf(", on a segment filled with %d messages (%s), after which the offsets count from 0", messages, humanize.IBytes(uint64(bytes)))
}

// levels returns the number of levels that a smoke run covers. A run on a filling is costly, and has a fixed context.
func (v Variant) levels() int {
	if v.Filling != nil {
		return byContext
	}
	return levels
}
