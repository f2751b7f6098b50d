package scrub

import (
	"hash/fnv"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// listed is what one round of a pass has learnt from listings. A store that one request does not show whole is listed
// by the prefixes of data objects, each when the round first needs it. That leaves out the deleted keys of WALs.
type listed struct {
	pass     *pass
	prefixes []string
	// fingerprints has the sorted fingerprints of the objects under each listed prefix. They take 8 MB for a million.
	fingerprints map[string][]uint64
	requests     int
}

func newListed(p *pass) *listed {
	return &listed{pass: p, prefixes: bucket.DataPrefixes(), fingerprints: map[string][]uint64{}}
}

// glance lists a small store.
func (l *listed) glance(sc *host.Scope) error {
	err := l.pass.pace(sc, 0)
	if err != nil {
		return err
	}
	objects, whole, err := l.pass.bucket().Glance(sc, "", objectstore.LargePage)
	l.count(objects)
	if whole {
		l.prefixes = []string{""}
		l.fingerprints[""] = appendFingerprints(nil, objects)
		slices.Sort(l.fingerprints[""])
	}
	return err
}

// count charges for a page, even an empty one. A file store's large page counts as the requests that S3 would need.
func (l *listed) count(objects []objectstore.Info) {
	requests := max(1, len(objects)/objectstore.ServicePage)
	l.requests += requests
	l.pass.charge(requests)
}

// has reports whether the store lists a data object or manifest with its size.
func (l *listed) has(sc *host.Scope, key string, size int64) (bool, error) {
	prefix := l.prefixes[slices.IndexFunc(l.prefixes, func(p string) bool { return strings.HasPrefix(key, p) })]
	if _, done := l.fingerprints[prefix]; !done {
		err := l.list(sc, prefix)
		if err != nil {
			return false, err
		}
	}
	_, found := slices.BinarySearch(l.fingerprints[prefix], fingerprint(key, size))
	return found, nil
}

func (l *listed) list(sc *host.Scope, prefix string) error {
	var fingerprints []uint64
	for listing := objectstore.NewListing(l.pass.cfg.Store, prefix, ""); !listing.Done(); {
		err := l.pass.pace(sc, 0)
		if err != nil {
			return err
		}
		objects, err := listing.Next(sc, objectstore.LargePage)
		if err != nil {
			return err
		}
		l.count(objects)
		fingerprints = appendFingerprints(fingerprints, objects)
	}
	slices.Sort(fingerprints)
	l.fingerprints[prefix] = fingerprints
	return nil
}

func appendFingerprints(list []uint64, objects []objectstore.Info) []uint64 {
	for _, info := range objects {
		list = append(list, fingerprint(info.Key, info.Size))
	}
	return list
}

func fingerprint(key string, size int64) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(strconv.AppendInt([]byte(key+" "), size, 10)) // a hash takes everything
	return h.Sum64()
}
