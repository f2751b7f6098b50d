package broker

import (
	"cmp"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/kafka"
	"github.com/weirmq/weir/host"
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

// groupPositions is a GroupLag that waits for the high watermarks.
type groupPositions struct {
	GroupLag
	positions []delivery.Position
}

// ConsumerLag returns the lag of the groups whose offsets this broker stores, sorted by group and topic. Together, the
// brokers of a cluster report each group once. It asks the partitions' leaders, and waits some seconds for one that
// does not respond. A broker without a lease reports nothing.
func (b *Broker) ConsumerLag(sc *host.Scope) []GroupLag {
	if b.sup.Draining() || !b.storage.CanServeReads() {
		return nil
	}
	groups := b.groupPositions()
	var keys []delivery.Key
	seen := map[delivery.Key]bool{}
	for _, g := range groups {
		for _, p := range g.positions {
			if !seen[p.Key] {
				seen[p.Key], keys = true, append(keys, p.Key)
			}
		}
	}
	ends := b.shares.HighWatermarks(sc, keys)
	lags := make([]GroupLag, len(groups))
	for i, g := range groups {
		g.Partitions = len(g.positions)
		for _, p := range g.positions {
			g.Progress += p.Finished()
			if end, known := ends[p.Key]; known {
				behind := p.Lag(end)
				g.Lag += behind
				g.MaxLag = max(g.MaxLag, behind)
			} else {
				g.Unknown++
			}
		}
		lags[i] = g.GroupLag
	}
	slices.SortFunc(lags, func(a, b GroupLag) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Type, b.Type))
	})
	return lags
}

func (b *Broker) groupPositions() (list []groupPositions) {
	add := func(id GroupLag, p delivery.Position) { // a group's positions arrive sorted by topic
		if len(list) == 0 || list[len(list)-1].GroupLag != id {
			list = append(list, groupPositions{GroupLag: id})
		}
		last := &list[len(list)-1]
		last.positions = append(last.positions, p.In(b.shares.Topics))
	}
	topics := b.shares.Topics
	for g := range b.groups.AllCommitted {
		committed := offsetsByTopic(g)
		for _, name := range slices.Sorted(maps.Keys(committed)) {
			t := topics.Live(name)
			if t == nil {
				continue
			}
			id := GroupLag{Group: g.ID, Type: string(g.Type), Topic: name, Assigned: slices.Contains(g.Assigned, name)}
			for n := range int32(len(t.Partitions)) {
				offset, ok := committed[name][n]
				if !ok {
					offset = lag.NoCommit
				}
				add(id, delivery.Position{Key: delivery.Key{Topic: t.ID, Partition: n}, Progress: queue.Progress{Floor: offset}})
			}
		}
	}
	for id, positions := range b.delivery.AllPositions {
		for _, p := range positions {
			if t := topics.ByID(p.Topic); t != nil && !t.Deleting {
				add(GroupLag{Group: id, Type: "share", Topic: t.Name}, p)
			}
		}
	}
	for _, q := range b.messaging.Queues.Positions() {
		for _, p := range q.Partitions {
			add(GroupLag{Group: q.Queue, Type: "queue", Topic: q.Topic}, p)
		}
	}
	return list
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
