package load

import (
	"time"

	"github.com/weirmq/weir/internal/host"
)

// DefaultInterval is the time between two polls.
const DefaultInterval = 5 * time.Second

// Source publishes the leader's view of the cluster.
type Source interface {
	// Next waits for a view that is newer than after, and returns it with the Raft term in which it was taken. Views are
	// published only while this controller leads. It fails only when sc ends.
	Next(sc *host.Scope, after host.Time) (view *Cluster, term uint64, err error)
}
