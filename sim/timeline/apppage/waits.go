package apppage

import (
	"time"

	"github.com/weirmq/weir/sim/timeline"
)

// partitionWaits are the times for which producers wait for one partition. A wait lasts from the first attempt to send
// a batch until the response to its last, because a client library retries while its application waits.
type partitionWaits struct {
	periods []timeline.Period // To is 0 if the last attempt has no response
	retried map[string]int    // by the first record of a batch that is not acknowledged, the index of its period
}

// attempt notes a request with a batch that begins with the named record.
func (w *partitionWaits) attempt(record string, x *exchange) {
	i, isRetry := w.retried[record]
	if !isRetry {
		i = len(w.periods)
		w.periods = append(w.periods, timeline.Period{From: x.sent})
		w.retried[record] = i
	}
	w.periods[i].To = x.answered
}

// drawGaps adds the gaps to the partition's lane. The traffic does not show when a client gives up on a request
// without a response, so such a wait counts until the partition's next acknowledgement, or until end.
func (w *partitionWaits) drawGaps(lane *timeline.Lane, end time.Duration) {
	for i := range w.periods {
		p := &w.periods[i]
		if p.To != 0 {
			continue
		}
		p.To = end
		for j := range lane.Items {
			if item := &lane.Items[j]; item.Style == timeline.Ack && item.From >= p.From {
				p.To = min(p.To, item.From)
			}
		}
	}
	lane.AddGaps(w.periods)
}
