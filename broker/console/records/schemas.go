package records

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/schema"
)

const (
	// DecodedBytesMax is the size of the largest key or value that the console decodes or encodes.
	DecodedBytesMax = 1 << 20
	// decodeGrace is how long after a page's time the records of its last batch are still decoded. It exceeds the time
	// that one request to the registry may take, and ends before console.CallTimeout.
	decodeGrace = 6 * time.Second
)

// view returns the record for the page if it matches the filter.
func (s *scan) view(ctx context.Context, b batch.Batch, r *batch.Record, state string) (Record, bool) {
	key := s.decodePart(ctx, r, schema.Key, r.Key)
	if !s.matchesKey(r.Key, key) {
		s.noteUndecoded(key, nil)
		return Record{}, false
	}
	value := s.decodePart(ctx, r, schema.Value, r.Value)
	s.noteUndecoded(key, value)
	if !s.matchesContent(r, key, value) {
		return Record{}, false
	}
	match := s.clip.record(b, r, state)
	match.HeaderCount = s.decoder.HeaderCount()
	match.Key.attach(key, s.clip.Field)
	match.Value.attach(value, s.clip.Field)
	return match, true
}

func (s *scan) decodePart(ctx context.Context, r *batch.Record, part schema.Part, field []byte) *schema.Decoded {
	if s.clip.raw {
		return nil
	}
	var header []byte
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == part.Header() {
			header = h.Value
			break
		}
	}
	decoded := s.topic.schemas.Decode(ctx, field, header)
	s.Budget -= len(jsonOf(decoded))
	return decoded
}

// noteUndecoded tells the page of a field that a search sees only as bytes. Without a registry it leaves out keys,
// because many binary keys begin like one with a schema.
func (s *scan) noteUndecoded(key, value *schema.Decoded) {
	if value != nil {
		s.page.Undecoded = cmp.Or(s.page.Undecoded, value.Error)
	}
	if key != nil && !s.topic.schemas.IsAbsent() {
		s.page.Undecoded = cmp.Or(s.page.Undecoded, key.Error)
	}
}

// attach adds what the field's schema makes of it. decoded is nil if the field is null or names no schema.
func (b *Bytes) attach(decoded *schema.Decoded, limit int) {
	if decoded == nil {
		return
	}
	b.Schema = new(decoded.Info) // a copy, so that the whole JSON can be freed
	b.Decoded = clipped(decoded.JSON, limit)
}
