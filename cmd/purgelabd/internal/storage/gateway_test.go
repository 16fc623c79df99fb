package storage_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/storage/storagetest"
	"purgelab/internal/suite"
)

// behindGateway is a database whose URL leads through an HTTP gateway.
type behindGateway struct {
	storagetest.Database
	url string
}

func (d behindGateway) URL() string { return d.url }

// A gateway that has lost its route answers 404 to everything. That is an outage, not a loss.
func TestBare404IsAnOutage(t *testing.T) {
	suite.E2E(t, "s3")
	t.Parallel()
	engines := storagetest.Engines()
	e := engines[slices.IndexFunc(engines, func(e storagetest.Engine) bool { return e.Name == "s3" })]
	db := e.New(t)
	location, err := url.Parse(db.URL())
	require.NoError(t, err)
	query := location.Query()
	endpoint, err := url.Parse(query.Get("endpoint"))
	require.NoError(t, err)
	var lost atomic.Bool
	forward := httputil.NewSingleHostReverseProxy(endpoint)
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if lost.Load() {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(gateway.Close)
	query.Set("endpoint", gateway.URL)
	location.RawQuery = query.Encode()
	e.New = func(testing.TB) storagetest.Database { return behindGateway{db, location.String()} }

	f := newFixture(t, t, e)
	lost.Store(true)
	f.awaitStorageError(20)
	lost.Store(false)
	f.produce(0, 20, 28)
	f.expectAll(0, 28)
	require.Zero(t, f.node.Broker.Status().Restarts)
}
