package workload

import (
	"cmp"
	"fmt"
	"time"

	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

// DrawCommitPolicy draws the commit policy of the WALs of both kinds. The server's default is the most frequent.
func (s *Settings) DrawCommitPolicy(seed uint64) {
	rng := stream(seed, "commit policy", 0)
	delay := between(rng, 200*time.Microsecond, 20*time.Millisecond)
	bytes, rate := pick(rng, 256, 4<<10, 64<<10), pick(rng, 50, 300, 3000)
	adaptive := wal.CommitPolicy{Adaptive: true}
	s.Node.SetCommitPolicy(pick(rng, adaptive, adaptive, adaptive, adaptive,
		wal.CommitPolicy{},
		wal.CommitPolicy{Delay: delay},
		wal.CommitPolicy{Delay: delay, Bytes: bytes},
		wal.CommitPolicy{Rate: rate},
		wal.CommitPolicy{Delay: delay, Bytes: bytes, Rate: rate},
		wal.CommitPolicy{Adaptive: true, Rate: rate},
	))
	s.Node.WALBudget = pick(rng, "", "", "", "", "", "20", "100", "none")
}

// SetCommitPolicy sets a policy as the server's flag does: the zero policy is immediate on an object WAL too.
func (n *NodeSettings) SetCommitPolicy(p wal.CommitPolicy) {
	n.WALCommit, n.NoLinger = p, p == wal.CommitPolicy{}
}

// WALLinger returns the linger time of the object WALs.
func (n *NodeSettings) WALLinger() time.Duration {
	if n.NoLinger {
		return objectwal.NoLinger
	}
	return min(n.UploadAge/4, 50*time.Millisecond)
}

func (n *NodeSettings) walBudget() (int64, error) {
	budget, err := clustersettings.Table[clustersettings.WALBudget].ParseFlag(cmp.Or(n.WALBudget, "auto"))
	if err != nil {
		return 0, fmt.Errorf("node.wal_budget %q: %w", n.WALBudget, err)
	}
	return budget, nil
}
