package cost

import "math"

// KafkaReplicas is the replication factor of the Kafka cluster that weir is compared with.
const KafkaReplicas = 3

// Kafka describes a cluster on on-demand instances, sized for the peak. Its methods follow the published comparison:
// no tiered storage, and controllers on the brokers' instance type.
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
func (k Kafka) Brokers(p Prices, t Traffic) int { return kafkaSetup{Kafka: k}.brokers(p, t) }

// Bill prices the cluster for the period, traffic and stored data of u.
func (k Kafka) Bill(p Prices, u Usage, m Method) Bill { return kafkaSetup{Kafka: k}.bill(p, u, m) }

// kafkaSetup is a Kafka cluster with the savings that the published comparison denies it.
type kafkaSetup struct {
	Kafka
	smallControllers, tiered, followerFetching, rackAware bool
}

func (k kafkaSetup) brokers(p Prices, t Traffic) int {
	ingress := KafkaReplicas * t.PeakIn
	egress := (KafkaReplicas-1)*t.PeakIn + t.PeakOut
	if k.tiered {
		egress += t.PeakIn // the leader uploads each segment
	}
	return max(KafkaReplicas, int(roundUp(max(ingress, egress)/(p.Network*k.Target))))
}

func (k kafkaSetup) bill(p Prices, u Usage, m Method) Bill {
	controller := p.OnDemand
	if k.smallControllers {
		controller = p.Controller
	}
	local := m.gibHours(u.Stored, u.Hours) - m.gibHours(u.Overhead, u.Hours)
	remote := 0.0
	if k.tiered {
		remote = local
		local = min(local, u.peakHourGiB()*k.LocalHours*u.Hours)
	}
	crossed := u.Traffic.kafkaCrossZone(k.followerFetching)
	if k.rackAware {
		crossed.Producers = 0
	}
	return Bill{
		OnDemand:  (float64(k.brokers(p, u.Traffic))*p.OnDemand + float64(k.Controllers)*controller) * u.Hours,
		Volumes:   local * KafkaReplicas / k.DiskFill * p.Volume / p.MonthHours,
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
