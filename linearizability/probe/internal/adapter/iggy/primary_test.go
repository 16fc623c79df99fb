package iggy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// A store goes from node to node only while it has had no effect.
func TestWriteFindsThePrimary(t *testing.T) {
	const backup, refuses, accepts = "503 transient_not_accepted", "400 invalid_offset", "204 "
	for _, c := range []struct {
		nodes   [3]string
		outcome string
		commits int32
	}{
		{[3]string{backup, refuses, accepts}, "ok", 1},
		{[3]string{refuses, refuses, refuses}, "invalid-offset", 0},
		{[3]string{refuses, backup, refuses}, "no effect", 0},
		{[3]string{backup, "504 offset_write_timeout", accepts}, "timeout", 0},
		{[3]string{"503 transient_not_committed", accepts, accepts}, "unknown", 0},
		{[3]string{"503 cannot_establish_connection", accepts, accepts}, "unknown", 0},
		{[3]string{"503 not_primary", backup, accepts}, "ok", 1},
		{[3]string{"400 history_unavailable", accepts, accepts}, "unknown", 0},
		{[3]string{"401 unauthenticated", accepts, accepts}, "unknown", 0},
	} {
		config := adapter.Config{Topic: "t", Login: adapter.Login{User: "u"}}
		var commits atomic.Int32
		for _, answer := range c.nodes {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method != http.MethodPut {
					fmt.Fprint(w, `{"access_token":{"token":"any"}}`)
					return
				}
				number, code, _ := strings.Cut(answer, " ")
				status, _ := strconv.Atoi(number)
				w.WriteHeader(status)
				if answer == accepts {
					commits.Add(1)
				}
				fmt.Fprintf(w, `{"code":%q}`, code)
			}))
			defer server.Close()
			config.Addrs = append(config.Addrs, server.Listener.Addr().String())
		}
		b, err := open(config)
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		conn, err := b.Connect(ctx, 0)
		require.NoError(t, err)
		defer conn.Close()
		answer, err := conn.Do(ctx, &operation.Op{F: operation.StoreBookmark, Ask: operation.Ask{Key: "consumer-1", At: operation.At(0)}})
		outcome := answer.Code.String()
		if errors.Is(err, adapter.ErrNoEffect) {
			outcome = "no effect"
		} else if errors.Is(err, os.ErrDeadlineExceeded) {
			outcome = "timeout"
		} else if err != nil {
			outcome = "unknown"
		}
		require.Equal(t, c.outcome, outcome, c.nodes)
		require.Equal(t, c.commits, commits.Load(), c.nodes)
		if c.commits > 0 {
			leader, err := b.(adapter.Replicated).Leader(ctx)
			require.NoError(t, err)
			require.Equal(t, 2, leader)
		}
	}
}

// newerCluster returns a client of three mock nodes, of which the last leads the metadata. store returns the error code
// with which a node answers the store of an offset, or "".
func newerCluster(t *testing.T, store func(node int, r *http.Request) string) (context.Context, *client) {
	config := adapter.Config{Topic: "t", Local: true, Login: adapter.Login{User: "u"}}
	for node := range 3 {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodPut {
				fmt.Fprint(w, `{"access_token":{"token":"any"},"nodes":[{"role":"follower"},{"role":"follower"},{"role":"leader"}]}`)
			} else if code := store(node, r); code != "" {
				w.WriteHeader(http.StatusBadRequest)
				fmt.Fprintf(w, `{"code":%q}`, code)
			}
		}))
		t.Cleanup(server.Close)
		config.Addrs = append(config.Addrs, server.Listener.Addr().String())
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	c, err := (&broker{Config: config, session: newSession(false)}).connect(ctx)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	c.guessFirstPrimary(ctx)
	return ctx, c
}

func TestLeaderIsNeverAGuess(t *testing.T) {
	ctx, c := newerCluster(t, func(node int, r *http.Request) string {
		if node != 1 && r.Header.Get("iggy-forwarded") != "" {
			return "not_primary"
		}
		return ""
	})
	leader, err := c.Leader(ctx)
	require.NoError(t, err)
	require.Equal(t, 1, leader)

	for code, reason := range map[string]string{"": "the backups forward writes", "invalid_offset": "the partition is empty"} {
		ctx, c = newerCluster(t, func(int, *http.Request) string { return code })
		_, err = c.Leader(ctx)
		require.ErrorContains(t, err, reason)
	}
}

func TestLifecycleErrorsAreTemporary(t *testing.T) {
	var attempts atomic.Int32
	ctx, c := newerCluster(t, func(int, *http.Request) string {
		return []string{lifecycleBusy, lifecycleBusy, "", historyUnavailable}[attempts.Add(1)-1]
	})
	store := &operation.Op{F: operation.StoreBookmark, Ask: operation.Ask{Key: "consumer-1", At: operation.At(0)}}
	_, err := c.Do(ctx, store)
	require.NoError(t, err)
	_, err = c.Do(ctx, store)
	require.ErrorContains(t, err, historyUnavailable)
	require.False(t, adapter.IsReply(err))
}
