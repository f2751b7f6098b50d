package cost

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// peakWindow is the time over which a rate must last to count as the peak for which Kafka is sized.
const peakWindow = time.Minute

// Meter adds up what a cluster uses between its first and its last sample. The zero value is ready to use.
type Meter struct {
	first, last time.Duration
	nodes       map[int32]*nodeMeter
	topics      map[string]*TopicUsage
	streams     map[uint64]*TopicUsage
	unnamed     map[uint64]transfer // the traffic of streams that no inventory has listed yet

	wals, stored, overhead Size // WAL volumes, the object store, and its bytes beyond retained records
	requests               Requests
	walStore, zonal        WALStoreUsage
	total, peak            transfer
	window                 transfer // since windowStart
	windowStart            time.Duration
	fanOut, windowFanOut   float64 // fan-out bytes, which total and window lack; see FanOut
	connections            int     // the most in one sample
	zones                  int
	byZone                 ZoneUsage
	unmeasured             uint64 // Inventory.UnmeasuredBytes of the last sample
	closed                 int    // partitions whose counters disappeared between two readings
}

// transfer is record bytes produced and fetched, or their rates.
type transfer struct{ in, out float64 }

func (t transfer) plus(o transfer) transfer      { return transfer{t.in + o.in, t.out + o.out} }
func (t transfer) times(factor float64) transfer { return transfer{t.in * factor, t.out * factor} }

// nodeMeter is a Meter's record of one node id.
type nodeMeter struct {
	present bool // in the last sample
	late    bool // it was not in the first sample, so all that its counters show belongs to the measurement
	reading *Reading
	readAt  time.Duration

	onDemand, spot, volume float64       // hours and GiB-hours
	controller             float64       // the part of onDemand as a controller-only node
	unpriced               time.Duration // present, but not yet covered by a reading
	missed                 time.Duration // present, with traffic and requests unknown
	problem                string
	restarts               int
}

// Add records a sample. at may count from any origin and must not decrease. A node is charged from halfway between the
// samples around its arrival until halfway between those around its departure.
func (m *Meter) Add(at time.Duration, s Sample) {
	started := m.nodes != nil
	if !started {
		m.first, m.last, m.windowStart = at, at, at
		m.nodes, m.unnamed = map[int32]*nodeMeter{}, map[uint64]transfer{}
		m.topics, m.streams = map[string]*TopicUsage{}, map[uint64]*TopicUsage{}
	}
	step := at - m.last
	m.last = at
	m.addInventory(step.Hours(), s.Inventory)
	for _, id := range slices.Sorted(maps.Keys(m.nodes)) {
		if n := m.nodes[id]; n.present {
			n.present, n.unpriced = false, n.unpriced+step/2
		}
	}
	connections := 0
	for _, sample := range s.Nodes {
		n := m.nodes[sample.Node]
		if n == nil {
			n = &nodeMeter{late: started}
			m.nodes[sample.Node] = n
		}
		n.present, n.unpriced = true, n.unpriced+step/2
		if sample.Reading == nil {
			n.problem = sample.Problem
		} else {
			m.addReading(n, sample.Reading, step)
			connections += sample.Reading.Listeners.Connections
		}
	}
	m.byZone.countUnknown(s.Nodes)
	m.connections = max(m.connections, connections)
	if length := at - m.windowStart; length >= peakWindow {
		rate := m.window.plus(transfer{out: max(0, m.windowFanOut)}).times(1 / length.Seconds())
		m.peak = transfer{max(m.peak.in, rate.in), max(m.peak.out, rate.out)}
		m.window, m.windowFanOut, m.windowStart = transfer{}, 0, at
	}
}

func (m *Meter) addInventory(hours float64, inv Inventory) {
	sizes, retained := map[string]float64{}, 0.0
	for _, t := range inv.Topics {
		topic := m.topics[t.Name]
		if topic == nil {
			topic = &TopicUsage{Name: t.Name}
			m.topics[t.Name] = topic
		}
		topic.Partitions = len(t.Streams)
		for _, stream := range t.Streams {
			m.streams[stream] = topic
			if early, ok := m.unnamed[stream]; ok {
				topic.addTraffic(early)
				delete(m.unnamed, stream)
			}
		}
		sizes[t.Name] = t.Bytes
		retained += t.Bytes
	}
	for _, name := range slices.Sorted(maps.Keys(m.topics)) {
		m.topics[name].Stored.advance(hours, sizes[name]/GiB)
	}
	stored := max(float64(inv.StoredBytes), retained)
	m.stored.advance(hours, stored/GiB)
	m.overhead.advance(hours, (stored-retained)/GiB)
	m.wals.advance(hours, float64(inv.WALBytes)/GiB)
	m.zones, m.unmeasured = max(m.zones, inv.Zones), inv.UnmeasuredBytes
}

// addReading adds what a node's counters have gained since its previous reading. step is the time since the previous
// sample. The first reading of a node that was there from the start is only a baseline. The counters of a node that
// arrived later or has restarted count from zero.
func (m *Meter) addReading(n *nodeMeter, r *Reading, step time.Duration) {
	switch {
	case n.reading == nil && !n.late:
		n.missed += n.unpriced
	case n.reading == nil:
		m.addCounters(&Reading{}, r, 1)
	case n.reading.Run != r.Run:
		n.restarts++
		m.addCounters(&Reading{}, r, 1)
	case m.last > n.readAt:
		m.addCounters(n.reading, r, float64(step)/float64(m.last-n.readAt))
	default:
		m.addCounters(n.reading, r, 1)
	}
	n.reading, n.readAt = r, m.last
	n.price()
}

// price charges the unpriced time by the last reading, or at the on-demand price if there is none.
func (n *nodeMeter) price() {
	hours := n.unpriced.Hours()
	n.unpriced = 0
	if n.reading != nil {
		n.volume += hours * float64(n.reading.MetadataBytes) / GiB
	}
	switch {
	case n.reading != nil && n.reading.Spot:
		n.spot += hours
	case n.reading != nil && n.reading.ControllerOnly:
		n.onDemand += hours
		n.controller += hours
	default:
		n.onDemand += hours
	}
}

// addCounters adds the difference between two readings. recent is the fraction of it that falls after the previous
// sample. Only that fraction counts towards the peak, so that a node which was unreachable for a while causes none.
func (m *Meter) addCounters(before, after *Reading, recent float64) {
	m.requests = m.requests.Add(after.Requests.Add(before.Requests.Scale(-1)))
	m.walStore = m.walStore.Add(after.WALStore.Add(before.WALStore.Scale(-1)))
	m.zonal = m.zonal.Add(after.Zonal.Add(before.Zonal.Scale(-1)))
	m.byZone.Add(before.Zones, after.Zones)
	fanOut := after.Listeners.fanOut(before.Listeners)
	m.fanOut += fanOut
	m.windowFanOut += fanOut * recent
	open := make(map[uint64]PartitionReading, len(before.Partitions))
	for _, p := range before.Partitions {
		open[p.Stream] = p
	}
	for _, p := range after.Partitions {
		if b, ok := open[p.Stream]; ok && b.LeaderEpoch == p.LeaderEpoch && b.In <= p.In && b.Out <= p.Out {
			p.In, p.Out = p.In-b.In, p.Out-b.Out
			delete(open, p.Stream)
		}
		t := transfer{float64(p.In), float64(p.Out)}
		m.total, m.window = m.total.plus(t), m.window.plus(t.times(recent))
		if topic := m.streams[p.Stream]; topic != nil {
			topic.addTraffic(t)
		} else {
			m.unnamed[p.Stream] = m.unnamed[p.Stream].plus(t)
		}
	}
	m.closed += len(open)
}

// Measurement is the result of a Meter.
type Measurement struct {
	Usage   Usage
	Topics  []TopicUsage // by name
	Missing []string     // what Usage does not include, and why

	Connections int // the most that were open at once
	Zones       ZoneUsage
}

// Result returns what the cluster has used so far.
func (m *Meter) Result() Measurement {
	length := m.last - m.first
	total := m.total.plus(transfer{out: max(0, m.fanOut)})
	var mean transfer
	if length > 0 {
		mean = total.times(1 / length.Seconds())
	}
	r := Measurement{Connections: m.connections, Zones: m.byZone, Usage: Usage{
		Hours: length.Hours(), VolumeGiBHours: m.wals.GiBHours, Stored: m.stored, Overhead: m.overhead,
		Requests: m.requests, WALStore: m.walStore, Zonal: m.zonal, Relay: m.byZone.relay,
		ObjectWAL: m.wals.FinalGiB == 0,
		Traffic: Traffic{
			InGiB: total.in / GiB, OutGiB: total.out / GiB, Zones: m.zones, Crossed: m.byZone.crossed(m.zones),
			PeakIn: max(m.peak.in, mean.in), PeakOut: max(m.peak.out, mean.out),
		},
	}}
	for _, id := range slices.Sorted(maps.Keys(m.nodes)) {
		n := *m.nodes[id]
		for _, what := range n.missing() {
			r.Missing = append(r.Missing, fmt.Sprintf("node %d %s", id, what))
		}
		n.price()
		r.Usage.OnDemandHours += n.onDemand
		r.Usage.ControllerHours += n.controller
		r.Usage.SpotHours += n.spot
		r.Usage.VolumeGiBHours += n.volume
	}
	if m.closed > 0 {
		r.Missing = append(r.Missing, fmt.Sprintf("partitions moved or closed %d time(s): their traffic between the last "+
			"poll and the move is not counted", m.closed))
	}
	if m.unmeasured > 0 {
		r.Missing = append(r.Missing, fmt.Sprintf("%.3g GiB of objects have no byte counts (feature level 2): they are "+
			"divided among topics by record count", float64(m.unmeasured)/GiB))
	}
	if m.fanOut > 0 {
		r.Topics = append(r.Topics, TopicUsage{Name: FanOut, OutGiB: m.fanOut / GiB})
	}
	for _, name := range slices.Sorted(maps.Keys(m.topics)) {
		r.Topics = append(r.Topics, *m.topics[name])
	}
	return r
}

// missing describes the gaps in a node's readings.
func (n *nodeMeter) missing() []string {
	if n.reading == nil {
		return []string{fmt.Sprintf("gave no reading (%s): it is billed as on-demand, and its traffic, requests and "+
			"metadata volume are not counted", n.problem)}
	}
	var list []string
	if gap := n.missed + n.unpriced; gap > 0 {
		why := n.problem
		if why == "" {
			why = "it left the cluster"
		}
		list = append(list, fmt.Sprintf("gave no reading for %s (%s): its traffic and requests in that time are not counted",
			gap.Round(time.Millisecond), why))
	}
	if n.restarts > 0 {
		list = append(list, fmt.Sprintf("restarted %d time(s): its traffic and requests between the last reading and "+
			"each restart are not counted", n.restarts))
	}
	return list
}
