package copier

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
)

// Kafka deletes whole segments and weir single batches. So with equal settings, a promotion deletes records that Kafka
// would have kept for days.

const overdueNote = "Kafka may have records past the topic's retention, because it deletes only whole segments. weir " +
	"deletes them at the promotion, unless you first raise retention.ms or retention.bytes on Kafka"

// expiries has a key for each topic of which a promotion may delete records. The value lists the groups that have not
// read them.
type expiries map[string][]string

// unread returns the obstacle of a topic, or nil.
func (e expiries) unread(topic string) error {
	const namesMax = 10
	groups := slices.Compact(slices.Sorted(slices.Values(e[topic])))
	if len(groups) == 0 {
		return nil
	}
	var others string
	if len(groups) > 1 {
		others = fmt.Sprintf(" (nor have %d more, such as %s)", len(groups)-1,
			strings.Join(groups[1:min(len(groups), namesMax)], ", "))
	}
	return fmt.Errorf("%s has not read records that weir's retention would delete at the promotion or soon after%s; "+
		"raise retention.ms or retention.bytes on Kafka, let the group catch up%s", groupName(groups[0]), others, leaveOut)
}

// overdue describes what a partition has beyond its retention.
type overdue struct {
	cutoff    int64 // the timestamp below which records expire
	expiredTo int64 // the offset below which they all have
	oversized bool  // it exceeds retention.bytes, or its size is unknown
}

// findExpiries looks at the topics that are not promoted yet.
func (im *Importer) findExpiries(ctx context.Context, s *survey, found problems) expiries {
	excess := im.findOverdue(ctx, s, found)
	if len(excess) == 0 {
		return nil
	}
	readers := map[*partition]map[int64][]string{}
	for p := range excess {
		readers[p] = map[int64][]string{}
	}
	for _, g := range im.pairGroups(ctx, kafkaio.GroupQuery{Group: im.Groups.has, Topic: s.unpromoted}, found) {
		commits := g.source.Commits
		if g.weir.InUse {
			commits = g.weir.Commits
		}
		reads := map[string]bool{}
		for id := range commits {
			reads[id.Topic] = true
		}
		for p := range readers {
			if reads[p.Topic] { // a group that lags may have no commit yet in some partitions of its topic
				next := max(commits[p.Partition].Offset, p.source.Start)
				readers[p][next] = append(readers[p][next], g.name)
			}
		}
	}
	partitions := slices.Collect(maps.Keys(excess))
	results := inParallel(scansAtOnce, partitions, func(p *partition) kafkaio.Result[[]string] {
		var groups []string
		for _, next := range slices.Sorted(maps.Keys(readers[p])) {
			if expires, err := im.logs(s, p).expires(ctx, next, excess[p]); !expires {
				return kafkaio.Result[[]string]{Value: groups, Err: err}
			}
			groups = append(groups, readers[p][next]...)
		}
		return kafkaio.Result[[]string]{Value: groups}
	})
	e := expiries{}
	for i, p := range partitions {
		found.add(partitionName(p.Partition), results[i].Err)
		e[p.Topic] = append(e[p.Topic], results[i].Value...)
	}
	return e
}

// findOverdue reads no records, so that a promotion of many partitions stays short.
func (im *Importer) findOverdue(ctx context.Context, s *survey, found problems) map[*partition]overdue {
	byCutoff := map[int64][]*partition{}
	var limited []*partition
	for _, p := range s.partitions(func(p *partition) bool { return !p.topic.promoted() && p.topic.stop == nil }) {
		if p.source.Start >= p.source.Stable {
			continue
		}
		retention := p.topic.settings.Retention()
		if cutoff := retention.Cutoff(s.began); cutoff > 0 {
			byCutoff[cutoff] = append(byCutoff[cutoff], p)
		}
		if retention.Bytes >= 0 {
			limited = append(limited, p)
		}
	}
	excess := map[*partition]overdue{}
	for cutoff, partitions := range byCutoff {
		for id, kept := range im.Source.FirstSince(ctx, routes(s.source, partitions), cutoff) {
			found.add(partitionName(id), kept.Err)
			if p := s.partition(id); kept.Err == nil && kept.Value > p.source.Start {
				excess[p] = overdue{cutoff: cutoff, expiredTo: kept.Value}
			}
		}
	}
	if len(limited) == 0 {
		return excess
	}
	sizes, _ := im.Source.Sizes(ctx, routes(s.source, limited)) // it needs a permission that is optional
	for _, p := range limited {
		size, measured := sizes[p.Partition]
		if !measured || p.topic.settings.Tiered() || size > p.topic.settings.Retention().SafeBytes() {
			o := excess[p]
			o.oversized = true
			excess[p] = o
		}
	}
	return excess
}

// expires reports whether a reader at an offset may lose its next record.
func (l logPair) expires(ctx context.Context, offset int64, o overdue) (bool, error) {
	next, err := l.nextOnSource(ctx, offset, l.p.source.Stable)
	switch {
	case next == nil:
		return false, err
	// A recent marker ends Kafka's search by time, but protects nothing on weir, where it is a gap.
	case next.Offset < o.expiredTo, next.Timestamp >= 0 && next.Timestamp < o.cutoff:
		return true, nil
	case !o.oversized:
		return false, nil
	}
	bytes, err := l.estimateBytes(ctx, next.Offset)
	return bytes > float64(l.p.topic.settings.Retention().SafeBytes()), err
}

// estimateBytes returns the size of the source's records from an offset on. It samples a long range at even distances.
func (l logPair) estimateBytes(ctx context.Context, from int64) (float64, error) {
	const samples = 16
	end := l.p.source.Stable
	stride := (end - from) / samples
	var bytes float64
	for deadline := time.Now().Add(sampleTime); from < end; {
		chunk, err := l.source.Read(ctx, kafkaio.At{Route: l.sourceRoute, Offset: from}, end, sampleBytes)
		empty := chunk.To == chunk.From
		if err == nil && empty && time.Now().Before(deadline) && kafkaio.Sleep(ctx, retryPause) {
			continue // that is how Kafka enforces a quota
		}
		if err != nil || empty {
			return 0, cmp.Or(err, fmt.Errorf("the source sent no records at offset %d; run the command again", from))
		}
		next := min(end, max(chunk.To, from+stride))
		bytes += chunk.Sample().BytesPerOffset * float64(next-from)
		from = next
	}
	return bytes, nil
}
