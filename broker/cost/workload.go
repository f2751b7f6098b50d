package cost

import (
	"sort"
	"time"
)

// Day is the period after which a Workload repeats.
const Day = 24 * time.Hour

// RatePoint is the produce rate at a time of day.
type RatePoint struct {
	At       time.Duration // since 00:00 UTC, below Day
	Messages float64       // per second, over all topics
}

// Workload is traffic that repeats daily and is spread evenly over its partitions.
type Workload struct {
	Name               string
	Topics             int
	PartitionsPerTopic int
	MessageSize        int // bytes
	Producers          int // per topic
	Subscriptions      int // per topic; each reads every message
	Consumers          int // per subscription
	// Rates has at least one point, in ascending order of time. The rate is linear between points, and from the last
	// point to the next day's first.
	Rates []RatePoint
	// Keyed says that keys fix each record's partition. The traffic of the k-th busiest is then proportional to
	// 1/k^Skew. Only the simulated day uses Skew.
	Keyed bool
	Skew  float64
	// Warnings lists what the workload's file says and the Workload does not represent. Show them with any result.
	Warnings []string
}

// Partitions returns the number of partitions over all topics.
func (w Workload) Partitions() int64 { return int64(w.Topics) * int64(w.PartitionsPerTopic) }

// segment returns the points on either side of a time, with At counted from the same midnight: from.At <= at < to.At.
func (w Workload) segment(at time.Duration) (from, to RatePoint) {
	ofDay := (at%Day + Day) % Day
	n := len(w.Rates)
	next := sort.Search(n, func(i int) bool { return w.Rates[i].At > ofDay })
	from, to = w.Rates[(next+n-1)%n], w.Rates[next%n]
	from.At += at - ofDay
	to.At += at - ofDay
	if next == 0 {
		from.At -= Day
	}
	if next == n {
		to.At += Day
	}
	return from, to
}

// Rate returns the messages produced per second at a time since 00:00 UTC of any day.
func (w Workload) Rate(at time.Duration) float64 {
	from, to := w.segment(at)
	return from.Messages + (to.Messages-from.Messages)*(float64(at-from.At)/float64(to.At-from.At))
}

// ByteRate returns the bytes produced per second at a time.
func (w Workload) ByteRate(at time.Duration) float64 { return w.Rate(at) * float64(w.MessageSize) }

// PeakByteRate returns the highest ByteRate of the day.
func (w Workload) PeakByteRate() float64 { return w.peakBetween(0, Day) }

func (w Workload) peakBetween(from, to time.Duration) float64 {
	peak := w.ByteRate(to)
	for from < to {
		peak = max(peak, w.ByteRate(from))
		_, next := w.segment(from)
		from = next.At
	}
	return peak
}

// Bytes returns the bytes produced between two times. It takes one step for each point between them.
func (w Workload) Bytes(from, to time.Duration) float64 {
	sum := 0.0
	for from < to {
		_, next := w.segment(from)
		end := min(next.At, to)
		sum += (w.ByteRate(from) + w.ByteRate(end)) / 2 * (end - from).Seconds()
		from = end
	}
	return sum
}

// Traffic returns the traffic of one day in one zone.
func (w Workload) Traffic() Traffic {
	in, peak, fanOut := w.Bytes(0, Day)/GiB, w.PeakByteRate(), float64(w.Subscriptions)
	t := Traffic{InGiB: in, OutGiB: in * fanOut, PeakIn: peak, PeakOut: peak * fanOut, Zones: 1}
	for at := time.Duration(0); at < Day; at += time.Minute {
		t.PeakHourGiB = max(t.PeakHourGiB, w.Bytes(at, at+time.Hour)/GiB)
	}
	return t
}
