package powerfs

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

var ext4Seeds = flag.Uint64("ext4-seeds", 0, "the number of seeds of TestDiskAgreesWithExt4, in place of the suite's")

// TestDiskAgreesWithExt4 makes the same random calls on a Disk and on ext4, and cuts the power. The model must allow what
// ext4 has left, and PowerLosses must try each kind of damage that it has.
func TestDiskAgreesWithExt4(t *testing.T) {
	host := newHost(t)
	ext4, ext4Dir := mounted(t, Ext4)
	seeds := uint64(40)
	if suite.Exhaustive() {
		seeds = 2000
	}
	if *ext4Seeds > 0 {
		seeds = *ext4Seeds
	}
	seen, tried := map[string]int{}, map[string]int{}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			d := host.Boot(nil)
			defer host.Remove(d)
			s, calls := callBoth(t, seed, d, ext4, ext4Dir)
			losePower(t, ext4)
			left := readTree(t, ext4Dir)
			o, found := s.explain(left)
			require.True(t, found, "the model does not allow\n%s\nafter\n%s\nIt expects\n%s", left, calls, s.after(s.journaled(s.unsynced())).tree())
			for kind := range o.damage() {
				seen[kind]++
			}
			for kind := range requireSample(t, s) {
				tried[kind]++
			}
		})
	}
	for _, kind := range slices.Sorted(maps.Keys(tried)) {
		t.Logf("%s: left by ext4 in %d seeds, tried in %d", kind, seen[kind], tried[kind])
	}
	for kind := range seen {
		require.Positive(t, tried[kind], kind)
	}
}

// TestDiskKeepsWhatExt4Keeps has calls after which ext4 leaves only one state, although POSIX allows more.
func TestDiskKeepsWhatExt4Keeps(t *testing.T) {
	host := newHost(t)
	ext4, ext4Dir := mounted(t, Ext4)
	for name, commands := range map[string]string{
		"write to preallocated space": "fallocate -l 8192 c; sync c; rm b; printf x 1<>c; sync -d c",
		"write to a hole":             "truncate -s 8192 c; sync c; rm b; printf x 1<>c; sync -d c",
		"append":                      "rm b; printf x >>a; sync -d a",
		"chmod":                       "rm b; chmod 600 a; sync a",
		"rename":                      "rm b; mv a c; sync c",
		"direct write":                "dd if=b of=a bs=512 conv=sync,notrunc oflag=direct; sync .",
		"fsync of the parent":         "rm b; sync ..",
	} {
		t.Run(name, func(t *testing.T) {
			d, top := host.Boot(nil), filepath.Join(ext4Dir, name)
			require.NoError(t, os.Mkdir(top, 0o755))
			for _, dir := range []string{d.Dir(), top} {
				shell(t, dir, "printf aaaa >a; printf bbbb >b; sync a b .; "+commands)
			}
			losePower(t, ext4)
			s := d.Snapshot()
			require.Greater(t, len(s.PowerLosses(true, nil)), 1)
			for _, after := range s.PowerLosses(false, nil) {
				require.Equal(t, readTree(t, top), after.Disk.tree())
			}
		})
	}
}

// callBoth makes a seed's calls on both disks, compares their results, and cuts the power of ext4. In three of four seeds,
// commits and write-backs fall between the calls.
func callBoth(t *testing.T, seed uint64, d *Disk, ext4 Volume, ext4Dir string) (_ *Snapshot, calls string) {
	begin := func(v Volume, dir string) *caller {
		c := &caller{Rand: rand.New(rand.NewPCG(seed, 0)), root: filepath.Join(dir, "top")}
		require.NoError(t, errors.Join(empty(dir), os.MkdirAll(c.at("d"), 0o755)))
		require.NoError(t, errors.Join(os.WriteFile(c.at("a"), c.data(c.offset()), 0o640), v.Sync()))
		return c
	}
	a, b, kernel := begin(ext4, ext4Dir), begin(d, d.Dir()), rand.New(rand.NewPCG(seed, 1))
	defer a.close()
	defer b.close()
	for left := 8 + seed*7%71; left > 0; left-- {
		want := a.call()
		calls += want
		require.Equal(t, want, b.call(), calls)
		if seed%3 == 0 { // a stat makes the next time stamp differ, and so changes what an fsync commits
			require.Equal(t, a.state(t), b.state(t), calls)
		}
		if seed%4 != 0 && (left == 1 || kernel.IntN(5) == 0) {
			calls += a.background(kernel)
		}
	}
	require.NoError(t, ext4.CutPower())
	return d.Snapshot(), calls
}

// requireSample checks the states of PowerLosses, and returns the kinds of damage in those without an assumption.
func requireSample(t *testing.T, s *Snapshot) map[string]bool {
	kinds, underPOSIX := map[string]bool{}, map[uint64]bool{}
	for _, after := range s.PowerLosses(true, nil) {
		underPOSIX[after.Disk.Digest()] = true
	}
	for _, after := range s.PowerLosses(false, nil) {
		require.False(t, after.Loss.OnlyPOSIX)
		require.True(t, underPOSIX[after.Disk.Digest()])
		if after.Loss.Assumption == "" {
			maps.Copy(kinds, after.outcome.damage())
		}
	}
	return kinds
}

// damage returns the kinds of damage that an outcome does to the changes.
func (o outcome) damage() map[string]bool {
	kinds := map[string]bool{}
	for i, end := range o.visibleEnds() {
		c, kind := &o[i], ""
		shows := end > c.parts[0].Offset
		switch {
		case c.kept():
			continue
		case c.cut > 0 && !c.keepsSomeData():
			kind = "zeros up to a page boundary"
		case c.cut > 0:
			kind = "the file ends at a page boundary"
		case shows && c.keepsSomeData() && c.keepsAllData():
			kind = "the data without the length"
		case shows && c.keepsSomeData() && c.pages[0].kept == 0:
			kind = "a later page without the first"
		case shows && c.keepsSomeData():
			kind = "the first page without a later one"
		case shows && c.extends() && c.keepsMetadata && c.withinBlock:
			kind = "zeros within the last block"
		case shows && c.extends() && c.keepsMetadata && c.flushed > 0:
			kind = "zeros after a replacing rename or a rewrite"
		case shows && c.extends() && c.keepsMetadata:
			kind = "zeros in a new block"
		case slices.ContainsFunc(o[i+1:], func(later change) bool { return later.kept() }):
			kind = "lost, although a later change is kept"
		default:
			kind = "lost"
		}
		if c.parts[0].Names() {
			kinds["name: "+kind] = true
		} else if c.Kind == Truncate {
			kinds["truncation: "+kind] = true
		} else {
			kinds["write: "+kind] = true
		}
	}
	return kinds
}

// tree holds the contents of a disk by path. The path of a directory ends with a slash.
type tree map[string]string

// String prints each run of equal bytes as its value and its end.
func (tr tree) String() (text string) {
	for _, name := range slices.Sorted(maps.Keys(tr)) {
		text += name
		for i, data := 0, tr[name]; i < len(data); i++ {
			if i+1 == len(data) || data[i] != data[i+1] {
				text += fmt.Sprintf(" %02x..%d", data[i], i+1)
			}
		}
		text += "\n"
	}
	return text
}

func readTree(t *testing.T, dir string) tree {
	tr := tree{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		require.NoError(t, err)
		name, err := filepath.Rel(dir, path)
		var data []byte
		if e.IsDir() {
			name += "/"
		} else if e.Type().IsRegular() {
			data, err = os.ReadFile(path)
		}
		tr[name] = string(data)
		return err
	}))
	return tr
}

func (s *Snapshot) tree() tree {
	tr := tree{}
	for _, f := range s.files() {
		if f.Dir {
			f.Path += "/"
		}
		tr[f.Path] = string(f.data.Bytes())
	}
	return tr
}

// explain searches for an outcome that leaves exactly the given files, and that ext4's rules allow. For each end of the
// journal, it fits the lengths and then the pages.
func (s *Snapshot) explain(want tree) (_ outcome, found bool) {
	none := s.unsynced()
	ends := []int{s.journal.certain}
	for _, c := range none {
		if c.number > s.journal.certain {
			ends = append(ends, c.number)
		}
	}
	for _, committed := range ends {
		o := none.clone()
		o.completeOnExt4(committed)
		for _, f := range s.after(o).files() {
			if data, exists := want[f.Path]; exists && data != string(f.data.Bytes()) {
				o.fitLength(f.id, int64(len(data)))
				s.fitPages(o, f.id, []byte(data))
			}
		}
		if s.possibleOnExt4(o) && maps.Equal(want, s.after(o).tree()) {
			return o, true
		}
	}
	return nil, false
}

// fitLength keeps the lengths of a file's appends, oldest first, until it has the given one.
func (o outcome) fitLength(file uint64, length int64) {
	for i := range o {
		if c := &o[i]; c.inode() == file && c.extends() && o.lengths()[file] < length {
			c.keepMetadata()
			if o.lengths()[file] > length {
				c.cut = length
			}
		}
	}
}

// fitPages keeps the writes to each page of a file, oldest first, until that page has the given data.
func (s *Snapshot) fitPages(o outcome, file uint64, want []byte) {
	pageOf := func(data []byte, at int64) []byte { return data[min(int(at), len(data)):min(int(at)+page, len(data))] }
	for _, c := range o {
		if c.inode() != file {
			continue
		}
		files := s.after(o).files()
		data := files[slices.IndexFunc(files, func(f File) bool { return f.id == file })].data.Bytes()
		for k, p := range c.pages {
			if !bytes.Equal(pageOf(data, p.offset), pageOf(want, p.offset)) {
				c.pages[k].keep()
			}
		}
	}
}
