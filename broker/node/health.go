package node

import (
	"encoding/json"
	"sync/atomic"

	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/dnscache"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/rpc"
)

// partitionCount caches the result of Node.PartitionCount for one metadata index.
type partitionCount struct {
	health.Partitions
	index uint64
}

// healthState is what Node keeps for Health.
type healthState struct {
	stopping   atomic.Bool // the node has begun to stop
	isolated   atomic.Bool // see isolationWatch
	closed     atomic.Bool // the drain is over, and the broker gives up its lease on purpose
	partitions atomic.Pointer[partitionCount]
}

// Health reports the node's problems. It does no I/O.
func (n *Node) Health() health.Report {
	unresolved := len(dnscache.Of(n.h.Network()).Failures())
	if !n.serves.Load() {
		return health.WithDNS(n.cfg.Waits.NotStarted(), unresolved)
	}
	var f health.Facts
	if n.Broker() != nil {
		f = n.Broker().HealthFacts()
		_, held := n.Lease()
		f.NoLease = !held && !n.Standalone()
		f.Isolated = f.NoLease && n.health.isolated.Load()
	}
	rejoining := f.Failed && !n.Standalone() && !n.failed.Done() // in a cluster, only n.failed is final
	if rejoining {
		f = health.Facts{}
	}
	f.Failed = f.Failed || n.failed.Done()
	f.Draining, f.Voter = n.health.stopping.Load(), n.Standalone()
	if n.controller != nil && !n.Standalone() && !f.Draining {
		status := n.controller.Status()
		f.NoLeader, f.Voter, f.Forming = status.Leader.Member == 0, status.Self.Voter, !n.guard.verified.Load()
	}
	f.LevelLow = n.cfg.Waits.Upgrade()
	f.Links = n.routes.facts(n)
	f.Unreachable = n.inbound.suspected.Load() || n.inbound.unreachable.Load()
	f.FailingTasks = failing.Of(n.h.Log()).Failing()
	f.SettingsDiffer = n.settings.Warning()
	f.FencingFault = n.cfg.fencingFault()
	f.Damage = n.PartitionCount().Damage
	f.StoreFailing, f.StoreDenied = n.store.Failing()
	f.StoreFailing = max(f.StoreFailing, n.outages.Outage())
	n.wals.addFacts(&f, n.Metadata())
	f.ZonalStores = n.zonalProblems()
	f.OfflinePartitions += n.PartitionCount().Offline
	if rejoining {
		return health.WithDNS(n.cfg.Waits.Rejoining(f), unresolved)
	}
	return health.WithDNS(health.Evaluate(f), unresolved)
}

// PartitionCount counts the cluster's partitions, as this node's metadata shows them.
func (n *Node) PartitionCount() health.Partitions {
	count := n.health.partitions.Load()
	n.Metadata().Read(func(s *metadata.State) {
		if index, _ := s.Index(); count == nil || count.index != index {
			count = &partitionCount{health.CountPartitions(s), index}
			n.health.partitions.Store(count)
		}
	})
	return count.Partitions
}

func (n *Node) registerHealth() {
	n.server.Handle(rpc.Endpoint{
		Method: health.Method, Name: "node.health", Concurrency: 4,
		Handler: n.serveHealth,
	})
}

func (n *Node) serveHealth(_ *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
	if string(request) != health.UploadsRequest {
		return json.Marshal(n.Health())
	}
	var uploads health.Uploads
	if b := n.Broker(); b != nil {
		uploads.PendingBytes = new(b.Engine().Stats().PendingBytes)
	}
	return json.Marshal(uploads)
}
