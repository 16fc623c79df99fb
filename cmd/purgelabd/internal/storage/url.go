package storage

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"

	"purgelab/cmd/purgelabd/internal/storage/objectstore"
)

// Kind returns the kind of database that a --storage URL selects, such as "postgres" or "s3".
func Kind(raw string) string {
	scheme, _, _ := strings.Cut(raw, ":")
	if scheme == "postgresql" {
		return "postgres"
	}
	return scheme
}

// SkipsFsync reports whether a --storage URL selects a database that can lose commits in a power loss.
// SlateDB's library has no setting that makes it fsync a local directory, and it writes files in
// the background, which a caller cannot fsync in the right order.
func SkipsFsync(raw string) bool {
	return Kind(raw) == "slatedb" && !strings.HasPrefix(raw, "slatedb:s3://")
}

// Redact returns a URL without its login and parameters, for logs.
func Redact(raw string) string {
	scheme, rest, _ := strings.Cut(raw, ":")
	switch {
	case scheme == "slatedb" && strings.HasPrefix(rest, "s3://"):
		return scheme + ":" + Redact(rest)
	case scheme == "memory":
		return "memory:"
	case scheme == "libsql" || scheme == "turso" || scheme == "slatedb":
		if !strings.Contains(rest, "//") || strings.HasPrefix(rest, "///") {
			return raw
		}
	}
	u, err := parseServerURL(raw)
	if err != nil {
		return "(invalid URL)"
	}
	return u.Scheme + "://" + u.Host + u.EscapedPath()
}

// parseServerURL parses a URL that may hold a password. It refuses an @ after the host. Such an @
// means that an unescaped character in the password, such as a slash, ended the host early, so parts
// of the password would be taken for the host and path and appear in error messages.
func parseServerURL(raw string) (*url.URL, error) {
	u, err := url.Parse(raw)
	if err != nil || !strings.HasPrefix(raw, u.Scheme+"://") || strings.Contains(raw, "#") ||
		strings.Count(raw, "@") > 1 || strings.Contains(raw, "@") && u.User == nil {
		return nil, errors.New("malformed URL: the form is SCHEME://USER:PASSWORD@HOST/PATH?NAME=VALUE, with special characters such as @ / ? # % percent-encoded")
	}
	return u, nil
}

// parseS3 reads s3://KEY:SECRET@BUCKET/PREFIX?region=REGION&endpoint=URL. The
// standard AWS environment variables supply what the URL omits.
func parseS3(raw string) (c objectstore.S3Config, err error) {
	u, err := parseServerURL(raw)
	if err != nil {
		return c, err
	}
	query, err := url.ParseQuery(u.RawQuery)
	for name := range query {
		if name != "region" && name != "endpoint" {
			err = errors.ErrUnsupported
		}
	}
	if err != nil {
		return c, errors.New("s3: the only parameters are region and endpoint")
	}
	if c.Bucket = u.Host; c.Bucket == "" || strings.Contains(c.Bucket, ":") {
		return c, errors.New("s3: the URL must name a bucket, as in s3://BUCKET/PREFIX?endpoint=http://HOST:PORT")
	}
	for segment := range strings.SplitSeq(u.Path, "/") {
		if segment == "." || segment == ".." {
			return c, errors.New("s3: the prefix must not contain . or .. as a segment")
		} else if segment != "" {
			c.Prefix += segment + "/"
		}
	}

	c.AccessKey, c.SecretKey, c.SessionToken = os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY"), os.Getenv("AWS_SESSION_TOKEN")
	if u.User != nil {
		c.AccessKey, c.SessionToken = u.User.Username(), ""
		c.SecretKey, _ = u.User.Password()
	}
	if c.AccessKey == "" || c.SecretKey == "" {
		return c, errors.New("s3: credentials are missing: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use s3://KEY:SECRET@BUCKET")
	}
	if c.Region = cmp.Or(query.Get("region"), os.Getenv("AWS_REGION")); c.Region == "" {
		return c, errors.New("s3: the region is missing: add ?region=REGION or set AWS_REGION")
	}

	endpoint := cmp.Or(query.Get("endpoint"), os.Getenv("AWS_ENDPOINT_URL"), fmt.Sprintf("https://s3.%s.amazonaws.com", c.Region))
	e, err := url.Parse(strings.TrimSuffix(endpoint, "/"))
	if err != nil || e.Scheme != "http" && e.Scheme != "https" || e.Host == "" || e.String() != e.Scheme+"://"+e.Host {
		return c, errors.New("s3: the endpoint must be http://HOST[:PORT] or https://HOST[:PORT]")
	}
	c.Endpoint = e
	return c, nil
}
