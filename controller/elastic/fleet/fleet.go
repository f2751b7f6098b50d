package fleet

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/internal/host"
)

// Market is how an instance is bought.
type Market uint8

const (
	// OnDemand instances run until they are terminated.
	OnDemand Market = iota
	// Spot instances are cheaper, but the provider may refuse or reclaim them.
	Spot
)

func (m Market) String() string {
	if m == Spot {
		return "spot"
	}
	return "on-demand"
}

// Instance is a machine that runs, or is about to run, one broker.
type Instance struct {
	ID          string // the broker's --instance-id; never reused
	Terminating bool   // it no longer counts towards Pool.Desired
}

// Key identifies a pool.
type Key struct {
	Zone   string
	Market Market
}

func (k Key) String() string {
	if k.Zone == "" {
		return fmt.Sprintf("%s pool", k.Market)
	}
	return fmt.Sprintf("%s pool of zone %s", k.Market, k.Zone)
}

// Keys returns a key for each zone and market, or for each market if there are no zones.
func Keys(zones []string) (keys []Key) {
	if len(zones) == 0 {
		zones = []string{""}
	}
	for _, zone := range zones {
		keys = append(keys, Key{zone, OnDemand}, Key{zone, Spot})
	}
	return keys
}

// Pool is the instances of one zone and market. While it has fewer than Desired, the provider launches more.
type Pool struct {
	// Zone is the rack of its brokers. If the provider chooses the zones, it is empty in all pools.
	Zone      string `json:",omitempty"`
	Market    Market
	Desired   int
	Instances []Instance // pending, running and terminating
	// Refused is the provider's reason for failing to reach Desired, such as a lack of spot capacity; otherwise empty.
	Refused string
	// Waiting has the future instance IDs of the launches that Refused is about, if the provider cannot tell whether a
	// machine is booting for them.
	Waiting []string `json:",omitempty"`
	// Error is why the provider cannot describe or safely change this pool, whose size and instances are then unknown.
	Error string `json:",omitempty"`
}

// Provider launches and terminates instances. A call that returns an error may still have taken effect.
type Provider interface {
	// Describe returns one pool for each zone and market on offer. The result may lag behind other calls.
	// It fails only if it can describe no pool; see DescribeEach.
	Describe(sc *host.Scope) ([]Pool, error)
	// Resize sets a pool's desired size. Lowering it cancels launches but terminates no instance.
	Resize(sc *host.Scope, market Market, desired int) error
	// Terminate shuts an instance down, with SIGTERM for its broker, and lowers its pool's desired size by one. It
	// does nothing if the instance is terminating or gone.
	Terminate(sc *host.Scope, instance string) error
}

// Zoned is a Provider whose pools can have zones.
type Zoned interface {
	Provider
	// ResizeIn is Resize for the pool of one zone.
	ResizeIn(sc *host.Scope, zone string, market Market, desired int) error
}

// Resize sets the desired size of a pool, with or without a zone.
func Resize(sc *host.Scope, p Provider, pool Key, desired int) error {
	if pool.Zone == "" {
		return p.Resize(sc, pool.Market, desired)
	}
	zoned, ok := p.(Zoned)
	if !ok {
		return fmt.Errorf("provider %T describes a %s but has no method ResizeIn", p, pool)
	}
	return zoned.ResizeIn(sc, pool.Zone, pool.Market, desired)
}

// DescribeEach implements Provider.Describe for a provider that asks for each of n pools in turn. describe must set the
// zone and market even if it fails, and must leave time for the other pools.
func DescribeEach(n int, describe func(i int) (Pool, error)) ([]Pool, error) {
	var pools []Pool
	var errs []error
	for i := range n {
		pool, err := describe(i)
		if err != nil {
			errs = append(errs, err)
			pool = Pool{Zone: pool.Zone, Market: pool.Market, Error: err.Error()}
		}
		pools = append(pools, pool)
	}
	if len(errs) == n {
		return nil, errors.Join(errs...)
	}
	return pools, nil
}
