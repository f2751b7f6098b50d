package collector

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/zone"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal/objectwal"
)

const (
	sweepPage = 1000 // keys that are judged at one index
	// sparePages is how many requests one sweep spends on the deleted keys of a prefix. Garbage lies among those keys,
	// so a sweep cannot skip them. On Azure, it passes half a million, which a broker's WAL deletes in 14 hours.
	sparePages = 100
)

// Swept counts what a sweep did.
type Swept struct{ Listed, Deleted int }

// sweep is the state of one call of Sweep.
type sweep struct {
	Swept
	known census
	first error // of the failures that did not end it
}

// Sweep lists the keys that can be garbage, and deletes those that are. A key once garbage stays garbage, so a sweep
// may stop anywhere, run twice, or race with puts that land late.
//
// A large store is listed by prefix. If a prefix fails or has too many deleted keys, the sweep goes on to the next, and
// the next sweep resumes there.
func (c *Collector) Sweep(sc *host.Scope) (Swept, error) {
	var s sweep
	s.known, s.first = c.takeCensus(sc)
	objects, whole, err := bucket.Bucket{Host: c.h, Store: c.store}.Glance(sc, "", objectstore.LargePage)
	if err != nil {
		return s.Swept, fmt.Errorf("sweep: list: %w", err)
	}
	if whole {
		clear(c.unfinished)
		c.relays.beginSweep()
		err := c.deleteGarbage(sc, &s, objects)
		return s.Swept, cmp.Or(err, s.first)
	}
	failures := 0
	for _, prefix := range c.prefixes() {
		err := c.sweepPrefix(sc, &s, prefix)
		if err != nil {
			failures++
		}
		if errors.Is(err, ErrOver) || failures == failuresMax {
			return s.Swept, err
		}
		s.first = cmp.Or(s.first, err)
	}
	return s.Swept, s.first
}

// failuresMax ends a sweep in an outage, in which each prefix would take all the time that a call has. It leaves room
// for the two prefixes whose deleted keys can make every request time out.
const failuresMax = 3

// prefixes returns the prefixes of all keys that can be garbage.
func (c *Collector) prefixes() []string {
	if c.walsOnly {
		return []string{objectwal.Prefix}
	}
	return append(bucket.DataPrefixes(), zone.RelayPrefix, objectwal.Prefix)
}

// sweepPrefix goes on with the listing of a prefix, or begins one.
func (c *Collector) sweepPrefix(sc *host.Scope, s *sweep, prefix string) error {
	listing, resumed := c.unfinished[prefix]
	if !resumed {
		listing = objectstore.NewListing(c.store, prefix, "")
		c.unfinished[prefix] = listing
		if prefix == zone.RelayPrefix {
			c.relays.beginSweep()
		}
	}
	for pages, listed := 0, 0; pages-listed/objectstore.ServicePage < sparePages; pages++ {
		objects, err := listing.Next(sc, objectstore.LargePage)
		if err != nil && resumed && pages == 0 { // the store may no longer accept the token
			c.unfinished[prefix] = objectstore.NewListing(c.store, prefix, listing.Last())
		}
		if err != nil {
			return fmt.Errorf("sweep: list %s after %q: %w", prefix, listing.Last(), err)
		}
		listed += len(objects)
		err = c.deleteGarbage(sc, s, objects)
		if err != nil {
			return err
		}
		if len(objects) >= objectstore.ServicePage || !listing.Done() {
			s.first = cmp.Or(s.first, c.Destroyed(sc)) // listing a large bucket must not delay retention
		}
		if listing.Done() {
			delete(c.unfinished, prefix)
			break
		}
	}
	return nil
}

// deleteGarbage deletes the garbage among objects. It fails only with ErrOver.
func (c *Collector) deleteGarbage(sc *host.Scope, s *sweep, objects []objectstore.Info) error {
	s.Listed += len(objects)
	for page := range slices.Chunk(objects, sweepPage) {
		gone, err := c.deleteKeys(sc, c.garbage(page, s.known))
		if errors.Is(err, ErrOver) {
			return err
		}
		if len(gone) > 0 {
			probe.Hit(probe.CollectorSwept)
		}
		s.Deleted += len(gone)
		s.first = cmp.Or(s.first, err)
	}
	return nil
}
