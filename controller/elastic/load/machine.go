package load

import (
	"math"
	"time"
)

// MachineCounters is a broker's use of its machine.
type MachineCounters struct {
	CPUTime uint64 // nanoseconds, since the process started
	Cores   uint64 // that the process may use; 0 if it cannot measure CPUTime
	// Memory is the bytes of state that clients have created, and MemoryLimit is the most that the broker admits.
	Memory, MemoryLimit uint64
	// LimitUse is the largest share in use of any other limit that holds for each broker, in thousandths.
	LimitUse uint64
}

// fields lists the counters in the order of their encoding.
func (m *MachineCounters) fields() []*uint64 {
	return []*uint64{&m.CPUTime, &m.Cores, &m.Memory, &m.MemoryLimit, &m.LimitUse}
}

// Machine is the load that MachineCounters show.
type Machine struct {
	BusyCores, Cores    float64 // BusyCores is smoothed like the rates of partitions
	RecentCores         float64 // BusyCores over the last poll interval
	Memory, MemoryLimit float64
	LimitUse            float64 // 1 is all of a limit
}

// machineSample turns the counters of one broker epoch into a Machine.
type machineSample struct {
	cpuTime uint64
	samples int
	load    Machine
}

func (t *tracker) sampleMachine(r *polled) machineSample {
	now := r.Machine
	s := machineSample{cpuTime: now.CPUTime, load: Machine{
		Cores: float64(now.Cores), Memory: float64(now.Memory), MemoryLimit: float64(now.MemoryLimit),
		LimitUse: float64(now.LimitUse) / 1000,
	}}
	before, found := t.brokers[r.broker]
	if !found || before.epoch != r.Epoch || r.At <= before.at || now.CPUTime < before.machine.cpuTime {
		return s
	}
	recent := time.Duration(now.CPUTime-before.machine.cpuTime).Seconds() / r.At.Sub(before.at).Seconds()
	busy := before.machine.load.BusyCores
	s.samples = min(before.machine.samples+1, smoothing)
	s.load.RecentCores = recent
	s.load.BusyCores = busy + (recent-busy)/float64(s.samples)
	return s
}

func (c *Cluster) setMachine(broker int32, m Machine) {
	if m == (Machine{}) {
		return
	}
	if c.Machines == nil {
		c.Machines = map[int32]Machine{}
	}
	c.Machines[broker] = m
}

const (
	// CPU time limits capacities from when one broker's cores are cpuCounts busy, until all are below cpuIgnored. A
	// quieter broker spends much of its time on other things than traffic. The gap outlasts a scale-out from one broker
	// to two, which would otherwise restore the capacity and be undone.
	cpuCounts, cpuIgnored = 0.5, 0.2
	// cpuTolerance is the change of the CPU's cost that is ignored, because the balancer plans again whenever a broker's
	// description changes.
	cpuTolerance = 0.03
	// cpuFloor is the least part of a declared capacity that remains. It bounds the launches for CPU time that has
	// nothing to do with traffic.
	cpuFloor = 0.1
	// cpuOverstated is the most by which a broker's utilisation exceeds that of its own cores. Otherwise one broker's
	// background work could make another look saturated, and end its connections.
	cpuOverstated = 1.25
)

// CPULimit lowers the brokers' capacities to what they can send when all their cores are busy. So a broker's
// utilisation is that of its network or of its CPU, whichever is higher.
//
// It measures the CPU time of a byte over all brokers together. A broker's own figure says little about the partitions
// that it may get, and an empty broker has none. The zero value is ready for the first view of a leadership.
type CPULimit struct {
	cost float64 // CPU seconds for each byte of egress; 0 while CPU time sets no limit
}

// Apply takes the view of each poll in turn, and changes its capacities.
func (l *CPULimit) Apply(c *Cluster) {
	egress := egressByBroker(c)
	if !c.Recovering { // a recovery takes CPU time, and its partitions have no traffic
		l.measure(c, egress)
	}
	for i := range c.Brokers {
		b := &c.Brokers[i]
		m := c.Machines[b.ID]
		if l.cost == 0 || m.Cores == 0 {
			continue
		}
		byOwnCores := egress[b.ID] * m.Cores / (cpuOverstated * max(m.BusyCores, negligible))
		b.Capacity = min(b.Capacity, max(m.Cores/l.cost, byOwnCores, cpuFloor*b.Capacity))
	}
}

func egressByBroker(c *Cluster) map[int32]float64 {
	rates := map[int32]Rates{}
	for i := range c.Partitions {
		p := &c.Partitions[i]
		rates[p.Broker] = rates[p.Broker].Add(p.Rates)
	}
	egress := map[int32]float64{}
	for i := range c.Brokers {
		b := &c.Brokers[i]
		egress[b.ID] = b.Egress(rates[b.ID]) + c.Clients[b.ID].Egress
	}
	return egress
}

func (l *CPULimit) measure(c *Cluster, egress map[int32]float64) {
	var busyCores, busiest, sent float64
	for _, b := range c.Brokers {
		if m := c.Machines[b.ID]; m.Cores > 0 {
			busyCores += m.BusyCores
			busiest = max(busiest, m.BusyCores/m.Cores)
			sent += egress[b.ID]
		}
	}
	switch cost := busyCores / max(sent, 1); {
	case busiest < cpuIgnored, l.cost == 0 && busiest < cpuCounts:
		l.cost = 0
	case math.Abs(cost-l.cost) > cpuTolerance*l.cost:
		l.cost = cost
	}
}
