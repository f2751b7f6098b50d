package coordinator

import (
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/tenant"
)

// An account is divided among its tenants again when its size has changed by 1/stalePart and staleBytes, or its changes
// add up to churnFactor times its size. So the counting costs a constant for each byte that changes, and its error is
// well below the sixteenth that a tenant leaves.
const stalePart, staleBytes, churnFactor = 64, 4 << 10, 4

// Weigher reports the stored name and the approximate bytes of each item of an account.
type Weigher func(report func(name string, bytes int))

// census is how an account was last divided among tenants.
type census struct {
	weigh    Weigher
	byTenant map[tenant.Namespace]int64 // nil until a tenant has used the account
	counted  int64                      // Account.held at that time
	churn    int64                      // the sum of the changes since
}

// WeighWith makes the account's bytes count for the tenants of its items. Set and Load may call weigh.
func (a *Account) WeighWith(weigh Weigher) { a.weigh = weigh }

func distance(a, b int64) int64 { return max(a-b, b-a) }

func (a *Account) recountIfStale() {
	resized := a.held == 0 || distance(a.held, a.counted) > max(a.counted/stalePart, staleBytes)
	if a.byTenant != nil && (resized || a.churn > churnFactor*a.held) {
		a.recount()
	}
}

// recount divides the bytes in proportion to the weights.
func (a *Account) recount() {
	next := map[tenant.Namespace]int64{}
	var total int64
	if a.held > 0 && a.weigh != nil {
		a.weigh(func(name string, bytes int) {
			next[tenant.Of(name)] += int64(bytes)
			total += int64(bytes)
		})
	}
	delete(next, "")
	for _, n := range slices.Sorted(maps.Keys(next)) {
		weight := next[n]
		next[n] = int64(float64(a.held) * float64(weight) / float64(max(total, 1)))
		a.For(clientmem.OwnerOf(n), 0).Attribute(next[n] - a.byTenant[n])
		delete(a.byTenant, n)
	}
	for _, n := range slices.Sorted(maps.Keys(a.byTenant)) {
		bytes := a.byTenant[n]
		a.For(clientmem.OwnerOf(n), 0).Attribute(-bytes)
	}
	a.counted, a.churn = a.held, 0
	if a.byTenant != nil || len(next) > 0 {
		a.byTenant = next
	}
}

// FreeFor is Free for the tenant of a stored name. A heavy tenant keeps at least half of the room for growth. That may
// use up the room for newcomers, so those of a light tenant get a part of the other half.
func (a *Account) FreeFor(name string) (newcomers, growth int) {
	newcomers, growth = a.Free()
	n := tenant.Of(name)
	if n == "" {
		return newcomers, growth
	}
	if a.byTenant == nil {
		a.byTenant = map[tenant.Namespace]int64{}
	}
	share, room := a.For(clientmem.OwnerOf(n), 0), int64(growth)
	limit := share.Limit()
	whileLight := min(room-limit/32, limit/64-share.Held())
	return int(max(0, share.FairPart(int64(newcomers)), whileLight)), int(max(0, share.FairPart(room), room-limit/16))
}
