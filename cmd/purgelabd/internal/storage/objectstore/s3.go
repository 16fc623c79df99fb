package objectstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"purgelab/cmd/purgelabd/internal/storage/layout"
	"purgelab/impl/storage/engine/store"
)

// S3Config locates a prefix of a bucket. The credentials are static, so the
// client contacts no host but the endpoint.
type S3Config struct {
	Endpoint                           *url.URL
	Region, Bucket                     string
	Prefix                             string // empty, or ending in a slash
	AccessKey, SecretKey, SessionToken string
}

type s3 struct {
	client         *minio.Core
	bucket, prefix string
}

// NewS3 returns a Bucket on an S3 service that supports conditional writes.
func NewS3(c S3Config) (Bucket, error) {
	secure := c.Endpoint.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, fmt.Errorf("s3: %w", err)
	}
	client, err := minio.NewCore(c.Endpoint.Host, &minio.Options{
		Creds:     credentials.NewStaticV4(c.AccessKey, c.SecretKey, c.SessionToken),
		Secure:    secure,
		Transport: checkedTransport{transport},
		Region:    c.Region,
		// One attempt only: the retry of a conditional write that succeeded would report a conflict.
		MaxRetries: 1,
	})
	if err != nil {
		return nil, fmt.Errorf("s3: %w", err)
	}
	return retrying{&s3{client, c.Bucket, c.Prefix}}, nil
}

// exposeBare404 undoes a guess of minio-go, which reports any 404 without S3's error document as
// NoSuchKey. Such an answer comes from a proxy or a gateway, and says nothing about the object.
func exposeBare404(err error) error {
	if r := minio.ToErrorResponse(err); r.StatusCode == http.StatusNotFound && r.XMLName.Local == "" {
		return errors.New("the endpoint answered 404 without an S3 error document")
	}
	return err
}

func (s *s3) Get(ctx context.Context, key string) ([]byte, string, error) {
	body, info, _, err := s.client.GetObject(ctx, s.bucket, s.prefix+key, minio.GetObjectOptions{})
	if err = exposeBare404(err); minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return nil, "", ErrNotFound
	} else if err != nil {
		return nil, "", fmt.Errorf("s3: get %s: %w", key, err)
	}
	defer body.Close()
	data, err := io.ReadAll(body)
	if err != nil {
		return nil, "", fmt.Errorf("s3: get %s: %w", key, err)
	}
	return data, info.ETag, nil
}

func (s *s3) Put(ctx context.Context, key string, data []byte, ifMatch string) (string, error) {
	options := minio.PutObjectOptions{DisableContentSha256: true} // sign the hash below, not each chunk
	if ifMatch == Absent {
		options.SetMatchETagExcept("*")
	} else if ifMatch != Any {
		options.SetMatchETag(ifMatch)
	}
	hash := sha256.Sum256(data)
	info, err := s.client.PutObject(ctx, s.bucket, s.prefix+key, bytes.NewReader(data), int64(len(data)), "", hex.EncodeToString(hash[:]), options)
	if err == nil {
		return info.ETag, nil
	}
	err = exposeBare404(err)
	response := minio.ToErrorResponse(err)
	if response.Code == minio.PreconditionFailed || response.Code == minio.NoSuchKey {
		return "", store.ErrConflict
	}
	err = fmt.Errorf("s3: put %s: %w", key, err)
	if response.StatusCode/100 == 5 || response.Code == "ConditionalRequestConflict" {
		return "", fmt.Errorf("%w: %w", errBusy, err)
	}
	// S3 refuses a request with a 4xx status before it acts on it.
	if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "dial" || response.StatusCode/100 == 4 {
		return "", layout.NoEffect(err)
	}
	return "", err
}

func (s *s3) List(ctx context.Context, prefix, after string, limit int) (entries []Entry, err error) {
	options := minio.ListObjectsOptions{Prefix: s.prefix + prefix, Recursive: true, MaxKeys: min(limit, 1000), FetchOwner: new(false)}
	if after != "" {
		options.StartAfter = s.prefix + after
	}
	for object := range s.client.ListObjectsIter(ctx, s.bucket, options) {
		if object.Err != nil {
			return nil, fmt.Errorf("s3: list %s: %w", prefix, object.Err)
		}
		if entries = append(entries, Entry{strings.TrimPrefix(object.Key, s.prefix), int(object.Size)}); len(entries) == limit {
			break
		}
	}
	return entries, ctx.Err() // the iterator ends silently with its context
}

// Delete requires that the reply names each key. S3 also names those that did not exist.
func (s *s3) Delete(ctx context.Context, keys []string) error {
	deleted := map[string]bool{}
	results, err := s.client.RemoveObjectsWithIter(ctx, s.bucket, func(yield func(minio.ObjectInfo) bool) {
		for _, key := range keys {
			if !yield(minio.ObjectInfo{Key: s.prefix + key}) {
				return
			}
		}
	}, minio.RemoveObjectsOptions{})
	if err == nil {
		for result := range results {
			err = cmp.Or(err, result.Err)
			deleted[result.ObjectName] = true
		}
	}
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return fmt.Errorf("s3: delete: %w", err)
	}
	for _, key := range keys {
		if !deleted[s.prefix+key] {
			return fmt.Errorf("s3: delete: the reply does not confirm that %s is deleted", key)
		}
	}
	return nil
}
