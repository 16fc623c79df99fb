package lostwrite

import (
	"fmt"
	"path"
	"runtime"
	"slices"
	"strings"
)

// A Frame is a line of the replica's source.
type Frame struct {
	// File is relative to the root of the repository.
	File     string `json:"file"`
	Line     int    `json:"line"`
	Function string `json:"function"`
}

func (f Frame) String() string { return fmt.Sprintf("%s:%d (%s)", f.File, f.Line, f.Function) }

// A Site is the place in the replica that has made a disk call.
type Site struct {
	Label string `json:"label,omitempty"`
	// Stack holds the line of the call, and then those of its callers. It is empty if the simulator has made the call.
	Stack []Frame `json:"stack,omitempty"`
	// Buffered is set if the call has appended to a write buffer.
	Buffered bool `json:"buffered,omitempty"`
}

func (s Site) String() string {
	if len(s.Stack) == 0 {
		return s.Label
	}
	text := strings.TrimPrefix(s.Label+", at "+s.Stack[0].String(), ", ")
	if s.Buffered {
		text += ", through a write buffer"
	}
	return text
}

// Callers names the rest of the stack, or is empty.
func (s Site) Callers() string {
	var names []string
	for _, f := range s.Stack[min(1, len(s.Stack)):] {
		names = append(names, f.String())
	}
	return strings.Join(names, ", from ")
}

// maxFrames is the length of Site.Stack.
const maxFrames = 4

// stack holds program counters, the innermost first.
type stack [20]uintptr

func callers() (s stack) {
	runtime.Callers(4, s[:])
	return s
}

// root is the prefix that the build has given to the paths of the repository's files.
var root = func() string {
	_, file, _, _ := runtime.Caller(0)
	return strings.TrimSuffix(file, "linearizability/run/lostwrite/site.go")
}()

// passesOn reports whether a file only passes disk calls on, or is no part of a replica.
func passesOn(file string) bool {
	return !strings.HasPrefix(file, "impl/") ||
		slices.ContainsFunc([]string{"impl/vfs/", "impl/host/", "impl/sim/", "impl/internal/reserve/fs.go", "impl/storage/engine/flat/fence.go"},
			func(prefix string) bool { return strings.HasPrefix(file, prefix) })
}

func (c *call) site() Site {
	s := Site{Label: string(c.Label), Buffered: c.buffered}
	frames := runtime.CallersFrames(slices.DeleteFunc(slices.Clone(c.stack[:]), func(pc uintptr) bool { return pc == 0 }))
	for more := true; more && len(s.Stack) < maxFrames; {
		var f runtime.Frame
		f, more = frames.Next()
		file := strings.TrimPrefix(f.File, root)
		_, function, _ := strings.Cut(path.Base(f.Function), ".")
		if !passesOn(file) {
			s.Stack = append(s.Stack, Frame{file, f.Line, strings.NewReplacer("(*", "", ")", "").Replace(function)})
		}
	}
	return s
}
