package rules

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/importwire"
)

// Divergence is an error that no retry cures, and that stops a topic. It says what happened and what to do.
type Divergence string

func (d Divergence) Error() string { return string(d) }

const (
	startOver = "To copy it again, delete the topic on weir; to keep what weir has, promote it with --force"
	overtaken = "the source deleted records before they were copied"
)

// Overtaken reports whether the only harm is that the source's retention has passed the copy.
func (d Divergence) Overtaken() bool { return strings.HasPrefix(string(d), overtaken) }

// OldFormat is the divergence of a partition whose next batch predates Kafka 0.11.
func OldFormat(partition int32, offset int64) Divergence {
	return Divergence(fmt.Sprintf("partition %d has records in the format of Kafka 0.10 or older at offset %d. Delete "+
		"the topic on weir, and import it when they have expired, or use MirrorMaker", partition, offset))
}

// SameSource checks that found is the topic from which a copy was made. found is nil if the cluster has no such topic.
// Only a recreated topic is a Divergence: a wrong address or a missing ACL must not end an import for good.
func SameSource(copied importwire.Source, cluster string, found *importwire.Source) error {
	switch {
	case copied.ClusterID != cluster:
		return fmt.Errorf("it was imported from cluster %s, but the source is cluster %s. Check --source",
			copied.ClusterID, cluster)
	case found == nil:
		return errors.New("the source has deleted the topic, or hides it from this user. weir keeps its copy; delete " +
			"that, or promote it with --force")
	case copied.TopicID != "" && found.TopicID != "" && copied.TopicID != found.TopicID:
		return Divergence(fmt.Sprintf("the topic was deleted and created again on the source: its topic id was %s and "+
			"is %s. %s", copied.TopicID, found.TopicID, startOver))
	}
	return nil
}

// Replaced is the divergence of a partition whose source no longer has the records that were copied.
func Replaced(partition int32, d Difference, promoted bool) Divergence {
	advice := startOver
	if promoted { // starting over would destroy weir's own records
		advice = "Leave it out with --exclude"
	}
	return Divergence(fmt.Sprintf("the topic was deleted and created again on the source, or truncated: at offset %d of "+
		"partition %d, %s. %s", d.Offset, partition, d.What, advice))
}

// Bounds are the log start offset, the last stable offset and the high watermark of a partition.
type Bounds struct{ Start, Stable, End int64 }

// EpochEnd is a response to OffsetForLeaderEpoch: the newest epoch of the log that is not above the one asked for, and
// the offset at which it ends. Both are -1 if the leader cannot tell.
type EpochEnd struct {
	Epoch int32
	End   int64
}

// Standing is what is known about the copy of a partition. Source must be read before Copy, and Copy before EpochEnd,
// so that the progress of another copier in between cannot look like a divergence.
type Standing struct {
	Partition   int32
	Source      Bounds
	LeaderEpoch int32 // the source's current one
	First       int64 // the offset at which the copy began
	Copy        importwire.Position
	EpochEnd    EpochEnd // of Copy.SourceEpoch, unless that is -1
	Refused     int64    // an offset that the source called out of range before Source was read, or 0
}

// Resume returns the offset from which to fetch. If that is above the copy's end, the offsets between become a gap.
// An error that is not a Divergence is a reason to wait. A last stable offset or a high watermark below the copy's end
// is no error, because both can fall when the source elects a leader.
func (s Standing) Resume(skipExpired bool) (int64, error) {
	end := s.Copy.End
	switch {
	case s.Source.Start > end && (end == s.First || skipExpired):
		return s.Source.Start, nil
	case s.Source.Start > end:
		return 0, Divergence(fmt.Sprintf("%s: the copy of partition %d ends at offset %d, and retention has moved the "+
			"source's log start to %d. Raise the source's retention; weir import run --skip-expired goes on without "+
			"those records", overtaken, s.Partition, end, s.Source.Start))
	case s.Source.End < s.Refused && s.Refused <= end:
		return 0, s.truncated(s.Source.End)
	case s.Copy.SourceEpoch < 0:
	case s.EpochEnd.End < 0 && s.LeaderEpoch >= 0 && s.LeaderEpoch < s.Copy.SourceEpoch:
		return 0, fmt.Errorf("the source's leader has epoch %d, but epoch %d was already copied; either that leader is "+
			"stale, or the source was restored from a backup", s.LeaderEpoch, s.Copy.SourceEpoch)
	case s.EpochEnd.End < 0:
	case s.EpochEnd.End < end, s.EpochEnd.Epoch >= 0 && s.EpochEnd.Epoch < s.Copy.SourceEpoch:
		return 0, s.truncated(min(s.EpochEnd.End, end-1))
	}
	return end, nil
}

func (s Standing) truncated(at int64) Divergence {
	return Divergence(fmt.Sprintf("the source truncated partition %d to offset %d or below, as after an unclean leader "+
		"election, and weir has its earlier records up to offset %d. %s", s.Partition, at, s.Copy.End, startOver))
}

// Tombstones tells until when the source is sure to keep each tombstone that the copy of a compacted topic needs.
//
// The copy needs a tombstone only if it has an earlier value of the key. The source then still had that value when the
// first pass began, and got the tombstone after the copy last caught up. Its delete.retention.ms runs from later still.
type Tombstones struct {
	CaughtUp time.Time     // as in importwire.Topic
	Kept     time.Duration // the lowest delete.retention.ms since then
}

// Check decides whether c, which has arrived by now, may be appended to a copy that began at offset first. Past the
// deadline, only a chunk from which compaction has removed nothing is sure to have all its tombstones.
func (t Tombstones) Check(partition int32, first int64, c Chunk, now time.Time) error {
	behind := now.Sub(t.CaughtUp)
	if !c.Compacted || c.From == first || behind <= t.Kept {
		return nil
	}
	return Divergence(fmt.Sprintf("the copy was behind for %s, longer than delete.retention.ms (%s), and the source has "+
		"compacted partition %d above offset %d. A missed tombstone would revive its key. Raise delete.retention.ms on "+
		"the source. %s", behind.Round(time.Millisecond), t.Kept, partition, c.From, startOver))
}
