package groupcoord

import (
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/wal/stream"
)

// offsetsPartitions is how many coordinator partitions there are; fixed when the topic is created.
const offsetsPartitions = 8

// Groups routes requests to the consumer groups that this broker coordinates. It is the replica.Kind of the offsets
// topic, which holds the groups' records in an encoding of our own (docs/internals/format/group-log.md). Clients cannot
// write it, and read it in Kafka's encoding, from package offsetlog.
type Groups struct {
	h       host.Host
	sup     *supervisor.Supervisor
	member  *session.Member
	storage *storage.Storage
	topics  *replica.Topics
	memory  *coordinator.Memory
	racks   leaderRacks

	ownership ownership

	catalogMu host.Mutex // taken after a partition's mutex and before that of the topics
	catalog   *group.Catalog
}

// NewGroups returns the group coordinator.
func NewGroups(
	sup *supervisor.Supervisor, member *session.Member, store *storage.Storage, topics *replica.Topics,
	memory *coordinator.Memory,
) *Groups {
	gs := &Groups{h: sup.Host, sup: sup, member: member, storage: store, topics: topics, memory: memory}
	gs.ownership.storage = store
	gs.racks.mu.Init(gs.h)
	gs.catalogMu.Init(gs.h)
	gs.catalog = group.NewCatalog(nil, nil)
	topics.Reserve(replica.InternalTopic{
		Name: replica.OffsetsTopic, Partitions: offsetsPartitions, Kind: gs,
	})
	return gs
}

// NewMachine implements replica.Kind.
func (gs *Groups) NewMachine(t *replica.Topic, r *replica.Replica) replica.Machine {
	g := &groupPart{Replica: r, gs: gs, account: gs.memory.Account(coordinator.GroupState)}
	g.readers = groupLog{part: g, partitions: len(t.Partitions)}
	windows := coordinator.Windows{Decided: window.GroupDecided, Durable: window.GroupDurable}
	g.Init(gs.sup, r, "broker.group", windows, g)
	return g
}

// NewShadow implements replica.Kind.
func (*Groups) NewShadow(at int64, state []byte) (stream.Shadow, error) {
	return coordinator.NewShadow(at, state, restoreGroups)
}

// groupStore implements coordinator.Store.
type groupStore struct{ *group.Store }

// Outdate has nothing to do, because the coordinator skips generations after a loss.
func (groupStore) Outdate() {}

func restoreGroups(snapshot []byte) (coordinator.Store, error) {
	if snapshot == nil {
		return groupStore{group.NewStore()}, nil
	}
	store, err := group.Restore(snapshot)
	return groupStore{store}, err
}

// Memory returns the budget that the broker's coordinators share.
func (gs *Groups) Memory() *coordinator.Memory { return gs.memory }

func (gs *Groups) router() coordinator.Router[*groupPart] {
	return coordinator.Router[*groupPart]{
		Name: replica.OffsetsTopic, Member: gs.member, Storage: gs.storage, Topics: gs.topics,
	}
}

// PartitionOf returns the partition of replica.OffsetsTopic that holds a group. The topic need not exist yet.
func (gs *Groups) PartitionOf(id string) int32 {
	partitions := offsetsPartitions
	if t := gs.topics.ByName(replica.OffsetsTopic); t != nil {
		partitions = len(t.Partitions)
	}
	return int32(coordinator.KeyPartition(id, partitions))
}

// coordinatorOf returns the part that coordinates a group on this broker.
func (gs *Groups) coordinatorOf(id string) (*groupPart, error) { return gs.router().Route(id) }

// Locate returns the id of the broker that coordinates a group, or -1 if none does at the moment.
func (gs *Groups) Locate(id string) int32 { return gs.router().Locate(id) }

// coordinatorParts returns every coordinator partition that this broker serves.
func (gs *Groups) coordinatorParts() []*groupPart { return gs.router().Open() }

// ForgetTopic drops the committed offsets of deleted topics. When it returns, the offsets that were durable or in
// flight are durably deleted, so a new topic of the same name begins without any. A coordinator partition that is still
// opening, or has moved to another broker, drops them itself when it opens.
func (gs *Groups) ForgetTopic(sc *host.Scope, topics ...*replica.Topic) error {
	var rounds []map[string][16]byte // several purged topics may have had one name
	seen := map[string]int{}
	for _, t := range topics {
		if seen[t.Name] == len(rounds) {
			rounds = append(rounds, map[string][16]byte{})
		}
		rounds[seen[t.Name]][t.Name] = t.ID
		seen[t.Name]++
	}
	for _, g := range gs.coordinatorParts() {
		if err := gs.settled(sc, g); err != nil {
			return err
		}
		g.act(func(c *group.Coordinator, now group.Now, out []group.Effect) []group.Effect {
			for _, ids := range rounds {
				out = c.DropTopics(now, ids, out)
			}
			return out
		})
	}
	for _, g := range gs.coordinatorParts() {
		if err := gs.settled(sc, g); err != nil {
			return err
		}
	}
	return nil
}

// settled waits until the records that g has appended so far are durable. It also returns nil if g has moved to another
// broker or has stopped because its log is damaged. A stop is an error only if the WAL has failed, or if a broker
// without failover is shutting down.
func (gs *Groups) settled(sc *host.Scope, g *groupPart) error {
	err := g.settle(sc)
	stopped := errors.Is(err, coordinator.ErrNotCoordinator)
	if stopped && (gs.member.Failover() || !gs.sup.Draining()) && gs.storage.Log.Err() == nil {
		return nil
	}
	return err
}

// absent returns the topics that have offsets in store and no longer exist. They may have been deleted while no broker
// coordinated the partition. None of them can be a topic that this broker has yet to hear of, because its metadata is
// as new as the leader epoch that it opens, and so newer than every record in the log.
func (gs *Groups) absent(store *group.Store) []group.Part {
	return slices.DeleteFunc(store.Topics(), func(x group.Part) bool {
		id, there := gs.topics.PendingID(x.Topic)
		return there && (x.TopicID == id || x.TopicID == [16]byte{}) || gs.topics.IsRetained(x.TopicID)
	})
}

// TrimOffsets moves the log start offset of each coordinator partition up to its newest checkpoint.
func (gs *Groups) TrimOffsets(sc *host.Scope) { gs.router().Trim(sc, gs.h) }

// ExpireOffsets deletes the offsets that are past their retention, and returns the time until the next call is due.
func (gs *Groups) ExpireOffsets() time.Duration {
	timeouts := gs.timeouts()
	for _, g := range gs.coordinatorParts() {
		g.act(func(c *group.Coordinator, now group.Now, out []group.Effect) []group.Effect {
			c.SetTimeouts(timeouts)
			return c.Expire(now, out)
		})
	}
	return min(group.ExpiryInterval, timeouts.Retention)
}
