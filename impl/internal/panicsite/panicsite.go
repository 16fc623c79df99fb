// Package panicsite says where a recovered panic was raised, in one line that fits an error message.
package panicsite

import (
	"fmt"
	"runtime"
	"strings"
)

// maxFrames is the number of frames that Describe names.
const maxFrames = 6

// Describe returns the innermost frames of the current panic, innermost first and without those of
// the runtime. It must be called during a deferred call, and returns "" if there is no panic.
func Describe() string {
	var pcs [40]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(1, pcs[:])])
	var where []string
	panicking := false
	for more := true; more && len(where) < maxFrames; {
		var f runtime.Frame
		f, more = frames.Next()
		if panicking && f.Function != "" && !strings.HasPrefix(f.Function, "runtime.") {
			where = append(where, fmt.Sprintf("%s:%d", f.Function[strings.LastIndexByte(f.Function, '/')+1:], f.Line))
		}
		panicking = panicking || f.Function == "runtime.gopanic"
	}
	return strings.Join(where, " < ")
}
