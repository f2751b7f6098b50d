package reference

import (
	"cmp"
	"fmt"
	"time"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/internal/host"
)

const steadyLength = 15 * time.Second

// steadyWarmUp returns how long the load runs before it is measured. An object WAL must first spend the tokens that it
// has saved while the cluster formed, or the run would show a lower latency and more PUTs than a sustained load has.
func (o *Options) steadyWarmUp() time.Duration {
	if o.ObjectWAL {
		return 25 * time.Second
	}
	return 5 * time.Second
}

// Steady is a second, short simulation of the same cluster, at the period's base rate and with batches of their real
// size. It measures what a few large records cannot show: latency, and the requests that timers pace. A broker that
// gets three scaled records a second writes three WAL objects, where a real one writes ten.
type Steady struct {
	Rate            float64       `json:"bytes_per_second"`
	Brokers         int           `json:"brokers"`
	Acknowledgement Distribution  `json:"acknowledgement_seconds"`
	Delivery        Distribution  `json:"delivery_seconds"`
	CrossedPerByte  float64       `json:"cross_zone_per_byte_in"`
	Relay           cost.Requests `json:"relay_requests_per_broker_second"`
	Readers         float64       `json:"relay_readers_per_broker"`
	WAL             cost.Requests `json:"wal_requests_per_broker_second"`
}

// baseRate returns the period's lowest rate, at which timers and not sizes pace the most objects. It is at least a
// quarter of the mean, because an idle hour would leave nothing to measure.
func (o *Options) baseRate() float64 {
	lowest := o.Workload.ByteRate(o.To)
	for at := o.From; at < o.To; at += time.Minute {
		lowest = min(lowest, o.Workload.ByteRate(at))
	}
	return max(lowest, o.Workload.Bytes(o.From, o.To)/(o.To-o.From).Seconds()/4)
}

func runSteady(o Options) (*Steady, error) {
	s := &Steady{Rate: o.baseRate()}
	o.Workload.Rates = []cost.RatePoint{{Messages: s.Rate / float64(o.Workload.MessageSize)}}
	o.To, o.ByteScale = o.From+o.steadyWarmUp()+steadyLength, byteScaleFine
	r := newRun(&o)
	r.cluster.fleet.SetUnavailable(true) // which keeps the fleet as it is
	err := r.w.Do(r.w.Machine("clients"), func(h host.Host, sc *host.Scope) error { return s.drive(r, h, sc) })
	return s, cmp.Or(err, r.w.Close())
}

func (s *Steady) drive(r *run, h host.Host, sc *host.Scope) error {
	if err := r.start(h, sc); err != nil {
		return err
	}
	c, history := r.cluster, r.history
	warmUp := r.o.steadyWarmUp()
	r.w.After(host.Time(warmUp), func() {
		history.waits, history.lags = nil, nil
		c.store.takeReaders()
		c.store.relay, c.store.wal, c.network.crossed = cost.Requests{}, cost.Requests{}, cost.CrossZone{}
	})
	r.w.After(host.Time(warmUp+steadyLength), func() {
		s.Brokers = len(c.brokers())
		s.Readers = c.store.takeReaders() / float64(max(1, s.Brokers))
		each := 1 / (float64(max(1, s.Brokers)) * steadyLength.Seconds())
		s.Relay, s.WAL = c.store.relay.Scale(each), c.store.wal.Scale(each)
		s.CrossedPerByte = c.network.crossed.Total() * cost.GiB / (s.Rate * steadyLength.Seconds())
	})
	if err := r.offer(h, sc); err != nil {
		return err
	}
	if missing := history.offered - history.settled(); missing > 0 {
		return fmt.Errorf("%d records were not delivered; exits: %q", missing, c.exits)
	}
	s.Acknowledgement, s.Delivery = summarise(history.waits, time.Second), summarise(history.lags, time.Second)
	return nil
}
