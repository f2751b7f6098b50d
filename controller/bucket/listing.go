package bucket

import (
	"errors"
	"io"
	"iter"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// A listing passes over deleted keys too: delete markers on S3, and soft-deleted blobs on Azure. An object WAL, the
// relay and the journal leave millions of them. The functions in this file list without crossing those.

// glanceMax is how long a request may take that is only a shortcut.
const glanceMax = 2 * time.Second

// Glance sends one request for the keys under prefix, and reports whether the result has them all. It does in a store
// with few keys, live or deleted. Otherwise the caller lists only the ranges of keys that it needs.
func (b Bucket) Glance(sc *host.Scope, prefix string, limit int) (objects []objectstore.Info, whole bool, err error) {
	brief, cancel := b.limited(sc, glanceMax)
	defer cancel()
	listing := objectstore.NewListing(b.Store, prefix, "")
	objects, err = listing.Next(brief, limit)
	if err != nil && sc.Err() == nil && !objectstore.Definite(err) {
		return nil, false, nil
	}
	return objects, listing.Done(), err
}

// limited returns a child of sc that ends after d. A nil scope has no clock, and so no deadline.
func (b Bucket) limited(sc *host.Scope, d time.Duration) (*host.Scope, func()) {
	if sc == nil {
		return nil, func() {}
	}
	return sc.Child(b.Host.Now().Add(d))
}

// DataPrefixes returns, in key order, the prefixes of the keys of data objects and manifests, and of no others. Those
// keys begin with a hexadecimal hash.
func DataPrefixes() []string {
	const digits = "0123456789abcdef"
	var prefixes []string
	for _, first := range digits {
		if first != rune(Prefix[0]) {
			prefixes = append(prefixes, string(first))
			continue
		}
		for _, second := range digits {
			prefixes = append(prefixes, string(first)+string(second))
		}
	}
	return prefixes
}

// DataObjects yields the data objects and manifests of all clusters in the store, and may yield other objects too.
func (b Bucket) DataObjects(sc *host.Scope) iter.Seq2[objectstore.Info, error] {
	return func(yield func(objectstore.Info, error) bool) {
		objects, whole, err := b.Glance(sc, "", objectstore.LargePage)
		if err != nil {
			yield(objectstore.Info{}, err)
			return
		}
		if whole {
			for _, info := range objects {
				if !yield(info, nil) {
					return
				}
			}
			return
		}
		for _, prefix := range DataPrefixes() {
			for info, err := range b.List(sc, prefix, "") {
				if !yield(info, err) || err != nil {
					return
				}
			}
		}
	}
}

const (
	// sampleMax is how long a start waits for the pages of a sample.
	sampleMax = 5 * time.Second
	// samplePage is how many keys of each prefix make a sample about as large as one full page.
	samplePage = 64
)

// Sample returns about a thousand objects, which include a random sample of the data objects because their keys start
// with a hash. It takes a few seconds at most, and returns what it has by then.
func (b Bucket) Sample(sc *host.Scope) ([]objectstore.Info, error) {
	objects, whole, err := b.Glance(sc, "", objectstore.ServicePage)
	if err != nil || whole || len(objects) >= objectstore.ServicePage {
		return objects, err
	}
	brief, cancel := b.limited(sc, sampleMax)
	defer cancel()
	prefixes := DataPrefixes()
	pages := make([][]objectstore.Info, len(prefixes))
	err = fanout.Each(brief, b.Host, len(prefixes), len(prefixes), func(sc *host.Scope, i int) (err error) {
		pages[i], err = objectstore.List(sc, b.Store, prefixes[i], "", samplePage)
		return err
	})
	if errors.Is(brief.Err(), host.ErrTimeout) && sc.Err() == nil {
		b.Host.Log().Warn("the object store lists slowly; continuing with a part of its keys", "store", b.Store.Name())
		err = nil
	}
	return slices.Concat(pages...), err
}

// ListFrom returns the objects under prefix whose keys are greater than floor, below which the caller expects only
// deleted keys. If one request shows the whole prefix, the result also has what late PUTs have left below floor.
func (b Bucket) ListFrom(sc *host.Scope, prefix, floor string) (objects []objectstore.Info, err error) {
	if floor != "" {
		all, whole, err := b.Glance(sc, prefix, objectstore.LargePage)
		if err != nil || whole {
			return all, err
		}
	}
	for info, err := range b.List(sc, prefix, floor) {
		if err != nil {
			return nil, err
		}
		objects = append(objects, info)
	}
	return objects, nil
}

// timed returns b with a deadline for each page of a listing.
func (b Bucket) timed(page time.Duration) Bucket {
	b.Store = timedPages{b.Store, b.Host, page}
	return b
}

type timedPages struct {
	objectstore.Store
	clock host.Clock
	limit time.Duration
}

func (s timedPages) List(sc *host.Scope, q objectstore.Query) (objectstore.Page, error) {
	sc, cancel := sc.Child(s.clock.Now().Add(s.limit))
	defer cancel()
	return s.Store.List(sc, q)
}

// StreamRange implements objectstore.RangeStreamer.
func (s timedPages) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	return objectstore.StreamRange(sc, s.Store, key, off, n, read)
}

// DeleteBatch implements objectstore.BatchDeleter.
func (s timedPages) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	return objectstore.DeleteBatch(sc, s.Store, keys)
}
