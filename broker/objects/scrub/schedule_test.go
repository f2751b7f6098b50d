package scrub

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/controller/metadata"
)

const week = 7 * 24 * time.Hour

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func TestEveryObjectIsDueOnceInEachPeriodAcrossRestarts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		plan := schedule{period: rapid.SampledFrom([]time.Duration{time.Minute, 3 * time.Hour, week}).Draw(t, "period")}
		id := metadata.ObjectID{Epoch: rapid.Int64Range(1, 9).Draw(t, "epoch"), Seq: rapid.Uint64().Draw(t, "sequence")}
		restartEvery := rapid.IntRange(2, 1000).Draw(t, "passes between restarts")
		var readTo time.Time
		reads, readAt := 0, start
		for n := 1; n <= 4*int(plan.period/plan.readEvery()); n++ {
			now := start.Add(time.Duration(n) * plan.readEvery())
			if n%restartEvery == 0 { // the broker dies before this pass has read anything
				readTo = time.Time{}
				continue
			}
			due := plan.since(readTo, now)
			readTo = due.to
			if due.include(id) {
				reads++
				readAt = now
			}
			require.LessOrEqual(t, now.Sub(readAt), plan.period)
		}
		require.LessOrEqual(t, reads, 6)
	})
}

func TestAPassReadsItsShareOfTheObjects(t *testing.T) {
	const objects = 166_000
	plan := schedule{period: week}
	for name, c := range map[string]struct {
		from time.Time
		want int
	}{
		"after an hour":                {start.Add(-time.Hour), 1000},
		"after a start":                {time.Time{}, 2000},
		"after the clock was set back": {start.Add(week), 1000},
		"after a long outage":          {start.Add(-2 * week), objects},
	} {
		due, got := plan.since(c.from, start), 0
		for seq := range uint64(objects) {
			if due.include(metadata.ObjectID{Epoch: 1, Seq: seq}) {
				got++
			}
		}
		require.InEpsilon(t, c.want, got, 0.1, name)
	}
}
