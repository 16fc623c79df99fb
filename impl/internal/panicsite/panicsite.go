// Package panicsite says where a recovered panic was raised, in one line that fits an error message.
package panicsite

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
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

// InReplica reports whether the current goroutine's stack, which includes that of a panic during a deferred
// call, has a frame of a partition's replica, its storage engine or the metadata plane.
func InReplica() bool {
	stack := string(debug.Stack())
	return slices.ContainsFunc([]string{"replica", "engine", "journal", "meta"}, func(pkg string) bool {
		return strings.Contains(stack, "\npurgelab/impl/"+pkg)
	})
}
