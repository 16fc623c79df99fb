package powerfs

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// In these states, "61..4" is a run of the byte 0x61 that ends at offset 4.
func TestPowerLossesOnExt4(t *testing.T) {
	const long = "printf %5000s '' | dd bs=5000 iflag=fullblock "
	for name, c := range map[string]struct {
		commands string
		want     []string
	}{
		"append":           {"printf xx >>a", []string{"61..4", "61..4 00..6", "61..4 78..6"}},
		"committed append": {"printf xx >>a; sync .", []string{"61..4 00..6", "61..4 78..6"}},
		"replacement":      {"printf xx >c; mv c a; sync .", []string{"78..2", "00..2"}},
		"preallocated":     {": >c; fallocate -n -l 9 c; printf xx >>c; mv c a; sync .", []string{"", "00..2", "78..2"}},
		"rewrite":          {"printf xx >a; sync .", []string{"78..2", "00..2"}},
		"truncation":       {"truncate -s 2 a", []string{"61..4", "61..2", "61..2 00..4"}},
		"across a boundary": {long + ">>a", []string{
			"61..4", "61..4 00..5004", "61..4 20..5004", "61..4 20..4096", "61..4 00..4096",
			"61..4 20..4096 00..5004", "61..4 00..4096 20..5004",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			_, snapshot := afterShell(t, c.commands)
			var states []string
			for _, after := range snapshot.PowerLosses(false, nil) {
				if after.Loss.Assumption != "" {
					continue
				}
				states = append(states, strings.TrimSpace(tree{"": after.Disk.tree()["a"]}.String()))
			}
			require.ElementsMatch(t, c.want, states)
		})
	}
}

func TestTearWithinAPageStatesItsAssumption(t *testing.T) {
	_, snapshot := afterShell(t, "printf %1024s '' >a; sync a; dd if=/dev/zero of=a bs=1024 count=1 conv=notrunc")
	all := snapshot.PowerLosses(false, nil)
	require.Len(t, all, 3)
	require.Equal(t, partialPage, all[2].Loss.Assumption)
	require.Equal(t, "./\na 00..512 20..1024\nb 62..4\n", all[2].Disk.tree().String())
}

func TestMinimizeLeavesTheChangeThatMatters(t *testing.T) {
	_, snapshot := afterShell(t, "printf x 1<>a; : >c; rm b; : >d; printf y 1<>a")
	hasB := func(a Aftermath) bool { return a.Disk.tree()["b"] != "" }
	harshest, err := snapshot.Aftermath(Harshest(false))
	require.NoError(t, err)
	require.Len(t, harshest.Loss.Lost, 5)

	least := harshest.Minimize(hasB)
	require.Equal(t, []string{"the removal of b", "the creation of d"}, least.Loss.Dropped, "ext4 keeps names in order")
	require.Equal(t, []string{"an fsync of the data directory after the creation of d"}, least.Loss.Fsyncs)
	dir := filepath.Join(t.TempDir(), "disk")
	require.NoError(t, least.Disk.Export(dir))
	require.Equal(t, "a=yaaa b=bbbb c=", contentsOf(t, dir))
}
