package reference

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// Sample is one minute of the run. Rates are bytes per second at full scale.
type Sample struct {
	Minute      int     `json:"minute"`   // at its end, since 00:00
	Produced    float64 `json:"produced"` // offered to the producers
	Consumed    float64 `json:"consumed"`
	Brokers     int     `json:"brokers"`         // serving; controllers only if they are brokers too
	Instances   int     `json:"instances"`       // billed, so also those that boot or shut down
	Utilisation float64 `json:"max_utilisation"` // of the busiest node's link
	Lag         float64 `json:"max_lag_seconds"`
	Wait        float64 `json:"max_producer_wait_seconds"`
	Expired     int64   `json:"expired_records"`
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

	unbilled      time.Duration // spot instance time before start
	backlog       backlog
	brokerSeconds float64        // of serving brokers
	readerSeconds float64        // of each relayReader
	extrapolation *extrapolation // nil if the run makes every request

	// As of the last sample.
	offered, delivered, expired int64
	lags, waits, moves          int
	links                       map[*sim.Machine]link
}

// backlogAge is the age, in seconds, above which the records on their way count as a backlog.
const backlogAge = 2

// backlog times the stretches in which more records are on their way than were offered in the last backlogAge seconds.
type backlog struct {
	offered          [backlogAge]int64 // by each of the last seconds, oldest first
	seconds, longest int
}

func (b *backlog) tick(h *history) {
	b.seconds++
	if h.settled() >= b.offered[0] {
		b.seconds = 0
	}
	b.longest = max(b.longest, b.seconds)
	copy(b.offered[:], b.offered[1:])
	b.offered[backlogAge-1] = h.offered
}

type link struct{ sent, received int64 }

func (m *meter) timeOfDay() time.Duration { return m.cluster.o.From + m.cluster.w.Now().Sub(m.start) }

func (m *meter) begin() {
	m.start, m.moves = m.cluster.w.Now(), m.router.leaderChanges()
	m.cluster.network.crossed = cost.CrossZone{}
	clear(m.cluster.store.puts)
	m.unbilled = m.cluster.fleet.Billed(fleet.Spot)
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
	m.brokerSeconds += float64(len(c.brokers()))
	m.backlog.tick(m.history)
	now := m.timeOfDay()
	if now%steadyLength == 0 {
		m.countObjects()
	}
	if now%time.Minute == 0 {
		m.sample(now)
	}
	if now < c.o.To {
		c.w.After(host.Time(time.Second), m.tick)
		return
	}
	u.Hours = (c.o.To - c.o.From).Hours()
	u.OnDemandHours = controllers*u.Hours + c.fleet.Billed(fleet.OnDemand).Hours()
	if c.o.smallControllers() {
		u.ControllerHours = controllers * u.Hours
	}
	u.SpotHours = (c.fleet.Billed(fleet.Spot) - m.unbilled).Hours()
}

// countObjects accounts for the WAL and relay objects of the last steadyLength.
func (m *meter) countObjects() {
	store := m.cluster.store
	defer clear(store.puts)
	readers := store.takeReaders()
	m.readerSeconds += readers * steadyLength.Seconds()
	if m.extrapolation == nil {
		return
	}
	var made []puts
	for _, s := range m.cluster.brokers() {
		made = append(made, store.puts[s.machine.Name()])
	}
	m.extrapolation.add(made, readers)
}

// overheadGiB returns how much more is stored than was produced.
func (m *meter) overheadGiB() float64 {
	return float64(max(0, m.cluster.store.stored-m.history.acked*m.cluster.scale.recordBytes())) / cost.GiB
}

func (m *meter) sample(now time.Duration) {
	c, h := m.cluster, m.history
	rate := func(records int64) float64 { return float64(records*c.scale.recordBytes()) / time.Minute.Seconds() }
	s := Sample{
		Minute: int(now / time.Minute), Produced: rate(h.offered - m.offered), Consumed: rate(h.delivered - m.delivered),
		Brokers: len(c.brokers()), Instances: controllers + len(c.fleet.Running()),
		Moves: m.router.leaderChanges() - m.moves, Expired: h.expired() - m.expired,
	}
	for _, lag := range h.lags[m.lags:] {
		s.Lag = max(s.Lag, lag.Seconds())
	}
	for _, wait := range h.waits[m.waits:] {
		s.Wait = max(s.Wait, wait.Seconds())
	}
	links := map[*sim.Machine]link{}
	for _, server := range c.servers {
		if !c.isBroker(server) {
			continue
		}
		sent, received := server.machine.Transferred()
		before := m.links[server.machine]
		used := float64(max(sent-before.sent, received-before.received)) / time.Minute.Seconds() / c.o.Prices.Capacity()
		m.utilisation, s.Utilisation = append(m.utilisation, used), max(s.Utilisation, used)
		links[server.machine] = link{sent, received}
	}
	m.offered, m.delivered, m.lags, m.moves, m.links = h.offered, h.delivered, len(h.lags), m.moves+s.Moves, links
	m.expired, m.waits = h.expired(), len(h.waits)
	m.samples = append(m.samples, s)
	var hour float64
	for _, minute := range m.samples[max(0, len(m.samples)-60):] {
		hour += minute.Produced * time.Minute.Seconds() / cost.GiB
	}
	t := &m.usage.Traffic
	t.PeakIn, t.PeakHourGiB = max(t.PeakIn, s.Produced), max(t.PeakHourGiB, hour)
	if c.o.Progress != nil {
		c.o.Progress(s)
	}
}

// fill writes the measurements into a report. It is called once the last record is uploaded, so that all of the
// period's data and requests are billed.
func (m *meter) fill(r *Report) {
	c, u := m.cluster, &m.usage
	produced := float64(m.history.acked * c.scale.recordBytes())
	u.Stored.FinalGiB, u.Requests = float64(c.store.stored)/cost.GiB, c.store.requests(c.w.StoreCounts())
	u.Traffic.InGiB, u.Traffic.OutGiB = produced/cost.GiB, float64(m.history.delivered*c.scale.recordBytes())/cost.GiB
	// Catching up after a failover does not size Kafka.
	u.Traffic.PeakOut, u.Traffic.Zones = u.Traffic.PeakIn*float64(c.o.Workload.Subscriptions), c.o.Zones
	if c.o.tuned() {
		m.fillLayout(r)
	}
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
	r.Wait, r.Blocked = summarise(m.history.waits, time.Second), summarise(m.history.blocked, time.Second)
	r.Backlog = m.backlog.longest
	within, _ := slices.BinarySearch(m.utilisation, targetUtilisation)
	r.WithinTarget = float64(within) / float64(max(1, len(m.utilisation)))
	for _, s := range m.samples {
		r.Moves, r.PeakBrokers = r.Moves+s.Moves, max(r.PeakBrokers, s.Brokers)
	}
	counts := c.fleet.Counts()
	r.Launched, r.Terminated = counts.Launched, counts.Terminated
}

// fillLayout adds the usage that only several zones or an object WAL have.
func (m *meter) fillLayout(r *Report) {
	c, u := m.cluster, &m.usage
	u.Relay = c.store.relay
	if c.o.Zones > 1 {
		u.Traffic.Crossed, u.Traffic.Keyless = new(c.network.crossed), !c.o.Workload.Keyed
	}
	r.RelayReaders = m.readerSeconds / max(1, m.brokerSeconds)
	if m.extrapolation == nil {
		return
	}
	relay, wal := m.extrapolation.missing(c.store.relay.Get)
	r.Extrapolated = relay.Add(wal)
	u.Relay, u.Requests = u.Relay.Add(relay), u.Requests.Add(r.Extrapolated)
}
