package objectstore

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/engine/store"
)

func TestOnlyS3SaysThatAnObjectIsMissing(t *testing.T) {
	for body, missing := range map[string]bool{
		`<?xml version="1.0"?><Error><Code>NoSuchKey</Code></Error>`:    true,
		`<?xml version="1.0"?><Error><Code>NoSuchBucket</Code></Error>`: false,
		``: false, `404 page not found`: false, `<html><body>Not Found</body></html>`: false,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusNotFound)
			_, _ = io.WriteString(w, body)
		}))
		t.Cleanup(server.Close)
		endpoint, err := url.Parse(server.URL)
		require.NoError(t, err)
		b, err := NewS3(S3Config{Endpoint: endpoint, Region: "test", Bucket: "bucket", AccessKey: "key", SecretKey: "secret"})
		require.NoError(t, err)

		_, _, getErr := b.Get(t.Context(), "key")
		_, putErr := b.Put(t.Context(), "key", []byte("x"), "tag")
		require.Error(t, getErr)
		require.Error(t, putErr)
		require.Equal(t, missing, getErr == ErrNotFound, body)
		require.Equal(t, missing, putErr == store.ErrConflict, body)
	}
}
