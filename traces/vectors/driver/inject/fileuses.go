package inject

import (
	"slices"
	"strings"
	"sync"

	"purgelab/impl/vfs/powerfs"
)

// maxNames bounds the renames that are followed from one file. Those of directories can nest without end.
const maxNames = 32

// fileUses records which kinds of file a log writes and reads, by FilePattern. A disk sees the first read of each page
// after a boot, so it sees every file that a recovery reads.
type fileUses struct {
	mu sync.Mutex
	// noted holds the calls so far, with their kinds and paths only.
	noted         map[[3]string]bool
	written, read map[string]bool
	renamedTo     map[string][]string
}

// note takes note of a call, and reports whether it has changed nothing.
func (u *fileUses) note(c powerfs.Call) (onlyReads bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.noted == nil {
		u.noted, u.written, u.read, u.renamedTo = map[[3]string]bool{}, map[string]bool{}, map[string]bool{}, map[string][]string{}
	}
	if key := [3]string{c.Kind, c.Path, c.To}; !u.noted[key] {
		u.noted[key] = true
		switch file := FilePattern(c.Path); c.Kind {
		case powerfs.Read:
			u.read[file] = true
		case powerfs.Write:
			u.written[file] = true
		case powerfs.Rename, powerfs.Link:
			to := FilePattern(c.To)
			if !slices.Contains(u.renamedTo[file], to) { // a log may rename a file with a new random name in each op
				u.renamedTo[file] = append(u.renamedTo[file], to)
			}
			u.written[to] = u.written[to] || u.written[file]
		}
	}
	return slices.Contains(powerfs.ReadKinds, c.Kind)
}

// NeverReads implements Injector.
func (d *Directory) NeverReads(path string) bool {
	u := &d.traits.files
	u.mu.Lock()
	defer u.mu.Unlock()
	names := []string{FilePattern(path)}
	for i := 0; i < min(len(names), maxNames); i++ {
		names = append(names, NewPaths(names, u.laterNames(names[i]))...)
	}
	return u.written[names[0]] && !slices.ContainsFunc(names, func(name string) bool { return u.read[name] })
}

// laterNames returns those that a file gets by one rename of itself, or of a directory above it.
func (u *fileUses) laterNames(file string) (names []string) {
	for from, targets := range u.renamedTo {
		if rest, ok := strings.CutPrefix(file, from); ok && (rest == "" || rest[0] == '/') {
			for _, to := range targets {
				names = append(names, to+rest)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
