package share

import (
	"errors"
	"math"
	"slices"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/config/groupconfig"
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// As in Kafka, share.auto.offset.reset applies to the partitions that a topic has when a group subscribes to it, and
// those that are added later start at offset 0 (rule 66). Leaders load share-partitions one by one, so the owner of the
// state marks the boundary: before a topic's first subscription, load or reset it stores an entry for the last
// partition. Any partition above the highest one with state was therefore added later.
//
// From feature level 6 on that entry has no start offset yet. Below it, the partition's leader is asked for one.

// Subscribe durably notes how many partitions some topics have, unless the group knows them already. A member is told
// of its assignment only afterwards. If the state cannot be stored at all, that is left to its fetches to report.
func (s *Service) Subscribe(sc *host.Scope, group string, topics [][16]byte) error {
	sc, cancel := sc.Child(s.h.Now().Add(callTimeout))
	defer cancel()
	required := s.Member.HasLevel(metadata.LevelRecovery)
	for chunk := range slices.Chunk(topics, s.entriesPerCommand()) {
		c := &command{kind: kindSubscribe, group: group}
		for _, id := range chunk {
			c.entries = append(c.entries, entry{Key: Key{Topic: id}})
		}
		if !required { // the owner may have a release that lacks this command
			s.offerSubscription(sc, c)
		} else if _, err := s.sendWithRetry(sc, c); err != nil && !errors.Is(err, admin.ErrUnusable) {
			return err
		}
	}
	return nil
}

// offerSubscription tries for long enough that a new state topic can open.
func (s *Service) offerSubscription(sc *host.Scope, c *command) {
	sc, cancel := sc.Child(s.h.Now().Add(offerTimeout))
	defer cancel()
	_, _ = s.sendWithRetry(sc, c) // the first fetch marks the boundary instead
}

// entriesPerCommand is how many entries without runs fit a command.
func (s *Service) entriesPerCommand() int {
	return int(max(1, min(s.commandRoom()/new(entry).size(), commandEntriesMax)))
}

// subscribe executes a request of Subscribe, whose entries name only topics.
func (p *statePartition) subscribe(sc *host.Scope, c *command) ([]result, error) {
	results := make([]result, len(c.entries))
	var unknown []entry
	if err := p.Do(func() {
		for _, e := range c.entries {
			if p.store.highestPartition(c.group, e.Topic) < 0 {
				unknown = append(unknown, e)
			}
		}
	}); err != nil {
		return nil, err
	}
	if len(unknown) == 0 {
		if !p.s.Storage.HoldsFence(sc) {
			return nil, coordinator.ErrNotCoordinator
		}
		return results, nil
	}
	if err := p.s.Topics.CatchUp(sc); err != nil {
		return nil, err
	}
	if p.s.Member.HasLevel(metadata.LevelRecovery) {
		_, err := p.markLastPartitions(sc, c.group, unknown)
		return results, err
	}
	until := p.s.h.Now().Add(offerTimeout)
	for _, e := range unknown {
		if _, err := p.start(sc, until, c.group, entry{Key: Key{Topic: e.Topic, Partition: -1}}); err != nil {
			return nil, err
		}
	}
	return results, nil
}

// markLastPartitions logs kindSubscribe for those of the topics that exist. It reports whether all had room.
func (p *statePartition) markLastPartitions(sc *host.Scope, group string, topics []entry) (bool, error) {
	c := &command{kind: kindSubscribe, group: group}
	for _, e := range topics {
		if t := p.s.Topics.ByID(e.Topic); t != nil {
			c.entries = append(c.entries, entry{Key: Key{Topic: e.Topic, Partition: int32(len(t.Partitions) - 1)}})
		}
	}
	if len(c.entries) == 0 {
		return true, nil
	}
	results, err := p.submit(sc, c)
	return !anyFull(results), err
}

func anyFull(results []result) bool {
	return slices.ContainsFunc(results, func(r result) bool { return r.verdict == full })
}

// initialOffset is where share.auto.offset.reset starts a partition.
type initialOffset struct {
	offset int64
	err    error
}

// initialOffsets applies share.auto.offset.reset to partitions that this broker leads.
func (s *Service) initialOffsets(sc *host.Scope, keys []Key, c groupconfig.Config) []initialOffset {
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
func (s *Service) serveInitialOffsets(sc *host.Scope, c *command) []byte {
	keys := make([]Key, len(c.entries))
	for i, e := range c.entries {
		keys[i] = e.Key
	}
	results := make([]result, len(keys))
	for i, f := range s.initialOffsets(sc, keys, s.settings(c.group)) {
		if offset, chosen := s.chosenOffset(c.group, keys[i]); chosen {
			f = initialOffset{offset: offset}
		}
		results[i].entry = startingAt(keys[i], f.offset)
		if f.err != nil {
			results[i].verdict = absent
		}
	}
	return encodeResults(results)
}

// chosenOffset returns the initial offset of a share-partition that is waiting for its load. A member is fetching from
// it already, so "latest" must not move on.
func (s *Service) chosenOffset(group string, key Key) (offset int64, chosen bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.groups[group]; g != nil {
		if p := g.partitions[key]; p != nil && p.queue == nil && p.initial >= 0 {
			return p.initial, true
		}
	}
	return 0, false
}

// highestPartition returns the highest partition of a topic for which a group has state, or -1.
func (s *store) highestPartition(group string, topic metadata.UUID) int32 {
	list := s.groups[group]
	at, _ := find(list, Key{Topic: topic, Partition: math.MaxInt32})
	if at == 0 || list[at-1].Topic != topic {
		return -1
	}
	return list[at-1].Partition
}

func (p *statePartition) highestPartition(group string, topic metadata.UUID) (n int32, err error) {
	err = p.Do(func() { n = p.store.highestPartition(group, topic) })
	return n, err
}

// startAndSubmit executes an update or a reset after it has stored the start offsets that its new share-partitions
// depend on. If that fails for a topic, only those of that topic are refused.
func (p *statePartition) startAndSubmit(sc *host.Scope, c *command) ([]result, error) {
	var unknown []entry // loads above the highest partition with state, the highest of each topic first
	if err := p.Do(func() {
		for _, e := range c.entries {
			if e.stateEpoch == 0 && e.Partition > p.store.highestPartition(c.group, e.Topic) {
				unknown = append(unknown, e)
			}
		}
	}); err != nil {
		return nil, err
	}
	if len(unknown) == 0 || p.s.startsAllAtEarliest(c.group) {
		return p.submit(sc, c)
	}
	slices.SortFunc(unknown, func(a, b entry) int { return b.compare(a.Key) })
	// The topic's partitions must include those that were added before the group's first fetch.
	if err := p.s.Topics.CatchUp(sc); err != nil {
		return nil, err
	}
	// All topics share half of the caller's timeout, so that unreachable leaders cannot fail the writes in c.
	until := p.s.h.Now().Add(callTimeout / 2)
	refused := map[Key]verdict{}
	outcome := applied
	for i, e := range unknown {
		if i == 0 || e.Topic != unknown[i-1].Topic {
			var err error
			if outcome, err = p.start(sc, until, c.group, e); err != nil {
				return nil, err
			}
		}
		refused[e.Key] = outcome
	}
	return submitExcept(sc, c, refused, p.submit)
}

// startsAllAtEarliest reports whether a group can do without the boundary, which below feature level 6 has to wait for
// another leader.
func (s *Service) startsAllAtEarliest(group string) bool {
	return !s.Member.HasLevel(metadata.LevelRecovery) && s.settings(group).Reset == groupconfig.Earliest
}

// submitExcept submits the entries of c for which verdicts has no refusal, and returns a result for all.
func submitExcept(
	sc *host.Scope, c *command, verdicts map[Key]verdict, submit func(*host.Scope, *command) ([]result, error),
) ([]result, error) {
	rest := *c
	rest.entries = slices.DeleteFunc(slices.Clone(c.entries), func(e entry) bool { return verdicts[e.Key] != applied })
	var submitted []result
	if len(rest.entries) > 0 {
		var err error
		if submitted, err = submit(sc, &rest); err != nil {
			return nil, err
		}
	}
	results := make([]result, len(c.entries))
	for i, e := range c.entries {
		results[i].verdict = verdicts[e.Key]
		if results[i].verdict == applied {
			results[i], submitted = submitted[0], submitted[1:]
		}
	}
	return results, nil
}

// start gives a group state for the partition of a load, or for a higher one.
func (p *statePartition) start(sc *host.Scope, until host.Time, group string, load entry) (verdict, error) {
	// Read the topic before the state, so that it has no partition that was added after the first state was stored.
	topic := p.s.Topics.ByID(load.Topic)
	highest, err := p.highestPartition(group, load.Topic)
	if err != nil {
		return fenced, err
	}
	var last *entry
	switch {
	case highest >= 0:
	case p.s.Member.HasLevel(metadata.LevelRecovery):
		if fits, err := p.markLastPartitions(sc, group, []entry{load}); !fits || err != nil {
			return full, err
		}
	default:
		lookup, cancel := sc.Child(until)
		last = p.s.lastPartitionStart(lookup, group, topic, load)
		cancel()
	}
	// A second load of a partition would fence the leader that made the first.
	if err := p.starting.Acquire(sc, 1); err != nil {
		return fenced, err
	}
	defer p.starting.Release(1)
	if highest, err = p.highestPartition(group, load.Topic); err != nil || highest < 0 && last == nil {
		return fenced, err // the leader tries again
	}
	var entries []entry
	if highest < 0 {
		entries, highest = append(entries, *last), last.Partition
	}
	for n := highest + 1; n <= load.Partition; n++ {
		entries = append(entries, startingAt(Key{Topic: load.Topic, Partition: n}, 0))
	}
	return p.submitLoads(sc, group, entries)
}

// submitLoads stores entries in ascending order, so that a failure leaves no gap below the highest partition.
func (p *statePartition) submitLoads(sc *host.Scope, group string, entries []entry) (verdict, error) {
	for chunk := range slices.Chunk(entries, p.s.entriesPerCommand()) {
		results, err := p.submit(sc, &command{kind: kindUpdate, group: group, entries: chunk})
		if err != nil || anyFull(results) {
			return full, err
		}
	}
	return applied, nil
}

// lastPartitionStart returns where a group starts in a topic's last partition, or nil if its leader does not respond.
func (s *Service) lastPartitionStart(sc *host.Scope, group string, t *replica.Topic, load entry) *entry {
	if t == nil {
		return nil
	}
	key := Key{Topic: load.Topic, Partition: int32(len(t.Partitions) - 1)}
	if key.Partition <= load.Partition {
		return new(startingAt(load.Key, load.Floor))
	}
	query := &command{kind: kindQuery, group: group, entries: []entry{{Key: key}}}
	results, err := s.call(sc, t.Partitions[key.Partition].Leader, s.ends, query)
	if err != nil || results[0].verdict != applied {
		return nil
	}
	// An older broker ignores the group and returns the high watermark, which only suits "latest".
	if results[0].Key != key && s.settings(group).Reset != groupconfig.Latest {
		return new(startingAt(key, 0))
	}
	return new(startingAt(key, results[0].Floor))
}
