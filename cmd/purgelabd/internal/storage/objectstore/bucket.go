package objectstore

import (
	"context"
	"errors"
)

// Bucket is an object store with strongly consistent reads and listings.
type Bucket interface {
	// Get returns an object and its entity tag, or ErrNotFound.
	Get(ctx context.Context, key string) (data []byte, tag string, err error)
	// Put writes an object and returns its new tag. The object must have the tag
	// ifMatch, unless that is Absent or Any; otherwise Put returns store.ErrConflict.
	Put(ctx context.Context, key string, data []byte, ifMatch string) (tag string, err error)
	// List returns, in order, the first limit objects whose keys have the prefix and are greater than after.
	List(ctx context.Context, prefix, after string, limit int) ([]Entry, error)
	// Delete deletes those of the objects that exist.
	Delete(ctx context.Context, keys []string) error
}

// Entry is one object of a listing.
type Entry struct {
	Key  string
	Size int
}

// Special values of the argument ifMatch of Bucket.Put, which otherwise is an object's entity tag.
const (
	Absent = ""  // the object must not exist
	Any    = "*" // the write is unconditional
)

// ErrNotFound means that an object does not exist.
var ErrNotFound = errors.New("no such object")

// errBusy marks an answer that asks the client to repeat a write.
var errBusy = errors.New("the service is busy")
