package powerfs

import (
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func onlyLast(none outcome) outcome { return none.keeping(none[len(none)-1].is) }

func TestEachRuleOfExt4RejectsAStateThatNoOtherDoes(t *testing.T) {
	const (
		emptyFile = ": >c; sync c .; "
		twoPages  = "head -c 8192 /dev/urandom >c; sync c .; "
		// The program fallocate would also fsync the file.
		punchHole = `python3 -c 'from ctypes import *; f = open("c", "r+"); CDLL(None).fallocate(f.fileno(), 3, c_long(0), c_long(4096))'; `
	)
	cases := []struct {
		rule     func(outcome, int) bool
		commands string
		state    func(none outcome) outcome
	}{
		{journalKeepsOrder, "rm a; rm b", onlyLast},
		{appendWithinBlockJournalsLength, "printf x >>a; rm b", onlyLast},
		{flushJournalsLength, "printf x >c; mv c a", func(none outcome) outcome {
			return none.keeping(func(c *change) bool { return c.Kind != Write })
		}},
		{fileEndsAtCallOrPage, emptyFile + "printf xxxx >>c", func(none outcome) outcome {
			o := onlyLast(none)
			o.endFile(0, 2)
			return o
		}},
		{holeIsJournaled, twoPages + punchHole + "rm b", onlyLast},
		{directWritePrecedesCommit, twoPages + "dd if=b of=c bs=512 conv=sync,notrunc oflag=direct; rm b", onlyLast},
		{newBlockIsWhole, emptyFile + "dd if=/dev/urandom of=c bs=1024 count=1 conv=notrunc", func(none outcome) outcome {
			return onlyLast(none).withoutBytes(0, 512, 1024)
		}},
		{pageHoldsEarlierWrites, "printf x 1<>a; printf y 1<>a", onlyLast},
	}
	all := ext4Rules
	defer func() { ext4Rules = all }()
	require.Len(t, cases, len(all))
	for i, c := range cases {
		require.Equal(t, reflect.ValueOf(all[i]).Pointer(), reflect.ValueOf(c.rule).Pointer(), "the cases follow the rules")
		_, s := afterShell(t, c.commands)
		state := c.state(s.unsynced())
		ext4Rules = all
		require.False(t, s.possibleOnExt4(state), c.commands)
		ext4Rules = slices.Delete(slices.Clone(all), i, i+1)
		require.True(t, s.possibleOnExt4(state), c.commands)
	}
}

func TestOnlyTheLastCloseFlushesARewrittenFile(t *testing.T) {
	host := newHost(t)
	for commands, canBeEmpty := range map[string]bool{
		"exec 3>a; printf xxxxxx >&3; sync .":            true,
		"exec 3>a; printf xxxxxx >&3; exec 3>&-; sync .": false,
		"printf xxxxxx >a; sync .":                       false,
	} {
		d := host.Boot(nil)
		shell(t, d.Dir(), "printf aaaa >a; sync a .; "+commands)
		isEmpty := func(after Aftermath) bool { return after.Disk.tree()["a"] == "" }
		require.Equal(t, canBeEmpty, slices.ContainsFunc(d.Snapshot().PowerLosses(false, nil), isEmpty), commands)
	}
}

func TestInterruptedWorkNeedsAnFsyncOnlyBeforeASurvivor(t *testing.T) {
	const first = "an fsync of a after the write of 2 bytes at offset 4 of a, and before "
	for commands, want := range map[string][]string{
		"printf yy >>a":          nil,
		"printf yy 1<>b":         {first + "the write of 2 bytes at offset 0 of b"},
		"printf yy 1<>b; sync b": {first + "the write of b"},
	} {
		d, _ := afterShell(t, "")
		w := d.Watch(Trap{})
		shell(t, d.dir, "printf xx >>a; "+commands)
		calls, _ := w.Close()
		s := d.Snapshot()
		after := s.aftermath(s.unsynced().keeping(func(c *change) bool { return c.number > calls[0].number }))
		var found []string
		for _, m := range after.MissingFsyncs(Interrupted{calls[0].number, calls}) {
			found = append(found, m.String())
		}
		require.Equal(t, want, found, commands)
		require.Len(t, after.MissingFsyncs(Interrupted{}), 1, "earlier work needs its fsync in any case")
	}
}
