package reference

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
	"github.com/weirmq/weir/controller/elastic/scale"
)

// Options describe a run. Start from Day or Short.
type Options struct {
	Seed     uint64
	Workload cost.Workload // its topics are run as one, with all their partitions and clients
	From, To time.Duration // the part of the day that is run, in whole minutes since 00:00
	Prices   cost.Prices   // also gives each node's capacity
	Cloud    Cloud
	Bounds   Bounds

	Layout
	Store        string        // RealisticStore or PlainStore
	StoreLatency time.Duration // the mean of a request, without its transfer and the tail
	Linger       time.Duration // linger.ms of the producers of a tuned run
	Buffer       int64         // their buffer.memory; 0 = tunedBufferBytes

	SpotLosses int // every other one comes without notice
	// ControllerCapacity is 0 for small controller-only nodes. Otherwise the controllers are brokers too, and this is the
	// share of their bandwidth that the balancer and autoscaler may plan with.
	ControllerCapacity float64
	Headroom           scale.Headroom
	Schedule           *scale.Schedule
	SingleThreaded     bool  // see producer
	ByteScale          int64 // real bytes per simulated byte

	Progress func(Sample) // called after each simulated minute, if set
	Log      io.Writer    // for the nodes' logs, if set
}

// FleetMax is the most instances that the autoscaler may run.
const FleetMax = 200

const (
	byteScaleMin  = 1 << 13 // memory and run time double with each halving
	byteScaleFine = 1 << 10 // a record is a real batch of 128 KiB; only for tuned runs
	byteScaleMax  = 1 << 16 // a record stands for 8 MiB
	bufferedMin   = 4       // with room for fewer, a run would show the size of its records more than that of the buffer
	bufferedUsual = 16      // so that a few records for a moved partition do not block their producer

	// Limits that keep a run within hours and some tens of GiB. recordsMax counts each subscription's copy.
	partitionsMax, clientsMax, recordsMax, lossesMax = 4096, 256, 20_000_000, 1000

	dayLosses, shortLosses = 20, 6
	shortRamp, shortMargin = 30 * time.Minute, 5 * time.Minute
	shortLength            = 2*shortRamp + 2*shortMargin
)

// Day returns the options of the whole reference day.
func Day() Options {
	return Options{
		Seed: 1, Workload: costfile.ReferenceWorkload(), To: cost.Day, Prices: costfile.CNYPrices(),
		Cloud: quickCloud(), Bounds: Bounds{LagP99: 5 * time.Second, Lag: deliveryTimeout, Wait: deliveryTimeout},
		SpotLosses: dayLosses, ByteScale: 1 << 15, Zones: 1, StoreLatency: 40 * time.Millisecond,
		Store: RealisticStore,
	}
}

// Short returns the options of one lower peak: the first half hour of the day's first ramp, and the same way down.
func Short() Options {
	const start = 5 * time.Hour
	o := Day()
	base, top := o.Workload.Rate(start), o.Workload.Rate(start+shortRamp)
	o.Workload.Rates = []cost.RatePoint{
		{At: start, Messages: base}, {At: start + shortRamp, Messages: top}, {At: start + 2*shortRamp, Messages: base},
	}
	o.From, o.SpotLosses, o.ByteScale = start-shortMargin, shortLosses, byteScaleMax
	o.To = o.From + shortLength
	return o
}

// ShortOf returns the options of as long a part of a workload's day, from just before its steepest rise.
func ShortOf(w cost.Workload) Options {
	o := Short()
	var start time.Duration
	var steepest float64
	for _, p := range w.Rates {
		if rise := w.Rate(p.At+time.Minute) - p.Messages; rise > steepest {
			start, steepest = p.At.Truncate(time.Minute), rise
		}
	}
	o.Workload, o.From = w, min(max(0, start-shortMargin), cost.Day-shortLength)
	o.To = o.From + shortLength
	return o
}

// SetPeriod selects a part of the day, with its share of the day's spot losses and the short form's byte scale.
func (o *Options) SetPeriod(from, to time.Duration) {
	o.From, o.To, o.SpotLosses = from, to, int(max(0, to-from)*dayLosses/cost.Day)
	if to-from < cost.Day {
		o.ByteScale = byteScaleMax
	}
}

// FitByteScale lowers the byte scale until a record is small beside a producer's buffer, and no larger than a full WAL
// or relay object.
func (o *Options) FitByteScale() {
	if !o.tuned() {
		return
	}
	largest := o.producerBuffer() / bufferedUsual
	if o.ObjectWAL || o.Routing {
		largest = min(largest, o.fullObjectBytes())
	}
	for o.ByteScale > byteScaleFine && byteScale(o.ByteScale).recordBytes() > largest {
		o.ByteScale /= 2
	}
}

// ChooseMachine puts the nodes on the machine of the price table that has the lowest estimate for the whole day.
func (o *Options) ChooseMachine() {
	if o.validateSettings() == nil { // otherwise there is no estimate, and Validate says why
		o.Prices = o.Prices.OnCheapest(o.Workload, o.deployment())
	}
}

func (o *Options) fleetMin() int {
	if o.smallControllers() {
		return fleetMin * o.Zones
	}
	if o.Zones > 1 {
		return max(0, o.deployment().ZoneMinimum()*o.Zones-controllers)
	}
	return 0
}

func (o *Options) smallControllers() bool { return o.ControllerCapacity == 0 }
func (o *Options) partitions() int        { return int(o.Workload.Partitions()) }
func (o *Options) producers() int         { return o.Workload.Topics * max(1, o.Workload.Producers) }

// producerBuffer returns the producers' buffer.memory.
func (o *Options) producerBuffer() int64 {
	if !o.tuned() {
		return bufferBytes
	}
	return cmp.Or(o.Buffer, tunedBufferBytes)
}

// consumers returns the number in each subscription that have a partition.
func (o *Options) consumers() int {
	return min(o.Workload.Topics*max(1, o.Workload.Consumers), o.partitions())
}

// egress returns what brokers send for a produce rate.
func (o *Options) egress(produced float64) float64 {
	return produced * o.deployment().Egress(o.Workload)
}

// spotBrokers returns how many instances carry a multiple of the traffic at a time of day, at the target utilisation.
func (o *Options) spotBrokers(at time.Duration, factor float64) int {
	brokers := cost.Brokers(o.Workload, o.deployment(), o.Prices.Capacity(), factor*o.Workload.ByteRate(at))
	return max(o.fleetMin(), (brokers+o.Zones-1)/o.Zones*o.Zones)
}

// isReference reports whether the traffic is that of the published comparison.
func (o *Options) isReference() bool {
	w, published := &o.Workload, costfile.ReferenceWorkload()
	return slices.Equal(w.Rates, published.Rates) && w.MessageSize == published.MessageSize && w.Subscriptions == 1
}

// Validate checks the options that a user can set. Its errors name the flags of weir sim reference.
func (o *Options) Validate() error {
	if err := o.validateSettings(); err != nil {
		return err
	}
	return o.validateWorkload()
}

func (o *Options) validateSettings() error {
	between := func(flag string, d, limit time.Duration) error {
		if d < 0 || d > limit {
			return fmt.Errorf("--%s %v: must be between 0s and %v", flag, d, limit)
		}
		return nil
	}
	least := int64(byteScaleMin)
	if o.tuned() {
		least = byteScaleFine
	}
	switch {
	case o.Zones < 1 || o.Zones > controllers:
		return fmt.Errorf("--zones %d: must be between 1 and %d", o.Zones, controllers)
	case o.Zones == 1 && (o.Affinity || o.Routing):
		return errors.New("--zone-affinity and --zone-routing need several zones; add --zones 3")
	case o.WALBudget != 0 && !o.ObjectWAL:
		return errors.New("--wal-budget needs --wal object")
	case o.WALBudget != 0 && !(o.WALBudget >= 1 && o.WALBudget <= 100):
		return fmt.Errorf("--wal-budget %v: must be between 1 and 100", o.WALBudget)
	case o.Linger != 0 && !o.tuned():
		return errors.New("--producer-linger needs several zones or --wal object")
	case o.Buffer != 0 && !o.tuned():
		return errors.New("--producer-buffer needs several zones or --wal object; other runs have Java's 32MiB")
	case o.Store != RealisticStore && o.Store != PlainStore:
		return fmt.Errorf("--store %.40q: must be %s or %s", o.Store, RealisticStore, PlainStore)
	case o.StoreLatency < time.Millisecond || o.StoreLatency > time.Second:
		return fmt.Errorf("--store-latency %v: must be between 1ms and 1s", o.StoreLatency)
	case !o.smallControllers() && !(o.ControllerCapacity >= 0.1 && o.ControllerCapacity <= 1):
		return fmt.Errorf("--controller-capacity %v: must be between 0.1 and 1, or 0 for controller-only nodes",
			o.ControllerCapacity)
	case o.ByteScale < least || o.ByteScale > byteScaleMax || bits.OnesCount64(uint64(o.ByteScale)) != 1:
		return fmt.Errorf("--byte-scale %d: must be a power of two from %d to %d", o.ByteScale, least, byteScaleMax)
	case o.producerBuffer() < bufferedMin*byteScale(o.ByteScale).recordBytes():
		return fmt.Errorf("--producer-buffer must hold %d simulated records of %g MiB; raise it, or lower --byte-scale",
			bufferedMin, float64(byteScale(o.ByteScale).recordBytes())/mib)
	case o.From >= o.To:
		return fmt.Errorf("--from %s: must be before --to %s; a run does not pass midnight",
			Clock(int(o.From.Minutes())), Clock(int(o.To.Minutes())))
	case o.SpotLosses < 0 || o.SpotLosses > lossesMax:
		return fmt.Errorf("--spot-losses %d: must be between 0 and %d", o.SpotLosses, lossesMax)
	case o.SpotLosses > 0 && o.To-o.From <= lossMargin:
		return fmt.Errorf("--spot-losses %d: none falls in the last %v, so run for longer", o.SpotLosses, lossMargin)
	case o.Headroom.Brokers > FleetMax:
		return fmt.Errorf("--scale-headroom %s: a run has at most %d instances", &o.Headroom, FleetMax)
	case o.Bounds.Expired < 0:
		return errors.New("--max-expired must not be negative")
	}
	return cmp.Or(
		between("producer-linger", o.Linger, time.Second),
		between("boot", o.Cloud.Boot, 30*time.Minute), between("attach", o.Cloud.Attach, time.Minute),
		between("detach", o.Cloud.Detach, 10*time.Minute), between("max-lag-p99", o.Bounds.LagP99, cost.Day),
		between("max-lag", o.Bounds.Lag, cost.Day), between("max-wait", o.Bounds.Wait, cost.Day))
}

func (o *Options) validateWorkload() error {
	w := &o.Workload
	if w.Partitions() > partitionsMax {
		return fmt.Errorf("--workload: %d partitions in all; a run has at most %d", w.Partitions(), partitionsMax)
	}
	var peak float64
	for at := o.From; at <= o.To; at += time.Minute {
		peak = max(peak, o.egress(w.ByteRate(at)))
	}
	room, recordBytes := targetUtilisation*o.Prices.Capacity(), float64(byteScale(o.ByteScale).recordBytes())
	busiest, records := peak*cumulativeShares(o.partitions(), w.Skew)[0], w.Bytes(o.From, o.To)/recordBytes
	switch clients := o.producers() + w.Subscriptions*o.consumers(); {
	case clients > clientsMax:
		return fmt.Errorf("--workload: %d producers and consumers in all; a run has at most %d", clients, clientsMax)
	case busiest > room:
		return fmt.Errorf("the busiest partition needs %.4g MiB/s at the peak, but a broker carries %.4g; raise "+
			"network-mib-per-second or cores in --prices, or give --workload more partitions or less skew",
			busiest/targetUtilisation/mib, o.Prices.Capacity()/mib)
	case peak > FleetMax*room:
		return fmt.Errorf("--workload: the peak needs %.0f brokers; a run has at most %d", peak/room, FleetMax)
	case records < 2:
		return fmt.Errorf("--workload: the period has less traffic than two simulated records of %g MiB; "+
			"choose another with --from and --to, or raise the rate", recordBytes/mib)
	case records*float64(max(1, w.Subscriptions)) > recordsMax:
		return fmt.Errorf("the run would deliver more than %d simulated records; raise --byte-scale, up to %d, "+
			"or run a part of the day with --from and --to", recordsMax, byteScaleMax)
	}
	return nil
}
