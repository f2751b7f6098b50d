package fleet

import "github.com/weirmq/weir/host"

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

// Pool is the instances of one market. While it has fewer than Desired, the provider launches more.
type Pool struct {
	Market    Market
	Desired   int
	Instances []Instance // pending, running and terminating
	// Refused is the provider's reason for failing to reach Desired, such as a lack of spot capacity; otherwise empty.
	Refused string
}

// Provider launches and terminates instances. A call that returns an error may still have taken effect.
type Provider interface {
	// Describe returns one pool for each market that the provider offers. The result may lag behind other calls.
	Describe(sc *host.Scope) ([]Pool, error)
	// Resize sets a pool's desired size. Lowering it cancels launches but terminates no instance.
	Resize(sc *host.Scope, market Market, desired int) error
	// Terminate shuts an instance down, with SIGTERM for its broker, and lowers its pool's desired size by one. It
	// does nothing if the instance is terminating or gone.
	Terminate(sc *host.Scope, instance string) error
}
