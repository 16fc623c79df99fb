package output

import (
	"os"
	"path/filepath"
	"sync"
)

// Private is the directory for what other programs have printed or stored, which may hold passwords. It lies outside a command's
// output, so that the output can be shared, and only its owner can read it. It is safe for concurrent use.
type Private struct {
	output string

	once sync.Once
	path string
	err  error
}

// PrivateBeside returns the private directory of an output file or directory: out/.probe.private for out/probe. It is
// a new temporary directory if output is "", or if that place cannot be used, as beside a container's volume.
func PrivateBeside(output string) *Private { return &Private{output: output} }

// Create creates the directory at its first call, and returns its path.
func (p *Private) Create() (string, error) {
	p.once.Do(func() {
		p.path = p.sibling()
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

func (p *Private) sibling() string {
	absolute, _ := filepath.Abs(p.output) // the name of "." is known only so
	return filepath.Join(p.output, "..", "."+filepath.Base(absolute)+".private")
}

// makePrivate reports whether dir is now a directory that only this user can read, and that Git ignores.
func makePrivate(dir string) bool {
	_ = os.MkdirAll(filepath.Dir(dir), 0o755) // Lstat shows a failure
	_ = os.Mkdir(dir, 0o700)
	info, err := os.Lstat(dir)
	return err == nil && info.IsDir() && os.Chmod(dir, 0o700) == nil && WriteFile(filepath.Join(dir, ".gitignore"), []byte("*\n")) == nil
}
