package journal

import (
	"errors"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/store/bucket"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/objectstore"
)

// A segment has one record for each bytesPerRecord of --metadata-size, 256 by default. That bounds the replay at a
// start to a few rounds of parallel reads, and makes snapshots rarer where they can be larger.
const (
	bytesPerRecord    = 512 << 10
	segmentRecordsMin = 4
)

// NewHead returns the head of a journal that does not exist yet.
func NewHead(h host.Host, cluster, disk metadata.UUID, node int32, metadataSize int64) Head {
	head := Head{Cluster: cluster, Disk: disk, Node: node}
	head.SegmentRecords = uint32(max(metadataSize/bytesPerRecord, segmentRecordsMin))
	h.Secret(head.Journal[:])
	return head
}

// ReadHead returns the head of the bucket's journal, or an error that wraps objectstore.ErrNotFound.
func ReadHead(sc *host.Scope, b bucket.Bucket) (Head, error) {
	return bucket.Read(sc, b, headKey, decodeHead)
}

// Create starts a journal at state unless the bucket has one, and returns the head that the bucket has afterwards.
func Create(sc *host.Scope, b bucket.Bucket, head Head, state *metadata.State) (Head, error) {
	if err := putSnapshot(sc, b, head, 0, state); err != nil {
		return Head{}, err
	}
	err := b.Store.PutIfAbsent(sc, headKey, objectstore.BytesBody(head.encode()))
	if errors.Is(err, objectstore.ErrExists) {
		return ReadHead(sc, b)
	}
	return head, err
}

// Replace starts a journal at state in place of the bucket's. The caller must have verified that state is the newest
// metadata of the cluster. A retry must pass the same head, because this PUT can land late.
func Replace(sc *host.Scope, b bucket.Bucket, head Head, state *metadata.State) error {
	if err := putSnapshot(sc, b, head, 0, state); err != nil {
		return err
	}
	return b.Store.Put(sc, headKey, objectstore.BytesBody(head.encode()))
}

// putSnapshot stores the state after all records below sequence.
func putSnapshot(sc *host.Scope, b bucket.Bucket, head Head, sequence uint64, state *metadata.State) error {
	err := b.Store.PutIfAbsent(sc, head.key(snapshotsDir, sequence), objectstore.BytesBody(state.Snapshot()))
	if errors.Is(err, objectstore.ErrExists) { // a retry, or another writer's copy of the same state
		return nil
	}
	return err
}
