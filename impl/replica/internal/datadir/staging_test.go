package datadir

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/evidence"
	"purgelab/impl/storage/record"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
)

// The entries of a crowded directory. h10 is listed before h2. Only the names in subdirectories are data
// directories; the others that resemble them belong to Root.
var (
	sharedEntries  = []string{"base", "base-log/", "member", "sealed"}
	rootEntries    = []string{"11/", "boot", "gen-0/", "home/", "journal/", "marker/", "marker.tmp"}
	subdirectories = []string{"h10", "h2", "h9", "m102", "m202"}
)

func crowdedDisk(t *testing.T) *crashfs.Disk {
	disk := crashfs.New()
	d := format(t, disk, 1)
	entries := slices.Concat(sharedEntries, rootEntries)
	for _, name := range subdirectories {
		entries = append(entries, name+"/", name+"/boot", name+"/journal/", name+"/journal/start")
	}
	for _, entry := range entries {
		if name, isDir := strings.CutSuffix(entry, "/"); isDir {
			mkdir(t, d, name)
		} else if name != "member" {
			require.NoError(t, record.Write(d.FS, "test", d.path(name), d.Identity, nil))
		}
	}
	for _, name := range subdirectories[:3] {
		require.NoError(t, record.Write(d.FS, "test", d.path(name)+"/offer", d.Identity, (&transfer.Manifest{Term: 1}).Encode()))
	}
	return disk
}

func removeUnused(d *Dir) (err error) {
	for done := false; !done && err == nil; {
		done, err = d.RemoveUnused()
	}
	return err
}

// entriesOf returns the entries that remain if only the given data directories are in use.
func entriesOf(names ...string) []string {
	entries := slices.Clone(sharedEntries)
	for _, name := range names {
		if name == Root {
			entries = append(entries, rootEntries...)
		} else if name != "" {
			entries = append(entries, name+"/")
		}
	}
	return entries
}

// For every assignment of roles to data directories, a sweep must keep exactly those that have a role.
func TestSweepKeepsExactlyWhatIsInUse(t *testing.T) {
	before := crowdedDisk(t)
	for _, active := range []string{Root, "h10", "h2", "m102"} {
		for _, kept := range []string{"", Root, "h10", "h9", "m202"} {
			for _, staging := range []string{"", "h9"} {
				if kept == active || kept == "h9" && staging == kept {
					continue
				}
				d := dirOn(before.Clone().FS(), 1)
				d.Member = Member{DataDir: active, Kept: kept, Joining: kept != ""}
				roles := fmt.Sprintf("active %q, kept %q, staging %q", active, kept, staging)

				latest := slices.DeleteFunc([]string{"h10", "h9", "h2"}, func(name string) bool { return name == active || name == kept })[0]
				found, err := d.FindLeftovers()
				require.NoError(t, err)
				require.Equal(t, Leftovers{Any: true, Name: latest, Manifest: &transfer.Manifest{Term: 1}}, found, roles)

				d.Staging = staging
				others := slices.DeleteFunc([]string{kept, staging}, func(name string) bool { return name == "" })
				for i := range others {
					others[i] = d.path(others[i])
				}
				require.ElementsMatch(t, others, d.OtherPaths(), roles)

				require.NoError(t, removeUnused(d))
				require.ElementsMatch(t, entriesOf(active, kept, staging), list(t, d), roles)
				require.NoError(t, d.MarkJoined())
				require.ElementsMatch(t, entriesOf(active, staging), list(t, d), roles)
			}
		}
	}
}

func TestDataDirectoryNames(t *testing.T) {
	d := dirOn(crowdedDisk(t).FS(), 1)
	names, err := d.dataDirs()
	require.NoError(t, err)
	require.ElementsMatch(t, append([]string{Root}, subdirectories...), names)
	require.NoError(t, d.BeginStaging(false))
	require.Equal(t, "h11", d.Staging)
}

// A crash in MarkJoined leaves files that no transfer has created. They must stay while a member joins.
func TestLeftoversOfARejoin(t *testing.T) {
	d := format(t, crashfs.New(), 1)
	leftovers := func() bool {
		found, err := d.FindLeftovers()
		require.NoError(t, err)
		require.Empty(t, found.Name)
		return found.Any
	}
	writeLog(t, d, d.JournalPath(), 3)
	require.False(t, leftovers())
	require.NoError(t, d.Renounce(d.Rand, evidence.Log{}, ""))
	require.False(t, leftovers())
	d.Member.Joining = false
	require.True(t, leftovers())
	mkdir(t, d, "h0") // transfers count from 1
	require.True(t, leftovers())
}

// A file that has vanished since it was listed counts as removed.
func TestRemovalOfAMissingFile(t *testing.T) {
	require.NoError(t, transfer.ReclaimOne(crashfs.New().FS(), "missing"))
}

// The journal of a former data directory must not return after a power loss, once a download has begun there.
func TestStagingDirectoryIsCleanedDurably(t *testing.T) {
	disk := crowdedDisk(t)
	d := dirOn(disk.FS(), 1)
	d.Staging = "h2"
	require.NoError(t, d.BeginStaging(true))
	disk.PowerLossAs(nil)
	d.FS = disk.FS()
	names, err := d.FS.List(d.path("h2"))
	require.NoError(t, err)
	require.Equal(t, []string{"offer"}, names)

	disk.LogCalls(true)
	require.NoError(t, d.BeginStaging(true))
	require.Empty(t, disk.Calls(), "a clean directory needs no fsync")
}

// Whichever call fails, an operation must either return the error, or leave the same files as without it.
func TestStagingReportsDiskErrors(t *testing.T) {
	before := crowdedDisk(t)
	for name, operation := range map[string]func(*Dir) (any, error){
		"dataDirs": func(d *Dir) (any, error) { return d.dataDirs() },
		"FindLeftovers": func(d *Dir) (any, error) {
			found, err := d.FindLeftovers()
			return fmt.Sprint(found.Name, found.Manifest), err
		},
		"RemoveUnused": func(d *Dir) (any, error) { return nil, removeUnused(d) },
		"MarkJoined":   func(d *Dir) (any, error) { return nil, d.MarkJoined() },
		"begin":        func(d *Dir) (any, error) { err := d.BeginStaging(false); return d.Staging, err },
		"resume":       func(d *Dir) (any, error) { return nil, d.BeginStaging(true) },
	} {
		run := func(rules ...faultfs.Rule) (outcome string, hits int, err error) {
			disk, faults := before.Clone(), faultfs.NewSet(rules...)
			d := dirOn(faults.Wrap(disk.FS()), 1)
			d.Member, d.Staging = Member{DataDir: "h10"}, "h2"
			disk.LogCalls(true)
			result, err := operation(d)
			return fmt.Sprint(result, disk.Calls()), faults.Hits(), err
		}
		want, _, err := run()
		require.NoError(t, err, name)
		for rule := faultfs.New(faultfs.FailBefore); ; rule.Nth++ {
			got, hits, err := run(rule)
			if hits == 0 {
				break
			} else if err == nil {
				require.Equal(t, want, got, "%s, %v", name, rule)
			} else {
				require.ErrorIs(t, err, faultfs.ErrInjected, "%s, %v", name, rule)
			}
		}
	}
}
