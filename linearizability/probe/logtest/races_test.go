package logtest

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/search"
)

// lockedLog guards a savedLog. If racy is set, a deletion releases the lock to read its file, and then goes
// on with the messages that it had seen before.
type lockedLog struct {
	sync.Mutex
	log  *savedLog
	racy bool
}

func openLocked(racy bool) func(*testing.T, string) Log {
	return func(t *testing.T, dir string) Log {
		return &lockedLog{log: openSaved("")(t, dir).(*savedLog), racy: racy}
	}
}

func (l *lockedLog) Append(messages [][]byte) (int64, error) {
	l.Lock()
	defer l.Unlock()
	return l.log.Append(messages)
}

func (l *lockedLog) Read(offset int64, limit int) ([][]byte, error) {
	l.Lock()
	defer l.Unlock()
	return l.log.Read(offset, limit)
}

func (l *lockedLog) Bounds() (start, end int64, err error) {
	l.Lock()
	defer l.Unlock()
	return l.log.Bounds()
}

func (l *lockedLog) DeleteBefore(offset int64) error {
	l.Lock()
	defer l.Unlock()
	if seen := *l.log; l.racy {
		l.Unlock()
		_, _ = os.ReadFile(filepath.Join(seen.dir, "log"))
		l.Lock()
		*l.log = seen
	}
	return l.log.DeleteBefore(offset)
}

var concurrent = Config{Steps: 2, Concurrent: true, NoFsync: true, TimeLimit: time.Second, CallWindow: briefWindow, SkipWithoutFUSE: true}

func TestCrashesPassesAConcurrentLog(t *testing.T) {
	suite.Integration(t)
	concurrent.TestCrashes(t, openLocked(false))
}

func TestCrashesFindsARace(t *testing.T) {
	c, call := concurrent, countCall(t)
	c.TimeLimit = time.Nanosecond // the required trials must suffice
	if isChild() {
		c.serve(t, call, openLocked(true))
	}
	suite.Integration(t)
	if !powerfs.Available() {
		suite.Unsupported(t, "needs FUSE")
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	report, log := "", &child{Config: c, test: t.Name(), call: call, disk: powerfs.FUSE}
	_, err := log.search(ctx, func(text string, _ *search.SweepResult) { report = cmp.Or(report, text); stop() })
	require.NoError(t, err)
	require.Regexp(t, `(?s)hold-call all \w+ log.*The request "delete.*" stopped \w+ its call`, report)
}

// overlapLog counts the deletions during which another call began.
type overlapLog struct {
	*lockedLog
	deleting atomic.Bool
	overlaps *atomic.Int32
}

func (l *overlapLog) Append(messages [][]byte) (int64, error) {
	if l.deleting.Load() {
		l.overlaps.Add(1)
	}
	return l.lockedLog.Append(messages)
}

func (l *overlapLog) DeleteBefore(offset int64) error {
	l.deleting.Store(true)
	defer l.deleting.Store(false)
	time.Sleep(20 * time.Millisecond)
	return l.lockedLog.DeleteBefore(offset)
}

func TestOnlyAConcurrentLogGetsOverlappingCalls(t *testing.T) {
	for _, concurrent := range []bool{false, true} {
		var overlaps atomic.Int32
		Config{Steps: 2, Concurrent: concurrent}.Test(t, func(t *testing.T) Log {
			return &overlapLog{lockedLog: openLocked(false)(t, t.TempDir()).(*lockedLog), overlaps: &overlaps}
		})
		require.Equal(t, concurrent, overlaps.Load() > 0)
	}
}
