package probe

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
)

// iggyWithoutPurge imitates the HTTP API of the Iggy servers that have no purge, as their
// client crates and the source of 0.9.0-edge.5 describe it.
type iggyWithoutPurge struct {
	bug string

	mu          sync.Mutex
	segmentSize int
	messages    []iggyMessage
	end         int
	// sealed holds the end of each sealed segment, and filled the bytes of the open one.
	sealed []int
	filled int
}

type iggyMessage struct {
	Header  struct{ Offset int }
	Payload []byte
}

func (s *iggyWithoutPurge) handler() http.Handler {
	mux := http.NewServeMux()
	route := func(pattern string, f func(*http.Request) (status int, body any)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			s.mu.Lock()
			defer s.mu.Unlock()
			status, body := f(r)
			w.WriteHeader(status)
			_ = json.NewEncoder(w).Encode(body) // the client reports a lost response
		})
	}
	const topic = " /streams/{stream}/topics/{topic}"
	for _, pattern := range []string{"POST /users/login", "POST /streams"} {
		route(pattern, func(*http.Request) (int, any) { return http.StatusOK, nil })
	}
	route("POST /streams/{stream}/topics", s.createTopic)
	route("DELETE /streams/{stream}", s.delete)
	route("DELETE"+topic, s.delete)
	route("POST"+topic+"/messages", s.send)
	route("GET"+topic+"/messages", s.poll)
	route("DELETE"+topic+"/partitions/0", s.deleteSegments)
	return mux
}

func (s *iggyWithoutPurge) createTopic(r *http.Request) (int, any) {
	var request struct{ Options map[string]string }
	if json.NewDecoder(r.Body).Decode(&request) != nil || request.Options["enforce_fsync"] != "" {
		return http.StatusBadRequest, map[string]string{"code": "unsupported_option_key"}
	}
	s.segmentSize, _ = strconv.Atoi(request.Options["segment_size"])
	return http.StatusOK, nil
}

func (s *iggyWithoutPurge) delete(r *http.Request) (int, any) {
	if s.bug != "keeps a deleted topic" || r.PathValue("topic") == "" {
		s.messages, s.sealed, s.end, s.filled = nil, nil, 0, 0
	}
	return http.StatusOK, nil
}

func (s *iggyWithoutPurge) send(r *http.Request) (int, any) {
	var request struct{ Messages []iggyMessage }
	if json.NewDecoder(r.Body).Decode(&request) != nil {
		return http.StatusBadRequest, nil
	}
	base := s.end
	if s.filled >= s.segmentSize {
		s.sealed, s.filled = append(s.sealed, s.end), 0
	}
	for _, m := range request.Messages {
		m.Header.Offset, s.end, s.filled = s.end, s.end+1, s.filled+len(m.Payload)
		m.Payload = append(bytes.Clone(bytes.TrimRight(m.Payload, "\x00")), 0) // less padding keeps the test quick
		s.messages = append(s.messages, m)
	}
	return http.StatusCreated, map[string]any{"confirmations": []any{map[string]int{"base_offset": base}}}
}

func (s *iggyWithoutPurge) poll(r *http.Request) (int, any) {
	count, _ := strconv.Atoi(r.FormValue("count"))
	count = min(count, len(s.messages))
	if r.FormValue("kind") == "last" {
		return http.StatusOK, map[string]any{"messages": s.messages[len(s.messages)-count:]}
	}
	return http.StatusOK, map[string]any{"messages": s.messages[:count]}
}

func (s *iggyWithoutPurge) deleteSegments(r *http.Request) (int, any) {
	count, _ := strconv.Atoi(r.FormValue("segments_count"))
	if s.bug == "deletes one more" {
		count++
	}
	if count = min(count, len(s.sealed)); count > 0 && s.bug != "deletes nothing" {
		cutoff := s.sealed[count-1]
		time.AfterFunc(2*time.Millisecond, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.messages = slices.DeleteFunc(s.messages, func(m iggyMessage) bool { return m.Header.Offset < cutoff })
			s.sealed = slices.DeleteFunc(s.sealed, func(end int) bool { return end <= cutoff })
		})
	}
	return http.StatusOK, nil
}

func TestIggyWithoutPurge(t *testing.T) {
	suite.Integration(t)
	for bug, want := range map[string]verdict.Verdict{
		"": verdict.Pass, "deletes one more": verdict.Fail, "deletes nothing": verdict.Fail, "keeps a deleted topic": verdict.Fail,
	} {
		t.Run(bug, func(t *testing.T) {
			server := httptest.NewServer((&iggyWithoutPurge{bug: bug}).handler())
			defer server.Close()
			o := testOptions(t, "iggy")
			o.Addrs, o.Login.User = []string{server.Listener.Addr().String()}, "purgelab"
			o.Clients, o.Rate, o.SettleInterval, o.SettleTimeout, o.Timeout = 2, 100, o.Duration, time.Second, 3*time.Second
			o.Duration *= 2
			r := probeUntil(t, o, func(r *Result) bool {
				return want == verdict.Pass && bytes.Contains(readFile(t, r.Out, HistoryFile), []byte(`"type":"ok","f":"recreate-topic"`))
			})
			t.Log(r.Reason, r.Evidence, r.Counts)
			require.Equal(t, want, r.Verdict, r.Reason)
		})
	}
}
