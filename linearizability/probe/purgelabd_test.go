package probe

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
)

// probeUntil repeats a probe with twice the duration until enough accepts its result, which takes
// longer on a busy machine. It never repeats a probe that found a violation.
func probeUntil(t *testing.T, o Options, enough func(*Result) bool) *Result {
	for o.Force = true; ; o.Duration *= 2 {
		if r := mustRun(t, o); r.Verdict == verdict.Fail || enough(r) || o.Duration > time.Minute {
			return r
		}
	}
}

func TestPurgelabd(t *testing.T) {
	suite.Integration(t)
	program := suite.Purgelabd(t)
	options := func(t *testing.T, nodes int, server Server, faults ...string) Options {
		o := testOptions(t, "purgelabd")
		o.ServerBin, o.Nodes, o.Server, o.Faults, o.Rate = program, nodes, server, faults, 300
		return o
	}
	t.Run("a cluster passes with state transfers", func(t *testing.T) {
		o := options(t, 3, Server{}, "kill-one", "partition", "pause")
		o.Duration, o.FaultInterval = 4*time.Second, 300*time.Millisecond
		r := probeUntil(t, o, func(r *Result) bool { return len(r.Effective()) == 3 && r.Transfers != nil && *r.Transfers > 0 })
		require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
		require.Equal(t, "restart", r.Semantics)
		require.Empty(t, r.Allow)
		require.Len(t, r.Effective(), 3)
		require.Positive(t, *r.Transfers)
	})
	t.Run("a follower leads after its snapshot", func(t *testing.T) {
		o := options(t, 3, Server{})
		o.Replay = workload(t, "nodes 3\nappend m1\nrestart follower\npurge\nappend m2\nsnapshot\nheal\nelect\nappend m3")
		r := mustRun(t, o)
		require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
		require.Equal(t, 1, r.Effective()["elect"])
	})
	t.Run("polls stay below the limit on bytes", func(t *testing.T) {
		o := options(t, 1, Server{})
		o.Replay = filepath.Join(t.TempDir(), "script.txt")
		require.NoError(t, os.WriteFile(o.Replay, []byte("purgelab script 1\nset payload-bytes=400000\nappend m1 m2\nappend m3 m4"), 0o644))
		r := mustRun(t, o)
		require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
	})
	t.Run("advance passes, with the program from PATH", func(t *testing.T) {
		t.Setenv("PATH", filepath.Dir(program))
		o := options(t, 1, Server{Design: "advance"}, "kill", "restart")
		o.ServerBin = ""
		r := probeUntil(t, o, func(r *Result) bool { return len(r.Faults) > 1 })
		require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
		require.Equal(t, "continue", r.Semantics)
	})
	t.Run("a defect fails", func(t *testing.T) {
		o := options(t, 1, Server{Design: "advance", Defect: "start-not-stored"})
		o.Clients, o.Rate = 1, 100
		r := probeUntil(t, o, func(*Result) bool { return false })
		require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	})
	t.Run("wrong answers of the API fail", func(t *testing.T) {
		o := startBroker(t, options(t, 1, Server{Design: "advance"}))
		testWrongAnswers(t, o)
		testSiblings(t, o)
	})
	t.Run("a missing program is a usage error", func(t *testing.T) {
		t.Setenv("PATH", t.TempDir())
		o := options(t, 1, Server{})
		o.ServerBin = ""
		_, err := Run(t.Context(), o)
		require.ErrorIs(t, err, ErrUsage)
		require.ErrorContains(t, err, "neither beside this program nor on PATH")
	})
}

type fields = map[string]json.RawMessage

// requestBug may change the fields of a request, or answer it with a status and a body.
type requestBug func(operation string, f fields) (int, string)

// proxyHandler serves a request, usually by passing it on to the server.
type proxyHandler func(w http.ResponseWriter, r *http.Request, server http.Handler)

// throughProxy returns the options that reach a running server through a proxy.
func throughProxy(t *testing.T, o Options, handle proxyHandler) Options {
	server := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: o.Addrs[0]})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handle(w, r, server) }))
	t.Cleanup(proxy.Close)
	o.Addrs = []string{proxy.Listener.Addr().String()}
	return o
}

func changingRequests(bug requestBug) proxyHandler {
	return func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		var f fields
		if json.NewDecoder(r.Body).Decode(&f) == nil {
			if status, body := bug(path.Base(r.URL.Path), f); status != 0 {
				http.Error(w, body, status)
				return
			}
			body, _ := json.Marshal(f)
			r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
		}
		server.ServeHTTP(w, r)
	}
}

// ignoresPosition is the bug of a server that takes no position from a request without an incarnation.
func ignoresPosition(_ string, f fields) (int, string) {
	if f["incarnation"] == nil {
		delete(f, "at")
	}
	return 0, ""
}

// testWrongAnswers probes a correct server through a proxy that simulates bugs.
func testWrongAnswers(t *testing.T, o Options) {
	for _, c := range []struct {
		want string // in the reason; empty for any violation
		bug  requestBug
	}{
		{"impossible refusal: a valid delete-bookmark got HTTP 404", func(operation string, _ fields) (int, string) {
			if operation == "delete-bookmark" {
				return http.StatusNotFound, `{"code":"unknown-partition","effect":"none"}`
			}
			return 0, ""
		}},
		{"", func(operation string, f fields) (int, string) { // retries of whole-topic purges run again
			if operation == "purge" && f["incarnation"] == nil {
				clear(f)
			}
			return 0, ""
		}},
		{"an append in a session of the deleted topic was answered ok", func(operation string, f fields) (int, string) {
			if operation == "append" && f["incarnation"] == nil {
				delete(f, "session")
				delete(f, "sequence")
			}
			return 0, ""
		}},
		{"a poll at the first position of the deleted topic was answered ok", ignoresPosition},
	} {
		o := throughProxy(t, o, changingRequests(c.bug))
		o.Duration, o.Clients = 300*time.Millisecond, 2
		r := probeUntil(t, o, func(*Result) bool { return false })
		require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
		require.Contains(t, r.Reason, c.want)
	}
}

// testSiblings probes a topic of two partitions directly, and through a proxy that applies the
// purges of the first partition to the second.
func testSiblings(t *testing.T, o Options) {
	o.Settings, o.Duration, o.Clients = map[string]string{"partitions": "2"}, 300*time.Millisecond, 2
	r := probeUntil(t, o, func(*Result) bool { return true })
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)

	o = throughProxy(t, o, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		r.URL.Path = strings.Replace(r.URL.Path, "/partitions/0/purge", "/partitions/1/purge", 1)
		server.ServeHTTP(w, r)
	})
	r = probeUntil(t, o, func(*Result) bool { return false })
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
}
