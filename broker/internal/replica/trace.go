package replica

import (
	"github.com/weirmq/weir/internal/observe/tracing"
	"github.com/weirmq/weir/wal/stream"
)

// SetTraces reports uploads and store reads to traces. Call it before the broker starts.
func (ps *Partitions) SetTraces(traces *tracing.Recorder) { ps.storage.SetTraces(traces) }

// Commit returns the WAL commit and the stream of an append that has succeeded. A duplicate has a zero commit.
func (a *Append) Commit() (tracing.Operation, stream.ID) { return a.commit, a.part.ID }

// Sources returns where in the object store the records of the latest pass begin, for at most limit partitions.
func (c *coldFetch) Sources(limit int) (sources []tracing.Position) {
	for _, t := range c.taken {
		if t.source.Key != "" && len(sources) < limit {
			sources = append(sources, t.source)
		}
	}
	return sources
}
