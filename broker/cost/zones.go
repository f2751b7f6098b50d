package cost

// CrossZone is the traffic that leaves its zone over a period, in GiB. Traffic to the object store is not part of it.
type CrossZone struct {
	Producers   float64 `json:"producers_gib"`
	Replication float64 `json:"replication_gib"`
	Consumers   float64 `json:"consumers_gib"`
	Nodes       float64 `json:"nodes_gib,omitempty"` // rpc between weir's nodes
}

// Total returns the sum of the parts.
func (c CrossZone) Total() float64 { return c.Producers + c.Replication + c.Consumers + c.Nodes }

// Scale returns the traffic multiplied by factor.
func (c CrossZone) Scale(factor float64) CrossZone {
	return CrossZone{c.Producers * factor, c.Replication * factor, c.Consumers * factor, c.Nodes * factor}
}

func (t Traffic) weirCrossZone() CrossZone {
	if t.Crossed != nil {
		return *t.Crossed
	}
	return t.evenCrossZone()
}

// evenCrossZone returns the traffic of clients that do not prefer their own zone.
func (t Traffic) evenCrossZone() CrossZone {
	remote := 1 - 1/float64(max(t.Zones, 1))
	return CrossZone{Producers: t.InGiB * remote, Consumers: t.OutGiB * remote}
}

// kafkaCrossZone returns Kafka's traffic, with replicas in as many zones as possible. With follower fetching, only
// consumers in a zone without a replica read from another.
func (t Traffic) kafkaCrossZone(followerFetching bool) CrossZone {
	c := t.evenCrossZone()
	c.Replication = t.InGiB * remoteFollowers(t.Zones)
	if followerFetching {
		c.Consumers = t.OutGiB * (1 - KafkaReplicas/float64(max(t.Zones, KafkaReplicas)))
	}
	return c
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
