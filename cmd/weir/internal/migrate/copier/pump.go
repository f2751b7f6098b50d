package copier

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/semaphore"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

const (
	// fetchBytes is the size of a fetch, and so of the appends that follow from it.
	fetchBytes = 4 << 20
	// inFlightBytes bounds the fetch responses whose appends weir has not acknowledged. If a commit takes 100 ms, that
	// allows 640 MiB/s.
	inFlightBytes = 64 << 20
	// Once the copy has caught up, a fetch waits up to fetchWait for fetchMinBytes, which keeps appends few and large.
	fetchMinBytes = 256 << 10
	fetchWait     = 200 * time.Millisecond
	// While some partitions are behind, a fetch names at most behindPerFetch of them, and the others only once in
	// idlePoll. Its cost then does not grow with the number of partitions.
	behindPerFetch = 256
	idlePoll       = 500 * time.Millisecond
	// stallTime is how long the source may send nothing for a partition that is behind before that is reported.
	stallTime = 30 * time.Second
)

// feed is the copying of one partition under one leader epoch of the source. Any error ends it, and steering then makes
// a new one from what weir has stored.
type feed struct {
	source, weir kafkaio.Route
	importID     [16]byte
	first        int64 // the offset at which the copy began

	// Only the lane of the source's leader uses these.
	sent     int64     // where the log ends once the appends in flight have succeeded
	next     int64     // the offset to fetch; above sent if the source has deleted the offsets between
	behind   bool      // the source has more
	served   time.Time // when it last had its turn in a fetch
	advanced time.Time // when it last got records, or had caught up

	chain importwire.Chain // of the lane's next append
}

// setback is why a feed ended.
type setback struct {
	err      error
	importID [16]byte
	refused  int64 // as in rules.Standing
	at       int64 // the setback is over once the copy has passed this offset, or has caught up
}

// pump moves records. Each leader of the source has a lane: a goroutine that fetches, sends the appends, and fetches
// again without waiting for them.
type pump struct {
	source   *kafkaio.Reader
	weir     kafkaio.Writer
	inFlight *semaphore.Weighted
	tasks    sync.WaitGroup
	// wake tells steering that a feed has ended.
	wake chan struct{}

	mu         sync.Mutex
	feeds      map[kafkaio.Partition]*feed
	lanes      map[int32]bool
	setbacks   map[kafkaio.Partition]setback
	samples    map[kafkaio.Partition]rules.Sample
	tombstones map[string]rules.Tombstones // by topic
	bytes      int64                       // acknowledged so far
}

func newPump(im *Importer) *pump {
	return &pump{
		source: im.Source, weir: im.Weir, inFlight: semaphore.NewWeighted(inFlightBytes), wake: make(chan struct{}, 1),
		feeds: map[kafkaio.Partition]*feed{}, lanes: map[int32]bool{}, setbacks: map[kafkaio.Partition]setback{},
		samples: map[kafkaio.Partition]rules.Sample{},
	}
}

func (p *pump) start(ctx context.Context, feeds []*feed) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range feeds {
		p.feeds[f.source.Partition] = f
		if leader := f.source.Leader; !p.lanes[leader] {
			p.lanes[leader] = true
			p.tasks.Go(func() { p.lane(ctx, leader) })
		}
	}
}

// end drops f, unless it has been replaced. why.err is nil if another copier was merely faster.
func (p *pump) end(f *feed, why setback) {
	p.mu.Lock()
	defer p.mu.Unlock()
	id := f.source.Partition
	if p.feeds[id] == f {
		delete(p.feeds, id)
	}
	// An append that was pipelined behind a failed one may have ended f first, without the reason.
	if why.err != nil && p.feeds[id] == nil {
		why.importID = f.importID
		p.setbacks[id] = why
	}
	p.wakeSteering()
}

func (p *pump) wakeSteering() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// feedsOf returns a lane's feeds. If there are none, the lane must end.
func (p *pump) feedsOf(leader int32) []*feed {
	p.mu.Lock()
	defer p.mu.Unlock()
	var feeds []*feed
	for _, f := range p.feeds {
		if f.source.Leader == leader {
			feeds = append(feeds, f)
		}
	}
	p.lanes[leader] = len(feeds) > 0
	return feeds
}

func (p *pump) lane(ctx context.Context, leader int32) {
	for ctx.Err() == nil {
		feeds := p.feedsOf(leader)
		if len(feeds) == 0 {
			return
		}
		limits := kafkaio.FetchLimits{Bytes: fetchBytes, PartitionBytes: fetchBytes, MinBytes: fetchMinBytes, Wait: fetchWait}
		backlog := slices.ContainsFunc(feeds, func(f *feed) bool { return f.behind })
		if backlog {
			limits.MinBytes = 1
		}
		p.transfer(ctx, due(feeds, backlog, time.Now()), limits)
	}
}

// due returns the feeds for the next fetch. The one that has waited longest comes first, because only the first gets a
// batch that is larger than the fetch.
func due(feeds []*feed, backlog bool, now time.Time) []*feed {
	slices.SortFunc(feeds, func(a, b *feed) int { return a.served.Compare(b.served) })
	var chosen []*feed
	room := behindPerFetch
	for _, f := range feeds {
		switch {
		case f.behind && room > 0:
			room--
			chosen = append(chosen, f)
		case !f.behind && (!backlog || now.Sub(f.served) >= idlePoll):
			chosen = append(chosen, f)
		}
	}
	return chosen
}

// shipment is an append in flight.
type shipment struct {
	feed  *feed
	from  int64
	bytes int
}

// transfer fetches once and sends the appends.
func (p *pump) transfer(ctx context.Context, feeds []*feed, limits kafkaio.FetchLimits) {
	from := make([]kafkaio.At, len(feeds))
	for i, f := range feeds {
		from[i] = kafkaio.At{Route: f.source, Offset: f.next}
	}
	results := p.source.Fetch(ctx, from, limits)
	var payloads []kafkaio.Payload
	var shipments []shipment
	var weight int64
	for i, f := range feeds {
		result := results[f.source.Partition]
		weight += int64(len(result.Value.Data))
		chunk, ok := p.accept(f, result, i == 0)
		if !ok || chunk.To == f.sent {
			continue
		}
		if chunk.To-f.sent > importwire.SpanMax {
			chunk = firstPart(chunk, f.sent)
		}
		span := importwire.Append{TopicID: f.importID, From: f.sent, To: chunk.To, SourceEpoch: chunk.Epoch}
		content := span.Partition(f.weir.Index, chunk.Data)
		f.chain.Mark(&content)
		f.chain.Continues = true
		payloads = append(payloads, kafkaio.Payload{Route: f.weir, Content: content})
		shipments = append(shipments, shipment{feed: f, from: f.sent, bytes: len(chunk.Data)})
		f.sent = chunk.To
		f.next = max(f.next, chunk.To)
	}
	weight = min(max(weight, fetchMinBytes), inFlightBytes)
	if len(payloads) == 0 || p.inFlight.Acquire(ctx, weight) != nil {
		return
	}
	appended := p.weir.Produce(ctx, payloads)
	p.tasks.Go(func() {
		defer p.inFlight.Release(weight)
		p.settle(shipments, <-appended)
	})
}

// firstPart shortens a chunk that covers more offsets than one append may: to its first batch if that is next, and
// otherwise to a part of the gap before it.
func firstPart(c rules.Chunk, from int64) rules.Chunk {
	gap := rules.Chunk{To: from + importwire.SpanMax, Epoch: -1}
	for b := range c.Batches() {
		if b.BaseOffset() == from {
			return rules.Chunk{To: b.NextOffset(), Data: b, Epoch: b.LeaderEpoch()}
		}
		gap.To = min(gap.To, b.BaseOffset())
	}
	return gap
}

// accept returns what may be appended of f's part of a fetch response, or ends f. first says that f led the request.
func (p *pump) accept(f *feed, result kafkaio.Result[rules.Fetched], first bool) (rules.Chunk, bool) {
	why := setback{err: result.Err, at: f.sent}
	if errors.Is(result.Err, kerr.OffsetOutOfRange) {
		why.refused = f.next
	}
	var chunk rules.Chunk
	if why.err == nil {
		chunk, why.err = p.filter(f, result.Value)
	}
	now := time.Now()
	f.behind = chunk.To < result.Value.Stable
	switch {
	case why.err != nil:
	case chunk.To > chunk.From, !f.behind:
		f.served = now
		f.advanced = now
	case first && now.Sub(f.served) < stallTime && now.Sub(f.advanced) > stallTime:
		why.err = fmt.Errorf("the source sends no records at offset %d, although it has later ones", f.next)
	case first:
		f.served = now
	}
	if why.err != nil {
		p.end(f, why)
	}
	return chunk, why.err == nil
}

func (p *pump) filter(f *feed, fetched rules.Fetched) (rules.Chunk, error) {
	chunk, err := rules.Committed(fetched)
	switch {
	case errors.Is(err, batch.ErrMagic):
		return chunk, rules.OldFormat(f.source.Index, f.next)
	case err != nil:
		return chunk, fmt.Errorf("the source sent a damaged batch %w", err)
	case chunk.To == chunk.From:
		return chunk, nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.samples[f.source.Partition] = chunk.Sample()
	tombstones, steered := p.tombstones[f.source.Topic]
	if !steered {
		return chunk, errors.New("the topic is no longer being copied")
	}
	return chunk, tombstones.Check(f.source.Index, f.first, chunk, time.Now())
}

func (p *pump) settle(shipments []shipment, results kafkaio.Results[int64]) {
	var bytes int
	for _, s := range shipments {
		switch err := results[s.feed.weir.Partition].Err; {
		case err == nil:
			bytes += s.bytes
		case errors.Is(err, kerr.ErrorForCode(importwire.CodeOtherEnd)):
			p.end(s.feed, setback{})
		default:
			p.end(s.feed, setback{err: err, at: s.from})
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bytes += int64(bytes)
}

// pumpState is a copy of what the pump knows.
type pumpState struct {
	setbacks map[kafkaio.Partition]setback
	samples  map[kafkaio.Partition]rules.Sample
	bytes    int64
}

func (p *pump) state() pumpState {
	p.mu.Lock()
	defer p.mu.Unlock()
	return pumpState{setbacks: maps.Clone(p.setbacks), samples: maps.Clone(p.samples), bytes: p.bytes}
}

// align drops the feeds and setbacks that s has outdated, and returns the partitions that need a feed. tombstones has
// an entry for each topic that may be copied.
func (p *pump) align(s *survey, tombstones map[string]rules.Tombstones) []*partition {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tombstones = tombstones
	wanted := func(id kafkaio.Partition, importID [16]byte) bool {
		_, steered := tombstones[id.Topic]
		return steered && s.topic(id.Topic).copying() && s.topic(id.Topic).stored.ID == importID && s.partition(id) != nil
	}
	maps.DeleteFunc(p.setbacks, func(id kafkaio.Partition, why setback) bool {
		if !wanted(id, why.importID) {
			return true
		}
		now := s.partition(id)
		return now.known && (now.weir.End > why.at || now.weir.End == now.source.Stable)
	})
	maps.DeleteFunc(p.feeds, func(id kafkaio.Partition, f *feed) bool {
		return !wanted(id, f.importID) || f.source != s.source.Route(id) || f.weir.Leader != s.weir.Route(id).Leader
	})
	return s.partitions(func(c *partition) bool {
		return p.feeds[c.Partition] == nil && c.imported() && c.known && wanted(c.Partition, c.topic.stored.ID)
	})
}
