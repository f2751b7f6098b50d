package storetest

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

func ranges(sc *host.Scope, h host.Host, s objectstore.Store) error {
	for _, size := range [...]int{0, 1, 10, 5000, 1<<20 + 17} {
		p, key := content(size, size), fmt.Sprintf("r/%d", size)
		if err := put(sc, s, key, p); err != nil {
			return err
		}
		offsets := [...]int{0, 1, size / 2, size - 1, size, size + 1, -1, -size, -size - 1, 1 << 40}
		err := spread(sc, h, len(offsets), func(sc *host.Scope, i int) error {
			off := offsets[i]
			for _, n := range [...]int{0, 1, size - off, size - off + 1, -off, size} {
				if n < 0 || n > size+1 {
					continue
				}
				if err := oneRange(sc, s, key, p, off, n); err != nil {
					return fmt.Errorf("object of %d bytes: %d bytes at %d: %w", size, n, off, err)
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// oneRange compares one GetRange with the same range of p.
func oneRange(sc *host.Scope, s objectstore.Store, key string, p []byte, off, n int) error {
	start := off
	valid := true
	if off < 0 {
		start = len(p) + off
		valid = n == -off
	}
	valid = valid && start >= 0 && start+n <= len(p)
	got := make([]byte, n)
	err := s.GetRange(sc, key, int64(off), got)
	switch {
	case !valid && !errors.Is(err, objectstore.ErrRange):
		return fmt.Errorf("got %v, want ErrRange", err)
	case valid && err != nil:
		return err
	case valid && !bytes.Equal(got, p[start:start+n]):
		return fmt.Errorf("got other bytes than were put")
	case off < 0 || n == 0:
		return nil
	}
	clear(got)
	err = objectstore.StreamRange(sc, s, key, int64(off), int64(n), objectstore.Fill(got))
	switch {
	case !valid && !errors.Is(err, objectstore.ErrRange):
		return fmt.Errorf("streamed: got %v, want ErrRange", err)
	case valid && (err != nil || !bytes.Equal(got, p[start:start+n])):
		return fmt.Errorf("streamed other bytes than were put; error: %v", err)
	}
	return nil
}

// listKeys order differently as keys than as paths: '-' and ' ' sort before the slash, '0' after it.
var listKeys = [...]string{
	"a", "a b", "a-b/c", "a-b/c-d", "a.b", "a0", "b/1", "b/10/x", "b/10-x", "b/2", "b-", "b0/1/2/3/4",
	"ba/c", "ba/c0", "c/d/e/f", "c/d/e/g", "c/d-e", "c/d0", "c/d/e0", "d", "zz/z",
}

// pathKeys have the same order as keys and as paths, like those of a data store.
var pathKeys = [...]string{
	"0a/x/1/7/01", "0a/x/1/7/02", "0a/x/10/7/01", "0a/x/2/1/01", "c/x/e/1", "c/x/e/2", "c/x/m", "c/x/s/1-2", "c/x/s/s-1",
	"c/y/m", "w/x/1", "w/x/2", "w/y/1",
}

func list(sc *host.Scope, h host.Host, s objectstore.Store) error {
	prefixes := []string{"", "0a/x/1/", "c/", "c/x/e/", "c/x/m", "c/x/s/", "q/", "w/x/"}
	afters := []string{"", "0a/x/1/7/01", "0a/x/10/7/01", "5b/x/1", "c/x/e/0", "c/x/e/2", "c/x/~", "w/x/1", "w/y/1"}
	// As in weir's own listings, a start lies under its prefix, and that prefix is a directory.
	return listPages(sc, h, s, pathKeys[:], slices.DeleteFunc(combine(prefixes, afters), func(l listing) bool {
		return l.after != "" && !strings.HasPrefix(l.after, l.prefix)
	}))
}

func listFlat(sc *host.Scope, h host.Host, s objectstore.Store) error {
	prefixes := []string{
		"", "a", "a-", "b", "b/", "b/1", "b/10", "b/10/", "b/10/x", "c/d", "c/d/", "c/d/e/", "a/x", "q", "zz/",
	}
	afters := []string{
		"", "a", "a-b", "a-b/c", "a-b/c-d", "b", "b/", "b/1", "b/10/x", "b/10/y", "b0", "c/d/e", "c/d/zz", "zz/z",
		"~",
	}
	return listPages(sc, h, s, listKeys[:], combine(prefixes, afters))
}

// listing is the arguments of a List, except for its limit.
type listing struct{ prefix, after string }

func combine(prefixes, afters []string) []listing {
	var listings []listing
	for _, prefix := range prefixes {
		for _, after := range afters {
			listings = append(listings, listing{prefix, after})
		}
	}
	return listings
}

// listPages puts keys, and checks the first page of each listing.
func listPages(sc *host.Scope, h host.Host, s objectstore.Store, keys []string, listings []listing) error {
	var all []objectstore.Info
	for i, key := range keys {
		if err := put(sc, s, key, content(i, i)); err != nil {
			return err
		}
		all = append(all, objectstore.Info{Key: key, Size: int64(i)})
	}
	slices.SortFunc(all, func(a, b objectstore.Info) int { return strings.Compare(a.Key, b.Key) })
	err := spread(sc, h, len(listings), func(sc *host.Scope, i int) error {
		for _, limit := range []int{1, 3, 1000} {
			if err := onePage(sc, s, all, listings[i].prefix, listings[i].after, limit); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	_, err = objectstore.List(sc, s, "", "", 0)
	return first(is("list with limit 0", err, objectstore.ErrTerminal), allPages(sc, s, all))
}

// onePage compares one List with the same page of all.
func onePage(
	sc *host.Scope, s objectstore.Store, all []objectstore.Info, prefix, after string, limit int,
) error {
	var want []objectstore.Info
	for _, info := range all {
		if strings.HasPrefix(info.Key, prefix) && info.Key > after && len(want) < limit {
			want = append(want, info)
		}
	}
	got, err := objectstore.List(sc, s, prefix, after, limit)
	if err != nil {
		return fmt.Errorf("list prefix %q after %q limit %d: %w", prefix, after, limit, err)
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("list prefix %q after %q limit %d: got %v, want %v", prefix, after, limit, got, want)
	}
	return nil
}

// allPages walks everything by pages of every small size.
func allPages(sc *host.Scope, s objectstore.Store, all []objectstore.Info) error {
	for limit := 1; limit <= len(all)+1; limit++ {
		var got []objectstore.Info
		for after := ""; ; {
			page, err := objectstore.List(sc, s, "", after, limit)
			if err != nil {
				return fmt.Errorf("list after %q: %w", after, err)
			}
			got = append(got, page...)
			if len(page) < limit {
				break
			}
			after = page[len(page)-1].Key
		}
		if !slices.Equal(got, all) {
			return fmt.Errorf("pages of %d: got %v, want %v", limit, got, all)
		}
	}
	return nil
}

func listAfterChanges(sc *host.Scope, _ host.Host, s objectstore.Store) error {
	var all []objectstore.Info
	for i := range 30 {
		key := fmt.Sprintf("%02d/%d", i%7, i)
		if err := put(sc, s, key, content(i, 1)); err != nil {
			return err
		}
		all = append(all, objectstore.Info{Key: key, Size: 1})
		if i%3 == 2 { // drop an earlier one
			if err := s.Delete(sc, all[0].Key); err != nil {
				return fmt.Errorf("delete %s: %w", all[0].Key, err)
			}
			all = all[1:]
		}
		slices.SortFunc(all, func(a, b objectstore.Info) int { return strings.Compare(a.Key, b.Key) })
		if err := onePage(sc, s, all, "", "", 100); err != nil {
			return fmt.Errorf("after change %d: %w", i, err)
		}
	}
	return nil
}
