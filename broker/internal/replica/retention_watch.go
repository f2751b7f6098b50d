package replica

import (
	"fmt"
	"log/slog"
	"slices"

	"github.com/weirmq/weir/internal/observe/failing"
)

// trimWatch tells health of a partition that keeps its expired records although no request fails, as when metadata
// ignores each of its trims. Only the retention task uses it.
type trimWatch struct {
	// Many trims wait for an upload for a pass or two, so the partitions of a pass are suspects only. Those that every
	// later pass finds at the same offset remain, and once none does, the latest pass supplies new ones.
	suspects []stalledTrim
	current  []stalledTrim // of the pass in progress
}

// stalledTrim is a partition with expired records, and the log start offset at which a trim has left it.
type stalledTrim struct {
	part  *Partition
	start int64
}

func (w *trimWatch) noteStalled(p *Partition, start int64) {
	w.current = append(w.current, stalledTrim{p, start})
}

func (w *trimWatch) endPass(log *slog.Logger) {
	stalled := make(map[stalledTrim]bool, len(w.current))
	for _, x := range w.current {
		stalled[x] = true
	}
	w.suspects = slices.DeleteFunc(w.suspects, func(x stalledTrim) bool { return !stalled[x] })
	var err error
	if len(w.suspects) == 0 {
		w.suspects = w.current
	} else {
		x := w.suspects[0]
		err = fmt.Errorf("partition %d of topic %s has expired records, but its log still starts at offset %d",
			x.part.Index, x.part.name, x.start)
	}
	w.current = nil
	failing.Retention.For("stalled trims").UntilSuccess().Report(log, err)
}
