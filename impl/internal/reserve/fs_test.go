package reserve

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs"
)

// fullDisk has nothing free but what its ballast releases. Each of its calls needs the same room.
type fullDisk struct {
	vfs.FS
	ballast, needed int64
	calls           int
}

func (d *fullDisk) Usage() (free, total int64) { return maxBallast - d.ballast, 1 << 40 }
func (d *fullDisk) Ballast() int64             { return d.ballast }
func (d *fullDisk) Release() bool              { return Release(d) }
func (d *fullDisk) Wrote(int)                  {}

func (d *fullDisk) ResizeBallast(_, to int64) error {
	d.ballast = to
	return nil
}

func (d *fullDisk) call() error {
	d.calls++
	if free, _ := d.Usage(); free < d.needed {
		return vfs.ErrNoSpace
	}
	return nil
}

func (d *fullDisk) Create(vfs.Label, string) (vfs.File, error) { return nil, d.call() }
func (d *fullDisk) Open(string) (vfs.File, error)              { return nil, d.call() }
func (d *fullDisk) Rename(vfs.Label, string, string) error     { return d.call() }
func (d *fullDisk) Mkdir(vfs.Label, string) error              { return d.call() }
func (d *fullDisk) Link(vfs.Label, string, string) error       { return d.call() }

type fullFile struct {
	vfs.File
	disk *fullDisk
}

func (f fullFile) WriteAt(vfs.Label, []byte, int64) (int, error) { return 0, f.disk.call() }
func (f fullFile) Truncate(vfs.Label, int64) error               { return f.disk.call() }

// Every call that is retried gets as much of the ballast as it needs, and gives up after few attempts if that is too little.
func TestRetriesAreFew(t *testing.T) {
	const mostAttempts = 20
	errorOf := func(_ any, err error) error { return err }
	for name, call := range map[string]func(vfs.FS, vfs.File) error{
		"create":   func(fs vfs.FS, _ vfs.File) error { return errorOf(fs.Create("test", "a")) },
		"open":     func(fs vfs.FS, _ vfs.File) error { return errorOf(fs.Open("a")) },
		"rename":   func(fs vfs.FS, _ vfs.File) error { return fs.Rename("test", "a", "b") },
		"mkdir":    func(fs vfs.FS, _ vfs.File) error { return fs.Mkdir("test", "a") },
		"link":     func(fs vfs.FS, _ vfs.File) error { return fs.Link("test", "a", "b") },
		"write":    func(_ vfs.FS, f vfs.File) error { return errorOf(f.WriteAt("test", nil, 0)) },
		"truncate": func(_ vfs.FS, f vfs.File) error { return f.Truncate("test", 1) },
	} {
		for _, c := range []struct {
			needed, left int64
			err          error
		}{
			{needed: 1, left: maxBallast - MaxStep},
			{needed: singleSteps * MaxStep, left: maxBallast - singleSteps*MaxStep},
			{needed: maxBallast},
			{needed: maxBallast + 1, err: vfs.ErrNoSpace},
		} {
			d := &fullDisk{ballast: maxBallast, needed: c.needed}
			require.Equal(t, c.err, call(Wrap(d, d), reservedFile{fullFile{disk: d}, d}), "%s of %d bytes", name, c.needed)
			require.Equal(t, c.left, d.ballast, "%s of %d bytes", name, c.needed)
			require.LessOrEqual(t, d.calls, mostAttempts, "%s of %d bytes", name, c.needed)
		}
	}
}
