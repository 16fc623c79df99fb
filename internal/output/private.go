package output

import (
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync"
)

// Private is the directory for what other programs have printed or stored, which may hold passwords. It lies outside a command's
// output, so that the output can be shared, and only its owner can read it. It is safe for concurrent use.
type Private struct {
	output string
	// exclusive and force are set by ExclusiveBeside.
	exclusive, force bool

	once sync.Once
	path string
	err  error
}

// PrivateBeside returns the private directory of an output file or directory: out/.probe.private for out/probe. It is
// a new temporary directory if output is "", or if that place cannot be used, as beside a container's volume.
func PrivateBeside(output string) *Private { return &Private{output: output} }

// ExclusiveBeside is PrivateBeside for a command that replaces whatever the directory holds. The user may have moved the
// output of an earlier command in order to keep it, so without force the command takes the next free directory,
// such as out/.probe.2.private. With force, it takes the latest.
func ExclusiveBeside(output string, force bool) *Private {
	return &Private{output: output, exclusive: true, force: force}
}

// Create creates the directory at its first call, and returns its path.
func (p *Private) Create() (string, error) {
	p.once.Do(func() {
		p.path = p.choose()
		if p.output == "" || !makePrivate(p.path) {
			p.path, p.err = os.MkdirTemp("", "purgelab-private-")
		}
	})
	return p.path, p.err
}

// Mirror returns the private counterpart of a directory within the output. It returns any other directory unchanged.
func (p *Private) Mirror(dir string) (string, error) {
	within, err := filepath.Rel(p.output, dir)
	if err != nil || !filepath.IsLocal(within) {
		return dir, nil
	}
	root, err := p.Create()
	return filepath.Join(root, within), err
}

func (p *Private) choose() string {
	latest := 1
	for p.exclusive && isUsed(p.sibling(latest+1)) {
		latest++
	}
	if p.exclusive && !p.force && isUsed(p.sibling(latest)) {
		latest++
	}
	return p.sibling(latest)
}

func (p *Private) sibling(number int) string {
	absolute, _ := filepath.Abs(p.output) // the name of "." is known only so
	name := filepath.Base(absolute)
	if number > 1 {
		name += "." + strconv.Itoa(number)
	}
	return filepath.Join(p.output, "..", "."+name+".private")
}

const gitignore = ".gitignore"

// isUsed reports whether a private directory holds a file of a command.
func isUsed(dir string) (used bool) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == dir || entry.IsDir() || entry.Name() == gitignore {
			return nil
		}
		used = true
		return fs.SkipAll
	})
	return used
}

// makePrivate reports whether dir is now a directory that only this user can read, and that Git ignores.
func makePrivate(dir string) bool {
	_ = os.MkdirAll(filepath.Dir(dir), 0o755) // Lstat shows a failure
	_ = os.Mkdir(dir, 0o700)
	if info, err := os.Lstat(dir); err != nil || !info.IsDir() || os.Chmod(dir, 0o700) != nil {
		return false
	}
	_, absent := os.Lstat(filepath.Join(dir, gitignore))
	return absent == nil || WriteFile(filepath.Join(dir, gitignore), []byte("*\n")) == nil
}
