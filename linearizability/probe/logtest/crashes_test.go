package logtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/search"
)

// briefWindow speeds up the traces of a log that makes all its calls before it replies.
const briefWindow = 10 * time.Millisecond

// savedLog replaces one file with each change. The flaw, if any, is a step of that which it gets wrong.
type savedLog struct {
	dir, flaw string
	Start     int64
	Messages  [][]byte
	broken    error
	// writes counts the latest deletion and the appends since. It is 0 before the first deletion.
	writes int
}

const (
	skipsDirectoryFsync = "skips-the-directory's-fsync-in-a-deletion"
	swallowsFsyncError  = "swallows-the-error-of-an-fsync"
	rewritesInPlace     = "rewrites-its-file-in-place"
	keepsDamagedFile    = "acknowledges-a-file-whose-fsync-failed"
	appendSwallowsError = "swallows-the-error-of-an-append's-fsync"
	savesLazily         = "saves-only-a-deletion-of-everything"
	rollsUnsynced       = "skips-an-fsync-in-the-fourth-append-after-a-deletion"
	cleansUpLate        = "rewrites-its-file-in-place-a-while-after-a-deletion"
	leaksSpace          = "keeps-a-copy-of-its-file"
	movesSecondLog      = "moves-a-second-log-aside-during-a-deletion"
	// syncsAnotherFile is safe on ext4, where the fsync of a new file commits the earlier rename too.
	syncsAnotherFile = "syncs-a-new-file-in-place-of-the-directory"
)

func openSaved(flaw string) func(*testing.T, string) Log {
	return func(t *testing.T, dir string) Log {
		l := &savedLog{dir: dir, flaw: flaw}
		require.NoError(t, fsync(dir), "a killed process may have left an unsynced rename")
		if text, err := os.ReadFile(filepath.Join(dir, "log")); !errors.Is(err, os.ErrNotExist) {
			require.NoError(t, errors.Join(err, json.Unmarshal(text, l)), "the log is damaged")
		}
		if flaw == movesSecondLog {
			return sharingLog{l, t}
		}
		return l
	}
}

// sharingLog has a second log in a subdirectory.
type sharingLog struct {
	*savedLog
	t *testing.T
}

func (l sharingLog) SecondLog() (Log, error) {
	dir := filepath.Join(l.dir, "second")
	if err := errors.Join(os.MkdirAll(dir, 0o755), fsync(l.dir)); err != nil {
		return nil, err
	}
	return openSaved("")(l.t, dir), nil
}

func (l sharingLog) DeleteBefore(offset int64) error {
	if path := filepath.Join(l.dir, "second", "log"); l.flaw == movesSecondLog && os.Rename(path, path+".old") == nil {
		defer func() { require.NoError(l.t, os.Rename(path+".old", path)) }()
	}
	return l.savedLog.DeleteBefore(offset)
}

func TestCrashesPassesLogsThatShareAStore(t *testing.T) {
	suite.Integration(t)
	Config{Steps: 2, TimeLimit: time.Second, CallWindow: briefWindow, SkipWithoutFUSE: true}.TestCrashes(t, func(t *testing.T, dir string) Log {
		return sharingLog{openSaved("")(t, dir).(*savedLog), t}
	})
}

func fsync(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// save makes the log refuse all requests after an error, because it cannot know what the disk has.
func (l *savedLog) save(deletes bool) error {
	text, _ := json.Marshal(l) // cannot fail
	path, temporary := filepath.Join(l.dir, "log"), filepath.Join(l.dir, "log.tmp")
	if l.flaw == rewritesInPlace {
		temporary = path
	}
	steps := []func() error{
		func() error { return os.WriteFile(temporary, text, 0o644) },
		func() error { return fsync(temporary) },
		func() error { return os.Rename(temporary, path) },
		func() error { return fsync(l.dir) },
	}
	if deletes {
		l.writes = 1
	} else if l.writes > 0 {
		l.writes++
	}
	swallowed := -1
	switch {
	case l.flaw == skipsDirectoryFsync && deletes, l.flaw == rollsUnsynced && l.writes == 5:
		steps = steps[:3]
	case l.flaw == syncsAnotherFile:
		steps[3] = func() error { return errors.Join(os.WriteFile(temporary, text, 0o644), fsync(temporary)) }
	case l.flaw == savesLazily && deletes && len(l.Messages) > 0:
		steps = nil
	case l.flaw == swallowsFsyncError, l.flaw == appendSwallowsError && !deletes:
		swallowed = 3
	case l.flaw == keepsDamagedFile && deletes:
		swallowed = 1
	case l.flaw == cleansUpLate && deletes:
		time.AfterFunc(2*time.Second, func() { _ = os.WriteFile(path, text, 0o644) }) // well after the next request
	case l.flaw == leaksSpace && deletes:
		l.broken = os.Link(path, fmt.Sprint(path, l.Start))
	}
	for i := 0; i < len(steps) && l.broken == nil; i++ {
		if l.broken = steps[i](); i == swallowed {
			l.broken = nil
		}
	}
	return l.broken
}

func (l *savedLog) Bounds() (start, end int64, err error) {
	return l.Start, l.Start + int64(len(l.Messages)), l.broken
}

func (l *savedLog) Append(messages [][]byte) (int64, error) {
	_, end, _ := l.Bounds()
	l.Messages = append(l.Messages, messages...)
	return end, l.save(false)
}

func (l *savedLog) Read(offset int64, limit int) ([][]byte, error) {
	if start, end, err := l.Bounds(); err != nil {
		return nil, err
	} else if offset < start || offset > end {
		return nil, ErrOutOfRange
	}
	rest := l.Messages[offset-l.Start:]
	return rest[:min(limit, len(rest))], nil
}

func (l *savedLog) DeleteBefore(offset int64) error {
	if start, end, err := l.Bounds(); err != nil || offset <= start {
		return err
	} else if offset > end {
		return ErrOutOfRange
	}
	l.Messages, l.Start = l.Messages[offset-l.Start:], offset
	return l.save(true)
}

func TestCrashesPassesACorrectLog(t *testing.T) {
	suite.Integration(t)
	Config{Steps: 2, MaxFreeDelay: time.Second, SkipWithoutFUSE: true}.TestCrashes(t, openSaved(""))
}

// mappedLog keeps its start in a memory mapping, which survives a kill without any file system call.
type mappedLog struct {
	*savedLog
	start []byte
}

func (l mappedLog) Bounds() (start, end int64, err error) {
	return int64(l.start[0]), int64(len(l.Messages)), nil
}

func (l mappedLog) Read(offset int64, limit int) ([][]byte, error) {
	if offset < int64(l.start[0]) {
		return nil, ErrOutOfRange
	}
	return l.savedLog.Read(offset, limit)
}

func (l mappedLog) DeleteBefore(offset int64) error {
	if offset > int64(len(l.Messages)) {
		return ErrOutOfRange
	}
	l.start[0] = byte(max(offset, int64(l.start[0])))
	return l.save(true)
}

func TestCrashesKeepsMappedWritesAtAKill(t *testing.T) {
	suite.Integration(t)
	Config{Steps: 2, NoFsync: true, TimeLimit: time.Second, CallWindow: briefWindow, SkipWithoutFUSE: true}.TestCrashes(t, func(t *testing.T, dir string) Log {
		f, err := os.OpenFile(filepath.Join(dir, "start"), os.O_RDWR|os.O_CREATE, 0o644)
		require.NoError(t, err)
		require.NoError(t, f.Truncate(1))
		start, err := syscall.Mmap(int(f.Fd()), 0, 1, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
		require.NoError(t, err)
		return mappedLog{openSaved("")(t, dir).(*savedLog), start}
	})
}

func TestCrashesReportsEachFlaw(t *testing.T) {
	suite.Integration(t)
	for flaw, report := range map[string]string{
		skipsDirectoryFsync: `(?s)purged message returned.*\n    power all keep=journaled\n.*4  rename +log.tmp to log\n.*an fsync of the data directory after the rename.*ext4 can leave`,
		swallowsFsyncError:  `(?s)purged message returned.*\n    error-call all fsync \.\n.*fsync +\.   <== FAILED: EIO`,
		rewritesInPlace:     `(?s)could not be opened.*the log is damaged.*\n    kill-call all write log\n`,
		keepsDamagedFile:    `(?s)could not be opened.*\n    error-call all fsync log.tmp\n    delete-records`,
		appendSwallowsError: `(?s)lost append.*\n    error-call all fsync \.\n    append`,
		savesLazily:         `(?s)purged message returned.*\n    delete-records at=\S+\n    kill all`,
		rollsUnsynced:       `(?s)lost append.*\n    delete-records.*\n    power all`,
		cleansUpLate:        `(?s)could not be opened.*\n    kill-call all write log within=4s\n.*warning: a call \(write log\) came .*Config.CallWindow`,
		leaksSpace:          `disk space not freed`,
		movesSecondLog:      `(?s)lost append.*second topic.*\n    bystander\n.*\n    kill-call all`,
	} {
		t.Run(flaw, func(t *testing.T) {
			call := countCall(t)
			if isChild() {
				Config{}.serve(t, call, openSaved(flaw))
			}
			if !powerfs.Available() {
				suite.Unsupported(t, "needs FUSE")
			}
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			c := Config{Steps: 2, TimeLimit: time.Nanosecond, CallWindow: briefWindow} // the required trials must suffice
			switch flaw {
			case rewritesInPlace, savesLazily, movesSecondLog:
				c.NoFsync = true
			case cleansUpLate:
				c.NoFsync, c.CallWindow = true, 0
			case leaksSpace:
				c.MaxFreeDelay = time.Millisecond
			}
			log := &child{Config: c, test: t.Name(), call: call, disk: powerfs.FUSE}
			var reports []string
			_, err := log.search(ctx, func(text string, r *search.SweepResult) {
				text += "\n" + log.summary(r)
				if reports = append(reports, text); regexp.MustCompile(report).MatchString(text) {
					stop()
				}
			})
			require.NoError(t, err)
			require.Regexp(t, report, strings.Join(reports, "\n\n"))
		})
	}
}

// The test program runs itself, to see a test fail.
func TestCrashesNeverPassesWithoutFUSE(t *testing.T) {
	suite.Integration(t)
	const variable = "LOGTEST_WITHOUT_FUSE"
	if mode := os.Getenv(variable); mode != "" {
		Config{Steps: 2, SkipWithoutFUSE: mode != "default"}.testCrashes(t, openSaved(mode), func() bool { return false })
		return
	}
	for mode, want := range map[string][]string{"default": {"--- FAIL", "accepts that"}, "accepted": {"--- SKIP"}, savesLazily: {"--- FAIL", "purged message returned"}} {
		cmd := exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), variable+"="+mode)
		output, _ := cmd.CombinedOutput() // the output has the result
		for _, text := range append(want, "tested no power loss") {
			require.Contains(t, string(output), text)
		}
	}
}
