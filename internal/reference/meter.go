package reference

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/cost"
	"github.com/weirmq/weir/internal/fleet"
	"github.com/weirmq/weir/sim"
)

// Sample is one minute of the run. Rates are bytes per second at full scale.
type Sample struct {
	Minute      int     `json:"minute"` // at its end, since 00:00
	Produced    float64 `json:"produced"`
	Consumed    float64 `json:"consumed"`
	Brokers     int     `json:"brokers"`         // serving, controllers included
	Instances   int     `json:"instances"`       // billed, so also those that boot or shut down
	Utilisation float64 `json:"max_utilisation"` // of the busiest node's link
	Lag         float64 `json:"max_lag_seconds"`
	Moves       int     `json:"moves"`
}

// Distribution summarises measurements.
type Distribution struct {
	Mean float64 `json:"mean"`
	P50  float64 `json:"p50"`
	P99  float64 `json:"p99"`
	P999 float64 `json:"p99_9"`
	Max  float64 `json:"max"`
}

// summarise sorts values and returns their distribution in the given unit.
func summarise[T float64 | time.Duration](values []T, unit T) (d Distribution) {
	if len(values) == 0 {
		return d
	}
	slices.Sort(values)
	for _, v := range values {
		d.Mean += float64(v) / float64(unit) / float64(len(values))
	}
	at := func(q float64) float64 {
		return float64(values[int(math.Ceil(q*float64(len(values))))-1]) / float64(unit)
	}
	d.P50, d.P99, d.P999, d.Max = at(0.5), at(0.99), at(0.999), at(1)
	return d
}

// meter samples the run from outside the nodes, from Options.From to Options.To.
type meter struct {
	cluster *cluster
	history *history
	router  *router
	start   host.Time // world time of Options.From

	usage       cost.Usage
	samples     []Sample
	utilisation []float64 // of each node in each minute

	// As of the last sample.
	offered, delivered int64
	lags, moves        int
	links              map[*sim.Machine]link
}

type link struct{ sent, received int64 }

func (m *meter) timeOfDay() time.Duration { return m.cluster.o.From + m.cluster.w.Now().Sub(m.start) }

func (m *meter) begin() {
	m.start, m.moves = m.cluster.w.Now(), m.router.leaderChanges()
	m.cluster.w.After(host.Time(time.Second), m.tick)
}

// tick integrates what is billed by time. It runs every second.
func (m *meter) tick() {
	const hours = 1.0 / 3600
	c, u := m.cluster, &m.usage
	volumes := bootVolumeGiB*(controllers+len(c.fleet.Running())) + walVolumeGiB*len(c.w.SharedNames())
	u.VolumeGiBHours += float64(volumes) * hours
	u.Stored.GiBHours += float64(c.store.stored) / cost.GiB * hours
	u.Overhead.GiBHours += m.overheadGiB() * hours
	now := m.timeOfDay()
	if now%time.Minute == 0 {
		m.sample(now)
	}
	if now < c.o.To {
		c.w.After(host.Time(time.Second), m.tick)
		return
	}
	u.Hours = (c.o.To - c.o.From).Hours()
	u.OnDemandHours = controllers*u.Hours + c.fleet.Billed(fleet.OnDemand).Hours()
	u.SpotHours = c.fleet.Billed(fleet.Spot).Hours()
}

// overheadGiB returns how much more is stored than was produced.
func (m *meter) overheadGiB() float64 {
	return float64(max(0, m.cluster.store.stored-m.history.offered*m.cluster.scale.recordBytes())) / cost.GiB
}

func (m *meter) sample(now time.Duration) {
	c, h := m.cluster, m.history
	rate := func(records int64) float64 { return float64(records*c.scale.recordBytes()) / time.Minute.Seconds() }
	s := Sample{
		Minute: int(now / time.Minute), Produced: rate(h.offered - m.offered), Consumed: rate(h.delivered - m.delivered),
		Brokers: c.serving(), Instances: controllers + len(c.fleet.Running()), Moves: m.router.leaderChanges() - m.moves,
	}
	for _, lag := range h.lags[m.lags:] {
		s.Lag = max(s.Lag, lag.Seconds())
	}
	links := map[*sim.Machine]link{}
	for _, server := range c.servers {
		sent, received := server.machine.Transferred()
		before := m.links[server.machine]
		used := float64(max(sent-before.sent, received-before.received)) / time.Minute.Seconds() / c.o.Prices.Network
		m.utilisation, s.Utilisation = append(m.utilisation, used), max(s.Utilisation, used)
		links[server.machine] = link{sent, received}
	}
	m.offered, m.delivered, m.lags, m.moves, m.links = h.offered, h.delivered, len(h.lags), m.moves+s.Moves, links
	m.samples = append(m.samples, s)
	m.usage.Traffic.PeakIn = max(m.usage.Traffic.PeakIn, s.Produced)
	if c.o.Progress != nil {
		c.o.Progress(s)
	}
}

// fill writes the measurements into a report. It is called once the last record is uploaded, so that all of the
// period's data and requests are billed.
func (m *meter) fill(r *Report) {
	c, u := m.cluster, &m.usage
	produced := float64(m.history.offered * c.scale.recordBytes())
	u.Stored.FinalGiB, u.Requests = float64(c.store.stored)/cost.GiB, c.store.requests(c.w.StoreCounts())
	u.Traffic.InGiB, u.Traffic.OutGiB = produced/cost.GiB, float64(m.history.delivered*c.scale.recordBytes())/cost.GiB
	u.Traffic.PeakOut, u.Traffic.Zones = u.Traffic.PeakIn, 1 // catching up after a failover does not size Kafka
	u.Overhead.FinalGiB = m.overheadGiB()
	r.Usage, r.Samples = *u, m.samples

	var egress int64
	for _, machine := range c.w.Machines() {
		sent, _ := machine.Transferred()
		egress += sent
	}
	r.EgressPerByte = float64(egress) / cmp.Or(produced, 1)
	r.WriteAmplification = float64(c.store.written) / cmp.Or(produced, 1)
	r.Lag, r.Utilisation = summarise(m.history.lags, time.Second), summarise(m.utilisation, 1)
	within, _ := slices.BinarySearch(m.utilisation, targetUtilisation)
	r.WithinTarget = float64(within) / float64(max(1, len(m.utilisation)))
	for _, s := range m.samples {
		r.Moves, r.PeakBrokers = r.Moves+s.Moves, max(r.PeakBrokers, s.Brokers)
	}
	counts := c.fleet.Counts()
	r.Launched, r.Terminated = counts.Launched, counts.Terminated
}
