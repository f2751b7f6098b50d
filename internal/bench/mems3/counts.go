package mems3

import "time"

// Kind is the kind of a request, as a bucket's bill tells them apart.
type Kind string

// The kinds of requests. A batch delete is one Delete.
const (
	Put    Kind = "PUT"
	Get    Kind = "GET"
	Head   Kind = "HEAD"
	List   Kind = "LIST"
	Delete Kind = "DELETE"
)

// Request is a class of requests.
type Request struct {
	Kind   Kind
	Prefix string // the key up to its first slash, such as "wal"; empty for a batch delete
}

// Total is a number of requests and the object bytes that they carried.
type Total struct{ Requests, Bytes int64 }

// Counts has the totals of a store. Failed and abandoned requests count too.
type Counts map[Request]Total

// Since returns what c has more than an earlier reading of the same store.
func (c Counts) Since(earlier Counts) Counts {
	added := Counts{}
	for class, total := range c {
		if before := earlier[class]; total != before {
			added[class] = Total{total.Requests - before.Requests, total.Bytes - before.Bytes}
		}
	}
	return added
}

// Of returns the total of one kind under all prefixes.
func (c Counts) Of(kind Kind) (sum Total) {
	for class, total := range c {
		if class.Kind == kind {
			sum.Requests += total.Requests
			sum.Bytes += total.Bytes
		}
	}
	return sum
}

// The prices of S3 Standard in us-east-1, as in weir's "usd" price table. Deletes are free.
const (
	usdPer1000Puts = 0.005  // PUT and LIST
	usdPer1000Gets = 0.0004 // GET and HEAD
	hoursPerMonth  = 730
)

// USDPerMonth returns the request fees of a month in which the requests of this interval repeat.
func (c Counts) USDPerMonth(interval time.Duration) float64 {
	puts := c.Of(Put).Requests + c.Of(List).Requests
	gets := c.Of(Get).Requests + c.Of(Head).Requests
	usd := (float64(puts)*usdPer1000Puts + float64(gets)*usdPer1000Gets) / 1000
	return usd * hoursPerMonth / interval.Hours()
}

// The prices of S3 Express One Zone in us-east-1, which also charges for the bytes of a request.
const (
	zonalUSDPer1000Puts  = 0.00113
	zonalUSDPer1000Gets  = 0.00003
	zonalUSDPerUploadGiB = 0.0032
	zonalUSDPerReadGiB   = 0.0006
)

// ZonalUSDPerMonth is USDPerMonth at the prices of a zonal store.
func (c Counts) ZonalUSDPerMonth(interval time.Duration) float64 {
	puts := c.Of(Put).Requests + c.Of(List).Requests
	gets := c.Of(Get).Requests + c.Of(Head).Requests
	usd := (float64(puts)*zonalUSDPer1000Puts + float64(gets)*zonalUSDPer1000Gets) / 1000
	usd += (float64(c.Of(Put).Bytes)*zonalUSDPerUploadGiB + float64(c.Of(Get).Bytes)*zonalUSDPerReadGiB) / (1 << 30)
	return usd * hoursPerMonth / interval.Hours()
}
