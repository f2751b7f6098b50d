package resident

import (
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
)

// libraryConsumer keeps one fetch under way at each leader of its topics.
type libraryConsumer struct {
	*pool
	positions []position // by topic
}

type position struct {
	offset int64
	// After an error it rests until retryAt, or until it has a leader after failedEpoch.
	retryAt     host.Time
	failedEpoch int32
}

func newLibraryConsumer(p *pool) *libraryConsumer {
	return &libraryConsumer{pool: p, positions: make([]position, len(p.topics))}
}

func (c *libraryConsumer) fetch(from *link) {
	leads := slices.ContainsFunc(c.leaders, func(l leadership) bool { return l.broker == from.broker })
	if !leads || len(from.pending) > 0 || !from.canSend() {
		return
	}
	req := kmsg.NewPtrFetchRequest()
	req.Version = 16 // the first whose response names a new leader
	req.MinBytes = 1
	req.MaxWaitMillis = int32(fetchWait.Milliseconds())
	for topic, leader := range c.leaders {
		at := c.positions[topic]
		if leader.broker != from.broker || leader.epoch == at.failedEpoch && !c.isDue(at.retryAt) {
			continue
		}
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.FetchOffset = at.offset
		partition.PartitionMaxBytes = fetchBytes
		req.Topics = append(req.Topics,
			kmsg.FetchRequestTopic{TopicID: c.topicIDs[topic], Partitions: []kmsg.FetchRequestTopicPartition{partition}})
	}
	if len(req.Topics) == 0 {
		return
	}
	from.send(req, func(response kmsg.Response) {
		if resp, responded := response.(*kmsg.FetchResponse); responded {
			for _, b := range resp.Brokers {
				c.locate(b.NodeID, b.Host, b.Port)
			}
			for _, t := range resp.Topics {
				c.take(from, req, slices.Index(c.topicIDs, t.TopicID), &t.Partitions[0])
			}
		}
	})
}

func (c *libraryConsumer) take(from *link, req kmsg.Request, topic int, got *kmsg.FetchResponseTopicPartition) {
	if c.leaders[topic].broker != from.broker { // it has gone on at another leader meanwhile
		return
	}
	at := &c.positions[topic]
	if failure := classify(req, got.ErrorCode); failure != nil {
		at.retryAt = c.h.Now().Add(c.fetchRetry)
		at.failedEpoch = c.leaders[topic].epoch
		c.redirect(from, topic, failure, leadership{got.CurrentLeader.LeaderID, got.CurrentLeader.LeaderEpoch})
		return
	}
	for _, r := range recordsIn(got.RecordBatches) {
		if r.offset < at.offset {
			continue
		}
		at.offset = r.offset + 1
		id, _ := strconv.ParseInt(strings.TrimPrefix(r.body, c.cfg.Protocol.bodyPrefix()), 10, 64) // no message has the id 0
		c.traffic.Received(id, from.addr)
		c.traffic.Acknowledged(id)
	}
}
