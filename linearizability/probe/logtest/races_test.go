package logtest

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/fault/powerfs"
	"purgelab/linearizability/suite"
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
	if c.TimeLimit = 5 * time.Minute; isChild() {
		c.serve(t, call, openLocked(true))
	}
	if suite.Integration(t); !powerfs.Available() {
		suite.Unsupported(t, "needs FUSE")
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	s, err := c.newCrashSearch(ctx, &child{Config: c, test: t.Name(), call: call, disk: powerfs.FUSE})
	require.NoError(t, err)
	report := ""
	s.run(ctx, func(text string) { report = text; stop() })
	require.Regexp(t, `(?s)hold-call all \w+ log.*The request "delete.*" stopped \w+ its call`, report)
}
