package controller

import (
	"time"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// sizeEstimate bounds the size of a snapshot of the state from above: the size of the last one that was encoded, plus
// the most that the commands since then can have added. The raft task owns it.
//
// The controller needs the size to refuse commands before a snapshot would no longer fit its log. Measuring it means
// encoding the whole state, which is too expensive to do for every command.
type sizeEstimate struct {
	measured int64         // bytes of the last snapshot that was encoded or loaded
	index    uint64        // of the state that was measured
	at       host.Time     // when it was measured; 0 if the snapshot was loaded from the log or the leader
	loadedAt host.Time     // when such a snapshot was loaded
	took     time.Duration // how long the encoding took
	grown    int64         // the most bytes that the commands after index can have added
	shrunkAt uint64        // index of the last command that may have freed a large part
}

// rangeBytes is an upper bound on what a new partition or range (one leader epoch of a partition) adds to a snapshot.
// It is counted separately because the command that creates one spends only a few bytes on it.
const rangeBytes = 128

// quickBytes is a size of the state that is encoded too quickly to delay a recovery.
const quickBytes = 8 << 20

func (e *sizeEstimate) bytes() int64 { return e.measured + e.grown }

// note counts what an applied command may have added. Its entry has size bytes, and it has changed the number of ranges
// by ranges: a restart replaces the empty ranges of idle partitions, and adds none.
func (e *sizeEstimate) note(index uint64, cmd *metadatapb.Command, size, ranges int) {
	more := int64(2*size + max(ranges, 0)*rangeBytes)
	switch cmd.GetBody().(type) {
	case *metadatapb.Command_DeleteTopic, *metadatapb.Command_PurgeTopic, *metadatapb.Command_RaiseLevel:
		e.shrunkAt = index
	case *metadatapb.Command_Forget, *metadatapb.Command_TrimStream, *metadatapb.Command_TrimStreams:
		more = 0
	}
	e.grown += more
}

// refreshAfter returns how long a measurement stays valid: changed if the state may have grown by a sixteenth since,
// and steady otherwise. Measuring again costs at most 2% of a core in the first case, and 0.05% in the second.
func (e *sizeEstimate) refreshAfter() (changed, steady time.Duration) {
	return max(10*time.Second, 50*e.took), max(10*time.Second, 2000*e.took)
}

// due reports whether the state should be measured again. most is the largest size that the log has room for. A state
// that has changed is measured if the estimate has grown a lot, if the measurement has expired, or if space is tight
// and a command may have freed much of it.
func (e *sizeEstimate) due(now host.Time, applied uint64, most int64) bool {
	lasts, steady := e.refreshAfter()
	if e.grown < e.measured/16 {
		lasts = steady
	}
	tight := room{e.bytes(), most}.eighths() >= warnEighths
	// Waiting for the state to double keeps the total cost of its growth linear.
	grown := e.grown > most/16 && (tight || e.grown > e.measured)
	if e.at == 0 {
		// The size is that of a loaded snapshot, and recovery is about to change every partition. So wait up to a minute
		// before measuring, unless the state is small or space is tight.
		return applied > e.index && (e.bytes() < quickBytes || tight || now >= e.loadedAt.Add(time.Minute))
	}
	return applied > e.index && (grown || now >= e.at.Add(lasts) || e.shrunkAt > e.index && tight)
}

// fresh reports whether the measurement is recent enough to justify refusing a command for lack of space. Accepting a
// slightly old one keeps the retries of brokers from making a full controller encode its state continuously.
func (e *sizeEstimate) fresh(now host.Time, applied uint64) bool {
	return applied == e.index || e.shrunkAt <= e.index && now < e.at.Add(4*e.took)
}
