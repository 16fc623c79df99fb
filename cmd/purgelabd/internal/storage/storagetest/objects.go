package storagetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/storage"
	"purgelab/cmd/purgelabd/internal/storage/objectstore"
)

// objects implements the methods of Database that the S3 and in-memory test databases share.
type objects struct{ bucket objectstore.Bucket }

func (o objects) Contents(t testing.TB) (contents []byte) {
	entries, err := o.bucket.List(t.Context(), "", "", math.MaxInt)
	require.NoError(t, err)
	for _, entry := range entries {
		data, _, err := o.bucket.Get(t.Context(), entry.Key)
		if !errors.Is(err, objectstore.ErrNotFound) {
			require.NoError(t, err)
		}
		contents = append(contents, data...)
	}
	return contents
}

func (o objects) SetSchema(t testing.TB, version int) {
	_, err := o.bucket.Put(t.Context(), "schema", []byte(strconv.Itoa(version)), objectstore.Any)
	require.NoError(t, err)
}

func (o objects) Bare(t testing.TB) func([][]byte) {
	id := 0
	return func(values [][]byte) {
		id++
		_, err := o.bucket.Put(t.Context(), fmt.Sprintf("bare/%019d", id), bytes.Join(values, nil), objectstore.Any)
		require.NoError(t, err)
	}
}

type s3Database struct {
	location
	objects
	proxy *proxy
}

func newS3(t testing.TB) Database {
	p, prefix := newProxy(t, seaweedFS.get(t).Addr), newName()
	b, err := objectstore.NewS3(objectstore.S3Config{
		Endpoint: &url.URL{Scheme: "http", Host: p.addr}, Region: region,
		Bucket: bucket, Prefix: prefix + "/", AccessKey: User, SecretKey: Password,
	})
	require.NoError(t, err)
	return s3Database{location(s3URL(p.addr, prefix)), objects{b}, p}
}

func (d s3Database) Interrupt(testing.TB) func() { return d.proxy.interrupt() }

// memoryDatabase is a test database backed by an in-memory bucket. Every store from its Open method
// uses that same bucket. Its URL does not identify the bucket: code that opens the URL directly gets
// a new, empty one.
type memoryDatabase struct {
	location
	objects
	down *atomic.Bool
}

func newMemory(testing.TB) Database {
	b := new(unreliableMemory)
	return memoryDatabase{"memory:", objects{b}, &b.down}
}

func (d memoryDatabase) Open(t testing.TB) (storage.Store, error) {
	return objectstore.Open(t.Context(), d.bucket)
}

func (d memoryDatabase) Interrupt(testing.TB) func() {
	d.down.Store(true)
	return func() { d.down.Store(false) }
}

type unreliableMemory struct {
	objectstore.Memory
	down atomic.Bool
}

func (m *unreliableMemory) Put(ctx context.Context, key string, data []byte, ifMatch string) (string, error) {
	if m.down.Load() {
		return "", errors.New("injected outage")
	}
	return m.Memory.Put(ctx, key, data, ifMatch)
}
