package check

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// Kafka's names of the quotas.
const (
	ProducerByteRate  = "producer_byte_rate"
	ConsumerByteRate  = "consumer_byte_rate"
	RequestPercentage = "request_percentage"
)

// QuotaNames lists the quotas that a broker enforces.
var QuotaNames = [...]string{ProducerByteRate, ConsumerByteRate, RequestPercentage}

// What docs/operate/security.md promises, in seconds.
const (
	quotaBurst  = 10
	throttleMax = 600
)

// MeteredRequest is a Produce or Fetch request of a client that quotas may apply to. The history has every request that
// counts towards that client's quotas.
type MeteredRequest struct {
	Visit
	Connection     int           `json:"connection"`
	User           string        `json:"user"`
	ClientID       string        `json:"client_id"`
	Fetch          bool          `json:"fetch,omitempty"`
	RequestBytes   int           `json:"request_bytes"`
	ResponseBytes  int           `json:"response_bytes"`        // an upper bound if there was no response
	BatchBytes     int           `json:"batch_bytes,omitempty"` // of the fetched batches
	SeveralBatches bool          `json:"several_batches,omitempty"`
	Answered       bool          `json:"answered,omitempty"`
	Throttle       time.Duration `json:"throttle_ns,omitempty"`
	// Unserved marks a fetch response without topics, or a produce request that timed out. It may not have been charged.
	Unserved bool `json:"unserved,omitempty"`
}

// quotaBucket is a rate and the clients that share it. The zero value is unlimited.
type quotaBucket struct {
	rate           float64
	user, clientID string // empty if the clients may differ in it
}

// chargedRequest is a request with the buckets that it may have been charged to, in the order of QuotaNames.
type chargedRequest struct {
	*MeteredRequest
	since   int64 // the time of the oldest quotas that may apply
	end     int64 // when the broker has charged it, if ever
	buckets [len(QuotaNames)][]quotaBucket
}

// usage returns what a request counts towards a quota, give or take frameBytes.
func (m *MeteredRequest) usage(quota string, frameBytes int) float64 {
	switch {
	case quota == RequestPercentage:
		return 100 * (50e-6 + 1e-9*float64(m.RequestBytes+m.ResponseBytes+2*frameBytes))
	case quota == ProducerByteRate && !m.Fetch:
		return float64(m.RequestBytes + frameBytes)
	case quota == ConsumerByteRate && m.Fetch:
		return float64(m.ResponseBytes + frameBytes)
	}
	return 0
}

// bucketsOf follows Kafka's precedence up to the first entity that certainly has the quota.
func (s accessState) bucketsOf(m *MeteredRequest, quota string) (buckets []quotaBucket) {
	for _, user := range []string{m.User, DefaultEntity, ""} {
		for _, id := range []string{m.ClientID, DefaultEntity, ""} {
			rates := s.values(AccessKey{Table: Quotas, User: user, ClientID: id, Name: quota})
			for _, rate := range rates {
				b := quotaBucket{rate, either(user == "", "", m.User), either(id == "", "", m.ClientID)}
				if rate > 0 && !slices.Contains(buckets, b) {
					buckets = append(buckets, b)
				}
			}
			if !slices.Contains(rates, 0) {
				return buckets
			}
		}
	}
	return append(buckets, quotaBucket{})
}

// quotaModel bounds throttle times with a token bucket whose requests have uncertain times.
type quotaModel struct {
	*AccessHistory
	quotas           *timeline
	requests         []chargedRequest
	slowest, fastest float64 // a broker's seconds for each nanosecond of the history
}

func checkThrottles(h *AccessHistory, quotas *timeline, v *Verdict) {
	q := &quotaModel{AccessHistory: h, quotas: quotas, slowest: 1e-9, fastest: 1e-9}
	if h.FaultyClocks {
		q.slowest, q.fastest = 0, 1.5e-9
	}
	for i := range h.Metered {
		m := &h.Metered[i]
		r := chargedRequest{MeteredRequest: m, since: quotas.earliest(m.Visit), end: either(m.Answered, m.Return, NoReturn)}
		for k, quota := range QuotaNames {
			r.buckets[k] = accessState{quotas, r.since, r.end}.bucketsOf(m, quota)
		}
		q.requests = append(q.requests, r)
	}
	slices.SortFunc(q.requests, func(a, b chargedRequest) int { return cmp.Compare(a.Call, b.Call) })
	previous := map[int]*chargedRequest{}
	turns := map[int]int{} // by connection: refused fetches, each of which may earn it one that overdraws
	for i := range q.requests {
		r := &q.requests[i]
		if r.Fetch && (r.Unserved || !r.Answered) {
			turns[r.Connection]++
		}
		if r.Answered {
			q.checkThrottle(r, v)
			q.checkOverdraft(r, q.requests[:i], turns, v)
			q.checkMuting(previous[r.Connection], r, v)
			previous[r.Connection] = r
		}
	}
}

func (q *quotaModel) checkThrottle(r *chargedRequest, v *Verdict) {
	var least, most, fetchRate float64
	for k, quota := range QuotaNames {
		if r.usage(quota, 0) == 0 {
			continue
		}
		shortest := math.Inf(1)
		for _, b := range r.buckets[k] {
			shortest, most = min(shortest, q.leastDebt(r, k, b, !r.Unserved)), max(most, q.mostDebt(r, k, b))
			if quota == ConsumerByteRate {
				fetchRate = max(fetchRate, cmp.Or(b.rate, math.Inf(1)))
			}
		}
		least = max(least, shortest)
	}
	if most > 0 {
		most += time.Millisecond.Seconds() // the broker rounds up
	}
	if got := r.Throttle.Seconds(); got < least || got > most {
		v.add(WrongThrottle, Partition{}, nil, "%+v had to be throttled for %.3f to %.3f s; its quotas were %+v",
			*r.MeteredRequest, least, most, r.buckets)
	}
	if r.SeveralBatches && float64(r.BatchBytes) > fetchRate {
		v.add(WrongThrottle, Partition{}, nil, "%+v fetched more than one second of its quota of %v", *r.MeteredRequest,
			fetchRate)
	}
	if r.Throttle > 0 {
		v.Work.Add(WorkThrottled, 1)
	}
}

// checkOverdraft requires that no fetch without a turn is served while its quota is overdrawn, nor a connection's first
// request that counts towards any other quota. Otherwise a client could exceed them by opening connections.
func (q *quotaModel) checkOverdraft(r *chargedRequest, earlier []chargedRequest, turns map[int]int, v *Verdict) {
	for k, quota := range QuotaNames {
		joined := func(e chargedRequest) bool { return e.Connection == r.Connection && e.usage(quota, 0) > 0 }
		if r.usage(quota, 0) == 0 || len(r.buckets[k]) != 1 ||
			quota != ConsumerByteRate && slices.ContainsFunc(earlier, joined) {
			continue
		}
		switch debt := q.leastDebt(r, k, r.buckets[k][0], false); {
		case debt == 0 || r.Unserved:
		case quota == ConsumerByteRate && turns[r.Connection] > 0:
			turns[r.Connection]--
		default:
			v.add(NotMuted, Partition{}, nil, "%+v was served while its %s of %v was overdrawn by %.3f s",
				*r.MeteredRequest, quota, r.buckets[k][0].rate, debt)
		}
	}
}

// lengthBytes is the size field of a request or response, which a broker may or may not count.
const lengthBytes = 4

// leastDebt returns the seconds that b is certainly overdrawn by at r's response. It counts the requests that were
// certainly charged to b before r, as early as they can have been, and with own r itself.
func (q *quotaModel) leastDebt(r *chargedRequest, k int, b quotaBucket, own bool) (debt float64) {
	if b.rate == 0 {
		return 0
	}
	used := 0.0
	for i := range slices.Backward(q.requests) {
		e := &q.requests[i]
		before := e.end < r.Call && e.Broker == r.Broker && len(e.buckets[k]) == 1 && e.buckets[k][0] == b
		if e == r && own || before && !e.Unserved && !q.restarted(r.Broker, e.Call, r.end) {
			used += e.usage(QuotaNames[k], -lengthBytes) / b.rate
			debt = max(debt, min(used-quotaBurst, throttleMax)-q.fastest*float64(r.end-e.Call))
		}
	}
	return debt
}

// mostDebt is the opposite bound: it counts every request that may have been charged to b, as late as it can have been.
func (q *quotaModel) mostDebt(r *chargedRequest, k int, b quotaBucket) (debt float64) {
	if b.rate == 0 {
		return 0
	}
	charged := slices.DeleteFunc(slices.Clone(q.requests), func(e chargedRequest) bool {
		return e.Call > r.end || e.Broker != r.Broker || !slices.Contains(e.buckets[k], b) ||
			q.restarted(r.Broker, e.Call, r.Call)
	})
	slices.SortFunc(charged, func(a, b chargedRequest) int { return cmp.Compare(b.end, a.end) })
	used := 0.0
	for _, e := range charged {
		used += e.usage(QuotaNames[k], 0) / b.rate
		debt = max(debt, used-quotaBurst-q.slowest*float64(max(0, r.Call-e.end)))
	}
	return min(debt, throttleMax)
}

func (q *quotaModel) restarted(broker string, from, to int64) bool {
	return slices.ContainsFunc(q.Syncs, func(s AccessSync) bool {
		return s.Restart && s.Broker == broker && from < s.At && s.At < to
	})
}

// checkMuting requires that r waited out the throttle of the request before it, unless a changed quota ended that.
func (q *quotaModel) checkMuting(throttled, r *chargedRequest, v *Verdict) {
	if throttled == nil || throttled.Throttle == 0 {
		return
	}
	// A pipelined request may be served. A fetch then gets no records, if it was the fetch quota that was exceeded.
	byFetchQuota := slices.Equal(throttled.buckets[slices.Index(QuotaNames[:], RequestPercentage)], []quotaBucket{{}})
	if r.Call < throttled.Return && (r.BatchBytes == 0 || !byFetchQuota) {
		return
	}
	for _, quota := range QuotaNames {
		if len(accessState{q.quotas, throttled.since, r.end}.bucketsOf(throttled.MeteredRequest, quota)) > 1 {
			return
		}
	}
	v.Work.Add(WorkMuted, 1)
	if q.fastest*float64(r.end-throttled.Call) < (throttled.Throttle - time.Millisecond).Seconds() {
		v.add(NotMuted, Partition{}, nil, "%+v was served during the throttle of %+v", *r.MeteredRequest,
			*throttled.MeteredRequest)
	}
}
