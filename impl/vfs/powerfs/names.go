package powerfs

import "cmp"

// A NameFilter returns a path as a report may show it, because a program may put a password into the name of a file. It must
// keep the elements of the path, and should keep different paths apart.
type NameFilter interface{ Name(path string) string }

// FilterNames makes every path that leaves this package pass a filter, except for those of Files. A Selector matches
// both forms of a path, and Trap.Covers and Trap.Omit get the actual one.
func (l *watchList) FilterNames(f NameFilter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.names = f
}

// FilterNames is Disk.FilterNames for the disks that Boot adds from now on.
func (h *Host) FilterNames(f NameFilter) { h.root.FilterNames(f) }

// naming holds what the filter has replaced in a Call.
type naming struct {
	filter               NameFilter // nil unless the call has passed one
	actualPath, actualTo string
}

func shown(f NameFilter, path string) string {
	if f == nil || path == "" {
		return path
	}
	return f.Name(path)
}

// filtered returns a call whose paths have passed the filter once. The caller holds the lock.
func (l *watchList) filtered(c Call) Call {
	if l.names != nil && c.filter == nil {
		c.naming = naming{l.names, c.Path, c.To}
		c.Path, c.To = shown(l.names, c.Path), shown(l.names, c.To)
	}
	return c
}

// actual returns the path that the program has used.
func (c Call) actual() string { return cmp.Or(c.actualPath, c.Path) }
