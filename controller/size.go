package controller

import (
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata/metadatapb"
)

// sizeEstimate bounds the size of a snapshot of the state from above: the size of the last one that was encoded, plus
// the most that the commands since then can have added. The raft task owns it.
//
// The controller needs the size to refuse commands before a snapshot would no longer fit its log. Measuring it means
// encoding the whole state, which is too expensive to do for every command.
type sizeEstimate struct {
	measured int64
	index    uint64        // of the state that was measured
	at       host.Time     // when; 0 if the size is that of a snapshot from the log or the leader
	loadedAt host.Time     // when such a snapshot was loaded
	took     time.Duration // to encode it
	grown    int64
	shrunkAt uint64 // index of the last command that may have freed a large part
}

// rangeBytes is more than one more range, or partition, takes in a snapshot: a command names it in a few bytes.
const rangeBytes = 128

func (e *sizeEstimate) bytes() int64 { return e.measured + e.grown }

// note counts what an applied command, whose entry has size bytes, may have added.
func (e *sizeEstimate) note(index uint64, cmd *metadatapb.Command, size int) {
	more := int64(2 * size)
	switch b := cmd.GetBody().(type) {
	case *metadatapb.Command_CreateTopic:
		more += int64(len(b.CreateTopic.GetOwners())) * rangeBytes
	case *metadatapb.Command_CreatePartitions:
		more += int64(len(b.CreatePartitions.GetOwners())) * rangeBytes
	case *metadatapb.Command_SealRecovered:
		more += int64(len(b.SealRecovered.GetEntries())) * rangeBytes
	case *metadatapb.Command_SealAndOpen, *metadatapb.Command_OpenRange, *metadatapb.Command_AcceptLoss:
		more += rangeBytes
	case *metadatapb.Command_DeleteTopic, *metadatapb.Command_RaiseLevel:
		e.shrunkAt = index
	case *metadatapb.Command_Forget, *metadatapb.Command_TrimStream, *metadatapb.Command_TrimStreams:
		more = 0
	}
	e.grown += more
}

// refreshAfter returns how long a measurement lasts if the state may have changed by a sixteenth, and how long
// otherwise. Refreshing costs at most 2% of a core in the first case, and a fortieth of that in the second.
func (e *sizeEstimate) refreshAfter() (changed, steady time.Duration) {
	return max(10*time.Second, 50*e.took), max(10*time.Second, 2000*e.took)
}

// due reports whether the state should be measured again, given room for most bytes.
func (e *sizeEstimate) due(now host.Time, applied uint64, most int64) bool {
	lasts, steady := e.refreshAfter()
	if e.grown < e.measured/16 {
		lasts = steady
	}
	tight := room{e.bytes(), most}.eighths() >= warnEighths
	// Waiting for the state to double keeps the total cost of its growth linear.
	grown := e.grown > most/16 && (tight || e.grown > e.measured)
	if e.at == 0 {
		// Recovery is about to change every partition, so a large state is not measured while the estimate is harmless.
		return applied > e.index && (e.measured < most/16 || grown || tight || now >= e.loadedAt.Add(time.Minute))
	}
	return applied > e.index && (grown || now >= e.at.Add(lasts) || e.shrunkAt > e.index && tight)
}

// fresh reports whether the measurement is recent enough to refuse a command by. It keeps the retries of brokers
// from making a full controller encode its state continuously.
func (e *sizeEstimate) fresh(now host.Time, applied uint64) bool {
	return applied == e.index || e.shrunkAt <= e.index && now < e.at.Add(4*e.took)
}
