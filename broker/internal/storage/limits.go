package storage

import (
	"cmp"
	"fmt"

	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/stream"
	"github.com/weirmq/weir/wal"
)

// MaxState returns the size up to which a replica's state (a partition's or a coordinator's snapshot) may grow. It
// rises with the feature level, and from LevelTransactions on does not depend on the WAL. It must not be called within
// a metadata read.
func (own *Storage) MaxState() int {
	if own.level() < metadata.LevelTransactions {
		return own.Log.MaxEntry()
	}
	return stream.MaxState
}

// sparseCheckpoints implements stream.Config.SparseCheckpoints.
func (own *Storage) sparseCheckpoints(stream.ID) bool {
	return own.level() >= metadata.LevelTransactions
}

// admitSplit implements stream.Config.AdmitSplit.
func (own *Storage) admitSplit(size int) error {
	const (
		walShare    = 4 // the WAL must hold a whole batch while it is half full
		memoryShare = 8 // the block cache, through which the batch is read, gets this fraction of --memory
		mib         = 1 << 20
	)
	need := (size + mib - 1) / mib
	switch {
	case own.level() < metadata.LevelTransactions:
		return batchTooLarge(size, fmt.Sprintf("raise the cluster's feature level to %d", metadata.LevelTransactions))
	case int64(size) > own.Log.Stats().Capacity/walShare:
		return batchTooLarge(size, fmt.Sprintf("raise the broker's --wal-size to at least %d MiB", need*walShare))
	case int64(size) > cmp.Or(own.cfg.Stream.BlockCacheBytes, int64(size)):
		return batchTooLarge(size, fmt.Sprintf("raise the broker's --memory to at least %d MiB", need*memoryShare))
	}
	return nil
}

// tooLargeError is a wal.ErrTooLarge whose text is meant for a producer.
type tooLargeError string

func (e tooLargeError) Error() string { return string(e) }
func (tooLargeError) Unwrap() error   { return wal.ErrTooLarge }

func batchTooLarge(size int, remedy string) error {
	return tooLargeError(fmt.Sprintf("the record batch has %d bytes; to store it, %s", size, remedy))
}

func (own *Storage) level() (level metadata.Level) {
	own.meta.Read(func(s *metadata.State) { level = s.Level() })
	return level
}
