package objectstore

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// attempts limits the tries of one request. The pause between them doubles from about firstPause.
	attempts   = 6
	firstPause = 10 * time.Millisecond
	// listTimeout bounds one listing, because Logs makes any number of them.
	listTimeout = 10 * time.Second
)

// retrying is a Bucket that retries failed requests if they are safe to repeat. One read of a log
// takes up to hundreds of requests, so without retries it would rarely succeed on a service that
// fails one request in a hundred.
type retrying struct{ Bucket }

func (r retrying) Get(ctx context.Context, key string) (data []byte, tag string, err error) {
	err = retry(ctx, func() (err error) {
		data, tag, err = r.Bucket.Get(ctx, key)
		return err
	})
	return data, tag, err
}

// Put writes an object, and retries only if the write is unconditional. If a conditional write took
// effect but its response was lost, a retry would fail the condition and report a false conflict.
func (r retrying) Put(ctx context.Context, key string, data []byte, ifMatch string) (tag string, err error) {
	if ifMatch != Any {
		return r.Bucket.Put(ctx, key, data, ifMatch)
	}
	err = retry(ctx, func() (err error) {
		tag, err = r.Bucket.Put(ctx, key, data, Any)
		return err
	})
	return tag, err
}

func (r retrying) List(ctx context.Context, prefix, after string, limit int) (entries []Entry, err error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	err = retry(ctx, func() (err error) {
		entries, err = r.Bucket.List(ctx, prefix, after, limit)
		return err
	})
	return entries, err
}

func (r retrying) Delete(ctx context.Context, keys []string) error {
	return retry(ctx, func() error { return r.Bucket.Delete(ctx, keys) })
}

func retry(ctx context.Context, request func() error) error {
	for attempt, pause := 1, firstPause; ; attempt, pause = attempt+1, 2*pause {
		err := request()
		if err == nil || attempt == attempts || permanent(err) {
			return err
		}
		select {
		case <-time.After(pause/2 + rand.N(pause)):
		case <-ctx.Done():
			return err
		}
	}
}

// permanent reports whether the service has refused a request for a reason other than its load.
func permanent(err error) bool {
	r, answered := errors.AsType[minio.ErrorResponse](err)
	return errors.Is(err, ErrNotFound) || answered && r.StatusCode/100 == 4 && r.StatusCode != http.StatusTooManyRequests
}
