package replica

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
)

type trackingHandler struct {
	slog.Handler
	tracker *failing.Tracker
}

func (h trackingHandler) FailingTasks() *failing.Tracker { return h.tracker }

func TestHealthReportsOnlyATrimThatStaysAtOneOffset(t *testing.T) {
	parts := []*Partition{{Replica: new(Replica)}, {Replica: new(Replica)}}
	for name, c := range map[string]struct {
		stalled  func(pass int) stalledTrim
		reported bool
	}{
		"the same offset":        {func(int) stalledTrim { return stalledTrim{parts[0], 7} }, true},
		"an offset that rises":   {func(pass int) stalledTrim { return stalledTrim{parts[0], int64(pass / 3)} }, false},
		"each partition in turn": {func(pass int) stalledTrim { return stalledTrim{parts[pass/3%2], 7} }, false},
	} {
		var now host.Time
		tracker := failing.NewTracker(func() host.Time { return now })
		log := slog.New(trackingHandler{slog.DiscardHandler, tracker})
		var watch trimWatch
		for pass := range 30 {
			now = now.Add(5 * time.Second)
			x := c.stalled(pass)
			watch.noteStalled(x.part, x.start)
			watch.endPass(log)
		}
		require.Equal(t, c.reported, len(tracker.Failing()) > 0, name)
		watch.endPass(log)
		require.Empty(t, tracker.Failing(), "%s, after a pass without a stalled trim", name)
	}
}
