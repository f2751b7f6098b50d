package session

import (
	"time"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/rpc"
)

// Cluster mirrors broker.Cluster, which documents it.
type Cluster interface {
	Sync(sc *host.Scope) (uint64, error)
	StartSession(sc *host.Scope, epoch int64, hooks SessionHooks) Session
	Pool() *rpc.Pool
	DescribeQuorum(sc *host.Scope) (Quorum, error)
}

// Session mirrors broker.Session, which documents it.
type Session interface {
	Held() bool
	WaitHeld(sc *host.Scope) error
	Stop()
}

// readLeases mirrors broker.ReadLeases, which documents it.
type readLeases interface {
	AwaitReadLease(at host.Time, wall time.Time, until host.Time) bool
}

// SessionHooks mirrors broker.SessionHooks, which documents it.
type SessionHooks struct {
	Alive  func() bool
	Load   func() Load
	Fenced func()

	RecoveryStalls func() []api.RecoveryStall
}

// Load is what a broker tells of itself with each heartbeat.
type Load struct {
	BytesIn, BytesOut uint64 // since the start, of records
	Requests          uint64 // since the start
	Partitions        int
	WAL               metadata.UUID // with the evidence of durability …
	Durable           uint64        // … of it: everything below is durable (rule 16)
	SyncAge           int64         // ns that the WAL has worked on a sync; 0 if idle
	UploadStall       time.Duration // for so long there were records to upload, and none was
}
