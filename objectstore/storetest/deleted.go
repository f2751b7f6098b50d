package storetest

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// Littered is a store with many deleted keys in one place. A listing that passes them gets empty pages, as on Azure.
// The tokens of the underlying store must be keys.
type Littered struct {
	objectstore.Store
	At    string       // where the deleted keys sort; no object has this key
	Pages int          // how many they fill
	Empty atomic.Int64 // the pages that were returned among them
}

// List implements objectstore.Store.
func (s *Littered) List(sc *host.Scope, q objectstore.Query) (objectstore.Page, error) {
	count, among := strings.CutPrefix(q.Token, s.At+"#")
	passed, _ := strconv.Atoi(count)
	if among {
		q.Token = s.At
	}
	page, err := s.Store.List(sc, q)
	if err != nil {
		return page, err
	}
	if among && passed < s.Pages {
		s.Empty.Add(1)
		return objectstore.Page{Next: fmt.Sprintf("%s#%d", s.At, passed+1)}, nil
	}
	if q.Start() >= s.At || !strings.HasPrefix(s.At, q.Prefix) {
		return page, nil
	}
	before := 0
	for before < len(page.Objects) && page.Objects[before].Key < s.At {
		before++
	}
	if before == q.Limit {
		return page, nil
	}
	return objectstore.Page{Objects: page.Objects[:before], Next: s.At + "#0"}, nil
}

// StreamRange implements objectstore.RangeStreamer.
func (s *Littered) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	return objectstore.StreamRange(sc, s.Store, key, off, n, read)
}

// DeleteBatch implements objectstore.BatchDeleter.
func (s *Littered) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	return objectstore.DeleteBatch(sc, s.Store, keys)
}
