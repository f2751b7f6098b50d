package cost

// CrossZone is the traffic that leaves its zone over a period, in GiB. Traffic to the object store is not part of it.
type CrossZone struct {
	Producers   float64 `json:"producers_gib"`
	Replication float64 `json:"replication_gib"`
	Consumers   float64 `json:"consumers_gib"`
}

func (c CrossZone) total() float64 { return c.Producers + c.Replication + c.Consumers }

// weirCrossZone returns weir's traffic. Only a partition's leader serves it, so no client can prefer its own zone.
func (t Traffic) weirCrossZone() CrossZone {
	remote := 1 - 1/float64(max(t.Zones, 1))
	return CrossZone{Producers: t.InGiB * remote, Consumers: t.OutGiB * remote}
}

// kafkaCrossZone returns Kafka's traffic, with replicas in as many zones as possible. With follower fetching, only
// consumers in a zone without a replica read from another.
func (t Traffic) kafkaCrossZone(followerFetching bool) CrossZone {
	c := t.weirCrossZone()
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
