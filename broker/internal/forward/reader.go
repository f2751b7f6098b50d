package forward

import (
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
)

// pollMax bounds the long poll of one call.
const pollMax = 10 * time.Second

// Reader reads the committed records of partitions, wherever their leaders are. One task uses it at a time. A leader
// keeps a read-ahead for it while it reads in order, and drops that after a time without reads, so a Reader needs no
// closing.
type Reader struct {
	f  *Forwarder
	id int64

	// What ReadAdmitted has last seen: the bounds of the log, and the bytes of its records.
	start, end int64
	expected   int
}

// NewReader returns a Reader.
func (f *Forwarder) NewReader() *Reader {
	r := &Reader{f: f}
	_, _ = cutNumbers(f.deps.Member.NewID(), &r.id) // an id has 16 random bytes
	return r
}

// Fetched is a part of a partition. Markers, aborted records and what compaction or retention removed are left out.
type Fetched struct {
	Records []batch.Record // ascending, from the requested offset on; they belong to the caller
	Next    int64          // where to continue; it may advance although there are no records
	// Start is the log start offset, and End the last stable offset. End is below Next only after the log has lost its
	// end; reading then waits until it has grown past Next again.
	Start, End int64
}

// Read returns the whole batches from an offset on that fit maxBytes, and at least one. At the end of the log it waits,
// but it may return without records before wait has passed. It skips and logs a batch that it cannot decompress
// within batch.DefaultUnpackLimit or that is too large to forward, because no retry could get past it.
func (r *Reader) Read(sc *host.Scope, from Partition, offset int64, maxBytes int, wait time.Duration) (Fetched, error) {
	request := readRequest{from: from, offset: offset, maxBytes: maxBytes, wait: wait}
	response, err := r.call(sc, request)
	if err != nil {
		return Fetched{}, err
	}
	return r.decode(response, request)
}

// readRequest is what a Reader asks of a leader.
type readRequest struct {
	from     Partition
	offset   int64
	maxBytes int
	wait     time.Duration
	room     int // unless 0, the leader sends only the size of batches that together exceed it
}

// withheldBytes is the length of the size that a response has in place of batches that exceed readRequest.room. No
// batch is as short, so the length tells the two apart.
const withheldBytes = 8

func encodeWithheld(at Fetched, size int) []byte {
	return appendNumbers(nil, at.Next, at.Start, at.End, int64(size))
}

func (q readRequest) encode(reader int64) []byte {
	body := appendNumbers(q.from.appendTo(nil), reader, q.offset, int64(q.maxBytes), int64(q.wait))
	if q.room > 0 {
		body = appendNumbers(body, int64(q.room))
	}
	return body
}

func (r *Reader) call(sc *host.Scope, q readRequest) ([]byte, error) {
	q.wait = min(max(q.wait, 0), pollMax)
	response, err := r.f.Call(sc, Request{
		Site: callsite.ForwardRead, To: q.from, Endpoint: r.f.reads, Idempotent: true, Wait: q.wait, Body: q.encode(r.id),
	})
	return response, readError(err)
}

func (r *Reader) decode(response []byte, q readRequest) (Fetched, error) {
	got, skipped, err := decodeFetched(response, q.offset, q.maxBytes)
	if skipped != nil {
		r.f.h.Log().Error("skipping a record batch that cannot be decoded", "topic_id", q.from.Topic,
			"partition", q.from.Index, "next_offset", got.Next, "error", skipped)
	}
	return got, err
}

// readError turns an unknown outcome into ErrUnavailable, because a read changes nothing whatever its outcome.
func readError(err error) error {
	if errors.Is(err, replica.ErrUnknownOutcome) {
		return replica.Explain(ErrUnavailable, "the partition's leader did not respond")
	}
	return err
}

// reservedMax bounds the records, and the headers, that a reader allocates before it has decoded them.
const reservedMax = 256

// headerBlock is the unused rest of an allocation that the headers of several records share.
type headerBlock []batch.Header

// clone copies a record's headers. If the block is used up, it allocates one for so many similar records.
func (b *headerBlock) clone(headers []batch.Header, records int) []batch.Header {
	n := len(headers)
	if n == 0 {
		return nil
	}
	if len(*b) < n {
		*b = make(headerBlock, max(n, min(n*records, reservedMax)))
	}
	clone := (*b)[:n:n]
	*b = (*b)[n:]
	copy(clone, headers)
	return clone
}

// decodeFetched decodes batches until the records have maxBytes. It stops after a batch that it cannot decode, leaves
// out that batch's records, and returns the reason as skipped.
func decodeFetched(response []byte, offset int64, maxBytes int) (got Fetched, skipped, err error) {
	rest, err := cutNumbers(response, &got.Next, &got.Start, &got.End)
	if err != nil {
		return Fetched{}, nil, err
	}
	for size := 0; len(rest) > 0; {
		b, err := batch.Parse(rest)
		if err != nil {
			return Fetched{}, nil, err
		}
		rest = rest[b.Size():]
		decoder := batch.NewDecoder(0) // the records refer to its buffer
		before := len(got.Records)
		_ = decoder.OpenCompacted(b) // Err repeats it
		expected := int(min(max(b.Count(), 0), reservedMax))
		got.Records = slices.Grow(got.Records, expected)
		var headers headerBlock
		for record := (batch.Record{}); decoder.Next(&record); {
			size += decoder.RecordSize()
			if record.Offset >= offset {
				kept := record
				kept.Headers = headers.clone(record.Headers, expected) // Next reuses them
				got.Records = append(got.Records, kept)
			}
		}
		if decoder.Err() != nil {
			got.Records, got.Next = slices.Clip(got.Records[:before]), b.NextOffset()
			return got, decoder.Err(), nil
		}
		if size >= maxBytes && len(rest) > 0 {
			got.Next = b.NextOffset()
			break
		}
	}
	return got, nil, nil
}

// Offsets returns a partition's log start offset and its end. Every record that was acknowledged before the call is
// below the end (rule 28).
func (f *Forwarder) Offsets(sc *host.Scope, of Partition) (start, end int64, _ error) {
	response, err := f.Call(sc, Request{
		Site: callsite.ForwardOffsets, To: of, Endpoint: f.offsets, Body: of.appendTo(nil), Idempotent: true,
	})
	if err != nil {
		return 0, 0, readError(err)
	}
	_, err = cutNumbers(response, &start, &end)
	return start, end, err
}
