package reference

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// soundHistory has six records in partition 1, from two producers in turn. Both subscriptions consume each
// before the next is offered.
func soundHistory() *history {
	h := newHistory(2, 2, 2)
	for offset := range int64(6) {
		at := host.Time(10 * offset)
		h.offered++
		value := h.admit(1, int(offset%2), at+1, at+1)
		records := []check.Record{{Offset: offset, Value: value}}
		h.sent(1, value, sequencing{sequence: int32(offset / 2)}, at+2)
		h.acknowledged(1, value, offset, at+3)
		f := fetch{called: at + 4, returned: at + 5, offset: offset, highWatermark: offset + 1}
		for subscription := range 2 {
			h.consume(subscription, 1, f, records)
		}
		h.readBack(1, fetch{}, records)
	}
	return h
}

// swap exchanges two records consistently in the acknowledgements, the fetches and the log.
func swap(h *history, i, j int) {
	p := &h.partitions[1]
	h.sendOf(1, p.final[i]).offset, h.sendOf(1, p.final[j]).offset = int64(j), int64(i)
	p.final[i], p.final[j] = p.final[j], p.final[i]
	for _, r := range p.readings {
		r.consumed[i].Value, r.consumed[j].Value = p.final[i], p.final[j]
	}
}

func TestVerdict(t *testing.T) {
	for _, c := range []struct {
		name                          string
		spoil                         func(h *history, p *partitionHistory)
		lost, duplicated, undelivered int
		violation                     check.ViolationKind
	}{
		{"lost after it was consumed", func(_ *history, p *partitionHistory) { p.final[2] = 0 }, 1, 0, 0, check.Lost},
		{"truncated log", func(_ *history, p *partitionHistory) { p.final = p.final[:4] }, 2, 0, 0, check.Lost},
		{"stored twice", func(_ *history, p *partitionHistory) {
			p.final = append(p.final, p.final[5])
		}, 0, 1, 0, check.Duplicated},
		{"consumed twice", func(h *history, p *partitionHistory) {
			h.consume(1, 1, p.readings[1].fetches[5], p.readings[1].consumed[5:])
		}, 0, 1, 0, ""},
		{"one producer's records reordered", func(h *history, _ *partitionHistory) {
			swap(h, 0, 2)
		}, 0, 0, 0, check.OutOfSequence},
		{"ordered against real time", func(h *history, _ *partitionHistory) { swap(h, 2, 3) }, 0, 0, 0, check.RealTime},
		{"stale high watermark", func(_ *history, p *partitionHistory) {
			p.readings[0].fetches[2].called, p.readings[0].fetches[2].returned = 100, 101
		}, 0, 0, 0, check.MarkRegressed},
		{"never consumed", func(_ *history, p *partitionHistory) {
			p.readings[1] = reading{p.readings[1].fetches[:5], p.readings[1].consumed[:5]}
		}, 0, 0, 1, ""},
		{"never sent", func(h *history, _ *partitionHistory) {
			h.offered++
			h.admit(0, 0, 70, 70)
		}, 0, 0, 1, ""},
		{"never buffered", func(h *history, _ *partitionHistory) { h.offered++ }, 0, 0, 1, ""},
		{"from another partition", func(h *history, p *partitionHistory) {
			p.final = append(p.final, h.value(0, 0, 0))
		}, 0, 0, 0, check.Phantom},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := soundHistory()
			require.Equal(t, Verdict{Records: 6}, h.verdict())
			c.spoil(h, &h.partitions[1])
			v := h.verdict()
			require.Equal(t, []int{c.lost, c.duplicated, c.undelivered}, []int{v.Lost, v.Duplicated, v.Undelivered})
			require.Contains(t, strings.Join(v.Examples, "\n"), string(c.violation))

			r, o := &Report{}, Day()
			r.finish(&o, v, nil)
			require.False(t, r.OK)
			require.Contains(t, r.String(), "FAIL")
		})
	}
}
