package backlog

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/internal/host"
)

// Watch follows items of undone work, such as the keys of orphan objects, through repeated observations.
type Watch struct {
	limit   host.Time            // on the age of an item
	until   host.Time            // items that first appear after the observation that reaches this time are not awaited
	since   map[string]host.Time // when each current item was first observed
	awaited []place              // the batches whose upload the current item of Stored stands for
	closing bool                 // an observation has reached until
}

// place is where a batch begins.
type place struct {
	topic     string
	partition int32
	offset    int64
}

// New returns a Watch that takes up new items for the duration of limit, and gives each item as long to disappear.
func New(now, limit host.Time) *Watch {
	return &Watch{limit: limit, until: now + limit}
}

// Expired reports whether the time to take up new items is over.
func (w *Watch) Expired(now host.Time) bool { return now >= w.until }

// Observe takes all current items. It returns those that have reached the limit, and whether the wait is over:
// because some have, or because no awaited item is left.
func (w *Watch) Observe(now host.Time, items []string) (overdue []string, done bool) {
	current := map[string]host.Time{}
	for _, item := range items {
		first, known := w.since[item]
		if !known && w.closing {
			continue
		}
		if !known {
			first = now
		}
		current[item] = first
		if now-first >= w.limit {
			overdue = append(overdue, item)
		}
	}
	w.since, w.closing = current, w.Expired(now)
	return overdue, len(overdue) > 0 || len(current) == 0
}

// Stored has fsck look at what is durable, and returns the item, if any, for the batches that are only in a WAL, and
// the keys of the objects that nothing refers to.
//
// The item stands for the batches of one observation, until all of those are uploaded. It gets a new name, and so a new
// deadline, whenever one of them is. A large backlog may thus take long, but new records cannot hide a stuck one.
func (w *Watch) Stored(look func(fsck.Options) *fsck.Report) (pending, leaks []string) {
	var inWAL []place
	isInWAL := map[place]bool{}
	report := look(fsck.Options{Quick: true, NoLeaks: true, Batch: func(b fsck.Batch) {
		if b.Place.Key == "" {
			at := place{b.Topic, b.Partition, b.Base}
			inWAL = append(inWAL, at)
			isInWAL[at] = true
		}
	}})
	w.awaited = slices.DeleteFunc(w.awaited, func(at place) bool { return !isInWAL[at] })
	if len(w.awaited) == 0 {
		w.awaited = inWAL
	}
	if len(w.awaited) > 0 {
		first := w.awaited[0]
		pending = []string{fmt.Sprintf("%d batches are pending upload, such as offset %d of %s/%d", len(w.awaited),
			first.offset, first.topic, first.partition)}
	}
	return pending, report.Leaks()
}
