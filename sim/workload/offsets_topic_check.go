package workload

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/sim/check"
)

// deletedOffset is the value of a tombstone, and of a key without a record.
const deletedOffset = -1

// offsetWrite is a commit or a deletion that took effect, or may have.
type offsetWrite struct {
	value     int64 // unique, unless it is deletedOffset
	call, ret int64 // ret is check.NoReturn if the outcome is unknown
}

// offsetRecord is a commit or a tombstone that a consumer of __consumer_offsets got.
type offsetRecord struct {
	key         check.GroupPartition
	value       int64
	metadata    string
	partition   int32
	leaderEpoch int32
}

// offsetsReader is what one consumer has read of __consumer_offsets.
type offsetsReader struct {
	next    [offsetsPartitions]int64
	epochs  [offsetsPartitions]int32 // of the last batch
	records map[check.GroupPartition][]offsetRecord
	shown   map[[2]int64]uint32 // the checksum of the record at each partition and offset; readers may share it
}

func newOffsetsReader() *offsetsReader {
	return &offsetsReader{records: map[check.GroupPartition][]offsetRecord{}, shown: map[[2]int64]uint32{}}
}

// add decodes the batches of a response, and returns their commits and offset tombstones.
func (r *offsetsReader) add(p int32, data []byte) (added []offsetRecord, _ error) {
	for len(data) > 0 {
		b, err := batch.Parse(data)
		if err != nil {
			return nil, err
		}
		records, err := decodeSparse(b)
		if err != nil {
			return nil, err
		}
		for i := range records {
			at := [2]int64{int64(p), b.BaseOffset() + int64(records[i].OffsetDelta)}
			sum := crc32.ChecksumIEEE(slices.Concat(records[i].Key, records[i].Value))
			if before, known := r.shown[at]; known && before != sum || at[1] < r.next[p] {
				return nil, fmt.Errorf("offset %d is out of order, or had another record before", at[1])
			}
			r.shown[at], r.next[p], r.epochs[p] = sum, at[1]+1, b.LeaderEpoch()
			got, isOffset, err := decodeOffsetRecord(&records[i])
			if err != nil {
				return nil, fmt.Errorf("offset %d: %w", at[1], err)
			}
			if isOffset {
				got.partition, got.leaderEpoch = p, b.LeaderEpoch()
				r.records[got.key] = append(r.records[got.key], got)
				added = append(added, got)
			}
		}
		data = data[b.Size():]
	}
	return added, nil
}

// decodeOffsetRecord only checks the encoding of a group's metadata.
func decodeOffsetRecord(record *kmsg.Record) (got offsetRecord, isOffset bool, err error) {
	var group kmsg.GroupMetadataKey
	if err = group.ReadFrom(record.Key); err != nil || group.Version == 2 {
		if err == nil && record.Value != nil {
			err = new(kmsg.GroupMetadataValue).ReadFrom(record.Value)
		}
		return got, false, err
	}
	var key kmsg.OffsetCommitKey
	value := kmsg.OffsetCommitValue{Offset: deletedOffset}
	if err = key.ReadFrom(record.Key); err == nil && record.Value != nil {
		err = value.ReadFrom(record.Value)
	}
	got.key = check.GroupPartition{Group: key.Group, Partition: check.Partition{Topic: key.Topic, Index: key.Partition}}
	got.value, got.metadata = value.Offset, value.Metadata
	return got, true, err
}

// latest returns the last record of a key, or a tombstone if it has none.
func (r *offsetsReader) latest(key check.GroupPartition) offsetRecord {
	if list := r.records[key]; len(list) > 0 {
		return list[len(list)-1]
	}
	return offsetRecord{key: key, value: deletedOffset, leaderEpoch: -1}
}

// knownWrites adds the commits of the history to the offset changer's writes. A key that only had commits refused is
// present without writes.
func knownWrites(
	ops []check.Op, changes map[check.GroupPartition][]offsetWrite,
) map[check.GroupPartition][]offsetWrite {
	writes := maps.Clone(changes)
	for i := range ops {
		op := &ops[i]
		if op.Kind != check.Commit {
			continue
		}
		key := check.GroupPartition{Group: op.Group, Partition: op.Partition}
		list := writes[key]
		if op.Outcome != check.Failed {
			list = append(list, offsetWrite{op.Offset, op.Call, op.Return})
		}
		writes[key] = list
	}
	return writes
}

// verify checks a reader that has reached the end. A fresh one has read everything after the last write.
func (r *offsetsReader) verify(writes map[check.GroupPartition][]offsetWrite, fresh bool) error {
	for _, key := range slices.SortedFunc(maps.Keys(writes), func(a, b check.GroupPartition) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index))
	}) {
		err := verifyOrder(r.records[key], writes[key])
		last := r.latest(key)
		// A new leader serves only the live keys, so a reader that was behind it can miss a tombstone.
		if !fresh && last.leaderEpoch < r.epochs[last.partition] {
			last.value = deletedOffset
		}
		if err == nil && !mayBeLast(last.value, writes[key]) {
			err = fmt.Errorf("it ends with %d, which an acknowledged request has replaced", last.value)
		}
		if err != nil {
			return fmt.Errorf("group %s, %s, new reader %t: %w", key.Group, key.Partition, fresh, err)
		}
	}
	return nil
}

// verifyOrder requires that each value was committed, that none follows a newer one, and that a leader epoch skips no
// commit between two that it shows. Runs write too little for compaction within an epoch.
func verifyOrder(records []offsetRecord, writes []offsetWrite) error {
	byValue, seen := map[int64]offsetWrite{}, map[int64]bool{}
	for _, w := range writes {
		byValue[w.value] = w
	}
	for _, got := range records {
		seen[got.value] = true
	}
	var before *offsetRecord
	for i := range records {
		got := &records[i]
		w, written := byValue[got.value]
		if !written {
			return fmt.Errorf("no client wrote %d", got.value)
		}
		if got.value == deletedOffset {
			continue
		}
		if before != nil && w.ret < byValue[before.value].call {
			return fmt.Errorf("%d follows the newer %d", got.value, before.value)
		}
		if before != nil && before.leaderEpoch == got.leaderEpoch {
			if j := slices.IndexFunc(writes, func(x offsetWrite) bool {
				return x.value != deletedOffset && !seen[x.value] && byValue[before.value].ret < x.call && x.ret < w.call
			}); j >= 0 {
				return fmt.Errorf("%d is missing between %d and %d", writes[j].value, before.value, got.value)
			}
		}
		before = got
	}
	return nil
}

// mayBeLast reports whether a key can have a value after all writes.
func mayBeLast(value int64, writes []offsetWrite) bool {
	lastCall := int64(-1) // of the acknowledged writes
	for _, w := range writes {
		if w.ret != check.NoReturn {
			lastCall = max(lastCall, w.call)
		}
	}
	return value == deletedOffset && lastCall < 0 ||
		slices.ContainsFunc(writes, func(w offsetWrite) bool { return w.value == value && w.ret >= lastCall })
}
