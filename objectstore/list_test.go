package objectstore_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

// paged returns the page that belongs to a token, and calls before ahead of that.
type paged struct {
	objectstore.Store
	pages  map[string]objectstore.Page
	before func(sc *host.Scope, token string) error
}

func (s paged) List(sc *host.Scope, q objectstore.Query) (objectstore.Page, error) {
	if s.before == nil {
		return s.pages[q.Token], nil
	}
	return s.pages[q.Token], s.before(sc, q.Token)
}

func (paged) Name() string { return "paged store" }

func page(next string, keys ...string) objectstore.Page {
	p := objectstore.Page{Next: next}
	for _, key := range keys {
		p.Objects = append(p.Objects, objectstore.Info{Key: key})
	}
	return p
}

func TestAListingEndsWithAllKeysOrAnError(t *testing.T) {
	type pages = map[string]objectstore.Page
	for name, c := range map[string]struct {
		pages   pages
		keys    []string
		failure string
	}{
		"short and empty pages": {
			pages: pages{"": page("1"), "1": page("2", "p/b"), "2": page("3"), "3": page("4", "p/c"), "4": page("")},
			keys:  []string{"p/b", "p/c"},
		},
		"more keys than wanted": {
			pages: pages{"": page("1", "p/b", "p/c", "p/d", "p/e")}, keys: []string{"p/b", "p/c", "p/d"},
		},
		"a page out of order":   {pages: pages{"": page("", "p/c", "p/b")}, failure: "key order"},
		"a repeated page":       {pages: pages{"": page("1", "p/b"), "1": page("", "p/b")}, failure: "key order"},
		"the start is ignored":  {pages: pages{"": page("", "p/a")}, failure: "key order"},
		"the prefix is ignored": {pages: pages{"": page("", "q/b")}, failure: "lacks the prefix"},
		"a repeated token":      {pages: pages{"": page("1"), "1": page("1")}, failure: "never end"},
		"a cycle of tokens": {
			pages:   pages{"": page("1"), "1": page("2"), "2": page("3"), "3": page("4"), "4": page("2")},
			failure: "never end",
		},
		"a negative size": {
			pages: pages{"": {Objects: []objectstore.Info{{Key: "p/b", Size: -1}}}}, failure: "with -1 bytes",
		},
	} {
		t.Run(name, func(t *testing.T) {
			objects, err := objectstore.List(nil, paged{pages: c.pages}, "p/", "p/a", 3)
			require.Equal(t, page("", c.keys...).Objects, objects)
			if c.failure == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.failure)
			require.ErrorIs(t, err, objectstore.ErrTerminal)
		})
	}
}

func TestEachPageHasItsOwnDeadlineAndRetries(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	var requests []string
	var objects []objectstore.Info
	require.NoError(t, w.Do(w.Machine("a"), func(h host.Host, sc *host.Scope) (err error) {
		store := paged{pages: map[string]objectstore.Page{
			"": page("fails"), "fails": page("slow"), "slow": page("last"), "last": page("", "a"),
		}}
		store.before = func(sc *host.Scope, token string) error {
			requests = append(requests, token)
			switch {
			case len(requests) == 2:
				return errors.New("unavailable")
			case token == "slow":
				return h.Sleep(sc, 15*time.Second)
			}
			return h.Sleep(sc, 9*time.Second)
		}
		policy := objectstore.Policy{Attempt: 10 * time.Second, Total: 30 * time.Second}
		objects, err = objectstore.List(sc, objectstore.WithRetry(h, store, policy), "", "", 10)
		return err
	}))
	require.NoError(t, w.Close())
	require.Equal(t, page("", "a").Objects, objects)
	require.Equal(t, []string{"", "fails", "fails", "slow", "slow", "last"}, requests)
}
