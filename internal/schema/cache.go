package schema

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/sync/singleflight"
)

const (
	cacheEntriesMax = 1000
	cacheBytesMax   = 2 * textBytesMax // of the schemas' texts
	// retryAfter is how long a failure stands: that of one schema, or that of the registry for all that are not cached.
	retryAfter = 10 * time.Second
)

var errOutOfTime = errors.New("the time for decoding has run out")

// entry is the outcome of loading a schema.
type entry struct {
	kind    string // as in Info.Type
	decoder decoder
	bytes   int
	err     error
	loaded  time.Time
}

// cache keeps the schemas that were used last. An id never changes its schema, so only failures expire.
type cache struct {
	loads singleflight.Group
	now   func() time.Time

	mu      sync.Mutex
	entries *simplelru.LRU[identity, entry]
	bytes   int
	outage  entry // the last load that found the registry unavailable
}

func newCache() *cache {
	c := &cache{now: time.Now}
	c.entries, _ = simplelru.NewLRU(cacheEntriesMax, func(_ identity, e entry) { c.bytes -= e.bytes }) // size > 0
	return c
}

// get calls load once for all who wait for a schema. The load outlasts a caller that gives up, so that a slow registry
// still fills the cache.
func (c *cache) get(ctx context.Context, id identity, load func(context.Context, identity) entry) entry {
	if ctx.Err() != nil {
		return entry{err: errOutOfTime}
	}
	known, found := c.find(id)
	if found {
		return known
	}
	done := c.loads.DoChan(id.String(), func() (any, error) {
		known, found := c.find(id) // another load may have ended meanwhile
		if found {
			return known, nil
		}
		loading, cancel := context.WithTimeout(context.WithoutCancel(ctx), loadTimeout)
		defer cancel()
		loaded := load(loading, id)
		c.add(id, loaded)
		return loaded, nil
	})
	select {
	case result := <-done:
		return result.Val.(entry)
	case <-ctx.Done():
		return entry{err: errOutOfTime}
	}
}

func (c *cache) find(id identity) (entry, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, found := c.entries.Get(id)
	if found && (e.err == nil || c.now().Sub(e.loaded) < retryAfter) {
		return e, true
	}
	return c.outage, c.outage.err != nil && c.now().Sub(c.outage.loaded) < retryAfter
}

func (c *cache) add(id identity, e entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.loaded = c.now()
	if errors.Is(e.err, ErrUnavailable) {
		c.outage = entry{err: e.err, loaded: e.loaded}
		return
	}
	c.entries.Remove(id)
	c.entries.Add(id, e)
	c.bytes += e.bytes
	for c.bytes > cacheBytesMax {
		c.entries.RemoveOldest()
	}
}
