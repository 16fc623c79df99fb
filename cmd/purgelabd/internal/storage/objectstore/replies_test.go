package objectstore

import (
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
)

// answering returns a bucket, without retries, whose endpoint answers every request with the status 200.
func answering(t *testing.T, body string, header http.Header) Bucket {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		maps.Copy(w.Header(), header)
		_, _ = io.WriteString(w, body)
	}))
	t.Cleanup(server.Close)
	endpoint, err := url.Parse(server.URL)
	require.NoError(t, err)
	b, err := NewS3(S3Config{Endpoint: endpoint, Region: "test", Bucket: "bucket", Prefix: "p/", AccessKey: "key", SecretKey: "secret"})
	require.NoError(t, err)
	return b.(retrying).Bucket
}

const modified = "Mon, 02 Jan 2006 15:04:05 GMT"

var objectHeader = http.Header{"Etag": {`"tag"`}, "Last-Modified": {modified}}

func TestBrokenReplyWithStatus200IsAnError(t *testing.T) {
	for name, c := range map[string]struct {
		body   string
		header http.Header
	}{
		"no body":               {"", nil},
		"no ETag":               {"", http.Header{"Last-Modified": {modified}}},
		"listing cut short":     {"<ListBucketResult><Name>b</Name>", nil},
		"deletion cut short":    {"<DeleteResult><Deleted><Key>p/k</Key></Deleted>", nil},
		"error document":        {"<Error><Code>InternalError</Code><Message>try again</Message></Error>", nil},
		"gateway's page":        {"<html><body>maintenance</body></html>", nil},
		"gateway's static page": {"<html><body>maintenance</body></html>", objectHeader},
	} {
		t.Run(name, func(t *testing.T) {
			b := answering(t, c.body, c.header)
			_, err := b.List(t.Context(), "logs/", "", 10)
			require.ErrorContains(t, err, "not with a listing")
			require.Error(t, b.Delete(t.Context(), []string{"k"}))
			_, _, err = b.Get(t.Context(), "k")
			require.ErrorContains(t, err, "answered 200, but")
			for _, ifMatch := range []string{Any, Absent, "tag"} {
				_, err = b.Put(t.Context(), "k", []byte("x"), ifMatch)
				require.ErrorContains(t, err, "answered 200, but")
			}
		})
	}
}

func TestDeletionNeedsAnAnswerForEachKey(t *testing.T) {
	b := answering(t, "<DeleteResult><Deleted><Key>p/a</Key></Deleted><Error><Key>p/b</Key><Code>InvalidArgument</Code></Error></DeleteResult>", nil)
	require.NoError(t, b.Delete(t.Context(), []string{"a"}))
	require.NoError(t, b.Delete(t.Context(), nil))
	require.ErrorContains(t, b.Delete(t.Context(), []string{"a", "b"}), "does not confirm that b is deleted")
	require.ErrorContains(t, b.Delete(t.Context(), []string{"a", "c"}), "does not confirm that c is deleted")
}

func TestEmptyRepliesOfS3AreAccepted(t *testing.T) {
	entries, err := answering(t, "<?xml version=\"1.0\"?>\n<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>", nil).List(t.Context(), "", "", 10)
	require.NoError(t, err)
	require.Empty(t, entries)

	b := answering(t, "", objectHeader)
	tag, err := b.Put(t.Context(), "k", nil, Absent)
	require.NoError(t, err)
	require.Equal(t, "tag", tag)
	data, tag, err := b.Get(t.Context(), "k")
	require.NoError(t, err)
	require.Equal(t, "tag", tag)
	require.Empty(t, data)
}
