package workload

import "github.com/weirmq/weir/wal"

// DrawMetaGrowth raises --metadata-size at every start of one run in eight. Each start then copies the metadata log
// into a larger ring, and the crashes and disk errors of starts meet that copy.
func (s *Settings) DrawMetaGrowth(seed uint64) {
	if stream(seed, "meta growth", 0).IntN(8) == 0 {
		s.Node.MetaGrowth = wal.BlockSize
	}
}

// MetaBytesAfter returns the size of the metadata log once a run has had so many restarts.
func (n *NodeSettings) MetaBytesAfter(restarts int) int64 {
	return n.MetaBytes + n.MetaGrowth*int64(restarts)
}
