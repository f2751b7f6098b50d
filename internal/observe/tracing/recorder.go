package tracing

import (
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	// pendingMax bounds the sampled appends that wait for their upload. Further ones get no upload span.
	pendingMax = 1024
	// pendingAge is how long a sampled append is remembered while uploads that do not contain it complete.
	pendingAge = 10 * time.Minute
	// readsKept is how many recent store reads a fetch can be attributed to.
	readsKept = 1024
)

// Recorder builds the traces of one broker. It is safe for concurrent use.
type Recorder struct {
	clock    host.Clock
	exporter Exporter
	ratio    float64

	mu       host.Mutex // guards the fields below
	pending  []pendingAppend
	reads    [readsKept]storeRead // a ring
	nextRead int
}

// pendingAppend is a sampled append that has not been uploaded.
type pendingAppend struct {
	request SpanID
	stream  uint64
	offset  int64
	at      host.Time
}

type storeRead struct {
	Operation
	from Position
}

// NewRecorder returns a recorder that samples a ratio of requests, from 0 to 1.
func NewRecorder(h host.Host, exporter Exporter, ratio float64) *Recorder {
	r := &Recorder{clock: h, exporter: exporter, ratio: ratio}
	r.mu.Init(h)
	return r
}

// Sampler holds the random state of one connection, so that sampling shares nothing. The zero value is ready for use.
type Sampler struct {
	random rand.PCG
	seeded bool
}

// Sample reports whether to trace a request.
func (r *Recorder) Sample(s *Sampler) bool {
	if !s.seeded {
		now := uint64(r.clock.Now())
		s.random.Seed(now, ^now)
		s.seeded = true
	}
	// Compare 53 random bits, the most that a float64 holds exactly, with the ratio.
	return float64(s.random.Uint64()>>11) < r.ratio*(1<<53)
}

func (r *Recorder) record(name string, parent SpanID, op Operation, failure string, attributes ...slog.Attr) SpanID {
	start := r.clock.Wall().Add(op.Began.Sub(r.clock.Now()))
	return r.exporter.Export(Span{
		Name: name, Parent: parent, Start: start, End: start.Add(op.Ended.Sub(op.Began)), Error: failure,
		Attributes: append(attributes, slog.Int64("weir.bytes", op.Bytes)),
	})
}

// Request starts a trace with a finished client request.
func (r *Recorder) Request(name string, op Operation, failure string, attributes ...slog.Attr) SpanID {
	return r.record(name, SpanID{}, op, failure, attributes...)
}

// Appended adds the WAL commit of an append to a request's trace. Its upload follows in Uploaded.
func (r *Recorder) Appended(request SpanID, commit Operation, stream uint64, offset int64) {
	r.record("wal.commit", request, commit, "")
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.pending) < pendingMax {
		r.pending = append(r.pending, pendingAppend{request, stream, offset, commit.Ended})
	}
}

// Uploaded adds an upload to the traces of the appends that its object holds.
func (r *Recorder) Uploaded(key string, op Operation, holds func(stream uint64, offset int64) bool) {
	for _, request := range r.takeUploaded(op, holds) {
		r.record("upload", request, op, "", slog.String("weir.object.key", key))
	}
}

// takeUploaded removes the pending appends that the uploaded object holds, and returns their requests. It also drops
// the appends that have waited for more than pendingAge.
func (r *Recorder) takeUploaded(op Operation, holds func(stream uint64, offset int64) bool) (requests []SpanID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending = slices.DeleteFunc(r.pending, func(p pendingAppend) bool {
		if !holds(p.stream, p.offset) {
			return op.Began.Sub(p.at) > pendingAge // its topic was deleted, or its upload preceded the response
		}
		if !slices.Contains(requests, p.request) {
			requests = append(requests, p.request)
		}
		return true
	})
	return requests
}

// StoreRead remembers a successful read of op.Bytes of an object.
func (r *Recorder) StoreRead(from Position, op Operation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reads[r.nextRead] = storeRead{op, from}
	r.nextRead = (r.nextRead + 1) % readsKept
}

// Fetched adds to a request's trace the recent store reads that loaded the given positions. With read-ahead or a cache
// hit, they precede the request.
func (r *Recorder) Fetched(request SpanID, sources []Position) {
	for _, read := range r.readsOf(sources) {
		r.record("store.read", request, read.Operation, "",
			slog.String("weir.object.key", read.from.Key), slog.Int64("weir.object.offset", read.from.Offset))
	}
}

func (r *Recorder) readsOf(sources []Position) (found []storeRead) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, at := range sources {
		for age := 1; age <= readsKept; age++ {
			read := &r.reads[(r.nextRead-age+readsKept)%readsKept]
			if read.from.Offset <= at.Offset && at.Offset < read.from.Offset+read.Bytes && read.from.Key == at.Key {
				if !slices.Contains(found, *read) {
					found = append(found, *read)
				}
				break
			}
		}
	}
	return found
}
