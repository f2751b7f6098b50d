package reference

import (
	"fmt"
	"io"
	"math/bits"
	"time"

	"github.com/weirmq/weir/internal/cost"
	"github.com/weirmq/weir/internal/cost/costfile"
)

// Options describe a run. Start from Day or Short.
type Options struct {
	Seed     uint64
	Workload cost.Workload // one topic and one subscription
	From, To time.Duration // the part of the day that is run, in whole minutes since 00:00
	Prices   cost.Prices   // also gives each node's bandwidth

	SpotLosses int // every other one comes without notice
	// ControllerCapacity is the share of a controller's bandwidth that the balancer and autoscaler may plan with.
	ControllerCapacity float64
	ByteScale          int64 // real bytes per simulated byte

	Progress func(Sample) // called after each simulated minute, if set
	Log      io.Writer    // for the nodes' logs, if set
}

const (
	byteScaleMin = 1 << 13 // memory and run time double with each halving
	byteScaleMax = 1 << 16
)

// Day returns the options of the whole reference day.
func Day() Options {
	return Options{
		Seed: 1, Workload: costfile.ReferenceWorkload(), To: cost.Day, Prices: costfile.DefaultPrices(),
		SpotLosses: 20, ControllerCapacity: 0.6, ByteScale: 1 << 15,
	}
}

// Short returns the options of one lower peak: the first half hour of the day's first ramp, and the same way down.
func Short() Options {
	const start, ramp, margin = 5 * time.Hour, 30 * time.Minute, 5 * time.Minute
	o := Day()
	base, top := o.Workload.Rate(start), o.Workload.Rate(start+ramp)
	o.Workload.Rates = []cost.RatePoint{
		{At: start, Messages: base}, {At: start + ramp, Messages: top}, {At: start + 2*ramp, Messages: base},
	}
	o.From, o.To, o.SpotLosses, o.ByteScale = start-margin, start+2*ramp+margin, 6, byteScaleMax
	return o
}

// Validate checks the options that a user can set. Its errors name the flags of weir sim reference.
func (o *Options) Validate() error {
	perPartition := egressPerByte * o.Workload.PeakByteRate() / float64(o.Workload.PartitionsPerTopic)
	switch {
	case !(o.ControllerCapacity >= 0.1 && o.ControllerCapacity <= 1):
		return fmt.Errorf("--controller-capacity %v: must be between 0.1 and 1", o.ControllerCapacity)
	case o.ByteScale < byteScaleMin || o.ByteScale > byteScaleMax || bits.OnesCount64(uint64(o.ByteScale)) != 1:
		return fmt.Errorf("--byte-scale %d: must be a power of two from %d to %d", o.ByteScale, byteScaleMin, byteScaleMax)
	case perPartition > targetUtilisation*o.Prices.Network:
		return fmt.Errorf("--prices: network-mib-per-second is %.4g, but one partition needs %.4g at the peak",
			o.Prices.Network/mib, perPartition/targetUtilisation/mib)
	}
	return nil
}
