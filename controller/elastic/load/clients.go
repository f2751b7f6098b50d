package load

// ClientCounters is a broker's work for the protocols besides Kafka's. Their clients use any broker, so that work
// follows connections and not partitions. Bytes count from the start of the broker epoch.
type ClientCounters struct {
	In, Out   uint64 // bytes on the sockets of those protocols
	Forwarded uint64 // bytes sent to other brokers for them, in requests and responses
	Read      uint64 // record bytes read for them, which Counters.Out includes

	Connections uint64 // open now, on all listeners
	Movable     uint64 // the connections that are not Kafka's
	Limit       uint64 // on Connections; 0 if the broker has only Kafka listeners, and so can take no movable one
}

// fields lists the counters in the order of their encoding.
func (c *ClientCounters) fields() []*uint64 {
	return []*uint64{&c.In, &c.Out, &c.Forwarded, &c.Read, &c.Connections, &c.Movable, &c.Limit}
}

// Clients is the load that ClientCounters show. Rates are bytes per second, smoothed like those of partitions.
type Clients struct {
	In, Out float64
	// Egress is what the broker sends beyond the rates of its partitions. Recent is the same over the last poll interval.
	Egress, Recent float64

	Connections, Movable, Limit int
	// Lasting follows Movable: it falls at once but rises only gradually, so that a burst of connections counts little.
	Lasting float64
}

// clientSample turns the counters of one broker epoch into rates.
type clientSample struct {
	counters ClientCounters
	samples  int
	load     Clients
}

// observe takes the next counters. seconds is the time since the previous ones, or 0 if these are the first.
func (s *clientSample) observe(now ClientCounters, seconds float64) {
	before, l := s.counters, &s.load
	s.counters = now
	l.Connections, l.Movable, l.Limit = int(now.Connections), int(now.Movable), int(now.Limit)
	l.Lasting = min(float64(l.Movable), l.Lasting+(float64(l.Movable)-l.Lasting)/smoothing)
	if seconds <= 0 {
		return
	}
	s.samples = min(s.samples+1, smoothing)
	rate := func(now, before uint64) float64 { return float64(now-min(now, before)) / seconds }
	mix := func(old, sample float64) float64 {
		if old+sample <= negligible {
			return 0
		}
		return old + (sample-old)/float64(s.samples)
	}
	out := rate(now.Out, before.Out)
	l.Recent = max(0, out+rate(now.Forwarded, before.Forwarded)-rate(now.Read, before.Read))
	l.In, l.Out, l.Egress = mix(l.In, rate(now.In, before.In)), mix(l.Out, out), mix(l.Egress, l.Recent)
}

func (c *Cluster) setClients(broker int32, clients Clients) {
	if clients == (Clients{}) {
		return
	}
	if c.Clients == nil {
		c.Clients = map[int32]Clients{}
	}
	c.Clients[broker] = clients
}
