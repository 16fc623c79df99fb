package logtest

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/search"
	"purgelab/linearizability/verdict"
)

// stepwiseLog saves each message of an append or a deletion by itself.
type stepwiseLog struct{ *savedLog }

func (l stepwiseLog) Append(messages [][]byte) (first int64, err error) {
	_, first, _ = l.Bounds()
	for i := 0; i < len(messages) && err == nil; i++ {
		_, err = l.savedLog.Append(messages[i : i+1])
	}
	return first, err
}

func (l stepwiseLog) DeleteBefore(offset int64) (err error) {
	start, end, _ := l.Bounds()
	for cut := start + 1; cut < offset && offset <= end && err == nil; cut++ {
		err = l.savedLog.DeleteBefore(cut)
	}
	if err != nil {
		return err
	}
	return l.savedLog.DeleteBefore(offset)
}

// forgetfulLog also leaves the rename of each append unsynced.
type forgetfulLog struct{ *savedLog }

func (l forgetfulLog) Append(messages [][]byte) (int64, error) {
	_, end, _ := l.Bounds()
	l.Messages = append(l.Messages, messages...)
	return end, l.save(true)
}

// carefulLog begins each deletion with a needless fsync.
type carefulLog struct{ *savedLog }

func (l carefulLog) DeleteBefore(offset int64) error {
	if err := fsync(l.dir); err != nil {
		return err
	}
	return l.savedLog.DeleteBefore(offset)
}

// hopefulLog serves an append that has failed, and refuses all later writes.
type hopefulLog struct {
	*savedLog
	failed error
}

func (l *hopefulLog) Append(messages [][]byte) (first int64, err error) {
	if err := cmp.Or(l.failed, l.broken); err != nil {
		return 0, err
	}
	first, l.failed = l.savedLog.Append(messages)
	l.broken = nil
	return first, l.failed
}

func (l *hopefulLog) DeleteBefore(offset int64) error {
	if l.failed != nil {
		return l.failed
	}
	return l.savedLog.DeleteBefore(offset)
}

// stampedLog overwrites two bytes around the end of a sector before each deletion. If they differ at a start, it forgets its messages.
type stampedLog struct{ *savedLog }

const sector = 512

func withStamp(l *savedLog) stampedLog {
	text, _ := os.ReadFile(filepath.Join(l.dir, "stamp")) // it may not exist
	if len(text) > sector && text[sector-1] != text[sector] {
		l.Messages = nil
	}
	return stampedLog{l}
}

func (l stampedLog) DeleteBefore(offset int64) error {
	f, err := os.OpenFile(filepath.Join(l.dir, "stamp"), os.O_WRONLY|os.O_CREATE, 0o644)
	if err == nil {
		// The first write gives the file its length, so that the second one overwrites.
		for _, stamp := range []string{"aa", "bb"} {
			if err == nil {
				_, err = f.WriteAt([]byte(stamp), sector-1)
				err = errors.Join(err, f.Sync())
			}
		}
		err = errors.Join(err, f.Close())
	}
	l.broken = cmp.Or(l.broken, err)
	return l.savedLog.DeleteBefore(offset)
}

func wrapped[L Log](flaw string, wrap func(*savedLog) L) func(*testing.T, string) Log {
	return func(t *testing.T, dir string) Log { return wrap(openSaved(flaw)(t, dir).(*savedLog)) }
}

// outcome runs the required trials in a subtest, and returns the reports and the summary. It stops at the first report.
func outcome(t *testing.T, name string, c Config, want verdict.Verdict, open func(*testing.T, string) Log) (text string) {
	t.Run(name, func(t *testing.T) {
		call := countCall(t)
		if isChild() {
			Config{}.serve(t, call, open)
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		c.Steps, c.TimeLimit, c.CallWindow = 2, time.Nanosecond, briefWindow
		log := &child{Config: c, test: t.Name(), call: call, disk: powerfs.FUSE}
		r, err := log.search(ctx, func(report string, _ *search.SweepResult) {
			text += report + "\n"
			stop()
		})
		require.NoError(t, err)
		text += log.summary(r)
		require.Equal(t, want, r.Verdict, text)
	})
	return text
}

func needsFUSE(t *testing.T) {
	suite.Integration(t)
	if !isChild() && !powerfs.Available() {
		suite.Unsupported(t, "needs FUSE")
	}
}

func requireText(t *testing.T, text, want string) {
	t.Helper()
	if !isChild() { // a child runs only one of the subtests
		require.Contains(t, text, want)
	}
}

func TestAKnownFailureAcceptsOnlyItself(t *testing.T) {
	needsFUSE(t)
	c := Config{NoFsync: true, Known: filepath.Join(t.TempDir(), "known.txt"), WriteKnown: true}
	outcome(t, "write", c, verdict.Pass, openSaved(savesLazily))
	c.WriteKnown = false
	requireText(t, outcome(t, "same", c, verdict.Pass, openSaved(savesLazily)), "\nknown: ")
	requireText(t, outcome(t, "other", c, verdict.Fail, openSaved(rewritesInPlace)), "as a known failure: opens; crash in ")
}

func TestOnlyANewBugFailsBesideKnownPowerLosses(t *testing.T) {
	suite.Nightly(t)
	needsFUSE(t)
	c := Config{Known: filepath.Join(t.TempDir(), "known.txt"), WriteKnown: true}
	outcome(t, "write", c, verdict.Pass, openSaved(skipsDirectoryFsync))
	list, _ := os.ReadFile(c.Known)
	requireText(t, string(list), "\ndurable-removal; power-loss between requests; purged message returned; only the latest removal\n")

	c.WriteKnown = false
	harmless := wrapped(skipsDirectoryFsync, func(l *savedLog) carefulLog { return carefulLog{l} })
	requireText(t, outcome(t, "harmless", c, verdict.Pass, harmless), "\nknown: ")
	worse := wrapped(skipsDirectoryFsync, func(l *savedLog) forgetfulLog { return forgetfulLog{l} })
	requireText(t, outcome(t, "worse", c, verdict.Fail, worse), "as a known failure: durable-appends; power-loss")
	requireText(t, outcome(t, "fixed", c, verdict.Pass, openSaved("")), "this known failure has not occurred: durable-removal")
}

func TestAWaiverAcceptsOnlyItsGuarantee(t *testing.T) {
	needsFUSE(t)
	stepwise := wrapped("", func(l *savedLog) stepwiseLog { return stepwiseLog{l} })
	text := outcome(t, "both", Config{NoFsync: true, Waive: []string{atomicRemoval, atomicAppend}}, verdict.Pass, stepwise)
	requireText(t, text, " violations of atomic-removal")
	text = outcome(t, "other", Config{NoFsync: true, Waive: []string{durableRemoval, atomicAppend}}, verdict.Fail, stepwise)
	requireText(t, text, "as a known failure: atomic-removal; crash in delete-records")
	text = outcome(t, "lazy", Config{NoFsync: true, Waive: []string{durableRemoval}}, verdict.Pass, openSaved(savesLazily))
	requireText(t, text, " violations of durable-removal")
}

func TestAWaiverOfPowerLossesAcceptsOnlyItsGuarantee(t *testing.T) {
	suite.Nightly(t)
	needsFUSE(t)
	for _, c := range []struct {
		guarantee string
		open      func(*testing.T, string) Log
	}{
		{durableReads, wrapped("", func(l *savedLog) *hopefulLog { return &hopefulLog{savedLog: l} })},
		{tornWrites, wrapped("", withStamp)},
	} {
		text := outcome(t, c.guarantee, Config{Waive: []string{c.guarantee}}, verdict.Pass, c.open)
		requireText(t, text, " violations of "+c.guarantee)
		others := slices.DeleteFunc(slices.Clone(waivable), func(g string) bool { return g == c.guarantee })
		text = outcome(t, "all-but-"+c.guarantee, Config{Waive: others}, verdict.Fail, c.open)
		requireText(t, text, "as a known failure: "+c.guarantee+"; ")
	}
	// An acknowledged append that a plain power loss drops needs neither.
	forgetful := wrapped(skipsDirectoryFsync, func(l *savedLog) forgetfulLog { return forgetfulLog{l} })
	requireText(t, outcome(t, "lost", Config{Waive: waivable}, verdict.Fail, forgetful), "as a known failure: durable-appends; ")
}

func TestPowerLossesAreThoseOfExt4(t *testing.T) {
	suite.Nightly(t)
	needsFUSE(t)
	outcome(t, "ext4", Config{}, verdict.Pass, openSaved(syncsAnotherFile))
	requireText(t, outcome(t, "POSIX", Config{POSIX: true}, verdict.Fail, openSaved(syncsAnotherFile)), "POSIX allows this state")
}

func TestBadListsAndWaiversAreRefused(t *testing.T) {
	mine := filepath.Join(t.TempDir(), "mine.txt")
	require.NoError(t, os.WriteFile(mine, []byte("mine\n"), 0o644))
	for want, c := range map[string]Config{
		"similar: durable-removal": {Waive: []string{"durable-remval"}},
		"needs the name of a file": {WriteKnown: true},
		"no such file":             {Known: mine + ".absent"},
		"mine.txt:1":               {Known: mine},
		"is not replaced":          {Known: mine, WriteKnown: true},
	} {
		_, err := newAccepted(c)
		require.ErrorContains(t, err, want)
	}
}
