package powerfs

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// readerCases rewrite the file a while a reader opens and closes it. ext4 forgets a truncation to zero at the first
// release of any open file of the inode, so the writer's close then starts no write-back.
var readerCases = map[string]struct {
	commands   string
	mayBeEmpty bool
}{
	"opened after the truncation":  {"exec 3>a; cat a; printf xxxxxx >&3; exec 3>&-", true},
	"opened before the truncation": {"exec 4<a; exec 3>a; exec 4<&-; printf xxxxxx >&3; exec 3>&-", true},
	"closed before the truncation": {"cat a; exec 3>a; printf xxxxxx >&3; exec 3>&-", false},
	"closed after the write":       {"exec 3>a; printf xxxxxx >&3; cat a", false},
}

func rewriteBesideReader(t *testing.T, dir, commands string) {
	shell(t, dir, "printf aaaa >a; sync a .; "+commands+"; mkdir d; sync .")
}

func TestCloseOfAReaderEndsTheFlushOnClose(t *testing.T) {
	host := newHost(t)
	for name, c := range readerCases {
		t.Run(name, func(t *testing.T) {
			d := host.Boot(nil)
			rewriteBesideReader(t, d.Dir(), c.commands)
			isEmpty := func(after Aftermath) bool { return after.Disk.tree()["a"] == "" }
			require.Equal(t, c.mayBeEmpty, slices.ContainsFunc(d.Snapshot().PowerLosses(false, nil), isEmpty))
		})
	}
}

func TestCloseOfAReaderEndsTheFlushOnCloseOfExt4(t *testing.T) {
	ext4, dir := mounted(t, Ext4)
	for name, c := range readerCases {
		t.Run(name, func(t *testing.T) {
			top := filepath.Join(dir, name)
			require.NoError(t, os.Mkdir(top, 0o755))
			rewriteBesideReader(t, top, c.commands)
			losePower(t, ext4)
			require.Equal(t, c.mayBeEmpty, readTree(t, top)["a"] == "")
		})
	}
}
