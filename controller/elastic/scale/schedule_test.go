package scale

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"
)

func TestScheduledSize(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	// Times are in UTC. 5 January 2026 is a Monday; Berlin's clocks change on 29 March and 25 October, at 01:00 UTC.
	for text, sizes := range map[string]map[string]int{
		"mon-fri 08:30-18:00=12": {
			"01-05 07:27": 0, "01-05 07:28": 12, "01-09 16:59": 12, "01-09 17:00": 0, "01-10 12:00": 0, "07-06 06:28": 12,
		},
		"Friday 22:00-2:00=3":                       {"01-09 00:30": 0, "01-09 21:30": 3, "01-10 00:59": 3, "01-10 21:30": 0},
		"sat, sun 00:00-24:00=2, 12:00 - 13:00 = 5": {"01-10 11:30": 5, "01-11 22:59": 2, "01-11 23:00": 0, "01-12 11:30": 5},
		"fri-mon,wed 09:00-10:00=1;\n":              {"01-05 08:30": 1, "01-06 08:30": 0, "01-07 08:30": 1, "01-11 08:30": 1},
		"09:00-09:01=4":                             {"01-05 07:59": 4, "01-05 08:01": 0},
		"02:15-02:45=6":                             {"03-29 00:59": 0, "03-29 01:20": 0, "10-25 00:20": 6, "10-25 01:20": 6},
		"02:30-04:00=7":                             {"03-29 00:57": 0, "03-29 00:58": 7},
	} {
		s, err := ParseSchedule(text, berlin, 20)
		require.NoError(t, err, text)
		for at, want := range sizes {
			now, err := time.Parse("2006-01-02 15:04", "2026-"+at)
			require.NoError(t, err)
			require.Equal(t, want, s.largest(now, 2*time.Minute).size, "%s at %s", text, at)
		}
	}
}

func TestBadSchedules(t *testing.T) {
	for text, want := range map[string]string{
		"08:00-18:00":                       "expected [DAYS] HH:MM-HH:MM=INSTANCES",
		"08:00=3":                           "expected [DAYS]",
		"0 8 * * 1-5":                       "expected [DAYS]",
		"08:00-09:00=3,sat":                 `"sat": expected [DAYS]`,
		"8-18=3":                            `"8" is not a time of day`,
		"08:00-24:01=3":                     `"24:01" is not a time of day`,
		"08:00-18:00 CET=3":                 `"18:00 CET" is not a time of day`,
		"24:00-01:00=3":                     "write 00:00 of the next day",
		"08:00-08:00=3":                     "a whole day is 00:00-24:00",
		"weekdays 08:00-18:00=3":            `"weekdays" is not a day`,
		"mon- 08:00-18:00=3":                `"mon-" is not a day`,
		"08:00-18:00=-1":                    "not a number of instances",
		"08:00-18:00=3 19:00-20:00=4":       "not a number of instances",
		"08:00-18:00=21":                    "at most 20 instances",
		strings.Repeat("1:00-2:00=1;", 101): "more than 100 windows",
	} {
		_, err := ParseSchedule(text, time.UTC, 20)
		require.ErrorContains(t, err, want, text)
	}
}

func TestScheduledBrokersServeWhenTheWindowOpens(t *testing.T) {
	schedule, err := ParseSchedule("mon 00:30-01:00=8", time.UTC, 9)
	require.NoError(t, err)
	m := settled(t, Config{Min: 1, Max: 9, Schedule: schedule}, 10, 1)
	m.run(5 * time.Minute)
	require.Len(t, m.where((*machine).serves), 8)
	require.Contains(t, m.summary, "the scheduled minimum mon 00:30-01:00=8 (UTC)")
	m.planner = NewPlanner(m.cfg)
	m.run(30 * time.Minute)
	require.Zero(t, m.actions[Drain], "not even by a new leader")
	m.run(10 * time.Minute)
	require.Equal(t, []int{1, 7}, []int{m.size(), m.launches()})
}

func FuzzParseSchedule(f *testing.F) {
	f.Add("sat,sun 22:00-02:00=4; 9:00-24:00=1")
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := ParseSchedule(text, time.UTC, 9); err == nil && s != nil {
			again, err := ParseSchedule(strings.TrimSuffix(s.String(), " (UTC)"), time.UTC, 9)
			require.NoError(t, err)
			require.Equal(t, s, again)
		}
	})
}
