package adapter

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"

	"purgelab/internal/excerpt"
)

// maxBody bounds the size of an HTTP response, in bytes.
const maxBody = 64 << 20

// HTTP is a JSON client for one server. It never repeats a request, follows a redirect or
// uses a proxy.
type HTTP struct {
	Base   string // scheme and address
	Client *http.Client
}

// NewHTTP returns a client with connections of its own.
func NewHTTP(addr string, config *tls.Config) *HTTP {
	scheme := "http://"
	if config != nil {
		scheme = "https://"
	}
	return &HTTP{scheme + addr, &http.Client{
		Transport:     &http.Transport{TLSClientConfig: config},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// StatusError is a response with a status of 300 or above.
type StatusError struct {
	Status int
	Body   []byte
}

func (e *StatusError) Error() string {
	return fmt.Sprintf("HTTP %d: %s", e.Status, excerpt.Message(string(bytes.TrimSpace(e.Body))))
}

// Status returns the HTTP status of an error, or 0 if there was no response.
func Status(err error) int {
	if e, ok := errors.AsType[*StatusError](err); ok {
		return e.Status
	}
	return 0
}

// Call makes one HTTP request. It encodes the argument in as the JSON body, and decodes a non-empty
// response into out. Either may be nil, and an out of type *[]byte receives the raw body. Errors
// from a failure to connect or a refused login are marked with ErrNoEffect.
func (h *HTTP) Call(ctx context.Context, method, path, token string, in, out any) error {
	var body []byte
	if in != nil {
		var err error
		if body, err = json.Marshal(in); err != nil {
			return NoEffect(err)
		}
	}
	// net/http repeats a GET on a broken connection, unless it cannot rewind the body.
	req, err := http.NewRequestWithContext(ctx, method, h.Base+path, io.NopCloser(bytes.NewReader(body)))
	if err != nil {
		return NoEffect(err)
	}
	req.ContentLength = int64(len(body))
	req.Header.Set("Content-Type", "application/json")
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := h.Client.Do(req)
	if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "dial" {
		return NoEffect(e)
	}
	if err != nil {
		return errors.Unwrap(err) // without the URL
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(io.LimitReader(resp.Body, maxBody)); err != nil {
		return err
	}
	switch status := resp.StatusCode; {
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return Setup(NoEffect(&StatusError{status, body}))
	case status >= http.StatusMultipleChoices:
		return &StatusError{status, body}
	case out == nil || len(body) == 0:
		return nil
	}
	if raw, ok := out.(*[]byte); ok {
		*raw = body
		return nil
	}
	return json.Unmarshal(body, out)
}

// Close closes the connections.
func (h *HTTP) Close() { h.Client.CloseIdleConnections() }
