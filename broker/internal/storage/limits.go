package storage

import (
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/stream"
)

// MaxState returns the size up to which a machine may let its snapshot grow. It rises with the feature level, and from
// LevelTransactions on does not depend on the WAL. It must not be called within a metadata read.
func (own *Storage) MaxState() int {
	if own.level() < metadata.LevelTransactions {
		return own.Log.MaxEntry()
	}
	return stream.MaxState
}

func (own *Storage) level() (level metadata.Level) {
	own.meta.Read(func(s *metadata.State) { level = s.Level() })
	return level
}
