package rules

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/batch"
)

type sliceLog struct {
	records []batch.Record
	start   int64
}

func (l *sliceLog) Start() int64 { return l.start }

func (l *sliceLog) Next() *Record {
	if len(l.records) == 0 {
		return nil
	}
	next := &Record{Record: l.records[0]}
	l.records = l.records[1:]
	return next
}

func logOf(offsets ...int64) *sliceLog {
	return &sliceLog{records: (&history{committed: offsets}).recordsFrom(0)}
}

// Each run resumes from the stored anchor, writes some batches, and is killed before or after it stores another.
func TestKilledRunsWriteEachRecordOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t)
		var kafka []batch.Record
		for stored := (Anchor{h.start, h.start}); stored.Weir < h.end; {
			at, err := Replay{
				From: stored, KafkaEnd: h.start + int64(len(kafka)),
				Weir:  &sliceLog{records: h.recordsFrom(stored.Weir)},
				Kafka: &sliceLog{records: kafka[stored.Kafka-h.start:]},
			}.Resume()
			require.NoError(t, err)
			chunk, err := Committed(h.fetch(at.Weir, rapid.IntRange(0, 900).Draw(t, "extra")))
			require.NoError(t, err)
			p := Packing{PromotedEnd: h.start, BatchBytes: rapid.IntRange(0, 300).Draw(t, "size"), Translate: true}
			p.BatchLimit = rapid.IntRange(0, 400).Draw(t, "limit")
			writes, err := p.Pack(at, chunk, batch.NewDecoder(0))
			require.NoError(t, err)
			for _, w := range writes[:rapid.IntRange(1, len(writes)).Draw(t, "written")] {
				require.Equal(t, h.start+int64(len(kafka)), w.Offset)
				if w.Batch != nil {
					require.EqualValues(t, len(kafka), w.Batch.BaseSequence())
					require.True(t, w.Batch.Count() == 1 || len(w.Batch) <= max(p.BatchBytes, p.BatchLimit))
					w.Batch.SetBaseOffset(w.Offset)
					kafka = append(kafka, recordsOf(t, w.Batch)...)
				}
				if !rapid.Bool().Draw(t, "killed") {
					stored = w.After
				}
			}
		}
		want := h.recordsFrom(0)
		for i := range want {
			want[i].Offset = h.start + int64(i)
		}
		require.Equal(t, want, kafka)
	})
}

func TestPackStopsAtAGapUnlessItTranslates(t *testing.T) {
	h := &history{}
	h.write(t, batch.Plain(), 2)
	h.end++
	h.write(t, batch.Plain(), 2)
	pack := func(from int64) ([]Write, error) {
		chunk, err := Committed(h.fetch(from, 1000))
		require.NoError(t, err)
		return Packing{BatchBytes: 1000}.Pack(Anchor{from, from}, chunk, batch.NewDecoder(0))
	}
	writes, err := pack(0)
	require.NoError(t, err)
	require.Len(t, writes, 1)
	require.Equal(t, Anchor{2, 2}, writes[0].After)
	_, err = pack(2)
	require.Equal(t, Gap(0, 2), err)
}

func TestReplayFindsWhatIsNotFromWeir(t *testing.T) {
	other := logOf(5, 6)
	other.records[1].Value = []byte("stray")
	for name, c := range map[string]struct {
		replay Replay
		err    error
	}{
		"another value":      {Replay{KafkaEnd: 7, Kafka: other}, Foreign(0, 6)},
		"more than weir has": {Replay{KafkaEnd: 8, Kafka: logOf(5, 6, 7)}, Foreign(0, 7)},
		"a marker":           {Replay{KafkaEnd: 7, Kafka: logOf(5)}, Foreign(0, 6)},
		"truncated":          {Replay{KafkaEnd: 4, Kafka: logOf()}, Shortened(0, 5, 4)},
		"compacted":          {Replay{KafkaEnd: 7, Kafka: logOf(6), Compacted: true}, nil},
		"expired":            {Replay{KafkaEnd: 7, Kafka: &sliceLog{start: 7}}, nil},
	} {
		c.replay.From = Anchor{5, 5}
		c.replay.Weir = logOf(5, 6)
		_, err := c.replay.Resume()
		require.Equal(t, c.err, err, name)
	}
}

func TestSkipDeleted(t *testing.T) {
	for _, c := range []struct {
		weirStart, kafkaEnd int64
		translate           bool
		want                Anchor
		verdict             string
	}{
		{5, 9, false, Anchor{5, 5}, "go on"},
		{8, 9, false, Anchor{8, 8}, "go on"},
		{8, 7, false, Anchor{5, 5}, "stop"},
		{8, 5, true, Anchor{8, 5}, "go on"},
	} {
		got, err := Anchor{5, 5}.SkipDeleted(0, c.weirStart, c.kafkaEnd, c.translate)
		require.Equal(t, c.verdict, verdict(err), "%+v", c)
		require.Equal(t, c.want, got, "%+v", c)
	}
}

func TestRealignmentFindsTheAnchorAtAnyLogStart(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t)
		all := h.recordsFrom(0)
		written := rapid.IntRange(0, len(all)).Draw(t, "written")
		start := rapid.Int64Range(h.start, h.end).Draw(t, "log start")
		left := h.recordsFrom(start)
		at, err := Realignment{
			From: Anchor{h.start, 0}, WeirStart: start, KafkaEnd: int64(written),
			Weir: &sliceLog{records: left}, Kafka: &sliceLog{records: all[:written]},
		}.Anchor()
		require.NoError(t, err)
		require.Equal(t, Anchor{start, int64(min(written, len(all)-len(left)))}, at)
	})
	_, err := Realignment{From: Anchor{5, 5}, WeirStart: 6, KafkaEnd: 7, Weir: logOf(6), Kafka: logOf()}.Anchor()
	require.Equal(t, "stop", verdict(err), "Kafka has deleted the records too")
}
