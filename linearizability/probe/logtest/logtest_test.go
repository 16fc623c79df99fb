package logtest

import (
	"errors"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

// memoryLog has every optional method. It is correct unless it has a bug.
type memoryLog struct {
	bug      string
	restarts bool
	state
	stored  state
	reopens int // since the latest write
}

type state struct {
	start     int64
	messages  [][]byte // also those below the start
	bookmarks map[string]int64
}

func (l *memoryLog) end() int64 { return int64(len(l.messages)) }

func (l *memoryLog) save() error {
	l.stored, l.reopens = state{l.start, slices.Clone(l.messages), maps.Clone(l.bookmarks)}, 0
	return nil
}

func (l *memoryLog) Bounds() (int64, int64, error) { return l.start, l.end(), nil }

func (l *memoryLog) Append(messages [][]byte) (int64, error) {
	l.messages = append(l.messages, messages...)
	return l.end() - int64(len(messages)), l.save()
}

func (l *memoryLog) Read(offset int64, limit int) ([][]byte, error) {
	if offset < l.start && l.bug != "reads-deleted-messages" || offset > l.end() && l.bug != "reads-beyond-the-end" {
		return nil, ErrOutOfRange
	}
	return l.messages[offset:min(offset+int64(limit), l.end())], nil
}

func (l *memoryLog) DeleteBefore(offset int64) error {
	switch {
	case offset > l.end() && l.bug == "panics":
		panic("index out of range")
	case offset > l.end():
		return ErrOutOfRange
	case offset == l.end() && l.bug == "refuses-the-end":
		return errors.New("the active segment cannot be deleted")
	}
	if l.start = max(l.start, offset); l.bug == "forgets-deletions" {
		return nil
	}
	return l.save()
}

func (l *memoryLog) Purge() error {
	if l.start = l.end(); l.restarts {
		l.start, l.messages = 0, nil
		if l.bug != "keeps-bookmarks" {
			l.bookmarks = nil
		}
	}
	return l.save()
}

func (l *memoryLog) StoreBookmark(consumer string, offset int64) error {
	if offset >= l.end() {
		return ErrOutOfRange
	}
	if l.bookmarks == nil {
		l.bookmarks = map[string]int64{}
	}
	l.bookmarks[consumer] = offset
	return l.save()
}

func (l *memoryLog) Bookmark(consumer string) (int64, bool, error) {
	offset, found := l.bookmarks[consumer]
	return offset, found, nil
}

func (l *memoryLog) Reopen() error {
	l.state = state{l.stored.start, slices.Clone(l.stored.messages), maps.Clone(l.stored.bookmarks)}
	l.reopens++
	if l.reopens == 2 && l.bug == "forgets-at-the-second-reopen" {
		l.start = 0
	}
	if l.bug == "cannot-reopen-when-empty" && l.start > 0 && l.start == l.end() {
		return errors.New("no segment")
	}
	return nil
}

func TestCorrectLogsPass(t *testing.T) {
	suite.Integration(t)
	for _, restarts := range []bool{false, true} {
		Config{Steps: 3, RestartsOffsets: restarts, MessageBytes: 10}.Test(t, func(*testing.T) Log { return &memoryLog{restarts: restarts} })
	}
}

func TestBrokenLogsFail(t *testing.T) {
	for bug, want := range map[string]string{
		"reads-deleted-messages":       "purged message returned",
		"forgets-deletions":            "delete-records at=m2\n    read\n    reopen",
		"forgets-at-the-second-reopen": "reopen\n    reopen",
		"keeps-bookmarks":              "store-bookmark at=m1 key=consumer-1\n    purge",
		"refuses-the-end":              "the active segment cannot be deleted",
		"reads-beyond-the-end":         "slice bounds out of range",
		"panics":                       "panic: index out of range",
		"cannot-reopen-when-empty":     "reopen: no segment",
	} {
		c := Config{Steps: 3, RestartsOffsets: bug == "keeps-bookmarks"}
		require.ErrorContains(t, firstFailure(t, c, func() Log { return &memoryLog{bug: bug, restarts: c.RestartsOffsets} }), want, bug)
	}
}

func firstFailure(t *testing.T, c Config, newLog func() Log) error {
	plan, profile, err := c.plan(newLog())
	require.NoError(t, err)
	for batch := plan.Next(); batch != nil && err == nil; batch = plan.Next() {
		_, err = c.play(t.Context(), batch[0].Script, profile, newLog())
	}
	return err
}

// fromOne numbers the messages of a memoryLog from 1.
type fromOne struct{ *memoryLog }

func (l fromOne) Bounds() (int64, int64, error) { return l.start + 1, l.end() + 1, nil }

func (l fromOne) Append(messages [][]byte) (int64, error) {
	offset, err := l.memoryLog.Append(messages)
	return offset + 1, err
}

func (l fromOne) Read(offset int64, limit int) ([][]byte, error) {
	return l.memoryLog.Read(offset-1, limit)
}
func (l fromOne) DeleteBefore(offset int64) error { return l.memoryLog.DeleteBefore(offset - 1) }

func (l fromOne) StoreBookmark(consumer string, offset int64) error {
	return l.memoryLog.StoreBookmark(consumer, offset-1)
}

func (l fromOne) Bookmark(consumer string) (int64, bool, error) {
	offset, found, err := l.memoryLog.Bookmark(consumer)
	return offset + 1, found, err
}

func TestLogMayBeginAtOne(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		require.NoError(t, firstFailure(t, Config{Steps: 2, RestartsOffsets: restarts}, func() Log { return fromOne{&memoryLog{restarts: restarts}} }))
	}
	err := firstFailure(t, Config{Steps: 2}, func() Log { return fromOne{&memoryLog{bug: "reads-deleted-messages"}} })
	require.ErrorContains(t, err, "purged message returned")
	require.ErrorContains(t, err, "count from 0, which is the log's offset 1")
}

// blockingLog waits in one of its methods until the channel is closed.
type blockingLog struct {
	*memoryLog
	method  string
	release <-chan struct{}
}

func (l blockingLog) Reopen() error {
	if l.method == "Reopen" {
		<-l.release
	}
	return l.memoryLog.Reopen()
}

func (l blockingLog) Purge() error {
	if l.method == "Purge" {
		<-l.release
	}
	return l.memoryLog.Purge()
}

func TestBlockedCallIsNamed(t *testing.T) {
	for method, step := range map[string]string{"Reopen": "reopen", "Purge": "purge"} {
		synctest.Test(t, func(t *testing.T) {
			err := firstFailure(t, Config{Steps: 2}, func() Log { return blockingLog{&memoryLog{}, method, t.Context().Done()} })
			require.ErrorIs(t, err, errBlocked)
			require.Regexp(t, `(?s)`+step+`: the call did not return within 30s.*blockingLog\.`+method+`.*script, .*\n    `+step, err.Error())
		})
	}
}

func TestLogNeedsAPurge(t *testing.T) {
	_, _, err := Config{}.plan(struct{ Log }{&memoryLog{}})
	require.ErrorContains(t, err, "implements neither Truncater nor Purger")
}

func TestLinksNoBrokerOrClient(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", ".").Output()
	require.NoError(t, err)
	require.Contains(t, string(out), "porcupine")
	for _, name := range []string{"nats-io", "franz-go", "amqp091", "websocket", "purgelab/impl/replica"} {
		require.False(t, strings.Contains(string(out), name), name)
	}
}
