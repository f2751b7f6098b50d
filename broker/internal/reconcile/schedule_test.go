package reconcile

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
)

var testPace = Pace{
	Every: time.Minute, Retry: backoff.Exponential{Min: time.Second, Max: 3 * time.Second}, AtOnce: 2, Timeout: time.Hour,
}

// step is one event for a schedule: the end of a removal, a wake-up, or else a pass. Each letter is an orphan, and each
// time is in milliseconds.
type step struct {
	at              int
	succeeds, fails string
	wake            bool
	listed, delayed string // delayed ones are listed with a delay of 10 s

	start, gone string
	next        int
}

func TestSchedule(t *testing.T) {
	for name, steps := range map[string][]step{
		"an idle kind is listed once a period": {{at: 0, next: 60_000}, {at: 60_000, next: 120_000}},
		"wake-ups share a pass": {
			{at: 0, next: 60_000}, {at: 10, wake: true, next: 100}, {at: 20, wake: true, next: 100}, {at: 100, next: 60_100},
		},
		"failures back off up to the limit": {
			{at: 0, listed: "a", start: "a", next: 60_000}, {at: 0, fails: "a", next: 1000},
			{at: 1000, listed: "a", start: "a", next: 61_000}, {at: 1000, fails: "a", next: 3000},
			{at: 2000, listed: "ab", start: "b", next: 3000},
			{at: 3000, listed: "ab", start: "a", next: 63_000}, {at: 3000, fails: "a", next: 6000},
		},
		"what is no longer listed is not retried, and starts afresh if it returns": {
			{at: 0, listed: "a", start: "a", next: 60_000}, {at: 0, fails: "a", next: 1000},
			{at: 200, gone: "a", next: 60_200}, {at: 400, listed: "a", start: "a", next: 60_400},
		},
		"what is still listed after a success is removed again a period later": {
			{at: 0, listed: "a", start: "a", next: 60_000}, {at: 500, succeeds: "a", next: 60_000},
			{at: 60_000, listed: "a", next: 60_500}, {at: 60_500, listed: "a", start: "a", next: 120_500},
		},
		"a running removal is neither repeated nor forgotten": {
			{at: 0, listed: "a", start: "a", next: 60_000}, {at: 1000, next: 61_000}, {at: 2000, listed: "a", next: 62_000},
			{at: 3000, fails: "a", next: 4000}, {at: 4000, gone: "a", next: 64_000},
		},
		"the longest wait gets a free place": {
			{at: 0, listed: "dcba", start: "ab", next: 60_000}, {at: 500, fails: "a", next: 500},
			{at: 5000, listed: "abcd", start: "c", next: 65_000},
		},
		"a delay counts from the first listing": {
			{at: 0, delayed: "a", next: 10_000}, {at: 9000, delayed: "a", next: 10_000},
			{at: 10_000, delayed: "a", start: "a", next: 70_000},
		},
		"a later listing may shorten a delay": {
			{at: 0, delayed: "a", next: 10_000}, {at: 1000, listed: "a", start: "a", next: 61_000},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSchedule(testPace)
			for i, st := range steps {
				start, gone := st.apply(s)
				require.Equal(t, st.start, start, "started in step %d", i)
				require.Equal(t, st.gone, gone, "gone in step %d", i)
				require.Equal(t, millis(st.next), s.next(), "next pass after step %d", i)
			}
		})
	}
}

func millis(n int) host.Time { return host.Time(time.Duration(n) * time.Millisecond) }

func (st step) apply(s *schedule) (started, gone string) {
	now := millis(st.at)
	if id := st.succeeds + st.fails; id != "" {
		s.finish(now, s.entries[id], st.fails != "")
		return "", ""
	}
	if st.wake {
		s.passBy(now)
		return "", ""
	}
	var listed []sighting
	for _, id := range st.listed {
		listed = append(listed, sighting{id: string(id)})
	}
	for _, id := range st.delayed {
		listed = append(listed, sighting{string(id), 10 * time.Second})
	}
	s.begin(now)
	start, ids := s.plan(now, listed)
	for _, e := range start {
		started += e.id
	}
	return started, strings.Join(ids, "")
}

func TestAWakeUpDuringAListingCausesAnotherPass(t *testing.T) {
	s := newSchedule(testPace)
	s.begin(millis(1000))
	s.passBy(millis(1001))
	s.plan(millis(1002), nil)
	require.Equal(t, millis(1000).Add(listGap), s.next())
}
