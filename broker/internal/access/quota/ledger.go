package quota

import (
	"crypto/sha256"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

const (
	// Burst is how much unused quota a client can save up. It equals Kafka's default measurement window.
	Burst = 10 * time.Second
	// tenantBurst is Burst for a tenant's quota. It is shorter because that quota protects other tenants, whose writes
	// wait behind a burst.
	tenantBurst = time.Second
	// ThrottleMax bounds a throttle; usage beyond it is forgiven.
	ThrottleMax = 10 * time.Minute
	// LimitsValid is how long the result of Ledger.Limits may be used. Buckets are kept for longer than that.
	LimitsValid = time.Second
	// useIntervalMin keeps Ledger.Use from taking a single request for a high rate.
	useIntervalMin = time.Second
	// bucketsMax bounds the time that a sweep takes.
	bucketsMax = 100_000
	// bucketBytes is the memory of a bucket with its entries in the ledger.
	bucketBytes = 280
)

// Bucket is the token bucket of one quota for the clients that share it. It is safe for concurrent use.
type Bucket struct {
	key    bucketKey
	paidAt atomic.Int64 // the host.Time at which the rate has covered all usage so far
	spent  atomic.Int64 // the time.Duration in which the rate covers the usage since Ledger.Use last measured it
	seen   host.Time    // when Limits last returned it
	// outer is the bucket of the clients' tenant, if both have a quota. Usage counts for both, and the stricter decides.
	outer atomic.Pointer[Bucket]
}

// Rate returns the quota in units per second.
func (b *Bucket) Rate() float64 {
	if outer := b.outer.Load(); outer != nil {
		return min(b.key.rate, outer.Rate())
	}
	return b.key.rate
}

// PaidAt returns when the rate has covered all usage so far. Until then the bucket is overdrawn.
func (b *Bucket) PaidAt() host.Time {
	if outer := b.outer.Load(); outer != nil {
		return max(host.Time(b.paidAt.Load()), outer.PaidAt())
	}
	return host.Time(b.paidAt.Load())
}

// Charge records usage and returns until when the client is throttled. A time that is not after now means no throttle.
func (b *Bucket) Charge(now host.Time, units float64) host.Time {
	if outer := b.outer.Load(); outer != nil {
		return max(b.charge(now, units), outer.charge(now, units))
	}
	return b.charge(now, units)
}

func (b *Bucket) charge(now host.Time, units float64) host.Time {
	cost := time.Duration(min(units/b.key.rate*float64(time.Second), float64(Burst+ThrottleMax)))
	b.spent.Add(int64(cost))
	for {
		old := b.paidAt.Load()
		next := min(max(host.Time(old), now.Add(-b.key.burst())).Add(cost), now.Add(ThrottleMax))
		if b.paidAt.CompareAndSwap(old, int64(next)) {
			return next
		}
	}
}

// Limits holds the buckets of one client by kind; nil is unlimited.
type Limits [Kinds]*Bucket

// bucketKey includes the rate, so that a changed quota starts without the debt of the old one.
type bucketKey struct {
	kind  Kind
	rate  float64
	group [sha256.Size]byte // a hash, because a client id may have 32 KiB; zero for the overflow bucket
	// namespace keeps tenants apart that use the same client id, or overflow. A tenant's own bucket has no group.
	namespace tenant.Namespace
	ofTenant  bool
	outerRate float64 // the rate of the tenant's bucket, or 0
}

func (k bucketKey) burst() time.Duration {
	if k.ofTenant {
		return tenantBurst
	}
	return Burst
}

// Ledger holds the buckets of the clients that were recently active. The zero value is empty. It is not safe for
// concurrent use.
type Ledger struct {
	Memory clientmem.Share

	buckets map[bucketKey]*Bucket
	list    []*Bucket // the same, in a fixed order
	swept   host.Time

	use      float64 // see Use
	measured host.Time
}

// Limits returns the buckets that apply to a client. While the ledger is full, new clients with equal quotas share one
// overflow bucket.
func (l *Ledger) Limits(now host.Time, t *Table, c Client) (limits Limits) {
	if now.Sub(l.swept) >= Burst {
		l.sweep(now)
	}
	for k := range Kinds {
		shared := t.tenants[c.Namespace][k]
		if shared > 0 {
			limits[k] = l.bucket(now, bucketKey{kind: k, rate: shared, namespace: c.Namespace, ofTenant: true})
		}
		if rate, group := t.resolve(c, k); rate > 0 {
			own := l.bucket(now, bucketKey{
				kind: k, rate: rate, group: sha256.Sum256([]byte(group.String())), namespace: c.Namespace, outerRate: shared,
			})
			own.outer.Store(limits[k])
			limits[k] = own
		}
	}
	return limits
}

func (l *Ledger) bucket(now host.Time, key bucketKey) *Bucket {
	if l.buckets[key] == nil && (len(l.buckets) >= bucketsMax || !l.Memory.Fits(bucketBytes)) {
		clear(key.group[:])
	}
	b := l.buckets[key]
	if b == nil {
		if l.buckets == nil {
			l.buckets = map[bucketKey]*Bucket{}
		}
		b = &Bucket{key: key}
		b.paidAt.Store(int64(now.Add(-key.burst())))
		l.buckets[key], l.list = b, append(l.list, b)
		l.Memory.Add(bucketBytes)
	}
	b.seen = now
	return b
}

// Use returns the largest share that clients have used of a quota since the previous call. It is at least 1 while any
// of them is throttled, although those send nothing meanwhile.
func (l *Ledger) Use(now host.Time) float64 {
	elapsed := now.Sub(l.measured)
	if elapsed < useIntervalMin {
		return l.use
	}
	l.measured = now
	l.use = 0
	for _, b := range l.list {
		l.use = max(l.use, float64(b.spent.Swap(0))/float64(elapsed))
		if host.Time(b.paidAt.Load()) > now {
			l.use = max(l.use, 1)
		}
	}
	return l.use
}

// sweep drops the buckets that are unused and have refilled, because a new bucket would behave the same.
func (l *Ledger) sweep(now host.Time) {
	l.swept = now
	l.list = slices.DeleteFunc(l.list, func(b *Bucket) bool {
		unused := now.Sub(max(b.seen, host.Time(b.paidAt.Load()))) >= Burst
		if unused {
			delete(l.buckets, b.key)
			l.Memory.Add(-bucketBytes)
		}
		return unused
	})
}
