package importwire

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The first versions of Kafka's requests that have tagged fields.
const (
	ProduceVersionMin      = 9
	OffsetCommitVersionMin = 8
)

// Kafka's error codes that have a meaning of their own in an import.
const (
	// CodeOtherEnd (OFFSET_OUT_OF_RANGE) says that the log did not end where an Append expected. The response's
	// BaseOffset is the durable end.
	CodeOtherEnd = 1
	// CodeRefused (POLICY_VIOLATION) says that the topic is not in the phase Copying, or that its tenant's storage is
	// full. For a copied offset, it says that the topic was never imported or has been promoted.
	CodeRefused = 44
	// CodeGroupInUse (NON_EMPTY_GROUP) says that the group has had members or commits of its own on weir.
	CodeGroupInUse = 68
)

// SpanMax bounds the offsets that one Append covers, because every 2^31 offsets of a gap take a WAL entry.
const SpanMax = 1 << 42

// Append says that some batches are all the committed records that the source has in the offsets [From, To). It needs
// the ACL operations Write and Alter on the topic.
//
// A Produce request may have one for each of many partitions. The broker appends the requests of a connection in order,
// without waiting for earlier ones to be durable. An Append is not atomic: after an error, the log may end at any batch
// boundary in it. On success, the response's BaseOffset is To.
type Append struct {
	TopicID [16]byte // Topic.ID, so that a late request cannot reach another topic of the same name
	From    int64    // where the log must end
	To      int64    // where it ends afterwards; above From
	// SourceEpoch is the source's leader epoch at offset To-1, or -1. It matters only if a gap ends there, because each
	// batch has its own.
	SourceEpoch int32
}

const appendSize = 16 + 8 + 8 + 4

// Partition returns the part of a Produce request that carries a. batches has any number of whole batches within
// [From, To), in order and exactly as the source served them, but no markers and no aborted batches. The broker checks
// their checksums, and then strips their producers and leader epochs. Offsets that no batch covers become a gap.
func (a Append) Partition(partition int32, batches []byte) kmsg.ProduceRequestTopicPartition {
	data := append(make([]byte, 0, appendSize), a.TopicID[:]...)
	data = binary.BigEndian.AppendUint64(data, uint64(a.From))
	data = binary.BigEndian.AppendUint64(data, uint64(a.To))
	data = binary.BigEndian.AppendUint32(data, uint32(a.SourceEpoch))
	p := kmsg.ProduceRequestTopicPartition{Partition: partition, Records: batches}
	p.UnknownTags.Set(Tag, data)
	return p
}

// DecodeAppend reads the Field of a partition in a Produce request.
func DecodeAppend(data []byte) (Append, error) {
	if len(data) != appendSize {
		return Append{}, fmt.Errorf("the import field has %d bytes instead of %d", len(data), appendSize)
	}
	a := Append{
		TopicID:     [16]byte(data),
		From:        int64(binary.BigEndian.Uint64(data[16:])),
		To:          int64(binary.BigEndian.Uint64(data[24:])),
		SourceEpoch: int32(binary.BigEndian.Uint32(data[32:])),
	}
	if a.From < 0 || a.To <= a.From || a.To-a.From > SpanMax {
		return Append{}, fmt.Errorf("cannot import the offsets from %d to %d: expected 1 to 2^42 offsets", a.From, a.To)
	}
	return a, nil
}

// Chain links the appends that a copier sends without reading the Position again. Offsets alone would let one of them
// follow another copier's records, which the source may have truncated since.
type Chain struct {
	ID uint64 // random; 0 is no chain
	// Continues makes the broker respond with CodeOtherEnd, unless it knows that this chain wrote the log's last batch.
	Continues bool
}

const (
	// chainTag is a field of its own, which the brokers that do not know it ignore.
	chainTag  = Tag + 1
	chainSize = 8 + 1
)

// Mark adds c to the result of Append.Partition.
func (c Chain) Mark(p *kmsg.ProduceRequestTopicPartition) {
	data := make([]byte, chainSize)
	binary.BigEndian.PutUint64(data, c.ID)
	if c.Continues {
		data[8] = 1
	}
	p.UnknownTags.Set(chainTag, data)
}

// ChainOf returns the chain of an Append, which is zero if it has none.
func ChainOf(p *kmsg.ProduceRequestTopicPartition) (c Chain) {
	p.UnknownTags.Each(func(tag uint32, data []byte) {
		if tag == chainTag && len(data) == chainSize {
			c = Chain{ID: binary.BigEndian.Uint64(data), Continues: data[8] != 0}
		}
	})
	return c
}

// PositionTimestamp is the timestamp with which ListOffsets asks for a Position. The leader may have to read the last
// batch from the store, so use Kafka's -1 where the end is enough.
const PositionTimestamp = -Tag

// Position is where the copy of a partition resumes.
type Position struct {
	End int64 // of the durable log
	// SourceEpoch is the source's leader epoch that was stored with offset End-1, or -1 if the log is empty. The source
	// was truncated if that epoch ends below End there.
	SourceEpoch int32
}

// PositionOf reads a response to PositionTimestamp that has no error.
func PositionOf(p kmsg.ListOffsetsResponseTopicPartition) Position {
	return Position{End: p.Offset, SourceEpoch: int32(p.Timestamp)}
}

// MarkCommit makes req a copy of a group's offsets. The coordinator drops their leader epochs, and refuses them with
// CodeGroupInUse unless it has nothing but such copies for the group. The copier must send an offset only once the
// partition's durable end has reached it.
func MarkCommit(req *kmsg.OffsetCommitRequest) {
	req.Generation = -1
	req.UnknownTags.Set(Tag, []byte{1})
}
