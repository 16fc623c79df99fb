package objectstore

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// checkedTransport fails a request whose reply has the status 200, but is not S3's answer to it. S3 can send that status
// before it meets an error, and a gateway can send it with a page of its own. minio-go would take such a reply for
// an empty listing, a stored object, or the content of one.
type checkedTransport struct{ http.RoundTripper }

func (t checkedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	reply, err := t.RoundTripper.RoundTrip(request)
	if err != nil || reply.StatusCode != http.StatusOK {
		return reply, err
	}
	switch {
	case request.URL.Query().Has("list-type"):
		err = checkListing(reply)
	case request.Method == http.MethodGet:
		err = checkObject(reply)
	case request.Method == http.MethodPut:
		err = checkStored(reply)
	}
	if err != nil {
		reply.Body.Close()
		return nil, fmt.Errorf("the endpoint answered 200, but %w", err)
	}
	return reply, nil
}

func checkListing(reply *http.Response) error {
	body, err := io.ReadAll(reply.Body)
	if err != nil {
		return fmt.Errorf("the listing is cut short: %w", err)
	}
	var document struct{ XMLName xml.Name }
	if err := xml.Unmarshal(body, &document); err != nil || document.XMLName.Local != "ListBucketResult" {
		return fmt.Errorf("not with a listing: %.200q", body)
	}
	reply.Body.Close()
	reply.Body = io.NopCloser(bytes.NewReader(body))
	return nil
}

// checkObject refuses a web page, which can have all the headers of an object. Its content would look like corruption.
func checkObject(reply *http.Response) error {
	if strings.HasPrefix(reply.Header.Get("Content-Type"), "text/html") {
		return errors.New("with a web page")
	}
	return checkTag(reply)
}

// checkStored requires the empty body with which S3 confirms a write.
func checkStored(reply *http.Response) error {
	body, err := io.ReadAll(io.LimitReader(reply.Body, 200))
	if err != nil || len(bytes.TrimSpace(body)) > 0 {
		return fmt.Errorf("did not confirm the write: %q", body)
	}
	return checkTag(reply)
}

// checkTag requires an entity tag. An empty one would mean Absent in the next write.
func checkTag(reply *http.Response) error {
	if strings.Trim(reply.Header.Get("ETag"), `"`) == "" {
		return errors.New("without an ETag")
	}
	return nil
}
