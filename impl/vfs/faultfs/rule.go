// Package faultfs injects faults into any vfs.FS. Its wrappers can be stacked.
//
// A Rule selects disk calls, and gives them a fault. Each is one line of text, in the syntax
// of docs/reference/faults.md#disk-rules:
//
//	fail-before op=sync label=purge.begin nth=2
//	bit-flip op=read path=p0/marker at=20 bit=3 times=0
//
// The first rule that is due applies, but every rule counts each call that it matches.
package faultfs

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Action is the kind of fault that a rule injects into a disk call.
type Action string

// The faults that a rule can inject. docs/reference/faults.md shows the first paragraph of each comment.
const (
	// FailBefore fails any call, which then has no effect.
	FailBefore Action = "fail-before"
	// FailAfter fails a call that changes the disk, although the call has taken effect. An fsync of a file or a directory
	// thus reports a failure when its data is durable.
	FailAfter Action = "fail-after"
	// NoSpace fails a `create`, `write`, `truncate`, `mkdir` or `link` as on a full disk.
	//
	// The error is vfs.ErrNoSpace.
	NoSpace Action = "no-space"
	// ShortWrite fails a write after its first `bytes=` bytes, by default half of them.
	ShortWrite Action = "short-write"
	// SyncForget fails the fsync of a file. The unsynced data never becomes durable, although it can be read until the power
	// fails, and later fsyncs through any handle succeed.
	SyncForget Action = "sync-forget"
	// SyncEvict works like `sync-forget`, but reads lose the data at once.
	SyncEvict Action = "sync-evict"
	// NamesForget fails the fsync of a directory. The unsynced changes of its names never become durable, although they
	// can be seen until the power fails.
	NamesForget Action = "names-forget"
	// DropWrite lets a write succeed, but writes nothing.
	DropWrite Action = "drop-write"
	// Misdirect lets a write succeed, but puts the data `by=` bytes further on, by default 512.
	Misdirect Action = "misdirect"
	// BitFlip lets a call succeed, but flips bit number `bit=` of byte `at=`, modulo the length of the data. With `op=write`
	// it corrupts the stored data, and with `op=read` only the returned data.
	BitFlip Action = "bit-flip"
	// StaleRead lets a read return the contents from before the file's last write. The length is current, so appended
	// bytes read as zeros.
	StaleRead Action = "stale-read"
)

// mutating lists the calls that change the disk. Each carries a vfs.Label that a rule can match.
var mutating = []string{"create", "rename", "remove", "mkdir", "link", "syncdir", "write", "sync", "truncate"}

// fits maps each fault action to the kinds of disk call that it can affect.
var fits = map[Action][]string{
	FailBefore:  append([]string{"open", "read", "list"}, mutating...),
	FailAfter:   mutating,
	NoSpace:     {"create", "write", "truncate", "mkdir", "link"},
	ShortWrite:  {"write"},
	SyncForget:  {"sync"},
	SyncEvict:   {"sync"},
	NamesForget: {"syncdir"},
	DropWrite:   {"write"},
	Misdirect:   {"write"},
	BitFlip:     {"write", "read"},
	StaleRead:   {"read"},
}

// Actions lists all fault actions.
var Actions = []Action{FailBefore, FailAfter, NoSpace, ShortWrite, SyncForget, SyncEvict, NamesForget, DropWrite, Misdirect, BitFlip, StaleRead}

// Rule says which disk calls get an injected fault, and which fault.
type Rule struct {
	Action Action
	Op     string // empty: every call that the action applies to
	Label  string // prefix
	Path   string // pattern; empty: all
	Nth    int    // the first matching call that gets the fault, from 1
	Times  int    // consecutive calls that get the fault; 0: unlimited
	// Arg is bytes= for short-write, by= for misdirect, or at= for bit-flip. Bit is the
	// bit that bit-flip changes.
	Arg, Bit int
}

// argument returns the name and the default value of the numeric parameter that this type of fault
// takes, such as the length of a short write. A rule stores the value in Rule.Arg.
func (a Action) argument() (name string, value int) {
	switch a {
	case ShortWrite:
		return "bytes", half
	case Misdirect:
		return "by", 512
	case BitFlip:
		return "at", 0
	}
	return "", 0
}

// half is the default byte count of a short-write fault. It stands for half of the write's length.
const half = -1

// New returns a rule with action a and default parameters.
func New(a Action) Rule {
	_, arg := a.argument()
	return Rule{Action: a, Nth: 1, Times: 1, Arg: arg}
}

// String prints a rule as Parse reads it; defaults are left out.
func (r Rule) String() string {
	out := []string{string(r.Action)}
	word := func(name, v string) {
		if v != "" {
			out = append(out, name+"="+v)
		}
	}
	num := func(name string, v, d int) {
		if v != d {
			out = append(out, name+"="+strconv.Itoa(v))
		}
	}
	word("op", r.Op)
	word("label", r.Label)
	word("path", r.Path)
	num("nth", r.Nth, 1)
	num("times", r.Times, 1)
	if name, d := r.Action.argument(); name != "" {
		num(name, r.Arg, d)
	}
	num("bit", r.Bit, 0)
	return strings.Join(out, " ")
}

// Parse parses one rule. An error gives the column of the problem, counted from 1.
func Parse(line string) (Rule, error) {
	var r Rule
	at := 0
	bad := func(format string, args ...any) (Rule, error) {
		return Rule{}, fmt.Errorf("faultfs: column %d: "+format, append([]any{at + 1}, args...)...)
	}
	for i, w := range strings.Fields(line) {
		at += strings.Index(line[at:], w)
		if i == 0 {
			if r = New(Action(w)); fits[r.Action] == nil {
				return bad("action %q: must be one of %v", w, Actions)
			}
			at += len(w)
			continue
		}
		name, value, ok := strings.Cut(w, "=")
		argument, _ := r.Action.argument()
		n, notNumber := strconv.Atoi(value)
		number, least := (*int)(nil), 0
		switch {
		case !ok || value == "":
			return bad("%q: must be name=value", w)
		case name == "op":
			if r.Op = value; !slices.Contains(fits[r.Action], value) {
				return bad("op %q: %s applies only to %v", value, r.Action, fits[r.Action])
			}
		case name == "label":
			r.Label = value
		case name == "path":
			if r.Path = value; !legal(value) {
				return bad("path %q: not a valid pattern", value)
			}
		case name == "nth":
			number, least = &r.Nth, 1
		case name == "times":
			number = &r.Times
		case name == argument && argument == "by":
			number, least = &r.Arg, -1<<30
		case name == argument && argument != "":
			number = &r.Arg
		case name == "bit" && r.Action == BitFlip:
			number = &r.Bit
		default:
			return bad("%q: not an option of %s", name, r.Action)
		}
		if number != nil {
			if notNumber != nil || n < least || name == "bit" && n > 7 {
				return bad("%s %q: must be an integer of at least %d", name, value, least)
			}
			*number = n
		}
		at += len(w)
	}
	if r.Action == "" {
		return bad("the rule is empty; it must begin with an action")
	}
	return r, nil
}

func legal(pattern string) bool {
	_, err := path.Match(pattern, "")
	return err == nil
}

// Matches reports whether the rule applies to a disk call with this operation, label and file.
func (r *Rule) Matches(op, label, file string) bool {
	if r.Op != "" && r.Op != op || !slices.Contains(fits[r.Action], op) || !strings.HasPrefix(label, r.Label) {
		return false
	}
	if r.Path == "" {
		return true
	}
	if !strings.Contains(r.Path, "/") {
		file = path.Base(file)
	}
	ok, err := path.Match(r.Path, file)
	return ok && err == nil
}
