package storage

import (
	"cmp"
	"fmt"

	"github.com/weirmq/weir/wal"
)

// admitSplit implements stream.Config.AdmitSplit.
func (own *Storage) admitSplit(size int) error {
	const (
		walShare    = 4 // the WAL must hold a whole batch while it is half full
		memoryShare = 8 // the block cache, through which the batch is read, gets this fraction of --memory
		mib         = 1 << 20
	)
	need := (size + mib - 1) / mib
	switch {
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
