package remoting

import (
	"cmp"
	"errors"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/fieldcodec"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// offsetFinder finds offsets in a partition that any broker may lead, for both consumers and administrators.
type offsetFinder struct {
	h          host.Host
	topics     *replica.Topics
	partitions *replica.Partitions
	forwarder  *forward.Forwarder
	searches   *forward.Endpoint
}

func newOffsetFinder(h host.Host, deps Deps) *offsetFinder {
	f := &offsetFinder{h: h, topics: deps.Topics, partitions: deps.Partitions, forwarder: deps.Forwarder}
	f.searches = deps.Forwarder.NewEndpoint(methodSearch, "broker.remoting.search", f.serveSearch)
	return f
}

// youngMessagesMax stands in for RocketMQ's test of a young queue: that its first message is still in the page cache.
const youngMessagesMax = 1_000_000

// initialOffset returns where a group without an offset starts. That is 0 if the queue is young and still has its first
// message. Otherwise it is -1, and the client's setting decides.
func (f *offsetFinder) initialOffset(sc *host.Scope, p forward.Partition) (int64, error) {
	start, messages, err := f.forwarder.Offsets(sc, p)
	for _, gap := range f.topics.Gaps(p.Topic, p.Index) {
		messages -= gap.To - gap.From
	}
	if start > 0 || messages > youngMessagesMax {
		return -1, err
	}
	return 0, err
}

// search asks a partition's leader for an offset. The response is the same search with that offset in target.
type search struct {
	of     forward.Partition
	target int64 // as in replica.OffsetQuery
}

var errMalformedSearch = errors.New("malformed search for an offset")

func (q *search) code(c *fieldcodec.Coder) *fieldcodec.Coder {
	c.Fixed(q.of.Topic[:])
	fieldcodec.Number(c, &q.of.Index)
	fieldcodec.Number(c, &q.target)
	return c
}

// search returns the offset for a time, for replica.Earliest or for replica.Latest.
func (f *offsetFinder) search(sc *host.Scope, p forward.Partition, target int64) (int64, error) {
	q := search{p, target}
	body, err := f.forwarder.Call(sc, forward.Request{
		Site: callsite.RemotingSearch,
		To:   p, Endpoint: f.searches, Body: q.code(fieldcodec.NewEncoder(nil)).Encoded(), Idempotent: true,
	})
	if err == nil && !q.code(fieldcodec.NewDecoder(body)).Complete() {
		err = errMalformedSearch
	}
	if err != nil {
		probe.Hit(probe.RemotingSearchFailed)
	}
	return q.target, err
}

// serveSearch answers a search at the partition's leader. For a time after the last record it returns the end offset.
// It reads the end before it searches, so that a record which arrives in between is not skipped.
func (f *offsetFinder) serveSearch(sc *host.Scope, request []byte) ([]byte, error) {
	var q search
	if !q.code(fieldcodec.NewDecoder(request)).Complete() {
		return nil, errMalformedSearch
	}
	t := f.topics.ByID(q.of.Topic)
	if t == nil || !t.Has(q.of.Index) {
		return nil, replica.ErrNotLeader // this broker's metadata lags, or the caller's does
	}
	targets := []int64{q.target}
	if q.target >= 0 {
		targets = []int64{replica.Latest, q.target}
	}
	for _, target := range targets {
		queries := []replica.OffsetQuery{{Topic: t, Partition: q.of.Index, LeaderEpoch: -1, Target: target, Committed: true}}
		err := f.partitions.FindOffsets(sc, f.h.Now().Add(replica.ArrivalWait), queries)
		if err := cmp.Or(err, queries[0].Err); err != nil {
			return nil, err
		}
		if found := queries[0].Found.Offset; found >= 0 {
			q.target = found
		}
	}
	return q.code(fieldcodec.NewEncoder(nil)).Encoded(), nil
}
