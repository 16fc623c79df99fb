package logtest

import (
	"errors"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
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
	if offset < l.start && l.bug != "reads-deleted-messages" || offset > l.end() {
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
	if l.reopens++; l.reopens == 2 && l.bug == "forgets-at-the-second-reopen" {
		l.start = 0
	}
	if l.bug == "cannot-reopen-when-empty" && l.start > 0 && l.start == l.end() {
		return errors.New("no segment")
	}
	return nil
}

func TestCorrectLogsPass(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		Config{Steps: 3, RestartsOffsets: restarts, MessageBytes: 10}.Test(t, func(*testing.T) Log { return &memoryLog{restarts: restarts} })
	}
}

func TestBrokenLogsFail(t *testing.T) {
	for bug, want := range map[string]string{
		"reads-deleted-messages":       "purged message returned",
		"forgets-deletions":            "append m1\n    delete-records at=-1\n    read\n    reopen",
		"forgets-at-the-second-reopen": "reopen\n    reopen",
		"keeps-bookmarks":              "store-bookmark at=m1 key=consumer-1\n    purge",
		"refuses-the-end":              "the active segment cannot be deleted",
		"panics":                       "panic: index out of range",
		"cannot-reopen-when-empty":     "reopen: no segment",
	} {
		c := Config{Steps: 3, RestartsOffsets: bug == "keeps-bookmarks"}
		plan, profile, err := c.plan(&memoryLog{})
		require.NoError(t, err)
		for batch := plan.Next(); batch != nil && err == nil; batch = plan.Next() {
			_, err = c.play(t.Context(), batch[0].Script, profile, &memoryLog{bug: bug, restarts: c.RestartsOffsets})
		}
		require.ErrorContains(t, err, want, bug)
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
