package copier

import (
	"cmp"
	"context"
	"fmt"

	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

// Verification is the result of Verify.
type Verification struct {
	Topics []TopicVerification `json:"topics"`
}

// TopicVerification is the result for one topic.
type TopicVerification struct {
	Topic         string       `json:"topic"`
	Records       int64        `json:"records"`        // that are equal
	CompactedAway int64        `json:"compacted_away"` // records that one side has removed since the copy
	NotCopiedYet  int64        `json:"not_copied_yet"` // offsets, in either direction
	Differences   []Difference `json:"differences"`    // the first few of each partition
	Problem       string       `json:"problem"`        // why the topic is stopped, or could not be read to its end
}

// Difference is an offset at which the clusters disagree.
type Difference struct {
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	What      string `json:"what"`
}

// Verify reads every copied record from both clusters. It calls progress, from several goroutines, with the number of
// offsets that it has just compared and the total.
func (im *Importer) Verify(ctx context.Context, progress func(offsets, total int64)) (Verification, error) {
	s, err := im.comparedSurvey(ctx)
	if err == nil {
		err = s.problems.err()
	}
	if err != nil {
		return Verification{}, err
	}
	copies := s.partitions(func(p *partition) bool {
		return (p.imported() || p.hasReturned()) && p.topic.settings != nil
	})
	var total int64
	for _, p := range copies {
		total += max(0, p.alignedEnd()-p.source.Start)
	}
	results := map[*partition]kafkaio.Result[rules.Comparison]{}
	for i, result := range inParallel(scansAtOnce, copies, func(p *partition) kafkaio.Result[rules.Comparison] {
		comparison, err := im.compare(ctx, s, p, func(offsets int64) { progress(offsets, total) })
		return kafkaio.Result[rules.Comparison]{Value: comparison, Err: err}
	}) {
		results[copies[i]] = result
	}
	var v Verification
	for _, t := range s.topics {
		v.Topics = append(v.Topics, summarize(t, results))
	}
	return v, ctx.Err()
}

// sharedEnd returns the end of the offsets that both clusters should have.
func (p *partition) sharedEnd() int64 {
	if p.topic.promoted() {
		return min(p.source.Stable, p.promotedEnd())
	}
	return min(p.source.Stable, p.weir.End)
}

// hasReturned reports whether records have gone back to Kafka, and an audit has found where they end.
func (p *partition) hasReturned() bool {
	return p.audit.returned.Kafka > p.promotedEnd() && p.audit.stray == 0 && p.audit.divergence == nil
}

// alignedEnd is sharedEnd with the records that have gone back, if they have kept their offsets.
func (p *partition) alignedEnd() int64 {
	if p.hasReturned() && !p.audit.returned.Translated() {
		return p.audit.returned.Kafka
	}
	return p.sharedEnd()
}

func summarize(t *topic, results map[*partition]kafkaio.Result[rules.Comparison]) TopicVerification {
	row := TopicVerification{Topic: t.name, Differences: []Difference{}}
	switch err := cmp.Or(t.stop, t.mismatch()); {
	case err != nil:
		row.Problem = err.Error()
	case !t.imported():
		row.Problem = notImported
	}
	for _, p := range t.partitions {
		result := results[p]
		if result.Err != nil {
			row.Problem = cmp.Or(row.Problem, fmt.Sprintf("partition %d: %v", p.Index, result.Err))
		}
		row.Records += result.Value.Equal
		row.CompactedAway += result.Value.CompactedAway
		row.NotCopiedYet += p.lag()
		if t.note.Producer != nil {
			row.NotCopiedYet += max(0, p.weir.Stable-max(p.anchor().Weir, p.audit.returned.Weir))
		}
		for _, d := range result.Value.Differences {
			row.Differences = append(row.Differences, Difference{Partition: p.Index, Offset: d.Offset, What: d.What})
		}
	}
	return row
}

func (im *Importer) compare(
	ctx context.Context, s *survey, p *partition, progress func(int64),
) (rules.Comparison, error) {
	logs := im.logs(s, p)
	source := logs.scanSource(ctx, p.source.Start, p.alignedEnd())
	source.Progress = progress
	copied := logs.scanWeir(ctx, p.source.Start, p.alignedEnd())
	compacted := p.topic.settings.Compacted()
	compaction := rules.Compaction{Source: compacted, Copy: compacted && p.topic.promoted()}
	c := rules.CompareReturned(source, copied, compaction, p.sharedEnd())
	if err := cmp.Or(source.Err(), copied.Err()); err != nil {
		return rules.Comparison{}, err
	}
	if p.hasReturned() && p.audit.returned.Translated() {
		equal, err := logs.compareTranslated(ctx)
		c.Equal += equal
		return c, err
	}
	if p.topic.promoted() || copied.Start() <= p.source.Start && p.weir.End <= p.source.End {
		return c, nil
	}
	// Either a running copier has followed the source since the survey, or the bounds of the logs differ.
	now, err := logs.sourceBounds(ctx)
	switch {
	case err != nil:
	case copied.Start() > now.Start:
		c.Differences = append(c.Differences, rules.Difference{Offset: now.Start, What: "weir's log starts later"})
	case p.weir.End > now.End:
		c.Differences = append(c.Differences, rules.Difference{Offset: now.End, What: "the source's log ends here"})
	}
	return c, err
}

// compareTranslated compares the records that have gone back at other offsets, and returns their number. Once weir may
// have removed some, the rest cannot be paired by counting, so it only checks that Back has written all of Kafka's.
func (l logPair) compareTranslated(ctx context.Context) (int64, error) {
	p := l.p
	from := p.promotedEnd()
	if p.weir.Start > from || p.topic.settings.Compacted() {
		_, err := l.findOtherProducer(ctx, from)
		return 0, err
	}
	at, err := l.replay(ctx, rules.Anchor{Weir: from, Kafka: from})
	return max(0, at.Kafka-max(from, p.source.Start)), err
}
