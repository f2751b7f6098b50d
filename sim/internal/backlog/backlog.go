package backlog

import (
	"fmt"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/stream"
	"github.com/weirmq/weir/wal"
)

// Watch follows items of undone work, such as the keys of orphan objects, through repeated observations.
type Watch struct {
	limit   host.Time            // on the age of an item
	until   host.Time            // items that first appear after the observation that reaches this time are not awaited
	since   map[string]host.Time // when each current item was first observed
	uploads map[string]upload    // by broker, from when its current item was named
	closing bool                 // an observation has reached until
}

// upload is the end of a broker's WAL, and its bytes that are not in objects.
type upload struct {
	end     wal.Position
	pending int64
}

// progressBytes is how far a backlog must shrink within the limit, if it takes longer. The smallest objects on the
// slowest store carry about twice that in a minute.
const progressBytes = 1 << 20

// New returns a Watch that takes up new items for the duration of limit, and gives each item as long to disappear.
func New(now, limit host.Time) *Watch {
	return &Watch{limit: limit, until: now + limit, uploads: map[string]upload{}}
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

// PendingUpload returns the item, if any, for what a broker has yet to upload. The item keeps its name until the
// broker has uploaded all that its WAL held when the name was given, or has progressBytes less to upload.
func (w *Watch) PendingUpload(broker string, stats stream.Stats, end wal.Position) []string {
	if stats.PendingBytes == 0 {
		delete(w.uploads, broker)
		return nil
	}
	awaited, known := w.uploads[broker]
	replaced, shrunk := end < awaited.end, stats.PendingBytes <= awaited.pending-progressBytes
	if !known || replaced || shrunk || stats.Trim >= awaited.end {
		awaited = upload{end, stats.PendingBytes}
		w.uploads[broker] = awaited
	}
	return []string{
		fmt.Sprintf("%d bytes of %s before WAL position %d are pending upload", awaited.pending, broker, awaited.end),
	}
}
