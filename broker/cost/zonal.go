package cost

import (
	"math"
	"time"
)

// This file prices the zonal stores in front of an object WAL's bucket. A broker writes a small WAL object to two of
// them, and a large one to the bucket.

const (
	// ZonalCopies is the number of zonal stores to which a broker writes a WAL object.
	ZonalCopies = 2
	// ZonalMarkerInterval is the time between two reads of a store's marker by one broker.
	ZonalMarkerInterval = 2 * time.Second
	// ZonalPutTime is the assumed duration of a small PUT to a zonal store.
	ZonalPutTime = 6 * time.Millisecond
	// zonalStoredHours is how long each uploaded byte is billed as stored. A WAL object lives for seconds, but some
	// sources give S3 Express One Zone a minimum of an hour.
	zonalStoredHours = 1

	// The estimate follows a broker for zonalWarmUp WAL objects, so that their size settles, and averages the next
	// zonalSamples.
	zonalWarmUp  = 32
	zonalSamples = 120
)

// ZonalPrices are the prices of one zonal store.
type ZonalPrices struct {
	Given     bool    `json:"given"` // otherwise see Prices.EffectiveZonal
	Put       float64 `json:"put_per_1000"`
	Get       float64 `json:"get_per_1000"`
	Upload    float64 `json:"upload_per_gib"`
	Retrieval float64 `json:"retrieval_per_gib"`
	Storage   float64 `json:"storage_per_gib_month"`
}

// EffectiveZonal returns the prices at which zonal stores are billed: their own, or else those of a separate WAL store,
// or else the bucket's request prices. Given is false only in the last case.
func (p Prices) EffectiveZonal() ZonalPrices {
	if p.Zonal.Given {
		return p.Zonal
	}
	if w := p.WALStore; w.Given {
		return ZonalPrices{Given: true, Put: w.Put, Get: w.Get, Upload: w.Upload, Retrieval: w.Retrieval}
	}
	return ZonalPrices{Put: p.Put, Get: p.Get}
}

// ZonalCost returns the part of a bill's requests that the zonal stores charge, including their storage.
func (p Prices) ZonalCost(u WALStoreUsage) float64 {
	z := p.EffectiveZonal()
	amount := (u.Requests.Put*z.Put + u.Requests.Get*z.Get + u.Requests.Delete*p.Delete) / 1000
	amount += u.UploadGiB*z.Upload + u.RetrievalGiB*z.Retrieval
	if z.Storage > 0 {
		amount += u.UploadGiB * zonalStoredHours * z.Storage / p.MonthHours
	}
	return amount
}

// ZonalRule says which WAL objects go to the zonal stores, and what they take from the request budget. A PUT to the
// bucket takes one token.
type ZonalRule struct {
	MaxBytes     int64   // larger objects go to the bucket
	Tokens       float64 // for each object
	TokensPerMiB float64
}

// DefaultZonalRule returns the server's default, which follows the prices of S3 Express One Zone and S3 Standard.
func DefaultZonalRule() ZonalRule {
	return ZonalRule{MaxBytes: 448 << 10, Tokens: 0.45, TokensPerMiB: 1.25}
}

// MatchingZonalRule returns the rule under which a token costs the same in the zonal stores as in the bucket, and each
// object goes where it is cheaper. There is no such rule if the bucket's requests are free.
func (p Prices) MatchingZonalRule() (rule ZonalRule, ok bool) {
	token := p.perRequest(Requests{Put: 1, Delete: 1})
	if token == 0 {
		return ZonalRule{}, false
	}
	rule.Tokens = ZonalCopies * p.ZonalCost(WALStoreUsage{Requests: Requests{Put: 1, Delete: 1}}) / token
	rule.TokensPerMiB = ZonalCopies * p.ZonalCost(WALStoreUsage{UploadGiB: 1.0 / 1024}) / token
	if rule.Tokens < 1 {
		rule.MaxBytes = int64(min((1-rule.Tokens)/rule.TokensPerMiB*(1<<20), walObjectBytes))
	}
	return rule, true
}

// walRates is what one object WAL writes per second.
type walRates struct {
	bucketPuts   float64
	zonalObjects float64 // each is ZonalCopies PUTs
	zonalBytes   float64 // of one copy
}

// walRates returns what a broker writes that receives byteRate, which is positive.
//
// With zonal stores, an object's size sets its tokens, the tokens set the wait for the next object, and that wait sets
// the next object's size. Under the default rule the size settles, but under others the objects may alternate between
// the stores and the bucket, so this follows them one by one.
func (m model) walRates(byteRate float64) walRates {
	gap := float64(m.MessageSize) / byteRate
	budget := m.EffectiveWALBudget()
	full := walObjectBytes
	if m.WALBudget > 0 {
		full = walGrownBytes
	}
	rate := walPutRate(m.WALCommit, budget, full, m.WALPutTime, byteRate, gap)
	if m.ZonalStores == 0 {
		return walRates{bucketPuts: rate}
	}
	var sum walRates
	var seconds float64
	for i := range zonalWarmUp + zonalSamples {
		if i == zonalWarmUp {
			sum = walRates{}
			seconds = 0
		}
		seconds += 1 / rate
		size := math.Round(byteRate / rate)
		if size > float64(m.ZonalRule.MaxBytes) {
			sum.bucketPuts++
			rate = walPutRate(m.WALCommit, budget, full, m.WALPutTime, byteRate, gap)
			continue
		}
		sum.zonalObjects++
		sum.zonalBytes += size
		tokens := m.ZonalRule.Tokens + m.ZonalRule.TokensPerMiB*size/(1<<20)
		rate = walPutRate(m.WALCommit, budget/tokens, full, ZonalPutTime, byteRate, gap)
	}
	return walRates{sum.bucketPuts / seconds, sum.zonalObjects / seconds, sum.zonalBytes / seconds}
}

// secondCopyShare returns the share of its records that a fully loaded broker sends to the zonal stores, and so sends
// once more than Deployment.Egress says. Under a request budget that is usually none, because its objects are large.
func (m model) secondCopyShare() float64 {
	if !m.ObjectWAL || m.ZonalStores == 0 {
		return 0
	}
	byteRate := m.brokerEgress / (m.Egress(m.Workload) + ZonalCopies - 1)
	return m.walRates(byteRate).zonalBytes / byteRate
}

// addWALMinute adds one minute's WAL objects and marker reads to u, without the DELETEs.
func (m model) addWALMinute(u *Usage, byteRate float64, brokers int) {
	markers := float64((brokers + m.servingControllers()) * m.ZonalStores)
	u.Zonal.Requests.Get += 60 * markers / ZonalMarkerInterval.Seconds()
	if byteRate == 0 {
		return
	}
	writers := m.writers(byteRate, brokers)
	rates := m.walRates(byteRate / writers)
	u.Requests.Put += 60 * writers * rates.bucketPuts
	u.Zonal.Requests.Put += 60 * writers * ZonalCopies * rates.zonalObjects
	u.Zonal.UploadGiB += 60 * writers * ZonalCopies * rates.zonalBytes / GiB
}
