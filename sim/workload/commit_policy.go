package workload

import (
	"time"

	"github.com/weirmq/weir/wal"
)

// DrawCommitPolicy draws the commit policy of the volume WALs. The server's default is the most frequent.
func (s *Settings) DrawCommitPolicy(seed uint64) {
	rng := stream(seed, "commit policy", 0)
	delay := between(rng, 200*time.Microsecond, 20*time.Millisecond)
	bytes, rate := pick(rng, 256, 4<<10, 64<<10), pick(rng, 50, 300, 3000)
	adaptive := wal.CommitPolicy{Adaptive: true}
	s.Node.WALCommit = pick(rng, adaptive, adaptive, adaptive, adaptive,
		wal.CommitPolicy{},
		wal.CommitPolicy{Delay: delay},
		wal.CommitPolicy{Delay: delay, Bytes: bytes},
		wal.CommitPolicy{Rate: rate},
		wal.CommitPolicy{Delay: delay, Bytes: bytes, Rate: rate},
		wal.CommitPolicy{Adaptive: true, Rate: rate},
	)
}
