package kafkaio

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

const (
	scanBytes = 2 << 20
	// scanPatience outlasts an election or a failover, so that one does not end a long comparison.
	scanPatience = time.Minute
	scanPause    = 500 * time.Millisecond
)

// Scanner is a rules.Log that reads a range of one partition. It holds one fetch response at a time.
type Scanner struct {
	// Progress, unless it is nil, gets the number of offsets in each fetch.
	Progress func(int64)
	// FetchBytes, unless it is 0, replaces the size of a fetch.
	FetchBytes int32

	ctx    context.Context
	reader *Reader
	next   At // the next fetch
	until  int64

	batches batch.Batch // fetched, but not opened yet
	decoder *batch.Decoder
	open    bool
	record  rules.Record

	start, dropped int64
	err            error
}

// Scan returns a scanner of the offsets below until, which must not be above the last stable offset.
func (r *Reader) Scan(ctx context.Context, from At, until int64) *Scanner {
	return &Scanner{ctx: ctx, reader: r, next: from, until: until, decoder: batch.NewDecoder(rules.UnpackLimit)}
}

// Start implements rules.Log.
func (s *Scanner) Start() int64 { return s.start }

// Dropped returns how many offsets of markers and aborted records the scanner has fetched.
func (s *Scanner) Dropped() int64 { return s.dropped }

// Err returns why the scanner ended early, if it did.
func (s *Scanner) Err() error { return s.err }

// Next implements rules.Log.
func (s *Scanner) Next() *rules.Record {
	for s.err == nil {
		switch {
		case s.open && s.decoder.Next(&s.record.Record):
			if s.record.Offset < s.until {
				return &s.record
			}
		case s.open:
			s.open = false
			s.err = s.reader.failed("read records", s.decoder.Err())
		case len(s.batches) > 0:
			b := s.batches[:s.batches.Size()]
			s.batches = s.batches[len(b):]
			s.record.AppendTime = b.LogAppendTime()
			s.record.Producer = b.ProducerID()
			s.open = true
			s.err = s.reader.failed("read records", s.decoder.OpenCompacted(b))
		case s.next.Offset < s.until:
			s.err = s.fetch()
		default:
			return nil
		}
	}
	return nil
}

// fetch advances s.next, or fails.
func (s *Scanner) fetch() error {
	for deadline := time.Now().Add(scanPatience); ; {
		chunk, err := s.reader.Read(s.ctx, s.next, s.until, cmp.Or(s.FetchBytes, scanBytes))
		switch {
		case err == nil && chunk.To > chunk.From:
			s.batches = chunk.Data
			s.dropped += chunk.Dropped
			s.next.Offset = chunk.To
			if s.Progress != nil {
				s.Progress(min(chunk.To, s.until) - chunk.From)
			}
			return nil
		case err == nil:
			err = s.reader.failed("fetch", fmt.Errorf("got no records at offset %d", s.next.Offset))
		case errors.Is(err, kerr.OffsetOutOfRange):
			return s.skipDeleted(err)
		case errors.Is(err, kerr.TopicAuthorizationFailed), errors.Is(err, batch.ErrMagic):
			return err
		}
		if time.Now().After(deadline) || !Sleep(s.ctx, scanPause) {
			return err
		}
		if layout, err := s.reader.Layout(s.ctx); err == nil && layout.Topics[s.next.Topic].ID == s.next.TopicID {
			s.next.Route = layout.Route(s.next.Partition)
		}
	}
}

// skipDeleted moves to the log's start, if that explains why the next offset is out of range.
func (s *Scanner) skipDeleted(outOfRange error) error {
	bounds := s.reader.Bounds(s.ctx, []Route{s.next.Route})[s.next.Partition]
	if bounds.Err != nil || bounds.Value.Start <= s.next.Offset {
		return outOfRange
	}
	s.start = bounds.Value.Start
	s.next.Offset = s.start
	return nil
}
