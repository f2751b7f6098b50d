package cost

import "math"

// KafkaReplicas is the replication factor of the Kafka cluster that weir is compared with.
const KafkaReplicas = 3

// Kafka describes a cluster without tiered storage, on on-demand instances, sized for the peak.
type Kafka struct {
	Controllers int     `json:"controllers"` // dedicated instances
	Target      float64 `json:"target"`      // network utilisation of a broker at the peak
	DiskFill    float64 `json:"disk_fill"`   // the used fraction of the volumes
}

// DefaultKafka returns the cluster of the published comparison.
func DefaultKafka() Kafka { return Kafka{Controllers: 3, Target: 0.8, DiskFill: 0.8} }

// Brokers returns the number of brokers that the peak needs, and at least one for each replica.
func (k Kafka) Brokers(p Prices, t Traffic) int {
	ingress := KafkaReplicas * t.PeakIn
	egress := (KafkaReplicas-1)*t.PeakIn + t.PeakOut
	return max(KafkaReplicas, int(roundUp(max(ingress, egress)/(p.Network*k.Target))))
}

// Bill prices the cluster for the period, traffic and stored data of u.
func (k Kafka) Bill(p Prices, u Usage, m Method) Bill {
	crossZone := u.Traffic.crossZoneGiB() + u.Traffic.InGiB*remoteFollowers(u.Traffic.Zones)
	retained := m.gibHours(u.Stored, u.Hours) - m.gibHours(u.Overhead, u.Hours)
	return Bill{
		OnDemand:  float64(k.Brokers(p, u.Traffic)+k.Controllers) * u.Hours * p.OnDemand,
		Volumes:   retained * KafkaReplicas / k.DiskFill * p.Volume / p.MonthHours,
		CrossZone: crossZone * p.CrossZone,
	}.summed()
}

// remoteFollowers returns the mean number of a partition's followers that are outside the leader's zone.
func remoteFollowers(zones int) float64 {
	switch {
	case zones < 2:
		return 0
	case zones == 2:
		return 4.0 / 3 // two of the three replicas have one remote peer, and the third has two
	}
	return KafkaReplicas - 1
}

// roundingSlack keeps a floating-point error from adding an instance when the load fits exactly.
const roundingSlack = 1e-9

func roundUp(x float64) float64 { return math.Ceil(x - roundingSlack) }
