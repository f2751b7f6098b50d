package bucket

import "time"

// change is the most urgent difference between the metadata and its last snapshot.
type change int

const (
	changedNothing change = iota
	changedObjects        // a restore finds new objects without a snapshot
	deletionsWait         // the collector waits for a snapshot
	changedShape          // a restore cannot find new topics, settings or WALs without a snapshot
)

const (
	snapshotRate = 64 << 10        // bytes per second that urgent snapshots may average
	urgentMax    = 2 * time.Minute // a large snapshot delays deletions no longer than this
	markerBurst  = 16              // marker updates in quick succession; after that, one per period
)

// snapshotDue reports whether to write a snapshot, given that the last one had size bytes and is age old. period is the
// interval of the collector, which deletes destroyed objects.
func snapshotDue(c change, age time.Duration, size int64, period time.Duration) bool {
	cost := min(time.Duration(size)*time.Second/snapshotRate, urgentMax)
	switch c {
	case changedShape:
		return age >= cost
	case deletionsWait:
		return age >= max(cost, 2*period)
	case changedObjects:
		return age >= max(5*cost, 12*period)
	}
	return false
}
