package remoting

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/internal/host"
)

// queueStatus is the range of a queue.
type queueStatus struct {
	Start     int64 `json:"minOffset"`
	End       int64 `json:"maxOffset"`
	UpdatedAt int64 `json:"lastUpdateTimestamp"`
}

func (a *administration) topicStatus(k *call) error {
	t, err := describedTopic(k, k.request.Fields.Get("topic"))
	if err != nil {
		return err
	}
	if err := holdRows(k, len(t.Partitions)); err != nil {
		return err
	}
	rows := make([]queueRow[queueStatus], len(t.Partitions))
	err = a.each(k.sc, len(rows), func(sc *host.Scope, i int) (err error) {
		p := forward.Partition{Topic: t.ID, Index: int32(i)}
		rows[i].queue = queueOf(k.client, t, p.Index)
		status := &rows[i].value
		status.Start, status.End, err = a.forwarder.Offsets(sc, p)
		if err == nil && status.End > status.Start {
			status.UpdatedAt, err = a.timeOf(sc, k, p, status.End-1)
		}
		return err
	})
	if err != nil {
		return err
	}
	sent, err := a.countRecent(k, t, time.Minute)
	if err != nil {
		return err
	}
	return respondWithQueues(k, rows, map[string]float64{"topicPutTps": perSecond(sent, time.Minute)})
}

// timeOf returns the timestamp of the record at an offset, or 0 if the log has none there.
func (a *administration) timeOf(sc *host.Scope, k *call, p forward.Partition, offset int64) (int64, error) {
	memory := forward.Admission{Hold: k.c.nc.ResponseHold(k.client, nil), Until: a.h.Now().Add(waitMax)}
	defer memory.Hold.Release()
	got, err := a.forwarder.NewReader().ReadAdmitted(sc, memory, p, offset, 1, 0)
	if err != nil || len(got.Records) == 0 || got.Records[0].Offset != offset {
		return 0, err
	}
	return got.Records[0].Timestamp, nil
}

// countRecent returns how many of a topic's records are younger than age. It asks the log, so it counts the records of
// every protocol and broker.
func (a *administration) countRecent(k *call, t *replica.Topic, age time.Duration) (int64, error) {
	return a.countRecentBelow(k, t, age, func(forward.Partition) int64 { return math.MaxInt64 })
}

// countRecentBelow is countRecent for the records below an offset of each partition.
func (a *administration) countRecentBelow(
	k *call, t *replica.Topic, age time.Duration, limit func(forward.Partition) int64,
) (int64, error) {
	since := max(a.h.Wall().Add(-age).UnixMilli(), 0)
	var count atomic.Int64
	err := a.each(k.sc, len(t.Partitions), func(sc *host.Scope, i int) error {
		p := forward.Partition{Topic: t.ID, Index: int32(i)}
		from, err := a.offsets.search(sc, p, since)
		if err != nil {
			return err
		}
		_, end, err := a.forwarder.Offsets(sc, p)
		end = max(min(end, limit(p)), from)
		count.Add(end - from)
		for _, gap := range a.topics.Gaps(p.Topic, p.Index) {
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

func (a *administration) progressOf(k *call, group string) (*groupProgress, error) {
	found, err := a.survey(k, question{Kind: askGroup, Group: group})
	if err != nil {
		return nil, err
	}
	offsets, err := a.roster.Offsets(k.sc, group)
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
	return g, holdRows(k, len(offsets))
}

// askedTopics returns the topics that a request for progress names, or else those in which the group has any.
func (a *administration) askedTopics(k *call, g *groupProgress) (topics []*replica.Topic, _ error) {
	list := cmp.Or(k.request.Fields.Get("topicList"), k.request.Fields.Get("topic"))
	if list == "" {
		queues := slices.SortedFunc(maps.Keys(g.committed), comparePartitions)
		for _, p := range slices.CompactFunc(queues, func(p, q forward.Partition) bool { return p.Topic == q.Topic }) {
			if t := a.topics.ByID(p.Topic); maySee(k.client, t) {
				topics = append(topics, t)
			}
		}
		return topics, nil
	}
	names := slices.Sorted(strings.FieldsFuncSeq(list, func(r rune) bool { return r == ';' }))
	for _, name := range slices.Compact(names) {
		t, err := describedTopic(k, name)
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

func (a *administration) consumerProgress(k *call) error {
	group, err := k.groupFor(acl.Describe, k.request.Fields.Get("consumerGroup"))
	if err != nil {
		return err
	}
	g, err := a.progressOf(k, group)
	if err != nil {
		return err
	}
	topics, err := a.askedTopics(k, g)
	if err != nil {
		return err
	}
	if err := holdQueues(k, topics); err != nil {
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
			lag := queueLag{Committed: g.committed[p], Pulled: pulled[p]}
			rows = append(rows, queueRow[queueLag]{queueOf(k.client, t, i), lag})
		}
	}
	err = a.each(k.sc, len(rows), func(sc *host.Scope, i int) error {
		return a.completeLag(sc, k, queues[i], &rows[i].value)
	})
	if err != nil {
		return err
	}
	return respondWithQueues(k, rows, map[string]float64{"consumeTps": perSecond(recent, time.Minute)})
}

// holdQueues takes the memory for all queues at once, because that of a small topic alone would be free.
func holdQueues(k *call, topics []*replica.Topic) error {
	queues := 0
	for _, t := range topics {
		queues += len(t.Partitions)
	}
	return holdRows(k, queues)
}

// completeLag adds what the log knows.
func (a *administration) completeLag(sc *host.Scope, k *call, p forward.Partition, lag *queueLag) error {
	start, end, err := a.forwarder.Offsets(sc, p)
	lag.End = end
	lag.Pulled = max(lag.Pulled, lag.Committed)
	if err == nil && lag.Committed > start && lag.Committed <= end {
		lag.ConsumedAt, err = a.timeOf(sc, k, p, lag.Committed-1)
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
func (a *administration) statistics(k *call) error {
	topic, group, _ := strings.Cut(k.request.Fields.Get("statsKey"), "@")
	switch name := k.request.Fields.Get("statsName"); name {
	case "TOPIC_PUT_NUMS":
		return a.topicTraffic(k, topic)
	case "GROUP_GET_NUMS":
		return a.groupTraffic(k, topic, group)
	default:
		return refuse(wire.RequestCodeNotSupported,
			"weir has the statistics TOPIC_PUT_NUMS and GROUP_GET_NUMS, and not %.40q", name)
	}
}

func (a *administration) topicTraffic(k *call, topic string) error {
	t, err := describedTopic(k, topic)
	if err != nil {
		return err
	}
	var sent []traffic
	for _, period := range []time.Duration{time.Minute, time.Hour, 24 * time.Hour} {
		count, err := a.countRecent(k, t, period)
		if err != nil {
			return err
		}
		sent = append(sent, trafficOf(count, period))
	}
	return k.respondWith(object{"statsMinute": sent[0], "statsHour": sent[1], "statsDay": sent[2]})
}

// groupTraffic counts the pulls of the last minute. Connections and brokers do not last for the longer periods, so
// for those it counts the period's records that the group has finished.
func (a *administration) groupTraffic(k *call, topic, name string) error {
	t, err := describedTopic(k, topic)
	if err != nil {
		return err
	}
	group, err := k.groupFor(acl.Describe, name)
	if err != nil {
		return err
	}
	g, err := a.progressOf(k, group)
	if err != nil {
		return err
	}
	var finished []traffic
	for _, period := range []time.Duration{time.Hour, 24 * time.Hour} {
		count, err := a.countRecentBelow(k, t, period, func(p forward.Partition) int64 { return g.committed[p] })
		if err != nil {
			return err
		}
		finished = append(finished, trafficOf(count, period))
	}
	minute := trafficOf(g.pulledFrom(t), time.Minute)
	return k.respondWith(object{"statsMinute": minute, "statsHour": finished[0], "statsDay": finished[1]})
}
