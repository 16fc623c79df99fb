package datadir

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/evidence"
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
)

const firstSegment = "i1/gen-0/seg-00000000000000000000.log"

// log5 is the log that each state begins with.
var log5 = foundLog(2, 5)

// states change a disk whose first incarnation has log5, compacted up to op 4. want is what a replica of the
// second incarnation, which has no base yet, must then report to the metadata plane.
var states = map[string]struct {
	change func(*testing.T, *crashfs.Disk, *Dir) error
	want   report
}{
	"intact": {func(*testing.T, *crashfs.Disk, *Dir) error { return nil }, report{Evidence: log5.Evidence(evidence.Readable), Of: 1}},
	"corrupt member record": {
		func(_ *testing.T, disk *crashfs.Disk, d *Dir) error { return disk.Rot(d.memberFile(), 33, 1) },
		report{Evidence: log5.Evidence(evidence.Readable), Of: 1, Copied: true},
	},
	"missing member record": {func(_ *testing.T, _ *crashfs.Disk, d *Dir) error { return d.FS.Remove("test", d.memberFile()) }, report{}},
	"corrupt message":       {func(_ *testing.T, disk *crashfs.Disk, _ *Dir) error { return disk.Rot(firstSegment, 70, 1) }, report{}},
	"kept log": {
		func(_ *testing.T, _ *crashfs.Disk, d *Dir) error { return d.Renounce(d.Rand, log5, Root) },
		report{Evidence: log5.Evidence(evidence.Readable), Of: 1},
	},
	"kept log that has changed": {
		func(_ *testing.T, _ *crashfs.Disk, d *Dir) error {
			return d.Renounce(d.Rand, foundLog(2, 6), Root)
		},
		report{},
	},
	"kept log whose corruption was a wrong read": {
		func(_ *testing.T, _ *crashfs.Disk, d *Dir) error {
			return errors.Join(d.FlagCorruption(), d.Renounce(d.Rand, evidence.Log{}, Root))
		},
		report{Evidence: log5.Evidence(evidence.Readable), Of: 1},
	},
	"kept log that ends before its commit index": {
		func(t *testing.T, _ *crashfs.Disk, d *Dir) error {
			jr, err := d.openJournal(d.JournalPath())
			require.NoError(t, err)
			return errors.Join(jr.Append(&raftlog.State{Term: 2, Commit: 6}, nil), jr.Sync(), jr.Close(), d.FlagCorruption(), d.Renounce(d.Rand, evidence.Log{}, Root))
		},
		report{Evidence: log5.Evidence(evidence.Readable), Of: 1, Copied: true},
	},
	"kept log that was given up for another reason": {
		func(_ *testing.T, _ *crashfs.Disk, d *Dir) error { return d.Renounce(d.Rand, evidence.Log{}, Root) }, report{},
	},
	"kept log of a member that was joining": {
		func(t *testing.T, _ *crashfs.Disk, d *Dir) error {
			require.NoError(t, d.Renounce(d.Rand, evidence.Log{}, Root))
			return d.Renounce(d.Rand, writeLog(t, d, d.JournalPath(), 5), d.Member.DataDir)
		},
		report{Evidence: log5.Evidence(evidence.Readable), Of: 1, Copied: true},
	},
	"kept log whose record is of version 1": {
		func(_ *testing.T, _ *crashfs.Disk, d *Dir) error {
			return errors.Join(d.Renounce(d.Rand, log5, Root), d.writeRecord("test", d.memberFile(), d.Member.record()))
		},
		report{Evidence: log5.Evidence(evidence.Readable), Of: 1, Copied: true},
	},
	"kept log whose record was of version 1, after another rejoin": {
		func(t *testing.T, _ *crashfs.Disk, d *Dir) error {
			require.NoError(t, errors.Join(d.Renounce(d.Rand, log5, Root), d.writeRecord("test", d.memberFile(), d.Member.record()), d.Load()))
			return d.Renounce(d.Rand, writeLog(t, d, d.JournalPath(), 3), d.Member.DataDir)
		},
		report{Evidence: log5.Evidence(evidence.Readable), Of: 1, Copied: true},
	},
	"log of a member that is joining": {
		func(t *testing.T, _ *crashfs.Disk, d *Dir) error {
			err := d.Renounce(d.Rand, evidence.Log{}, Root)
			writeLog(t, d, d.JournalPath(), 5)
			return err
		},
		report{Evidence: log5.Evidence(evidence.Readable), Of: 1, Copied: true},
	},
}

func diskIn(t *testing.T, state string) *crashfs.Disk {
	t.Helper()
	disk := crashfs.New()
	d := format(t, disk, 1)
	require.Equal(t, log5, writeLog(t, d, d.JournalPath(), 5))
	compact(t, d, 4)
	format(t, disk, 2)
	require.NoError(t, states[state].change(t, disk, d))
	return disk
}

// loaded runs f on the first incarnation, unless the disk fails while its member record is read.
func loaded(d *Dir, f func(*Dir) (string, error)) (string, error) {
	was := d.Past(Past{1, "i1"})
	if err := IOError(was.Load()); err != nil {
		return "", err
	}
	return f(&was)
}

func survey(d *Dir) (report, error) {
	err := d.Load()
	if IOError(err) != nil {
		return report{}, err
	}
	h, err := d.SurveyWithPast(err, []Past{{1, "i1"}})
	return reportOf(h), err
}

func describe(s *Source, err error) (string, error) {
	if s == nil {
		return "", err
	}
	return fmt.Sprint(s.Spans, s.Term, s.first(), s.Snapshot != nil), s.Close()
}

func TestSurvey(t *testing.T) {
	for name, state := range states {
		got, err := survey(dirOn(diskIn(t, name).FS(), 2))
		require.NoError(t, err, name)
		require.Equal(t, state.want, got, name)
	}
}

// A replica that took a disk error for a missing or corrupt log would let a new incarnation start from an
// older one. So a query that meets an error must return it, or else give the right answer.
func TestDiskErrorIsNoFinding(t *testing.T) {
	queries := map[string]func(*Dir) (string, error){
		"SurveyWithPast": func(d *Dir) (string, error) { h, err := survey(d); return fmt.Sprint(h), err },
		"BestLog": func(d *Dir) (string, error) {
			return loaded(d, func(d *Dir) (string, error) { l, err := d.BestLog(); return fmt.Sprint(l.Log, l.DataDir), err })
		},
		"OpenSource": func(d *Dir) (string, error) {
			return loaded(d, func(d *Dir) (string, error) { return describe(d.OpenSource(log5.Evidence(evidence.Readable))) })
		},
		"OpenKept": func(d *Dir) (string, error) {
			return loaded(d, func(d *Dir) (string, error) { return describe(d.OpenKept(nil)) })
		},
	}
	for state := range states {
		disk := diskIn(t, state)
		for name, query := range queries {
			want, wantErr := query(dirOn(disk.Clone().FS(), 2))
			require.NoError(t, IOError(wantErr))
			for rule := faultfs.New(faultfs.FailBefore); ; rule.Nth++ {
				faults := faultfs.NewSet(rule)
				got, err := query(dirOn(faults.Wrap(disk.Clone().FS()), 2))
				if faults.Hits() == 0 {
					require.Greater(t, rule.Nth, 1)
					break
				}
				if IOError(err) == nil {
					require.Equal(t, fmt.Sprint(want, wantErr), fmt.Sprint(got, err), "%s, %s, %v", state, name, rule)
				}
			}
		}
	}
}

// Whichever call of a switch fails, and whatever a power loss then preserves, the member record is the old
// or the new one, and the directories that it names exist. After a success it is the new one.
func TestSwitchIsAtomic(t *testing.T) {
	for name, change := range map[string]func(*Dir) error{
		"Renounce":   func(d *Dir) error { return d.Renounce(d.Rand, foundLog(3, 0), d.Member.DataDir) },
		"MarkJoined": (*Dir).MarkJoined,
		"SwitchToStaged": func(d *Dir) (err error) {
			d.Staging = "h1"
			*d, err = d.SwitchToStaged()
			return err
		},
	} {
		before := diskIn(t, "kept log")
		old := dirOn(before.FS(), 1)
		require.NoError(t, old.Load())
		old.Staging = "h1"
		mkdir(t, old, "h1")
		require.NoError(t, old.BeginStagedJournal(9, 2, raftlog.State{Term: 2}))
		for _, action := range []faultfs.Action{faultfs.FailBefore, faultfs.FailAfter} {
			for rule, done := faultfs.New(action), false; !done; rule.Nth++ {
				disk, faults := before.Clone(), faultfs.NewSet(rule)
				d := dirOn(faults.Wrap(disk.FS()), 1)
				d.Member = old.Member
				err := change(d)
				allowed := []Member{d.Member}
				if done = faults.Hits() == 0; done {
					require.NoError(t, err, name)
				} else if err != nil {
					allowed = append(allowed, old.Member)
				}
				images, _ := disk.Images(8, rand.New(rand.NewPCG(1, 1)))
				for _, image := range append(images, nil) {
					after := disk.Clone()
					after.PowerLossAs(image)
					found := dirOn(after.FS(), 1)
					require.NoError(t, found.Load(), "%s, %v", name, rule)
					require.Contains(t, allowed, found.Member, "%s, %v", name, rule)
					_, err := found.FS.List(found.ActivePath())
					require.NoError(t, err, "%s, %v", name, rule)
					if found.Member.Kept == Root {
						e, err := found.inspect(Root)
						require.NoError(t, err)
						require.Equal(t, log5, e, "%s, %v", name, rule)
					}
				}
			}
		}
	}
}

// An interrupted wipe must leave the evidence of the power loss, so that the next startup repeats it.
func TestWipeRemovesTheBootRecordLast(t *testing.T) {
	before := diskIn(t, "intact")
	d := dirOn(before.FS(), 1)
	require.NoError(t, errors.Join(d.Load(), d.RecordBoot(1, false), d.RecordOpened()))
	for rule, done := faultfs.New(faultfs.FailAfter), false; !done; rule.Nth++ {
		disk, faults := before.Clone(), faultfs.NewSet(rule)
		d.FS = faults.Wrap(disk.FS())
		err := d.Wipe(nil, func() error { return nil })
		done = faults.Hits() == 0
		require.Equal(t, done, err == nil, rule)
		images, _ := disk.Images(8, rand.New(rand.NewPCG(1, 1)))
		for _, image := range append(images, nil) {
			after := disk.Clone()
			after.PowerLossAs(image)
			if d.FS = after.FS(); done || d.CheckShutdown(2) == nil {
				require.Equal(t, []string{"member"}, list(t, d), rule)
			}
		}
	}
}

// However the removal of a corrupt base is interrupted, what is left must not pass for a complete copy.
func TestInterruptedRemovalOfACorruptBase(t *testing.T) {
	before := crashfs.New()
	d := format(t, before, 2)
	writeLog(t, d, d.baseLogPath(), 5)
	require.NoError(t, d.CompleteBase([]Span{{Incarnation: 1, Last: 5, Agreed: 5}}))
	require.NoError(t, before.Rot(d.baseLogPath()+"/00000001.log", 30, 1))
	for rule, done := faultfs.New(faultfs.FailBefore), false; !done; rule.Nth++ {
		disk, faults := before.Clone(), faultfs.NewSet(rule)
		sufficient, err := dirOn(faults.Wrap(disk.FS()), 2).CheckBase()
		require.False(t, sufficient)
		if done = faults.Hits() == 0; done {
			require.NoError(t, err)
		}
		images, _ := disk.Images(8, rand.New(rand.NewPCG(1, 1)))
		for _, image := range images {
			after := disk.Clone()
			after.PowerLossAs(image)
			sufficient, err = dirOn(after.FS(), 2).CheckBase()
			require.NoError(t, err, rule)
			require.False(t, sufficient, rule)
		}
	}
}

// A replica is formatted again if a failure kept its owner from recording the first call. The second
// call must leave a durable member record, and must not hide or fail on a corrupt one.
func TestRepeatedFormat(t *testing.T) {
	for rule, done := faultfs.New(faultfs.FailBefore), false; !done; rule.Nth++ {
		disk, faults := crashfs.New(), faultfs.NewSet(rule)
		d := dirOn(disk.FS(), 1)
		mkdir(t, d, Root)
		done = dirOn(faults.Wrap(disk.FS()), 1).Format() == nil
		require.NoError(t, d.Format(), rule)
		disk.PowerLossAs(nil)
		d = dirOn(disk.FS(), 1)
		require.NoError(t, d.Load(), rule)

		require.NoError(t, disk.Rot(d.memberFile(), 30, 1))
		require.NoError(t, d.Format(), rule)
		require.ErrorIs(t, d.Load(), corrupt.ErrCorrupt, rule)
	}
}
