package share

import (
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/config/groupconfig"
	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// This file chooses where a group starts in a partition. Package delivery stores that, and explains rule 66.

// Subscribe durably notes how many partitions some topics have, unless the group has state for them already. A member
// is told of its assignment only afterwards. If the state topic is unusable, Subscribe succeeds, and the member's
// fetches report the problem.
func (s *Service) Subscribe(sc *host.Scope, group string, topics [][16]byte) error {
	sc, cancel := sc.Child(s.h.Now().Add(delivery.CallTimeout))
	defer cancel()
	required := s.Member.HasLevel(metadata.LevelRecovery)
	for chunk := range slices.Chunk(topics, s.State.EntriesPerCommand()) {
		c := &delivery.Command{Kind: delivery.KindSubscribe, Group: group}
		for _, id := range chunk {
			c.Entries = append(c.Entries, delivery.Entry{Key: delivery.Key{Topic: id}})
		}
		if !required { // the owner may have a release that lacks this command
			s.offerSubscription(sc, c)
		} else if _, err := s.State.SendWithRetry(sc, c); err != nil && !errors.Is(err, admin.ErrUnusable) {
			return err
		}
	}
	return nil
}

// offerSubscription tries to store a subscription, for long enough that a new state topic can open, and ignores a
// failure.
func (s *Service) offerSubscription(sc *host.Scope, c *delivery.Command) {
	sc, cancel := sc.Child(s.h.Now().Add(delivery.OfferTimeout))
	defer cancel()
	_, _ = s.State.SendWithRetry(sc, c) // the first fetch marks the boundary instead
}

// initialOffset is where share.auto.offset.reset starts a partition.
type initialOffset struct {
	offset int64
	err    error
}

// initialOffsets applies share.auto.offset.reset to partitions that this broker leads.
func (s *Service) initialOffsets(sc *host.Scope, keys []delivery.Key, c groupconfig.Config) []initialOffset {
	targets := []int64{replica.Latest}
	switch c.Reset {
	case groupconfig.Earliest:
		targets = []int64{replica.Earliest}
	case groupconfig.ByDuration: // the end counts if no record is that young
		targets = append(targets, max(0, s.h.Wall().UnixMilli()-c.ResetAge.Milliseconds()))
	case groupconfig.Latest:
	}
	var queries []replica.OffsetQuery
	for _, key := range keys {
		for _, target := range targets {
			queries = append(queries, s.offsetQuery(key, target))
			queries[len(queries)-1].Committed = c.ReadCommitted
		}
	}
	timedOut := s.Partitions.FindOffsets(sc, s.h.Now(), queries) != nil
	found := make([]initialOffset, len(keys))
	for i, q := range queries {
		switch f := &found[i/len(targets)]; {
		case timedOut:
			f.err = replica.ErrStorage
		case q.Err != nil:
			f.err = q.Err
		case q.Found.Offset >= 0:
			f.offset = q.Found.Offset
		}
	}
	return found
}

// serveInitialOffsets responds to a query of methodEnds that names a group. Its results repeat their keys.
func (s *Service) serveInitialOffsets(sc *host.Scope, c *delivery.Command) []byte {
	keys := make([]delivery.Key, len(c.Entries))
	for i, e := range c.Entries {
		keys[i] = e.Key
	}
	results := make([]delivery.Result, len(keys))
	for i, f := range s.initialOffsets(sc, keys, s.settings(c.Group)) {
		if offset, chosen := s.chosenOffset(c.Group, keys[i]); chosen {
			f = initialOffset{offset: offset}
		}
		results[i].Entry = delivery.StartingAt(keys[i], f.offset)
		if f.err != nil {
			results[i].Verdict = delivery.Absent
		}
	}
	return delivery.EncodeResults(results)
}

// chosenOffset returns the initial offset of a share-partition that is waiting for its load. A member is fetching from
// it already, so "latest" must not move on.
func (s *Service) chosenOffset(group string, key delivery.Key) (offset int64, chosen bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.groups[group]; g != nil {
		if p := g.partitions[key]; p != nil && p.queue == nil && p.initial >= 0 {
			return p.initial, true
		}
	}
	return 0, false
}

// StartsAllAtEarliest reports whether a group can do without the boundary: the entry that marks the last partition of a
// topic at the time of subscribing. Below feature level 6, storing that entry needs a call to another leader, which a
// group that starts every partition at its earliest offset is spared.
func (s *Service) StartsAllAtEarliest(group string) bool {
	return !s.Member.HasLevel(metadata.LevelRecovery) && s.settings(group).Reset == groupconfig.Earliest
}

// LastPartitionStart returns where a group starts in a topic's last partition, or nil if its leader does not respond.
func (s *Service) LastPartitionStart(
	sc *host.Scope, group string, t *replica.Topic, load delivery.Entry,
) *delivery.Entry {
	if t == nil {
		return nil
	}
	key := delivery.Key{Topic: load.Topic, Partition: int32(len(t.Partitions) - 1)}
	if key.Partition <= load.Partition {
		return new(delivery.StartingAt(load.Key, load.Floor))
	}
	query := &delivery.Command{Kind: delivery.KindQuery, Group: group, Entries: []delivery.Entry{{Key: key}}}
	results, err := s.State.Call(sc, t.Partitions[key.Partition].Leader, s.ends, query)
	if err != nil || results[0].Verdict != delivery.Applied {
		return nil
	}
	// An older broker ignores the group and returns the high watermark, which only suits "latest".
	if results[0].Key != key && s.settings(group).Reset != groupconfig.Latest {
		return new(delivery.StartingAt(key, 0))
	}
	return new(delivery.StartingAt(key, results[0].Floor))
}
