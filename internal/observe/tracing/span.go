package tracing

import (
	"log/slog"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// SpanID identifies a span and its trace. The zero value is no span.
type SpanID struct {
	Trace [16]byte
	Span  [8]byte
}

// Span is a finished operation.
type Span struct {
	Name       string
	Parent     SpanID // zero for a client request, which is the root of a trace
	Start, End time.Time
	Attributes []slog.Attr // strings and integers
	Error      string      // "" on success
}

// Exporter sends spans to a collector.
type Exporter interface {
	// Export assigns the span an id and queues it. It must not block.
	Export(Span) SpanID
}

// Operation is a timed piece of work.
type Operation struct {
	Began, Ended host.Time
	Bytes        int64
}

// Position is a place in an object. The zero value is none.
type Position struct {
	Key    string
	Offset int64
}
