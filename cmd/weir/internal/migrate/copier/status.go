package copier

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

// State says how far the import of a topic has come.
type State string

// The states of a topic.
const (
	New       State = "new"
	Importing State = "importing"
	Stopped   State = "stopped"
	Sealed    State = "sealed"
	Promoted  State = "promoted"
)

// Progress is that of one topic or of all. An estimate is nil if there is nothing to base it on.
type Progress struct {
	Offsets               int64    `json:"offsets"` // stable ones, on the source
	Lag                   int64    `json:"lag"`     // how many of them are left to copy
	SecondsLeft           *float64 `json:"seconds_left,omitempty"`
	SecondsUntilOvertaken *float64 `json:"seconds_until_overtaken,omitempty"`
}

// Status describes an import. If there are Problems, the figures may be incomplete or old.
type Status struct {
	Progress
	BytesPerSecond float64       `json:"bytes_per_second,omitempty"` // what this copier appends
	Topics         []TopicStatus `json:"topics"`
	Groups         []GroupStatus `json:"groups"`
	Problems       []string      `json:"problems"`
}

// TopicStatus describes the import of a topic.
type TopicStatus struct {
	Topic  string `json:"topic"`
	State  State  `json:"state"`
	Reason string `json:"reason"`
	Progress
	StrayOffsets int64             `json:"stray_offsets"` // written to the source after the promotion
	Held         bool              `json:"held"`          // retention and compaction wait for weir import back
	Partitions   []PartitionStatus `json:"partitions"`    // without those that did not respond
}

// PartitionStatus has a partition's offsets in both clusters.
type PartitionStatus struct {
	Partition    int32 `json:"partition"`
	SourceStart  int64 `json:"source_start"`
	SourceStable int64 `json:"source_stable"`
	SourceEnd    int64 `json:"source_end"`
	Start        int64 `json:"start"`
	End          int64 `json:"end"`
}

// outdated returns s as it stands after a survey has failed.
func (s Status) outdated(err error) Status {
	s.SecondsLeft = nil
	s.BytesPerSecond = 0
	s.Problems = []string{err.Error()}
	return s
}

// Status describes the import. If anything is left to copy, it measures the rates for the time sample.
func (im *Importer) Status(ctx context.Context, sample time.Duration) (Status, error) {
	var m meter
	if sample > 0 {
		first, err := im.survey(ctx)
		if err != nil {
			return Status{}, err
		}
		if m.status(first, nil, 0).Lag > 0 {
			kafkaio.Sleep(ctx, sample)
		}
	}
	s, err := im.comparedSurvey(ctx)
	if err != nil {
		return Status{}, err
	}
	groups := im.readGroups(ctx, s, false, s.problems)
	status := m.status(s, im.sampleLaggards(ctx, s), 0)
	status.Groups = groupStatuses(groups)
	return status, nil
}

// sampleLaggards reads the next batch of the partition that has the largest share left to copy, in each topic.
func (im *Importer) sampleLaggards(ctx context.Context, s *survey) map[kafkaio.Partition]rules.Sample {
	share := func(p *partition) float64 { return float64(p.lag()) / float64(max(1, p.source.Stable-p.source.Start)) }
	var laggards []*partition
	for _, t := range s.topics {
		if t.copying() {
			p := slices.MaxFunc(t.partitions, func(a, b *partition) int { return cmp.Compare(share(a), share(b)) })
			if p.lag() > 0 {
				laggards = append(laggards, p)
			}
		}
	}
	read := inParallel(scansAtOnce, laggards, func(p *partition) rules.Sample {
		next := kafkaio.At{Route: s.source.Route(p.Partition), Offset: p.source.Stable - p.lag()}
		chunk, err := im.Source.Read(ctx, next, p.source.Stable, 1)
		if err != nil || chunk.To == chunk.From {
			return rules.Sample{} // the estimate is then left out
		}
		return chunk.Sample()
	})
	samples := map[kafkaio.Partition]rules.Sample{}
	for i, p := range laggards {
		samples[p.Partition] = read[i]
	}
	return samples
}

// meterWindow is the least time over which a running copier averages its rates.
const meterWindow = 15 * time.Second

// meter turns surveys into statuses, with rates from an earlier survey.
type meter struct{ older, newer reading }

type reading struct {
	survey *survey
	bytes  int64
}

func (m *meter) status(s *survey, samples map[kafkaio.Partition]rules.Sample, bytes int64) Status {
	now := reading{s, bytes}
	if m.newer.survey == nil || s.began.Sub(m.newer.survey.began) > meterWindow {
		m.older = cmp.Or(m.newer, now)
		m.newer = now
	}
	elapsed := s.began.Sub(m.older.survey.began)
	status := Status{Topics: []TopicStatus{}, Problems: s.problems.lines()}
	var earlierLag int64
	for _, t := range s.topics {
		row := topicStatus(t)
		if t.stop == nil && !t.promoted() {
			earlierLag += m.estimate(&row, s, samples)
			status.Offsets += row.Offsets
			status.Lag += row.Lag
			status.SecondsUntilOvertaken = sooner(status.SecondsUntilOvertaken, row.SecondsUntilOvertaken)
		}
		status.Topics = append(status.Topics, row)
	}
	if len(s.problems) == 0 {
		status.SecondsLeft = optional(rules.SecondsLeft(earlierLag, status.Lag, elapsed))
	}
	if elapsed > 0 {
		status.BytesPerSecond = float64(bytes-m.older.bytes) / elapsed.Seconds()
	}
	return status
}

// estimate fills in the times of a topic, and any transaction that has been open since the earlier survey. It returns
// the lag that the topic had then.
func (m *meter) estimate(row *TopicStatus, s *survey, samples map[kafkaio.Partition]rules.Sample) (earlierLag int64) {
	t := s.topic(row.Topic)
	elapsed := s.began.Sub(m.older.survey.began)
	for _, p := range t.partitions {
		earlier := m.older.survey.partition(p.Partition)
		if earlier == nil || !earlier.known || !p.known {
			earlier = p
		}
		earlierLag += earlier.lag()
		if stable := p.source.Stable; stable == earlier.source.Stable && stable < earlier.source.End && row.Reason == "" {
			row.Reason = fmt.Sprintf("the copy of partition %d cannot pass offset %d until a transaction ends", p.Index, stable)
		}
		if p.lag() > 0 {
			growth := float64(p.source.End-earlier.source.End) / max(elapsed, time.Millisecond).Seconds()
			seconds := optional(t.settings.Retention().SecondsUntilOvertaken(samples[p.Partition], p.lag(), growth, s.began))
			row.SecondsUntilOvertaken = sooner(row.SecondsUntilOvertaken, seconds)
		}
	}
	if t.known() {
		row.SecondsLeft = optional(rules.SecondsLeft(earlierLag, row.Lag, elapsed))
	}
	return earlierLag
}

func optional(seconds float64, known bool) *float64 {
	if !known {
		return nil
	}
	return &seconds
}

func sooner(a, b *float64) *float64 {
	if a == nil || b != nil && *b < *a {
		return b
	}
	return a
}

func topicStatus(t *topic) TopicStatus {
	row := TopicStatus{Topic: t.name, State: New, Held: len(t.stored.Holds) > 0, Partitions: []PartitionStatus{}}
	if t.stop != nil {
		row.Reason = t.stop.Error()
	}
	switch {
	case t.promoted():
		row.State = Promoted
	case t.stop != nil:
		row.State = Stopped
	case t.stored.Phase == importwire.Sealed:
		row.State = Sealed
		row.Reason = "a promotion has begun; if it was interrupted, run weir import promote again"
	case t.imported():
		row.State = Importing
	}
	for _, p := range t.partitions {
		if !p.known {
			continue
		}
		row.Offsets += p.source.Stable - p.source.Start
		row.Lag += p.lag()
		row.StrayOffsets += p.stray()
		if p.audit.divergence != nil {
			row.Reason = p.audit.divergence.Error()
		}
		row.Partitions = append(row.Partitions, PartitionStatus{
			Partition: p.Index, SourceStart: p.source.Start, SourceStable: p.source.Stable, SourceEnd: p.source.End,
			Start: p.weir.Start, End: p.weir.End,
		})
	}
	return row
}

// stray returns how many offsets the source has gained since the promotion that weir import back cannot have written.
func (p *partition) stray() int64 {
	switch t := p.topic; {
	case !t.promoted() || t.stored.Source.ClusterID != t.origin.ClusterID:
		return 0
	case t.stop != nil: // a producer may have created the topic again
		return p.source.End
	case t.note.Producer == nil:
		return max(0, p.source.End-p.promotedEnd())
	}
	return max(p.audit.stray, p.anchor().Stray(p.weir.End, p.source.End))
}
