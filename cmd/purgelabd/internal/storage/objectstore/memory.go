package objectstore

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"

	"purgelab/impl/storage/engine/store"
)

// Memory is a Bucket in memory. The zero value is an empty bucket.
type Memory struct {
	mu      sync.RWMutex
	objects map[string]memoryObject
	// keys holds a separate sorted list of object keys for each log, so that an append or a removal
	// moves no keys of other logs. groups lists the keys of this map in order.
	keys   map[string][]string
	groups []string
	writes uint64
}

type memoryObject struct {
	data []byte
	tag  string
}

// Volatile reports that the objects are lost when the process ends.
func (m *Memory) Volatile() bool { return true }

// Get implements Bucket. It returns an object and its entity tag, or ErrNotFound.
func (m *Memory) Get(ctx context.Context, key string) ([]byte, string, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	o, ok := m.objects[key]
	if !ok {
		return nil, "", ErrNotFound
	}
	return bytes.Clone(o.data), o.tag, ctx.Err()
}

// Put implements Bucket. It writes an object if the condition ifMatch holds, and returns the object's
// new entity tag.
func (m *Memory) Put(ctx context.Context, key string, data []byte, ifMatch string) (string, error) {
	if err := ctx.Err(); err != nil {
		return "", err
	}
	data = bytes.Clone(data)
	m.mu.Lock()
	defer m.mu.Unlock()
	old, exists := m.objects[key]
	if ifMatch != Any && ifMatch != old.tag {
		return "", store.ErrConflict
	}
	if m.objects == nil {
		m.objects, m.keys = map[string]memoryObject{}, map[string][]string{}
	}
	if g := group(key); !exists {
		m.groups, m.keys[g] = insert(m.groups, g), insert(m.keys[g], key)
	}
	m.writes++
	tag := strconv.FormatUint(m.writes, 10)
	m.objects[key] = memoryObject{data, tag}
	return tag, nil
}

// List implements Bucket. It returns the first limit objects whose keys have the prefix and are
// greater than after.
func (m *Memory) List(ctx context.Context, prefix, after string, limit int) (entries []Entry, err error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	first := max(prefix, after+"\x00")
	for _, g := range atLeast(m.groups, group(first)) {
		for _, key := range atLeast(m.keys[g], first) {
			if len(entries) == limit || !strings.HasPrefix(key, prefix) {
				return entries, ctx.Err()
			}
			entries = append(entries, Entry{key, len(m.objects[key].data)})
		}
	}
	return entries, ctx.Err()
}

// Delete implements Bucket. It deletes those of the named objects that exist.
func (m *Memory) Delete(_ context.Context, keys []string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, key := range keys {
		if _, exists := m.objects[key]; !exists {
			continue
		}
		delete(m.objects, key)
		g := group(key)
		if m.keys[g] = remove(m.keys[g], key); len(m.keys[g]) == 0 {
			delete(m.keys, g)
			m.groups = remove(m.groups, g)
		}
	}
	return nil
}

// group returns a key up to and including its first dot, which is the prefix that the objects of one
// log share. Memory keeps one sorted list of keys per prefix. The prefixes sort as their keys do.
func group(key string) string {
	if i := strings.IndexByte(key, '.'); i >= 0 {
		return key[:i+1]
	}
	return key
}

func atLeast(sorted []string, s string) []string {
	i, _ := slices.BinarySearch(sorted, s)
	return sorted[i:]
}

func insert(sorted []string, s string) []string {
	if i, found := slices.BinarySearch(sorted, s); !found {
		return slices.Insert(sorted, i, s)
	}
	return sorted
}

func remove(sorted []string, s string) []string {
	i, _ := slices.BinarySearch(sorted, s)
	if i == 0 { // the usual case needs no copy
		return sorted[1:]
	}
	return slices.Delete(sorted, i, i+1)
}
