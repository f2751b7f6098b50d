//go:build integration && kafka

package conformance

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// logBounds are a partition's log start offset, last stable offset and high watermark.
type logBounds struct{ start, stable, end int64 }

// bounds returns those of each partition. It waits for a topic that is missing or lacks a leader.
func (s *side) bounds(topic string) (bounds []logBounds) {
	s.t.Helper()
	retry(s.t, func() error {
		starts, startErr := s.admin.ListStartOffsets(s.ctx, topic)
		stables, stableErr := s.admin.ListCommittedOffsets(s.ctx, topic)
		ends, endErr := s.admin.ListEndOffsets(s.ctx, topic)
		if err := cmp.Or(startErr, stableErr, endErr, starts.Error(), stables.Error(), ends.Error()); err != nil {
			return fmt.Errorf("list the offsets of %s at %s: %w", topic, s.addr, err)
		}
		for p := range int32(len(starts[topic])) {
			bounds = append(bounds, logBounds{starts[topic][p].Offset, stables[topic][p].Offset, ends[topic][p].Offset})
		}
		return nil
	})
	return bounds
}

// end returns the high watermark of partition 0.
func (s *side) end(topic string) int64 { return s.bounds(topic)[0].end }

// awaitGrowth waits until partition 0 is longer than it is now.
func (s *side) awaitGrowth(topic string) {
	s.t.Helper()
	before := s.end(topic)
	waitFor(s.t, "more records in "+topic, func() bool { return s.end(topic) > before })
}

// read returns a topic's committed records, by partition and offset.
func (s *side) read(topic string) []*kgo.Record { return s.readAt(kgo.ReadCommitted(), topic) }

// readAt sends its own fetches, because a consumer does not say when it has passed a gap at the end of a log.
func (s *side) readAt(isolation kgo.IsolationLevel, topic string) (records []*kgo.Record) {
	s.t.Helper()
	for partition, bounds := range s.bounds(topic) {
		from := kgo.ProcessFetchPartitionOpts{
			Topic: topic, Partition: int32(partition), Offset: bounds.start, IsolationLevel: isolation,
		}
		for from.Offset < bounds.stable {
			var resp *kmsg.FetchResponseTopicPartition
			retry(s.t, func() (err error) {
				resp, err = s.fetch(from)
				return err
			})
			decoded, next := kgo.ProcessFetchPartition(from, resp, kgo.DefaultDecompressor(), nil)
			check(s.t, decoded.Err)
			if next <= from.Offset {
				s.t.Fatalf("a reader of %s-%d at %s is stuck at offset %d of %+v", topic, partition, s.addr, next, bounds)
			}
			records = append(records, decoded.Records...)
			from.Offset = next
		}
	}
	return records
}

func (s *side) fetch(from kgo.ProcessFetchPartitionOpts) (*kmsg.FetchResponseTopicPartition, error) {
	topics, err := s.admin.ListTopics(s.ctx, from.Topic)
	if err != nil {
		return nil, err
	}
	topic := topics[from.Topic]
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition = from.Partition
	partition.FetchOffset = from.Offset
	partition.PartitionMaxBytes = 1 << 20
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes = 1
	req.MaxWaitMillis = int32(timeout.Milliseconds())
	if from.IsolationLevel == kgo.ReadCommitted() {
		req.IsolationLevel = 1
	}
	req.Topics = []kmsg.FetchRequestTopic{{
		Topic: from.Topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{partition},
	}}
	resp, err := req.RequestWith(s.ctx, s.client.Broker(int(topic.Partitions[from.Partition].Leader)))
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	result := &resp.Topics[0].Partitions[0]
	return result, kerr.ErrorForCode(result.ErrorCode)
}

// contentOf describes what a producer gave a record. It tells null from empty.
func contentOf(r *kgo.Record) string {
	quote := func(b []byte) string {
		if b == nil {
			return "null"
		}
		return strconv.Quote(string(b))
	}
	text := fmt.Sprintf("time %d key %s", r.Timestamp.UnixMilli(), quote(r.Key))
	for _, header := range r.Headers {
		text += fmt.Sprintf(" header %q=%s", header.Key, quote(header.Value))
	}
	return text + " value " + quote(r.Value)
}

// placed adds a record's position to its content.
func placed(r *kgo.Record) string {
	return fmt.Sprintf("%d@%d %s", r.Partition, r.Offset, contentOf(r))
}

// stored adds what an import keeps of a record's batch.
func stored(r *kgo.Record) string {
	return fmt.Sprintf("codec %d time type %d %s", r.Attrs.CompressionType(), r.Attrs.TimestampType(), placed(r))
}

func describeAll(records []*kgo.Record, describe func(*kgo.Record) string) (lines []string) {
	for _, r := range records {
		lines = append(lines, describe(r))
	}
	return lines
}

// linesOf returns the complete lines of a program's output.
func linesOf(output string) []string {
	lines := strings.Split(output, "\n")
	return lines[:len(lines)-1]
}

func requireLines(t testing.TB, what string, got, want []string) {
	t.Helper()
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Fatalf("%s differs at entry %d (it has %d, want %d):\n got %.400s\nwant %.400s",
				what, i, len(got), len(want), got[i], want[i])
		}
	}
	requireEqual(t, "the length of "+what, len(got), len(want))
}

func requireEqual[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s is %+v, want %+v", what, got, want)
	}
}

func requireMatch(t testing.TB, text, pattern string) {
	t.Helper()
	if !regexp.MustCompile(pattern).MatchString(text) {
		t.Fatalf("nothing matches %q in:\n%s", pattern, text)
	}
}
