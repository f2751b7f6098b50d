package offsetlog

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
)

// The versions of Kafka's keys and values. Version 4 of the values adds nothing that a monitor uses, and older monitors
// cannot decode it.
const (
	offsetKeyVersion     = 1
	offsetValueVersion   = 3
	expiringValueVersion = 1 // the only one with an expiry time
	groupKeyVersion      = 2
	groupValueVersion    = 3
)

const (
	// batchBytes is Kafka's default batch.size.
	batchBytes = 16 << 10
	// fixedBytes bounds the framing and the fixed-size fields of a record, or of one member in it.
	fixedBytes = 64
)

// Record is one record of a Log.
type Record struct {
	Offset    int64
	Timestamp int64 // Unix milliseconds
	change    group.Change
}

// size is an upper bound of the record's encoding.
func (r *Record) size() int {
	c := &r.change
	n := fixedBytes + len(c.Group) + len(c.Offset.Topic) + len(c.Offset.Metadata)
	if m := c.Membership; m != nil {
		n += len(m.ProtocolType) + len(m.Protocol) + len(m.Leader)
		for i := range m.Members {
			x := &m.Members[i]
			n += fixedBytes + len(x.ID) + len(x.InstanceID) + len(x.ClientID) + len(x.ClientHost) + len(x.Metadata) +
				len(x.Assignment)
		}
	}
	return n
}

// Encode returns batches of the first records, within maxBytes. Unless strict, it returns at least one.
func Encode(records []Record, leaderEpoch int32, maxBytes int, strict bool) ([]batch.Batch, error) {
	var batches []batch.Batch
	var w batch.Builder
	for len(records) > 0 {
		base, room := records[0].Offset, min(batchBytes, maxBytes)-batch.HeaderSize
		for next := base; len(records) > 0; records = records[1:] {
			r := &records[0]
			if w.Len() > 0 && (w.Bytes()+r.size() > room || r.Offset-base >= math.MaxInt32) {
				break
			}
			w.Skip(int32(r.Offset - next))
			w.Add(batch.Record{Timestamp: r.Timestamp, Key: r.key(), Value: r.value()})
			next = r.Offset + 1
		}
		encoded, err := w.Append(nil)
		if err != nil {
			return nil, err
		}
		b := batch.Batch(encoded)
		if len(b) > maxBytes && (strict || len(batches) > 0) {
			break
		}
		b.SetBaseOffset(base)
		b.SetLeaderEpoch(leaderEpoch)
		batches, maxBytes = append(batches, b), maxBytes-len(b)
	}
	return batches, nil
}

func (r *Record) key() []byte {
	c := &r.change
	if c.Kind == group.MembershipChanged || c.Kind == group.GroupDeleted {
		return (&kmsg.GroupMetadataKey{Version: groupKeyVersion, Group: clip(c.Group)}).AppendTo(nil)
	}
	return (&kmsg.OffsetCommitKey{
		Version: offsetKeyVersion, Group: clip(c.Group), Topic: c.Offset.Topic, Partition: c.Offset.Partition,
	}).AppendTo(nil)
}

// value is nil for a tombstone.
func (r *Record) value() []byte {
	switch c := &r.change; c.Kind {
	case group.OffsetCommitted:
		return offsetValue(&c.Offset)
	case group.MembershipChanged:
		return groupValue(c.Membership)
	default:
		return nil
	}
}

func offsetValue(o *group.Offset) []byte {
	v := kmsg.OffsetCommitValue{
		Version: offsetValueVersion, Offset: o.Offset, LeaderEpoch: group.ClientEpoch(o.LeaderEpoch),
		Metadata:        clip(o.Metadata),
		CommitTimestamp: o.Committed, ExpireTimestamp: o.Expires,
	}
	if o.Expires != 0 {
		v.Version = expiringValueVersion
	}
	return v.AppendTo(nil)
}

func groupValue(m *group.Membership) []byte {
	v := kmsg.GroupMetadataValue{
		Version: groupValueVersion, ProtocolType: clip(m.ProtocolType), Generation: m.Generation,
		Protocol: nullable(m.Protocol), Leader: nullable(m.Leader), CurrentStateTimestamp: m.Since,
	}
	for i := range m.Members {
		x := &m.Members[i]
		v.Members = append(v.Members, kmsg.GroupMetadataValueMember{
			MemberID: clip(x.ID), InstanceID: nullable(x.InstanceID), ClientID: clip(x.ClientID), ClientHost: x.ClientHost,
			RebalanceTimeoutMillis: int32(x.Rebalance.Milliseconds()), SessionTimeoutMillis: int32(x.Session.Milliseconds()),
			Subscription: x.Metadata, Assignment: x.Assignment,
		})
	}
	return v.AppendTo(nil)
}

// clip fits a string into the 16-bit length of these versions. Flexible requests can carry longer ones.
func clip(s string) string { return s[:min(len(s), math.MaxInt16)] }

func nullable(s string) *string {
	if s == "" {
		return nil
	}
	return new(clip(s))
}
