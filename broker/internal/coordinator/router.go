package coordinator

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
)

// Errors of requests that do not reach a state machine.
var (
	ErrNotCoordinator = errors.New("this broker does not coordinate the group")
	ErrLoading        = errors.New("the group's coordinator is loading")
	ErrNotAvailable   = errors.New("the group has no coordinator")
)

// KeyPartition returns the partition of an internal topic that holds a key. Stored records depend on it.
func KeyPartition(key string, partitions int) int {
	return int(crc32.Checksum([]byte(key), crc32.MakeTable(crc32.Castagnoli)) % uint32(partitions))
}

// Router finds the partitions of one internal topic, whose machines have the type M.
//
// A key always hashes to the same partition, so its coordinator is that partition's leader and moves with it. A Router
// has no state of its own, and any task may use it. The machine that it returns may stop at any moment, and then fails
// the request with ErrNotCoordinator.
type Router[M replica.Machine] struct {
	Name    string // of the topic
	Member  *session.Member
	Storage *storage.Storage
	Topics  *replica.Topics
}

// Topic returns the topic. It is nil if that does not exist, or if an ordinary topic has the name.
func (r Router[M]) Topic() *replica.Topic {
	if t := r.Topics.ByName(r.Name); t != nil && t.Internal {
		return t
	}
	return nil
}

// Route returns the machine that holds a key on this broker, or ErrNotCoordinator, ErrLoading or ErrNotAvailable.
func (r Router[M]) Route(key string) (none M, _ error) {
	t := r.Topic()
	if t == nil {
		return none, ErrNotCoordinator
	}
	ref := &t.Partitions[KeyPartition(key, len(t.Partitions))]
	switch local := ref.Replica; {
	case local != nil && local.IsOpen():
		return local.Machine.(M), nil
	case local != nil && !local.IsBroken():
		return none, ErrLoading
	case local == nil && !ref.Broken && r.Member.Failover():
		return none, ErrNotCoordinator
	}
	return none, ErrNotAvailable
}

// Locate returns the broker that holds a key, or -1 if none does at the moment.
func (r Router[M]) Locate(key string) int32 {
	if !r.Member.Failover() {
		return r.Member.NodeID
	}
	if t := r.Topic(); t != nil {
		return t.Partitions[KeyPartition(key, len(t.Partitions))].Leader
	}
	return -1
}

func (r Router[M]) replicas() []*replica.Replica {
	if t := r.Topic(); t != nil {
		return t.Replicas(nil)
	}
	return nil
}

// Open returns the machines of this broker's open partitions.
func (r Router[M]) Open() (open []M) {
	for _, local := range r.replicas() {
		if local.IsOpen() {
			open = append(open, local.Machine.(M))
		}
	}
	return open
}

// Loading reports whether one of this broker's partitions is still opening.
func (r Router[M]) Loading() bool {
	return slices.ContainsFunc(r.replicas(), func(x *replica.Replica) bool { return !x.IsOpen() && !x.IsBroken() })
}

// Trim moves the log start offset of each open partition up to its newest checkpoint.
func (r Router[M]) Trim(sc *host.Scope, h host.Host) {
	r.TrimTo(sc, h, func(_ M, checkpoint int64) int64 { return checkpoint })
}

// TrimTo is Trim up to an offset that limit chooses, which must not be above the checkpoint.
func (r Router[M]) TrimTo(sc *host.Scope, h host.Host, limit func(machine M, checkpoint int64) int64) {
	for _, local := range r.replicas() {
		if !local.IsOpen() {
			continue
		}
		loc, err := r.Storage.LastCheckpoint(local.ID)
		if err != nil {
			continue // nothing was committed yet
		}
		offset := limit(local.Machine.(M), loc.Start)
		if offset <= loc.LogStart {
			continue
		}
		err = local.Stream.Trim(sc, offset)
		failing.InternalTrim.For(fmt.Sprintf("%s-%d", r.Name, local.Index)).Every(time.Minute).Report(h.Log(), err)
		if err != nil && sc.Err() == nil {
			h.Log().Warn("failed to trim an internal topic",
				"topic", r.Name, "partition", local.Index, "offset", offset, "error", err)
		}
	}
}
