package objectstore

import (
	"fmt"
	"iter"
	"strings"

	"github.com/weirmq/weir/internal/host"
)

// Query asks for one page of a listing.
type Query struct {
	Prefix string // of the keys; it need not end at a slash
	After  string // the keys are greater; it is the same for all pages of a listing
	Token  string // the Next of the previous page, or "" for the first
	Limit  int    // how many objects are wanted; it must be positive
}

// Page is the response to one request. A store passes over deleted keys too, and may give up before it has found Limit
// objects, or any. So only an empty Next ends a listing.
type Page struct {
	Objects []Info // in key order
	Next    string // opaque
}

// Start returns the key after which the page begins, in a store whose tokens are keys.
func (q Query) Start() string { return max(q.After, q.Token) }

// Page returns the page of such a store, which has found all objects up to the limit.
func (q Query) Page(objects []Info) Page {
	if len(objects) < q.Limit {
		return Page{Objects: objects}
	}
	return Page{Objects: objects, Next: objects[len(objects)-1].Key}
}

// Listing goes through the pages of a listing, and refuses those that break the contract of [Store]. Each page is one
// call of the store, so it has its own deadline and retries, and counts as a request and as progress.
type Listing struct {
	store Store
	query Query
	last  string // the greatest key so far
	pages int
	// earlier is the token of the latest page whose number is a power of two. Any cycle of tokens comes back to one.
	earlier string
}

// NewListing returns a listing of the keys that begin with prefix and are greater than after. It sends no request.
func NewListing(store Store, prefix, after string) *Listing {
	return &Listing{store: store, query: Query{Prefix: prefix, After: after}, last: after}
}

// Done reports whether the last page was read.
func (l *Listing) Done() bool { return l.pages > 0 && l.query.Token == "" }

// Last returns the key from which another listing would continue this one.
func (l *Listing) Last() string { return l.last }

// Next reads a page of about limit objects at most, which may be empty. After an error, it asks for that page again.
func (l *Listing) Next(sc *host.Scope, limit int) ([]Info, error) {
	l.query.Limit = limit
	page, err := l.store.List(sc, l.query)
	if err != nil {
		return nil, err
	}
	err = l.check(page)
	if err != nil {
		return nil, Terminal(fmt.Errorf("list %s in %s: %w", l.query.Prefix, l.store.Name(), err))
	}
	if n := len(page.Objects); n > 0 {
		l.last = page.Objects[n-1].Key
	}
	l.query.Token = page.Next
	l.pages++
	if l.pages&(l.pages-1) == 0 {
		l.earlier = page.Next
	}
	return page.Objects, nil
}

func (l *Listing) check(page Page) error {
	previous := l.last
	for _, info := range page.Objects {
		switch {
		case info.Key <= previous:
			return fmt.Errorf("the server lists %q after %q; use a store that lists in key order, without a hierarchical "+
				"namespace, or if it treats keys as paths, as SeaweedFS does, keep other objects out of weir's prefix",
				info.Key, previous)
		case !strings.HasPrefix(info.Key, l.query.Prefix):
			return outsidePrefix(info.Key)
		case info.Size < 0:
			return fmt.Errorf("the server lists %q with %d bytes; %s", info.Key, info.Size, adviseConformance)
		}
		previous = info.Key
	}
	if page.Next != "" && page.Next == l.earlier {
		return fmt.Errorf("the server repeats a continuation token, so the listing would never end; %s", adviseConformance)
	}
	return nil
}

func outsidePrefix(key string) error {
	return fmt.Errorf("the server lists %q, which lacks the prefix; %s", key, adviseConformance)
}

const adviseConformance = "upgrade the store, or remove any cache or proxy in front of it"

// List returns the first limit objects with keys that begin with prefix and are greater than after. Fewer than limit
// means that there are no more. It takes as many requests as the deleted keys on its way need.
func List(sc *host.Scope, store Store, prefix, after string, limit int) ([]Info, error) {
	var all []Info
	listing := NewListing(store, prefix, after)
	for {
		objects, err := listing.Next(sc, limit-len(all))
		if err != nil {
			return nil, err
		}
		all = append(all, objects...)
		if listing.Done() || len(all) >= limit {
			return all[:min(len(all), limit)], nil
		}
	}
}

// LargePage is the limit for a listing of many keys. A file store reads whole directories for each page, and the other
// stores return at most [ServicePage] keys.
const (
	LargePage   = 5 * ServicePage
	ServicePage = 1000
)

// All yields the objects with keys that begin with prefix and are greater than after. An error ends it.
func All(sc *host.Scope, store Store, prefix, after string) iter.Seq2[Info, error] {
	return func(yield func(Info, error) bool) {
		for listing := NewListing(store, prefix, after); !listing.Done(); {
			objects, err := listing.Next(sc, LargePage)
			if err != nil {
				yield(Info{}, err)
				return
			}
			for _, info := range objects {
				if !yield(info, nil) {
					return
				}
			}
		}
	}
}
