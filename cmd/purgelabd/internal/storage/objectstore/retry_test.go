package objectstore

import (
	"encoding/xml"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/engine/store"
)

// serveReads returns a store that reads m over HTTP, and its count of requests. Every nth request is
// answered with an error.
func serveReads(t *testing.T, m *Memory, nth int64, status int, code string) (*Store, *atomic.Int64) {
	requests := new(atomic.Int64)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1)%nth == 0 {
			w.WriteHeader(status)
			fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
		} else if q := r.URL.Query(); q.Has("list-type") {
			limit, _ := strconv.Atoi(q.Get("max-keys"))
			var page struct {
				XMLName  xml.Name `xml:"ListBucketResult"`
				Contents []Entry
			}
			page.Contents, _ = m.List(r.Context(), q.Get("prefix"), q.Get("start-after"), limit)
			_ = xml.NewEncoder(w).Encode(page)
		} else {
			data, tag, _ := m.Get(r.Context(), strings.TrimPrefix(r.URL.Path, "/bucket/"))
			w.Header().Set("ETag", tag)
			w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
			_, _ = w.Write(data)
		}
	}))
	t.Cleanup(server.Close)
	endpoint, err := url.Parse(server.URL)
	require.NoError(t, err)
	b, err := NewS3(S3Config{Endpoint: endpoint, Region: "region", Bucket: "bucket", AccessKey: "key", SecretKey: "secret"})
	require.NoError(t, err)
	return &Store{bucket: b}, requests
}

func TestReadOutlastsFailedRequests(t *testing.T) {
	m, direct := newLog(t)
	for range objectsPerRead {
		_, err := commit(t, direct, 1, 1)
		require.NoError(t, err)
	}
	for status, code := range map[int]string{503: "SlowDown", 500: "InternalError", 429: "TooManyRequests"} {
		s, _ := serveReads(t, m, 50, status, code)
		batches, err := s.Read(t.Context(), "log", 0, objectsPerRead, 1<<20)
		require.NoError(t, err)
		require.Len(t, batches, objectsPerRead)
	}
	s, requests := serveReads(t, m, 1, 403, "AccessDenied")
	_, err := s.Load(t.Context(), "log")
	require.Error(t, err)
	require.EqualValues(t, 1, requests.Load(), "a refusal is not repeated")
}

func TestLogsNeedsFewRequests(t *testing.T) {
	m := new(Memory)
	var want []string
	for i := range 250 {
		log, count := fmt.Sprintf("log-%03d", i), 2
		if i == 100 {
			count = 10 * keysPerListing
		}
		require.NoError(t, (&Store{bucket: m}).Commit(t.Context(), log, store.State{Version: 1}, nil))
		for version := range int64(count) {
			_, err := m.Put(t.Context(), object{version: version}.key(log), nil, Any)
			require.NoError(t, err)
		}
		want = append(want, log)
	}
	s, requests := serveReads(t, m, math.MaxInt64, 0, "")
	logs, err := s.Logs(t.Context(), "log-")
	require.NoError(t, err)
	require.Equal(t, want, logs)
	require.LessOrEqual(t, requests.Load(), int64(4))
}
