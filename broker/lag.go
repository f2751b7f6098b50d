package broker

import (
	"cmp"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/kafka"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/lag"
)

// GapsTag is a tagged field on a partition of ListOffsets, with which a client asks for the offsets that lag leaves
// out. The response has each gap's first offset and the offset after it, in 8 big-endian bytes.
const GapsTag = kafka.GapsTag

// ResetMetadata is the metadata of a committed offset that also moves the RocketMQ consumer group of that name. An
// offset below 0 deletes that group's progress in the topic.
const ResetMetadata = kafka.ResetMetadata

// GroupLag is how far one group is behind in one topic. It covers all partitions of a topic in which the group has a
// committed offset or an assignment. For a share group or a queue, it covers those that have delivery state.
type GroupLag struct {
	Group string `json:"group"`
	Type  string `json:"type"` // classic, consumer, share, streams or queue
	Topic string `json:"topic"`
	// Lag is the number of offsets below the high watermarks that the group has not finished, without those that were
	// deleted or lost. MaxLag is that of the partition that is furthest behind.
	Lag        int64 `json:"lag"`
	MaxLag     int64 `json:"maxLag"`
	Partitions int   `json:"partitions"`
	Unknown    int   `json:"unknown"` // partitions left out of Lag because their leader did not respond
	// Progress is the sum of the committed offsets, and of the offsets above them that are finished.
	Progress int64 `json:"progress"`
	Assigned bool  `json:"assigned"` // a member of a classic, consumer or streams group reads the topic
}

// ConsumerLag returns the lag of the groups whose offsets this broker stores, sorted by group and topic. Together, the
// brokers of a cluster report each group once. It asks the partitions' leaders, and waits some seconds for one that
// does not respond. A broker without a lease reports nothing.
func (b *Broker) ConsumerLag(sc *host.Scope) []GroupLag {
	if b.sup.Draining() || !b.storage.CanServeReads() {
		return nil
	}
	var keys []delivery.Key
	seen := map[delivery.Key]bool{}
	for _, positions := range b.groupPositions {
		for _, p := range positions {
			if !seen[p.Key] {
				seen[p.Key], keys = true, append(keys, p.Key)
			}
		}
	}
	ends := b.shares.HighWatermarks(sc, keys)
	var lags []GroupLag
	for g, positions := range b.groupPositions {
		g.Partitions = len(positions)
		for _, p := range positions {
			g.Progress += p.Finished()
			if end, known := ends[p.Key]; known {
				behind := p.In(b.shares.Topics).Lag(end)
				g.Lag += behind
				g.MaxLag = max(g.MaxLag, behind)
			} else if seen[p.Key] {
				g.Unknown++
			} else { // it has appeared meanwhile, and is left to the next measurement
				g.Partitions--
			}
		}
		lags = append(lags, g)
	}
	slices.SortFunc(lags, func(a, b GroupLag) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Type, b.Type))
	})
	return lags
}

// groupPositions yields each group and topic with its positions. It holds those of one at a time, because a single
// commit gives a group a position in every partition of the topic.
func (b *Broker) groupPositions(yield func(GroupLag, []delivery.Position) bool) {
	topics := b.shares.Topics
	for g := range b.groups.AllCommitted {
		committed := offsetsByTopic(g)
		for _, name := range slices.Sorted(maps.Keys(committed)) {
			id := GroupLag{Group: g.ID, Type: string(g.Type), Topic: name, Assigned: slices.Contains(g.Assigned, name)}
			if t := topics.Live(name); t != nil && !yield(id, committedPositions(t, committed[name])) {
				return
			}
		}
	}
	for id, positions := range b.delivery.AllPositions {
		for len(positions) > 0 { // they are sorted by topic
			topic := positions[0].Topic
			n := slices.IndexFunc(positions, func(p delivery.Position) bool { return p.Topic != topic })
			if n < 0 {
				n = len(positions)
			}
			t := topics.ByID(topic)
			if t != nil && !t.Deleting && !yield(GroupLag{Group: id, Type: "share", Topic: t.Name}, positions[:n]) {
				return
			}
			positions = positions[n:]
		}
	}
	for _, q := range b.messaging.Queues.Positions() {
		if len(q.Partitions) > 0 && !yield(GroupLag{Group: q.Queue, Type: "queue", Topic: q.Topic}, q.Partitions) {
			return
		}
	}
}

// committedPositions returns a position for each partition of a topic.
func committedPositions(t *replica.Topic, committed map[int32]int64) []delivery.Position {
	positions := make([]delivery.Position, len(t.Partitions))
	for n := range int32(len(positions)) {
		offset, ok := committed[n]
		if !ok {
			offset = lag.NoCommit
		}
		positions[n].Key = delivery.Key{Topic: t.ID, Partition: n}
		positions[n].Floor = offset
	}
	return positions
}

// offsetsByTopic returns the topics in which a group has a lag, each with its committed offsets by partition.
func offsetsByTopic(g groupcoord.Committed) map[string]map[int32]int64 {
	topics := map[string]map[int32]int64{}
	for _, name := range g.Assigned {
		topics[name] = nil
	}
	for _, o := range g.Offsets {
		if o.Offset < 0 {
			continue
		}
		if topics[o.Topic] == nil {
			topics[o.Topic] = map[int32]int64{}
		}
		topics[o.Topic][o.Partition] = o.Offset
	}
	return topics
}
