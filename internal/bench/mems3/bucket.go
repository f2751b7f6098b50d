package mems3

import (
	"slices"
	"strings"
	"sync"
)

// bucket maps keys to objects.
type bucket struct {
	mu      sync.Mutex
	objects map[string]*object
	keys    []string // sorted
}

// put takes over the caller's reference to o. It returns false if the write was conditional and the key exists.
func (b *bucket) put(key string, o *object, ifAbsent bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	old, exists := b.objects[key]
	switch {
	case exists && ifAbsent:
		o.release()
		return false
	case exists:
		old.release()
	default:
		at, _ := slices.BinarySearch(b.keys, key)
		b.keys = slices.Insert(b.keys, at, key)
	}
	b.objects[key] = o
	return true
}

// get returns a reference that the caller must release, or nil.
func (b *bucket) get(key string) *object {
	b.mu.Lock()
	defer b.mu.Unlock()
	o := b.objects[key]
	if o != nil {
		o.refs.Add(1)
	}
	return o
}

func (b *bucket) delete(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if at, found := slices.BinarySearch(b.keys, key); found {
		b.objects[key].release()
		delete(b.objects, key)
		b.keys = slices.Delete(b.keys, at, at+1)
	}
}

func (b *bucket) deleteAll() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, o := range b.objects {
		o.release()
	}
	clear(b.objects)
	b.keys = nil
}

// entry is an object in a listing.
type entry struct {
	Key  string
	Size int64
}

// list returns up to limit keys that have the prefix and follow after, and whether there are more.
func (b *bucket) list(prefix, after string, limit int) (page []entry, more bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	first, _ := slices.BinarySearch(b.keys, max(prefix, after+"\x00"))
	for _, key := range b.keys[first:] {
		if !strings.HasPrefix(key, prefix) {
			break
		}
		if len(page) == limit {
			return page, true
		}
		page = append(page, entry{key, b.objects[key].size})
	}
	return page, false
}
