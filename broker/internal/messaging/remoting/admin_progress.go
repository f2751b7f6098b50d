package remoting

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
)

// queueStatus is the range of a queue.
type queueStatus struct {
	Start     int64 `json:"minOffset"`
	End       int64 `json:"maxOffset"`
	UpdatedAt int64 `json:"lastUpdateTimestamp"`
}

func (k *call) topicStatus() error {
	t, err := k.describedTopic(k.request.Fields.Get("topic"))
	if err != nil {
		return err
	}
	if err := k.holdRows(len(t.Partitions)); err != nil {
		return err
	}
	rows := make([]queueRow[queueStatus], len(t.Partitions))
	err = k.each(len(rows), func(sc *host.Scope, i int) (err error) {
		p := forward.Partition{Topic: t.ID, Index: int32(i)}
		rows[i].queue = k.queueOf(t, p.Index)
		status := &rows[i].value
		status.Start, status.End, err = k.s.Forwarder.Offsets(sc, p)
		if err == nil && status.End > status.Start {
			status.UpdatedAt, err = k.timeOf(sc, p, status.End-1)
		}
		return err
	})
	if err != nil {
		return err
	}
	sent, err := k.countRecent(t, time.Minute)
	if err != nil {
		return err
	}
	return respondWithQueues(k, rows, map[string]float64{"topicPutTps": perSecond(sent, time.Minute)})
}

// timeOf returns the timestamp of the record at an offset, or 0 if the log has none there.
func (k *call) timeOf(sc *host.Scope, p forward.Partition, offset int64) (int64, error) {
	memory := forward.Admission{Hold: k.c.nc.ResponseHold(k.client, nil), Until: k.c.h.Now().Add(waitMax)}
	defer memory.Hold.Release()
	got, err := k.s.Forwarder.NewReader().ReadAdmitted(sc, memory, p, offset, 1, 0)
	if err != nil || len(got.Records) == 0 || got.Records[0].Offset != offset {
		return 0, err
	}
	return got.Records[0].Timestamp, nil
}

// countRecent returns how many of a topic's records are younger than age. It asks the log, so it counts the records of
// every protocol and broker.
func (k *call) countRecent(t *replica.Topic, age time.Duration) (int64, error) {
	since := max(k.c.h.Wall().Add(-age).UnixMilli(), 0)
	var count atomic.Int64
	err := k.each(len(t.Partitions), func(sc *host.Scope, i int) error {
		p := forward.Partition{Topic: t.ID, Index: int32(i)}
		from, err := k.s.search(sc, p, since)
		if err != nil {
			return err
		}
		_, end, err := k.s.Forwarder.Offsets(sc, p)
		count.Add(end - from)
		for _, gap := range k.s.Topics.Gaps(p.Topic, p.Index) {
			count.Add(-max(min(gap.To, end)-max(gap.From, from), 0))
		}
		return err
	})
	return count.Load(), err
}

// groupProgress is how far a group has come, with clients of either protocol.
type groupProgress struct {
	findings
	committed map[forward.Partition]int64
}

// isOnlyGRPC reports whether gRPC clients have all the group's progress, and no remoting consumer is running.
func (g *groupProgress) isOnlyGRPC() bool {
	return len(g.Finished) > 0 && len(g.committed) <= len(g.Finished) && len(g.Consumers) == 0
}

func (k *call) progressOf(group string) (*groupProgress, error) {
	found, err := k.survey(question{Kind: askGroup, Group: group})
	if err != nil {
		return nil, err
	}
	offsets, err := k.s.Roster.Offsets(k.sc, group)
	if err != nil {
		return nil, err
	}
	g := &groupProgress{findings: found, committed: map[forward.Partition]int64{}}
	for _, p := range offsets {
		g.committed[p.Queue] = p.Offset
	}
	for _, p := range found.Finished { // weir group reset leaves offsets behind that gRPC clients do not advance
		g.committed[p.queue()] = p.Offset
	}
	return g, k.holdRows(len(offsets))
}

// askedTopics returns the topics that a request for progress names, or else those in which the group has any.
func (k *call) askedTopics(g *groupProgress) (topics []*replica.Topic, _ error) {
	list := cmp.Or(k.request.Fields.Get("topicList"), k.request.Fields.Get("topic"))
	if list == "" {
		queues := slices.SortedFunc(maps.Keys(g.committed), comparePartitions)
		for _, p := range slices.CompactFunc(queues, func(a, b forward.Partition) bool { return a.Topic == b.Topic }) {
			if t := k.s.Topics.ByID(p.Topic); k.maySee(t) {
				topics = append(topics, t)
			}
		}
		return topics, nil
	}
	names := slices.Sorted(strings.FieldsFuncSeq(list, func(r rune) bool { return r == ';' }))
	for _, name := range slices.Compact(names) {
		t, err := k.describedTopic(name)
		if err != nil {
			return nil, err
		}
		topics = append(topics, t)
	}
	return topics, nil
}

// queueLag is a group's position in a queue.
type queueLag struct {
	End        int64 `json:"brokerOffset"`
	Committed  int64 `json:"consumerOffset"`
	Pulled     int64 `json:"pullOffset"`
	ConsumedAt int64 `json:"lastTimestamp"` // of the last message that the group has finished
}

func (k *call) consumerProgress() error {
	group, err := k.groupFor(acl.Describe, k.request.Fields.Get("consumerGroup"))
	if err != nil {
		return err
	}
	g, err := k.progressOf(group)
	if err != nil {
		return err
	}
	topics, err := k.askedTopics(g)
	if err != nil {
		return err
	}
	if err := k.holdQueues(topics); err != nil {
		return err
	}
	pulled := map[forward.Partition]int64{}
	for _, p := range g.Pulls {
		pulled[p.queue()] = max(pulled[p.queue()], p.Offset)
	}
	var queues []forward.Partition
	var rows []queueRow[queueLag]
	var recent int64
	for _, t := range topics {
		recent += g.pulledFrom(t)
		for i := range int32(len(t.Partitions)) {
			p := forward.Partition{Topic: t.ID, Index: i}
			queues = append(queues, p)
			rows = append(rows, queueRow[queueLag]{k.queueOf(t, i), queueLag{Committed: g.committed[p], Pulled: pulled[p]}})
		}
	}
	err = k.each(len(rows), func(sc *host.Scope, i int) error { return k.completeLag(sc, queues[i], &rows[i].value) })
	if err != nil {
		return err
	}
	return respondWithQueues(k, rows, map[string]float64{"consumeTps": perSecond(recent, time.Minute)})
}

// holdQueues takes the memory for all queues at once, because that of a small topic alone would be free.
func (k *call) holdQueues(topics []*replica.Topic) error {
	queues := 0
	for _, t := range topics {
		queues += len(t.Partitions)
	}
	return k.holdRows(queues)
}

// completeLag adds what the log knows.
func (k *call) completeLag(sc *host.Scope, p forward.Partition, lag *queueLag) error {
	start, end, err := k.s.Forwarder.Offsets(sc, p)
	lag.End = end
	lag.Pulled = max(lag.Pulled, lag.Committed)
	if err == nil && lag.Committed > start && lag.Committed <= end {
		lag.ConsumedAt, err = k.timeOf(sc, p, lag.Committed-1)
	}
	return err
}

// traffic is the messages of a period.
type traffic struct {
	Messages  int64   `json:"sum"`
	PerSecond float64 `json:"tps"`
}

func trafficOf(messages int64, period time.Duration) traffic {
	return traffic{messages, perSecond(messages, period)}
}

// statistics serves the two statistics that statsAll shows.
func (k *call) statistics() error {
	topic, group, _ := strings.Cut(k.request.Fields.Get("statsKey"), "@")
	switch name := k.request.Fields.Get("statsName"); name {
	case "TOPIC_PUT_NUMS":
		return k.topicTraffic(topic)
	case "GROUP_GET_NUMS":
		return k.groupTraffic(topic, group)
	default:
		return refuse(codeUnsupported, "weir has the statistics TOPIC_PUT_NUMS and GROUP_GET_NUMS, and not %.40q", name)
	}
}

func (k *call) topicTraffic(topic string) error {
	t, err := k.describedTopic(topic)
	if err != nil {
		return err
	}
	var sent []traffic
	for _, period := range []time.Duration{time.Minute, time.Hour, 24 * time.Hour} {
		count, err := k.countRecent(t, period)
		if err != nil {
			return err
		}
		sent = append(sent, trafficOf(count, period))
	}
	return k.respondWith(object{"statsMinute": sent[0], "statsHour": sent[1], "statsDay": sent[2]})
}

// groupTraffic has only the last minute. The longer periods are empty, as in a RocketMQ broker that has just started.
func (k *call) groupTraffic(topic, name string) error {
	t, err := k.describedTopic(topic)
	if err != nil {
		return err
	}
	group, err := k.groupFor(acl.Describe, name)
	if err != nil {
		return err
	}
	found, err := k.survey(question{Kind: askGroup, Group: group})
	if err != nil {
		return err
	}
	minute := trafficOf(found.pulledFrom(t), time.Minute)
	return k.respondWith(object{"statsMinute": minute, "statsHour": traffic{}, "statsDay": traffic{}})
}
