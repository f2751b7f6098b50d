package cost

import (
	"math"
	"slices"
	"time"
)

// KafkaReplicas is the replication factor of the Kafka cluster that weir is compared with.
const KafkaReplicas = 3

// KafkaCPUPerMiB is the assumed CPU time of a Kafka broker for each MiB that it sends, with TLS. It is less than Kafka
// was measured to need without TLS, so that the assumption favours Kafka.
const KafkaCPUPerMiB = 2 * time.Millisecond

// kafkaMemoryGiB is the least memory of a machine for Kafka: a heap of 1 GiB, the JVM's own needs and a page cache.
const kafkaMemoryGiB = 4

// Kafka describes a cluster on the cheapest on-demand instances, sized for the peak. Its methods follow the published
// comparison: no tiered storage, and controllers on the brokers' instance type.
type Kafka struct {
	Controllers int     `json:"controllers"` // dedicated instances
	Target      float64 `json:"target"`      // network utilisation of a broker at the peak
	DiskFill    float64 `json:"disk_fill"`   // the used fraction of the volumes
	// LocalHours is how long records stay on the brokers' volumes in the baseline with tiered storage.
	LocalHours float64 `json:"local_retention_hours"`
}

// DefaultKafka returns the cluster of the published comparison.
func DefaultKafka() Kafka { return Kafka{Controllers: 3, Target: 0.8, DiskFill: 0.8, LocalHours: 1} }

// Brokers returns the number of brokers that the peak needs, and at least one for each replica.
func (k Kafka) Brokers(p Prices, t Traffic) int {
	setup := kafkaSetup{Kafka: k}
	return setup.brokers(setup.onCheapest(p, t), t)
}

// Bill prices the cluster for the period, traffic and stored data of u.
func (k Kafka) Bill(p Prices, u Usage, m Method) Bill { return kafkaSetup{Kafka: k}.bill(p, u, m) }

// kafkaSetup is a Kafka cluster with the savings that the published comparison denies it.
type kafkaSetup struct {
	Kafka
	smallControllers, tiered, followerFetching, rackAware bool

	oneReplica bool
	combined   bool // a cluster of up to three brokers runs its controllers on them
	mskZones   int  // of Amazon MSK; 0 for a self-managed cluster
}

func (k kafkaSetup) replicas() float64 {
	if k.oneReplica {
		return 1
	}
	return KafkaReplicas
}

// onCheapest returns the table on the machine that carries t for the least.
func (k kafkaSetup) onCheapest(p Prices, t Traffic) Prices {
	tooSmall := func(m Machine) bool { return m.MemoryGiB > 0 && m.MemoryGiB < kafkaMemoryGiB }
	if large := slices.DeleteFunc(slices.Clone(p.Machines), tooSmall); len(large) > 0 {
		p.Machines = large
	}
	return p.cheapest(func(on Prices) float64 { return k.instancesPerHour(on, t) })
}

// brokers returns how many of the machine that p is on are needed.
func (k kafkaSetup) brokers(p Prices, t Traffic) int {
	ingress := k.replicas() * t.PeakIn
	egress := (k.replicas()-1)*t.PeakIn + t.PeakOut
	if k.tiered {
		egress += t.PeakIn // the leader uploads each segment
	}
	busy := max(ingress, egress) / p.Network // machines
	if p.Cores > 0 {
		busy = max(busy, egress/(1<<20)*KafkaCPUPerMiB.Seconds()/float64(p.Cores))
	}
	brokers := max(k.replicas(), roundUp(busy/k.Target))
	if k.mskZones > 0 { // MSK has equally many brokers in each zone
		zones := float64(k.mskZones)
		brokers = max(mskLeastBrokers, roundUp(brokers/zones)*zones)
	}
	return int(brokers)
}

func (k kafkaSetup) instancesPerHour(p Prices, t Traffic) float64 {
	controller := p.OnDemand
	if k.smallControllers {
		controller = p.Controller
	}
	brokers := k.brokers(p, t)
	if k.mskZones > 0 || k.combined && brokers <= KafkaReplicas {
		controller = 0
	}
	return float64(brokers)*p.OnDemand + float64(k.Controllers)*controller
}

func (k kafkaSetup) bill(p Prices, u Usage, m Method) Bill {
	local := m.gibHours(u.Stored, u.Hours) - m.gibHours(u.Overhead, u.Hours)
	remote := 0.0
	if k.tiered {
		remote = local
		local = min(local, u.peakHourGiB()*k.LocalHours*u.Hours)
	}
	crossed := u.Traffic.kafkaCrossZone(k.followerFetching && !k.oneReplica)
	if k.oneReplica || k.mskZones > 0 { // MSK does not charge for replication
		crossed.Replication = 0
	}
	if k.rackAware {
		crossed.Producers = 0
	}
	return Bill{
		OnDemand:  k.instancesPerHour(k.onCheapest(p, u.Traffic), u.Traffic) * u.Hours,
		Volumes:   local * k.replicas() / k.DiskFill * p.Volume / p.MonthHours,
		Storage:   remote * p.Storage / p.MonthHours,
		CrossZone: crossed.Total() * p.CrossZone,
	}.summed()
}

func (u Usage) peakHourGiB() float64 {
	return max(u.Traffic.PeakHourGiB, share(u.Traffic.InGiB, u.Hours))
}

// roundingSlack keeps a floating-point error from adding an instance when the load fits exactly.
const roundingSlack = 1e-9

func roundUp(x float64) float64 { return math.Ceil(x - roundingSlack) }
