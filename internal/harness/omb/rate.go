package omb

import (
	"math"
	"sort"
	"time"
)

const secondsPerDay = 24 * 60 * 60

// Rate is the total produce rate over time, linear between its points. The zero Rate is unthrottled.
type Rate struct {
	Daily  bool          // the points are times of day, and repeat
	Start  time.Duration // for a daily rate, the time of day at which a run starts
	points []ratePoint   // sorted by time
}

type ratePoint struct{ second, rate float64 }

// FixedRate returns a constant rate in records per second. Zero is unthrottled.
func FixedRate(perSecond int) Rate {
	if perSecond == 0 {
		return Rate{}
	}
	return Rate{points: []ratePoint{{0, float64(perSecond)}}}
}

// Unthrottled reports whether producers send as fast as the cluster accepts records.
func (r Rate) Unthrottled() bool { return len(r.points) == 0 }

// at returns the records per second at a time since the start of the run.
func (r Rate) at(second float64) float64 {
	if r.Unthrottled() {
		return 0
	}
	before, after := r.points[0], r.points[len(r.points)-1]
	if r.Daily {
		second = math.Mod(second+r.Start.Seconds(), secondsPerDay)
		before, after = ratePoint{after.second - secondsPerDay, after.rate},
			ratePoint{before.second + secondsPerDay, before.rate}
	}
	i := sort.Search(len(r.points), func(i int) bool { return r.points[i].second > second })
	if i > 0 {
		before = r.points[i-1]
	}
	if i < len(r.points) {
		after = r.points[i]
	}
	if before.second == after.second {
		return before.rate
	}
	return before.rate + (after.rate-before.rate)*(second-before.second)/(after.second-before.second)
}

// scheduleStep is the time, in seconds, over which a schedule takes the rate to be constant.
const scheduleStep = 0.01

// schedule yields the send times of one producer. They depend on the rate alone.
type schedule struct {
	rate   Rate
	share  float64 // of the rate
	second float64
	owed   float64 // the part of a record that must accrue before the next send
}

// newSchedule staggers the producers, so that their sends interleave evenly.
func newSchedule(rate Rate, producer, producers int) *schedule {
	return &schedule{rate: rate, share: 1 / float64(producers), owed: (float64(producer) + 0.5) / float64(producers)}
}

// next advances by at most one step. It returns the time reached, and whether a record is due then.
func (s *schedule) next() (at time.Duration, due bool) {
	rate := s.rate.at(s.second) * s.share
	if due = rate*scheduleStep >= s.owed; due {
		s.second, s.owed = s.second+s.owed/rate, 1
	} else {
		s.second, s.owed = s.second+scheduleStep, s.owed-rate*scheduleStep
	}
	return seconds(s.second), due
}

// skipTo calls missed with the number of records that are due in each step until end.
func (s *schedule) skipTo(end time.Duration, missed func(at time.Duration, records int64)) {
	for s.second < end.Seconds() {
		from, step := s.second, min(scheduleStep, end.Seconds()-s.second)
		s.second = min(from+scheduleStep, end.Seconds())
		if s.owed -= s.rate.at(from) * s.share * step; s.owed <= 0 {
			records := math.Floor(-s.owed) + 1
			s.owed += records
			missed(seconds(from+step/2), int64(records))
		}
	}
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
